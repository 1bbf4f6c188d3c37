"""Nodes are killed while clients write and read."""
from kit import Load, scene


@scene
def the_leader_is_killed_under_load_and_nothing_acknowledged_is_lost(nodes):
    nodes.start()
    load = Load(nodes)
    for _ in range(3):
        load.wait()
        nodes.leader().kill()
        load.wait(read=60)
        nodes.start()
    load.wait()
    load.check()


@scene
def a_follower_is_killed_under_load_and_nothing_acknowledged_is_lost(nodes):
    nodes.start()
    load = Load(nodes)
    for _ in range(3):
        load.wait()
        nodes.follower().kill()
        load.wait()
        nodes.start()
    load.wait()
    load.check()


@scene
def all_three_are_killed_at_once_and_nothing_acknowledged_is_lost(nodes):
    nodes.start()
    load = Load(nodes)
    for first in nodes:
        load.wait()
        for node in nodes:
            node.kill()
        first.start()
        nodes.start()
    load.wait(read=60)
    load.check()
