"""Dozens of power cuts under load, also during the install of a snapshot and during a vacuum."""
import contextlib
import random
import time

from kit import Load, scene


@scene
def no_power_cut_loses_an_acknowledged_write(nodes):
    chance = random.Random(1)
    nodes.start("--test-faults=true", "--segment-bytes=64K", "--compact-bytes=128K", "--log-keep-bytes=128K")
    load = Load(nodes, writers=4, value_bytes=4000)
    for _ in range(12):
        load.wait(written=chance.randint(10, 60))
        nodes.cut_power(*nodes)
        nodes.start()

        nodes.cut_power(behind := nodes.follower())
        load.wait(written=120)
        log_bytes = len(behind.output())
        behind.start()
        nodes.wait(lambda: "install" in behind.output()[log_bytes:] or behind.try_status().get("ready"))
        behind.status()
        time.sleep(chance.uniform(0, 0.1))  # any moment will do
        nodes.cut_power(behind)
        nodes.start()

        for node in nodes:
            node.fault(f"slow-disk {chance.randint(1, 20)}ms")
        with contextlib.closing(nodes.leader().connect()) as connection:
            connection.send("POST", "/v1/vacuum")
            load.wait(written=chance.randint(1, 40))
            nodes.cut_power(*nodes)
        nodes.start()
    load.check()
