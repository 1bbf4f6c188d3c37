"""Options that are changed after the first start, as in a configuration file that a tool writes anew."""
from kit import scene


def check_refused(node, option, *named):
    assert node.run(option) == 2
    assert all(map(node.said, named))


@scene
def a_list_of_members_that_was_changed_stops_no_node(nodes):
    nodes.start()
    nodes[0].put("n/key", "value")
    for node in nodes:
        node.stop()

    # Without node 3, and with node 2 elsewhere. A list that lacks a member needs the option join.
    nodes.start(f"--members=1={nodes[0].peer},2=127.0.0.1:{nodes.port()}", f"--join={nodes[2].peer}")

    for node in nodes:
        node.wait_said("members_ignored")
    nodes[2].put("n/other", "value")
    nodes.settle()
    assert nodes[2].get("n/key", "none") == "value"


@scene
def a_node_moves_to_where_the_changed_list_and_listen_have_it(nodes):
    nodes.start()
    address = f"127.0.0.1:{nodes.port()}"
    nodes[1].stop()

    nodes[1].start(f"--members=1={nodes[0].peer},2={address},3={nodes[2].peer}", f"--listen={address}")

    nodes[1].wait_ready()
    nodes.wait(lambda: any((member["id"], member["address"]) == (2, address) for member in nodes[0].must("GET", "/v1/cluster/members").json["members"]))
    nodes.settle()


@scene
def a_changed_option_of_the_whole_cluster_is_named_with_both_values(nodes):
    nodes.start()
    for node in nodes:
        node.stop()

    check_refused(nodes[0], "--foreign-keys", "foreign-keys=off", "foreign-keys=on")
    check_refused(nodes[1], "--sql-instructions=5000000", "sql-instructions=1000000000", "sql-instructions=5000000")
    check_refused(nodes[2], "--cluster-name=orders", '"quorate"', '"orders"')


@scene
def a_mistake_in_the_list_is_told_before_the_cluster_has_ever_worked(nodes):
    first = nodes[0]
    first.start(f"--members=1={first.peer},2={nodes[2].peer},3={nodes[1].peer}")
    first.wait_said("started")
    first.stop()

    check_refused(first, nodes.members_option, str(first.dir), "remove")
