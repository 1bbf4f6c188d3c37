"""Plays the steps. After each one, and at the end, it judges the whole cluster."""

from __future__ import annotations

import copy
import re
from collections import Counter
from pathlib import Path

from script import Step
from search import Verdict

from . import backups, bulk, chain, changes, concurrent, damage, half_dead, long_writes, members, nodes, repeats, requests, stores, streams  # noqa: F401 (their verbs)
from .judge import compare, require
from .trial import Trial
from .world import VERBS, World

SAME = "the cluster has the rows of plain SQLite"
FENCED = re.compile(r"^.* (?:diverged|fenced|page_bad|rebuilt)\b.*", re.MULTILINE)


def after_step(world: World, number: int) -> None:
    leader = world.nodes.leader()
    term = leader.status()["term"]
    wrong = sum(seconds != 0 for seconds in world.cluster.clocks.values())
    if world.cluster.clocks[leader] or wrong > 1 or (wrong and (term > world.term + 1 or world.cluster.old)):
        world.wrong_times.add(world.history)
    far_apart = max(world.cluster.clocks.values()) - min(world.cluster.clocks.values()) > 10  # docs/DURABILITY.md#clocks
    if wrong > 1 and far_apart and world.nodes.faulty:  # Any leader may then take the faulty node's clock for the right one.
        world.handover_terms.add((world.history, term))
    world.term, world.leader = term, world.leader_now()
    for stream in world.streams.values():
        if stream.transaction and stream.transaction.stores[-1] != world.plain.stores:
            stream.transaction.stores.append(copy.deepcopy(world.plain.stores))
    running = world.nodes.answering()
    compare(SAME, world.plain, lambda reads: world.cluster.read(running[number % len(running)], reads))
    judge_logs(world)


def judge_logs(world: World) -> None:
    for node in world.nodes:
        fenced = FENCED.search(output := node.output(), world.log_judged[node])
        require(not fenced, "no node is fenced without damage", fenced and fenced[0])
        world.log_judged[node] = output.rfind("\n") + 1


def at_end(world: World) -> None:
    streams.end_turn(world)
    world.nodes.start()
    for name in sorted(world.plain.stores.followed):
        changes.catch_up(world, Step(f"catch_up {name}"))
    for name in world.moments:
        backups.restore_file(world, Step(f"restore_file {name}"))
    world.nodes.settle()
    for node in world.nodes:
        compare(SAME, world.plain, lambda reads: world.cluster.read(node, reads, "none"))
    judge_logs(world)
    world.nodes.finish()
    if world.cluster.encrypted:
        for directory in filter(None, [world.cluster.backups, *(node.dir for node in world.nodes)]):
            backups.require_no_plain_text(directory)


def play(steps: list[Step], programs: Path, directory: Path) -> Verdict:
    """The first step is `cluster`."""
    with Trial(programs, directory) as trial:
        world = World(trial.nodes, steps[0])
        for trial.begun, step in enumerate(steps[1:], 2):
            VERBS[step.verb](world, step)
            after_step(world, trial.begun)
        at_end(world)
    return trial.failure or Counter[str]()
