"""Writes that take long, as those of a large table do."""
from kit import scene


def start(nodes, rows):
    """With a table of rows of a kilobyte."""
    nodes.start_steady()
    nodes[0].execute("CREATE TABLE big (id INTEGER PRIMARY KEY, word TEXT, n INTEGER DEFAULT 0)",
                     f"INSERT INTO big (word) WITH RECURSIVE c (x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c LIMIT {rows}) SELECT hex(randomblob(500)) FROM c")
    nodes.settle()


def write_beside_reads(nodes, writer, sql):
    """All nodes must answer reads while the write is under way. Returns its result."""
    work, reads = writer.connect(), 0
    assert work.send("POST", "/db/execute?timeout=100s", [sql])

    def read():
        nonlocal reads
        for node in nodes:
            node.expect(200, "GET", "/db/query?level=none&q=SELECT+word+FROM+big+WHERE+id=77")
            reads += not work.readable()
        return work.readable()

    nodes.wait(read, seconds=120)
    answer = work.receive()
    assert reads > 3 and answer.status == 200
    return answer.json["results"][0]


@scene
def large_writes_succeed_while_reads_go_on_and_the_leader_stays(nodes):
    start(nodes, 10000)
    leader = nodes.leader()
    second = nodes.other(leader)
    term = leader.status()["term"]

    assert "error" not in write_beside_reads(nodes, leader, "CREATE INDEX big_word ON big (word, n)")
    assert write_beside_reads(nodes, second, "UPDATE big SET word = word || 'x', n = n + 1")["rows_affected"] == 10000
    assert write_beside_reads(nodes, nodes.other(leader, second), "DELETE FROM big WHERE id > 100")["rows_affected"] == 9900

    assert leader.status()["term"] == term
    nodes.settle()


@scene
def a_client_that_gives_up_on_a_large_write_is_told_the_truth(nodes):
    start(nodes, 3000)
    for node in nodes:
        answer = node.ask("POST", "/db/execute?timeout=50ms", ["UPDATE big SET n = n + 1"])

        node.execute("UPDATE big SET word = 'seen' WHERE id = 1")  # after a later write, the first one is done or never will be
        (found,) = node.query("SELECT min(n), max(n) FROM big")
        done = answer.status == 200 and "error" not in answer.json and "error" not in answer.json["results"][0]
        assert found in ([[0, 0], [1, 1]] if answer.outcome_unknown else [[1, 1]] if done else [[0, 0]])
        node.execute("UPDATE big SET n = 0")
    nodes.settle()
