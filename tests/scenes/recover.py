"""A majority is lost for good: what the others had goes on as a new cluster."""
from kit import Load, scene, within


@scene
def a_node_that_is_left_becomes_a_new_cluster_with_all_that_it_had(nodes):
    first, second, third = nodes
    nodes.start()
    load = Load(nodes)
    load.wait(40)
    load.stop()
    nodes.settle()
    assert "stop it first" in nodes.shell("quorate recover node1 --yes", status=1)
    first.kill()
    assert "which is a majority" in nodes.shell("quorate recover node1 --yes", status=1)
    second.retire()
    third.retire()
    assert "which is a majority" in nodes.shell("quorate recover node1 node2 node3 --yes", status=1)
    second.lose()

    nodes.shell("quorate recover node1 --yes")
    first.start()
    nodes.add().join()
    nodes.add().join()

    nodes.wait_members([1, 2, 3])
    third.start()  # it was not lost after all
    assert within(60, lambda: third.said("one of the two was recovered"))
    third.kill(checked=False)
    load.check()


@scene
def the_node_with_the_latest_entries_is_taken(nodes):
    first, second, _ = nodes
    nodes.start("--voters=5")
    nodes.add().join()
    nodes.add().join()
    nodes.wait_members([1, 2, 3, 4, 5])
    nodes.settle()
    second.retire()
    first.put("settings/last", "here")
    assert first.get("settings/last") == "here"
    first.kill()
    for node in nodes.all[2:]:
        node.retire()

    nodes.shell("quorate recover node2 node1 --yes")

    nodes.start()
    assert first.get("settings/last") == "here"
    first.kill()
    nodes.start()


@scene
def the_last_node_with_data_is_recovered_while_members_with_new_disks_run(nodes):
    first, second, third = nodes
    nodes.start()
    first.put("settings/last", "here")
    nodes.settle()
    # All machines get new disks, and an empty cluster begins. The old disk of node 1 turns up later.
    first.kill()
    first.dir.rename(old := first.dir.with_name("old"))
    second.lose()
    third.lose()
    nodes.start()
    first.lose()
    old.rename(first.dir)
    second.wait_ready()
    second.must("GET", "/v1/kv/settings/last", status=404)
    second.kill()
    assert "began with an empty directory" in nodes.shell("quorate recover node2 node1 --yes", status=1)
    second.start()
    second.wait_ready()

    assert "before the disks were replaced" in nodes.shell("quorate recover node1 --dry-run")
    nodes.shell("quorate recover node1 --yes")

    second.retire()
    third.retire()
    nodes.start()
    assert first.get("settings/last") == "here"
