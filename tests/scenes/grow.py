"""Members come and go while clients write: what was acknowledged is there at the end, on each that stayed."""
import signal

from kit import Load, scene, within

SOME = 40
SHORT_LOG = ("--compact-bytes=64K", "--segment-bytes=128K", "--request-max=64K")  # a few hundred writes fill a segment


def wait_removed(node):
    node.status(lambda status: status.get("removed"))


def wait_log_dropped(nodes, index):
    nodes.wait(lambda: nodes.log_begins() >= index)


@scene
def three_nodes_become_five_and_three_again_without_their_leader(nodes):
    nodes.start("--voters=5")
    load = Load(nodes)
    load.wait(SOME)
    nodes.add().join()
    nodes.add().join()
    nodes.wait_members([1, 2, 3, 4, 5])
    load.wait(SOME)

    leader = nodes.leader()
    removed = leader.status()["id"]
    assert nodes.other(leader).insist("DELETE", f"/v1/cluster/members/{removed}").status in (200, 202)
    wait_removed(leader)
    leader.retire()
    nodes.wait_members([number for number in range(1, 6) if number != removed])
    load.wait(SOME)

    leader = nodes.leader()
    spare = nodes.other(leader)
    leader.must("DELETE", f"/v1/cluster/members/{spare.status()['id']}?wait&timeout=30s")
    spare.retire()
    load.wait(SOME)
    load.check()


@scene
def each_machine_is_replaced_once_by_one_command(nodes):
    nodes.start()
    load = Load(nodes)
    for old in 1, 2, 3:
        load.wait(SOME)
        nodes[old - 1].retire()
        nodes.add(f"--id={old + 3}", f"--replace={old}").join()
        nodes.wait_members([old + 1, old + 2, old + 3])
    load.wait(SOME)

    nodes[2].start()  # somebody switches it on again: it knows nodes 4 and 5, which tell it
    wait_removed(nodes[2])
    nodes[2].stop()

    nodes.wait_members([4, 5, 6])
    load.check()


@scene
def a_member_that_comes_back_elsewhere_is_found_there(nodes):
    nodes.start()
    load = Load(nodes)
    load.wait(SOME)
    moved, address = nodes.follower(), f"127.0.0.1:{nodes.port()}"

    moved.stop()
    moved.start(f"--listen={address}", f"--advertise={address}")

    moved.wait_ready()
    nodes.wait(lambda: nodes.members().get(moved.number, {}).get("address") == address)
    load.wait(SOME)
    load.check()


@scene
def a_machine_that_is_not_wanted_is_told_why_and_ends(nodes):
    nodes.start()
    other_name, same_id = nodes.add("--cluster-name=another"), nodes.add("--id=2")

    assert other_name.run(f"--join={nodes[0].peer}") > 0
    assert same_id.run(f"--join={nodes[0].peer}") > 0

    assert other_name.said("another") and same_id.said("2")
    nodes.wait_members([1, 2, 3])


@scene
def a_machine_whose_port_is_taken_is_told_so_before_it_is_a_member(nodes):
    nodes.start()
    fourth = nodes.add()

    assert fourth.run(f"--join={nodes[0].peer}", f"--http={nodes[0].http}") == 1

    assert fourth.said("it is in use")
    nodes.wait_members([1, 2, 3])


@scene
def a_machine_that_waits_to_be_let_in_stops_when_it_is_asked_to(nodes):
    alone = nodes.add()
    alone.start(f"--join={nodes[0].peer}")  # which does not run
    alone.wait_said("join_asking")

    alone.signal(signal.SIGTERM)

    assert alone.wait_exit() == 0


@scene
def twenty_kills_on_the_way_of_a_snapshot_only_delay_it(nodes):
    rows = 16
    nodes.start(*SHORT_LOG, "--ship-rate=4M")
    nodes[0].execute("CREATE TABLE big (id INTEGER PRIMARY KEY, b BLOB)")
    for _ in range(rows):
        nodes[0].execute("INSERT INTO big (b) VALUES (randomblob(500000))")
    load = Load(nodes)
    wait_log_dropped(nodes, rows)
    fourth = nodes.add(f"--join={nodes[1].peer},{nodes[2].peer}")

    for i in range(20):  # each time after another number of lines in its log
        lines = fourth.output().count("\n") + 1 + i % 7
        fourth.start()
        within(0.6, lambda: fourth.output().count("\n") >= lines)
        fourth.kill()
    fourth.member = True
    nodes.start()

    assert fourth.status()["log"]["first"] >= rows  # behind a snapshot; a killed process need not have said so
    nodes.wait_members([1, 2, 3], standbys=[4])
    load.wait(SOME)
    load.check()


@scene
def a_machine_that_has_joined_is_started_with_the_same_words(nodes):
    nodes.start()
    load = Load(nodes)
    fourth = nodes.add()
    fourth.join()
    nodes.wait_members([1, 2, 3], standbys=[4])
    load.wait(SOME)

    fourth.kill()
    fourth.start("--replace=3")  # too late for that

    fourth.wait_said("joined_already")
    fourth.wait_said("replace_ignored id=3")
    fourth.wait_ready()
    nodes.wait_members([1, 2, 3], standbys=[4])
    load.check()


@scene
def a_machine_that_comes_after_the_log_was_dropped_gets_a_snapshot(nodes):
    nodes.start(*SHORT_LOG)
    load = Load(nodes)
    wait_log_dropped(nodes, SOME)
    fourth = nodes.add()

    fourth.join()

    fourth.wait_said("installed")
    nodes.wait_members([1, 2, 3], standbys=[4])
    load.wait(SOME)
    load.check()


@scene
def a_machine_that_is_killed_while_it_joins_is_one_member_in_the_end(nodes):
    nodes.start()
    load = Load(nodes)
    load.wait(SOME)
    fourth = nodes.add(f"--join={nodes[1].peer},{nodes[2].peer}")

    for step in "join_asking", "joined id=", "log_opened", "start id=", "peer_up":
        fourth.start()
        nodes.wait(lambda: fourth.said(step) or (step == "joined id=" and fourth.said("joined_already")), step)  # the last kill may have lost that line
        fourth.kill()
    fourth.member = True
    nodes.start()

    nodes.wait_members([1, 2, 3], standbys=[4])
    load.check()
