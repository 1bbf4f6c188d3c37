"""Reads that wait and the change feed, while nodes are lost."""
from kit import scene

ROWS = "/db/query?level=linearizable&q=SELECT%20a%20FROM%20t"


def begin_waiting(nodes, node):
    """Asks the node for other rows than it has now."""
    connection = node.connect()
    assert connection.send("GET", ROWS + "&wait=60s", headers={"If-None-Match": node.must("GET", ROWS).header("ETag")})
    nodes.wait(lambda: "\nquorate_http_waiting 1\n" in node.must("GET", "/metrics").text)
    return connection


def first_change(node, parameters):
    return node.must("GET", f"/v1/changes/t?{parameters}&wait=50s").json["changes"][0]


@scene
def a_read_that_waits_hears_of_the_next_leaders_writes_and_of_its_nodes_end(nodes):
    nodes.start()
    leader = nodes.leader()
    other = nodes.other(leader)
    leader.execute("CREATE TABLE t(a)")

    waiting = begin_waiting(nodes, other)
    leader.kill()
    nodes.leader()
    nodes.other(other).execute("INSERT INTO t VALUES(1)")
    answer = waiting.receive()
    assert answer.status == 200 and answer.json["results"][0]["values"] == [[1]]

    nodes.start()
    waiting = begin_waiting(nodes, other)
    other.stop()
    answer = waiting.receive()
    assert answer.status == 503 and "stopping" in answer.text
    nodes.start()


@scene
def a_consumer_of_changes_goes_on_at_another_node_where_it_stopped(nodes):
    nodes.start()
    leader = nodes.leader()
    other = nodes.other(leader)
    leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a)")
    reset = leader.post("/v1/call/changes.enable", {"table": "t"}).json["rows"][0]["position"]
    leader.execute("INSERT INTO t VALUES(1, 1)")
    assert str(reset + 1) in leader.post("/v1/call/changes.commit", {"table": "t", "group": "g", "position": reset + 1}).text
    leader.execute("INSERT INTO t VALUES(2, 1)")

    leader.kill()

    assert first_change(other, "group=g")["position"] == reset + 2  # written by the dead leader
    other.execute("DELETE FROM t")
    change = first_change(other, f"from={reset + 3}")
    assert (change["op"], change["key"]) == ("delete", {"id": 1})
    nodes.start()
    change = first_change(leader, f"from={reset + 4}")
    assert (change["op"], change["key"]) == ("delete", {"id": 2})
