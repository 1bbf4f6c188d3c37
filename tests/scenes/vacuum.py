"""Database files that shrink while clients write, and while nodes die."""
from kit import Load, scene

VACUUM = ("POST", "/v1/vacuum?wait&timeout=50s")


def size(node):
    return (node.dir / "db.sqlite").stat().st_size


def fill_and_delete(node):
    """Leaves 8 MB of unused pages."""
    node.execute("CREATE TABLE big (id INTEGER PRIMARY KEY, b BLOB)")
    for _ in range(4):
        node.execute("WITH RECURSIVE c(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM c LIMIT 2000) INSERT INTO big (b) SELECT randomblob(1000) FROM c")
    node.execute("DELETE FROM big WHERE id > 10")


def vacuum(node):
    answer = node.expect(200, *VACUUM)
    assert [member["state"] for member in answer.json["nodes"]] == ["done"] * 3


@scene
def files_shrink_while_clients_write(nodes):
    nodes.start_steady()
    fill_and_delete(nodes[0])
    nodes.settle()
    for node in nodes:
        node.must("POST", "/reap")  # all of it is in the file
    before = {node: size(node) for node in nodes}
    assert min(before.values()) >= 8000000
    load = Load(nodes, value_bytes=40)  # small, or on a fast machine the file grows again
    load.wait(10)
    leader = nodes.leader()

    vacuum(nodes[1])

    load.wait(10)
    leader.wait_said(" vacuumed ")
    assert nodes.leader() is not leader
    load.check()
    for node in nodes:
        assert size(node) < before[node] / 2
        node.expect(200, "POST", "/v1/verify")


@scene
def a_node_that_dies_while_it_rewrites_its_file_has_lost_nothing(nodes):
    nodes.start()
    load = Load(nodes)
    fill_and_delete(nodes[0])
    leader = nodes.leader()
    victim = nodes.other(leader)

    leader.expect(202, "POST", "/v1/vacuum")
    victim.wait_said(" vacuum_started")
    victim.kill()

    load.wait(10)
    nodes.start()
    leader.expect(200, *VACUUM)  # the end of the same one
    vacuum(leader)
    load.check()
