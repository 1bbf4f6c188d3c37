"""Writes that never end, or need more than there is: the worst that happens is an error for their client."""
import itertools
import time

from kit import Clients, Load, scene

ENDLESS = "WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c)"
RUNAWAYS = [
    [f"INSERT INTO w {ENDLESS} SELECT count(*) FROM c"],
    [f"INSERT INTO w {ENDLESS} SELECT randomblob(10000) FROM c"],
    ["INSERT INTO w VALUES (1)", f"UPDATE w SET a = ({ENDLESS} SELECT max(x) FROM c)"],
    [f"CREATE TABLE n AS {ENDLESS} SELECT x FROM c"],
    [f"INSERT OR ROLLBACK INTO w {ENDLESS} SELECT x FROM c"],
    [f"INSERT INTO f {ENDLESS} SELECT 'word ' || x FROM c"],
]


class Senders(Clients):
    """One client for each node sends one runaway after the other. None may succeed."""

    def __init__(self, nodes):
        super().__init__(nodes)
        self.answered = set()
        for i, node in enumerate(nodes):
            self.add(self.send(node, first=2 * i))

    def send(self, node, first):
        for i in itertools.count(first):
            if answer := node.connect().ask("POST", "/db/execute?timeout=2s", RUNAWAYS[i % len(RUNAWAYS)]):
                assert answer.status != 200 or "error" in answer.text
                self.answered.add(node)
            yield

    def check(self):
        self.nodes.wait(lambda: self.errors or self.answered == set(self.nodes), "a node answers no runaway")
        self.stop()


def create_tables(nodes):
    nodes[0].execute("CREATE TABLE w (a)", "CREATE TABLE t (id INTEGER PRIMARY KEY, a)", "CREATE VIRTUAL TABLE f USING fts5(a)")


@scene
def others_write_on_beside_writes_that_never_end(nodes):
    nodes.start_steady()
    create_tables(nodes)
    leader = nodes.leader()
    term = leader.status()["term"]

    senders = Senders(nodes)
    for i in range(20):
        nodes[i % 3].expect(200, "POST", "/db/execute?timeout=14s", ["INSERT INTO t (a) VALUES (1)"])
        nodes[i % 3].expect(200, "POST", "/db/execute?timeout=14s", ["UPDATE t SET a = a + 1"])
    senders.check()

    assert leader.status()["term"] == term  # there was not even an election
    nodes.settle()
    assert nodes[0].query("SELECT count(*), sum(a) FROM t") == [[20, 230]]


@scene
def nor_does_the_end_of_a_leader_bring_them_further(nodes):
    nodes.start()
    create_tables(nodes)
    load, senders = Load(nodes), Senders(nodes)

    for killed in True, False, True:
        leader = nodes.leader()
        time.sleep(1)  # runaways get under way
        if killed:
            leader.kill()
            leader.start()
        else:
            leader.pause()
            time.sleep(1)
            leader.resume()

    senders.check()
    load.check()
