"""What happens to nodes: deaths, elections, wrong clocks, checkpoints and new keys. None of it changes the data."""

from __future__ import annotations

import signal

from kit import Node
from script import Step

from .cluster import Request, new_key
from .world import World, verb


@verb
def start(world: World, step: Step) -> None:
    world.nodes.start()


@verb
def kill(world: World, step: Step) -> None:
    """One node stays down until a step needs all. After `kill all`, all start again."""
    world.nodes.start()
    for node in list(world.nodes) if step.words == ["all"] else [world.cluster.node(step.words[0])]:
        node.kill()
    if step.words == ["all"]:
        world.nodes.start()


@verb
def lead(world: World, step: Step) -> None:
    """A node whose clock may count as wrong need not become the leader. The clock of an older release does not count."""
    world.nodes.start()
    node, clocks = world.cluster.node(step.words[0]), world.cluster.clocks
    near = [other for other in clocks if abs(clocks[other] - clocks[node]) < 10]
    if len(near) == len(clocks) or sum(other not in world.cluster.old for other in near) > len(clocks) / 2:
        world.nodes.lead(node)
    elif world.cluster.has_one_clock:
        node.ask("POST", "/v1/cluster/transfer?wait&timeout=5s", {"to": node.number})


@verb
def upgrade(world: World, step: Step) -> None:
    """Restarts a node with today's program."""
    if (node := world.cluster.node(step.words[0])) not in world.cluster.old:
        return
    world.nodes.start()
    node.stop()
    world.cluster.use_own_program(node)
    world.nodes.start()
    world.cluster.old.remove(node)


def set_clock(world: World, node: Node, seconds: int) -> None:
    node.stop()
    world.cluster.clocks[node] = seconds
    world.nodes.preload(node, "wrong_clock", WRONG_CLOCK_S=str(seconds))
    world.nodes.start()


@verb
def clock(world: World, step: Step) -> None:
    """Restarts a node with a clock that is so many seconds ahead. With `one_clock`, another wrong clock is corrected first."""
    world.nodes.start()
    node = world.cluster.node(step.words[0])
    for other in world.nodes:
        if world.cluster.has_one_clock and other is not node and world.cluster.clocks[other]:
            set_clock(world, other, 0)
    set_clock(world, node, int(step.words[1]))


@verb
def checkpoint(world: World, step: Step) -> None:
    request = Request("GET", "/db/backup?plain") if "backup" in step.words else Request("POST", "/reap")
    world.downloads += "backup" in step.words
    for node in world.nodes.answering() if "all" in step.words else [world.nodes.leader()]:
        connection = node.connect()
        connection.ask(request.method, request.target)
        connection.close()


@verb
def vacuum(world: World, step: Step) -> None:
    world.nodes.start()
    world.cluster.command("vacuum")


@verb
def rotate_data_key(world: World, step: Step) -> None:
    if world.cluster.encrypted:
        world.nodes.start()
        world.cluster.command("key", "rotate", "--node", world.cluster.node(step.words[0]).number)


@verb
def change_master_key(world: World, step: Step) -> None:
    if world.cluster.encrypted:
        world.nodes.start()
        node = world.cluster.node(step.words[0])
        key = world.cluster.key_file(node)
        new_key(new := key.with_name(key.name + ".new"))
        for keys in 2, 1:
            node.signal(signal.SIGHUP)
            node.status(lambda status: len(status["disk_encryption"]["master_keys"]) == keys)
            if new.exists():
                new.rename(key)
