"""Writes that are sent again after nodes were lost."""
from kit import scene

INSERT = ("POST", "/db/execute", ["INSERT INTO t (name) VALUES (hex(randomblob(8))) RETURNING id, name"], {"Idempotency-Key": "order 7"})


@scene
def a_write_with_a_key_has_one_answer_whatever_happens_to_the_nodes(nodes):
    nodes.start()
    leader = nodes.leader()
    leader.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)")
    first = leader.must(*INSERT)

    leader.kill()
    repeats = [node.must(*INSERT) for node in nodes.answering()]
    nodes.start()
    repeats.append(leader.must(*INSERT))

    assert all(answer.body == first.body and answer.header("Idempotency-Replayed") for answer in repeats)
    assert leader.query("SELECT count(*) FROM t", "strong") == [[1]]
