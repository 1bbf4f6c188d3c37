"""Two of three nodes run, and have different content."""
import json
from pathlib import Path

from kit import scene

SESSIONS = Path(__file__).resolve().parents[1] / "sessions"


def change_one(nodes, option=""):
    """Changes a row in the file of a follower, stops the other follower, and writes to the row. Returns the leader and the changed node."""
    nodes.start_steady()  # the changed node must not become the leader
    nodes[0].execute("CREATE TABLE t (id INTEGER PRIMARY KEY, x)", "INSERT INTO t VALUES (1, 'right')")
    nodes.settle()
    changed = nodes.follower()
    changed.stop()  # its database is one file now
    assert nodes.shell(f"""change_rows {option} {changed.dir.name}/db.sqlite "UPDATE t SET x = 'wrong' WHERE id = 1" """) == "1\n"
    nodes.start()
    leader = nodes.leader()
    nodes.other(leader, changed).stop()
    leader.execute("UPDATE t SET x = x || '!' WHERE id = 1")
    leader.execute("INSERT INTO t (x) VALUES ('later')")
    return leader, changed


def row(node, level):
    return node.query("SELECT x FROM t WHERE id = 1", level)


@scene
def the_node_whose_digest_is_not_its_contents_gets_the_others(nodes):
    _, changed = change_one(nodes)

    changed.wait_said(" rebuilt ")
    changed.wait_ready()
    assert row(changed, "none") == [["right!"]]
    nodes.start()
    nodes.settle()


@scene
def nothing_is_destroyed_until_the_third_node_decides(nodes):
    leader, changed = change_one(nodes, "--unseen")

    changed.wait_said("content_disputed")
    leader.wait_said("content_disputed")
    assert "disputed" in changed.expect(503, "GET", "/readyz").text
    assert row(changed, "weak") == [["right!"]]  # the leader's
    changed.execute("INSERT INTO t (x) VALUES ('goes on')")
    assert not changed.said("rebuild_started")

    nodes.start()
    changed.wait_said(" rebuilt ")
    nodes.settle()
    assert row(changed, "none") == [["right!"]]


@scene
def an_operator_sees_it_and_may_decide(nodes):
    leader, changed = change_one(nodes, "--unseen")
    changed.wait_said("content_disputed")
    leader.wait_said("content_disputed")

    status = nodes.shell("quorate status", at=[leader])
    assert "leader (disputed)" in status and "quorate verify --discard" in status
    nodes.shell(f"{SESSIONS}/condition has content_disputed http://{leader.http} http://{changed.http}")
    decided = nodes.shell(f"quorate verify --discard {changed.number} --json", at=[leader])
    assert json.loads(decided) == {"node": changed.number, "content": "discard"}

    changed.wait_said(" rebuilt ")
    leader.wait_said("dispute_ended")
    nodes.shell(f"{SESSIONS}/condition lacks content_disputed http://{leader.http} http://{changed.http}")
    nodes.start()
    nodes.settle()
    assert row(changed, "none") == [["right!"]]
