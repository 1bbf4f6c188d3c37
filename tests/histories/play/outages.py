"""Faults of the storage of the backups. When it is back, the nodes must make the newest state restorable by themselves."""

from __future__ import annotations

import contextlib
import ctypes
import json
import os
import shutil
import time
from pathlib import Path
from typing import Any

from kit.process import WAIT_SECONDS, within
from script import Step

from .judge import require
from .stores import put
from .world import World, verb

KINDS = ("away", "older")
AT_FDCWD, RENAME_EXCHANGE = -100, 2


def exchange(a: Path, b: Path) -> None:
    """Swaps two names in one step, as a mount does."""
    if ctypes.CDLL(None, use_errno=True).renameat2(AT_FDCWD, bytes(a), AT_FDCWD, bytes(b), RENAME_EXCHANGE) != 0:
        raise OSError(ctypes.get_errno(), "renameat2")


def link_if_there(source: str, target: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.link(source, target)


def listed(world: World, place: str) -> list[range]:
    """The indexes that `quorate backup list` calls restorable, for each backup."""
    done = world.cluster.try_command("backup", "list", place, "--json")
    backups = json.loads(done.stdout) if done.returncode == 0 else []
    return [range(backup["index"], backup["until_index"] + 1) for backup in backups if not backup["damaged"] and not backup["lacks_chunks"]]


def wait_restorable(world: World) -> list[range]:
    """Writes, and waits until that write is listed, and the node with the turn calls the archive complete or names its damage."""
    put(world, Step("put storage changed"))
    index = world.nodes.leader().status()["applied"]
    stretches: list[range] = []
    statuses: list[dict[str, Any]] = []

    def is_restorable() -> bool:
        world.nodes.check_alive()
        time.sleep(0.2)
        statuses[:] = world.nodes.backup_statuses()
        has_verdict = any(status["turn"] and (status["log"]["complete_ms"] or status["damage"]) for status in statuses)
        stretches[:] = listed(world, world.place) if has_verdict else []
        return any(stretch.stop > index for stretch in stretches)

    # A node waits 30 s after a backup that has failed.
    require(within(30 + WAIT_SECONDS, is_restorable), "the nodes close a hole in the archive", f"index {index}, listed {stretches}, {statuses}")
    return stretches


def other_storage(world: World, kind: str) -> Path:
    return world.cluster.directory / f"backups.{kind}"


@verb
def outage(world: World, step: Step) -> None:
    """The directory becomes unusable, or a copy of it is taken that will replace it."""
    kind, backups = step.words[0], world.cluster.backups
    end_outage(world)
    # After a wrong clock, the nodes may take older backups for another history's.
    if not backups or not world.place or world.history in world.wrong_times or any(world.cluster.clocks.values()):
        return
    world.nodes.start()  # A paused node may hold the lock of the backups.
    other = other_storage(world, kind)
    if kind == "older":
        shutil.copytree(backups, other, copy_function=link_if_there)
    else:
        other.touch()
        exchange(backups, other)


def end_outage(world: World) -> None:
    """Forgets the moments that the storage has lost. The others must still be restored."""
    kind = next((kind for kind in KINDS if other_storage(world, kind).exists()), None)
    if not kind or not world.cluster.backups:
        return
    exchange(world.cluster.backups, other_storage(world, kind))
    other_storage(world, kind).rename(world.new_file(f"backups.{kind}"))
    stretches = wait_restorable(world)
    # A restore to a time needs the next entry, too.
    lost = [name for name, moment in world.moments.items()
            if moment.history == world.history and not any(moment.index in stretch[:-1] for stretch in stretches)]
    require(not lost or kind != "away" or any(node.said("archive_hole") for node in world.nodes), "a hole in the archive is logged", f"{lost}, listed {stretches}")
    world.moments = {name: moment for name, moment in world.moments.items() if name not in lost}


@verb
def outage_ends(world: World, step: Step) -> None:
    end_outage(world)
