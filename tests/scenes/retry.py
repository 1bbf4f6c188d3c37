"""Writes that are sent again after nodes were lost."""
import sys
from pathlib import Path

from kit import scene

sys.path.append(str(Path(__file__).resolve().parents[1] / "python"))
from proxy import Proxy  # noqa: E402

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


class CuttingProxy(Proxy):
    """Closes its connection in place of the first response to a batch of rows."""

    has_cut = False

    def relay(self, request, reply):
        cuts = not self.has_cut and b"insert" in request.body.lower() and len(request.body) > 3000
        self.has_cut |= cuts
        self.lose = (lambda: None) if cuts else None
        return super().relay(request, reply)


@scene
def an_import_appends_a_batch_once_although_its_response_is_lost(nodes):
    nodes.start()
    leader = nodes.leader()
    leader.execute("CREATE TABLE t (a)")
    proxy = CuttingProxy(f"http://{leader.http}")

    nodes.shell(f"(echo a; seq 30000) >a.csv && quorate import a.csv --table t --append --endpoint {proxy.url}")

    assert proxy.has_cut
    assert leader.query("SELECT count(*), count(DISTINCT a) FROM t") == [[30000, 30000]]
