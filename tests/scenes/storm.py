"""Kills, pauses, stops and starts, mixed: what no single one of them finds."""
import random

from kit import Load, scene, within


def possible(node):
    if not node.up:
        return [node.start]
    return [node.kill, node.resume] if node.paused else [node.kill, node.stop, node.pause]


@scene
def a_storm_of_kills_pauses_and_restarts_loses_nothing_acknowledged(nodes):
    nodes.start()
    load = Load(nodes)
    chance = random.Random(1)

    for _ in range(30):
        chance.choice([action for node in nodes for action in possible(node)])()
        until = len(load.acknowledged) + chance.randint(0, 60)
        within(chance.uniform(0, 0.6), lambda: len(load.acknowledged) >= until)  # some writes, or some time if they cannot be served
    for node in nodes:
        if node.up and node.paused:
            node.resume()
    nodes.start()

    load.wait()
    load.check()
