"""One node is neither dead nor well. The fault stays until a step needs all nodes. Meanwhile the other two must serve each step."""

from __future__ import annotations

import contextlib
import functools

from kit import Node
from kit.silence import Silence
from script import Step

from .cluster import db_results
from .embedded import is_embedded, try_reads
from .judge import compare, require
from .plain import Result
from .world import World, verb

RIGHT = "a faulty node answers rightly or not at all"
FILES = {"log": "/log/", "database": "/db.sqlite", "wal": "/db.sqlite-wal", "all": "/"}
FOR_EVER_MS = 3_600_000
PATIENCE_SECONDS = 0.2  # of a client at the faulty node


def write_beside(world: World) -> None:
    """A client sends a write to the faulty node, and repeats it at a healthy one. The first attempt may arrive when the fault is over."""
    assert world.nodes.faulty
    request = world.keyed("PUT", "/v1/kv/app/fault", value := str(next(world.numbers)))
    with contextlib.closing(world.nodes.faulty.connect(PATIENCE_SECONDS)) as connection:
        connection.send(request.method, request.target, request.body, request.headers)
        answer = world.cluster.insist(request, world.nodes.other())
    require(answer.status in (200, 201), "a request is served", answer)
    world.plain.stores.keys["fault"] = value


def chosen(world: World, step: Step) -> Node:
    world.nodes.start()
    return world.cluster.node(step.words[0])


@verb
def pause(world: World, step: Step) -> None:
    node = chosen(world, step)
    node.pause()
    world.nodes.set_faulty(node, lambda: node.resume() if node.up else None)
    write_beside(world)


@verb
def hang(world: World, step: Step) -> None:
    """The `calls` to some files do not return, or take so many `ms`. A leader hands over for certain only if it cannot write its log."""
    if not world.cluster.has_bad_disks or world.cluster.old:
        return
    node, files = chosen(world, step), step.words[1]
    if step.option("ms") and world.cluster.first.option("sqlite-cache-bytes"):  # Else the trial of a wide write makes so many slow calls that it times out.
        files = "log"
    calls = "rws" if files == "all" else step.option("calls", "rws")  # Else a node could lead until it stops answering altogether.
    node.fault(f"slow-disk {step.option('ms', str(FOR_EVER_MS))}ms file={FILES[files]} calls={calls}")
    world.nodes.set_faulty(node, lambda: node.fault("heal") if node.up else None,
                           may_lead=bool(step.option("ms")) or files not in ("log", "all") or "w" not in calls)
    write_beside(world)


@verb
def silence(world: World, step: Step) -> None:
    """The other nodes' connections `to` a node, or those `from` it."""
    if world.nodes.links:
        node = chosen(world, step)
        world.nodes.silence = Silence(node, step.words[1])
        world.nodes.set_faulty(node, world.nodes.silence.over.set)
        write_beside(world)


class Refused(Exception):
    """The node has not answered a read, as it may."""


def read_or_refuse(node: Node, reads: list[str]) -> list[Result]:
    if is_embedded(node):
        if not (results := try_reads(node, reads, seconds=PATIENCE_SECONDS)):
            raise Refused
        return results
    with contextlib.closing(node.connect(PATIENCE_SECONDS)) as connection:
        answer = connection.ask("POST", "/db/query?level=linearizable", reads)
    if not answer or answer.status != 200 or "results" not in answer.json:
        raise Refused
    return db_results(answer)


@verb
def ask_faulty(world: World, step: Step) -> None:
    if node := world.nodes.faulty:
        with contextlib.suppress(Refused):
            compare(RIGHT, world.plain, functools.partial(read_or_refuse, node))


@verb
def kill_faulty(world: World, step: Step) -> None:
    """It dies in the middle of its fault, and stays down until a step needs all nodes."""
    if (node := world.nodes.faulty) and node.member:
        node.kill()
