"""A node is away for long: the others keep the log that it lacks, far beyond what they hold in memory."""
from kit import Load, scene


@scene
def a_node_that_was_away_for_ten_thousand_writes_catches_up(nodes):
    nodes.start("--batches-inflight=4", "--segment-bytes=1M", "--request-max=64K", "--log-cache-bytes=64K")
    nodes.follower().kill()
    load = Load(nodes, writers=8, readers=0, value_bytes=40)
    for _ in range(10):
        load.wait(written=1000)

    nodes.start()

    load.wait()
    load.check()
