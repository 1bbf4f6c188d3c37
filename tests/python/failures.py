"""What a program sees when answers get lost and nodes die. Needs the local cluster of three nodes in ./c, with its URLs in NODES.

Tests that need no second node use a cluster of one in ./single: no election can end their transactions or add to their requests."""

import concurrent.futures
import contextlib
import json
import os
import socket
import subprocess
import threading
import time
import unittest
import unittest.mock
import urllib.request

import quorate
from proxy import Proxy, scripted

NODES = os.environ["NODES"].split(",")
SINGLE = []


def setUpModule():
    """The session stops the node."""
    started = subprocess.check_output(["quorate", "local", "start", "--dir", "single", "--nodes", "1", "--http-port", "0", "--json", "--",
                                       "--ballast-bytes", "0", "--transaction-turn", "1h", "--transaction-timeout", "1h"])
    SINGLE.extend(json.loads(started)["endpoints"])


def local(action, node):
    subprocess.run(["quorate", "local", action, str(node), "--dir", "c"], check=True, stdout=subprocess.DEVNULL)


def leader(nodes):
    """Waits until all name the same one."""
    deadline = time.monotonic() + 60
    while len(named := {json.load(urllib.request.urlopen(f"{node}/status?key=quorate.leader")) for node in nodes}) > 1 or not all(named):
        assert time.monotonic() < deadline, f"the nodes name the leaders {named}"
        time.sleep(0.01)
    return named.pop()


def transfer_leadership():
    """Waits until a transfer has succeeded. The leader gives one up if its successor is slow."""
    deadline = time.monotonic() + 60
    while subprocess.run(["quorate", "member", "transfer", "--timeout", "20s"], stdout=subprocess.DEVNULL).returncode != 0:
        assert time.monotonic() < deadline, "no transfer has succeeded"


class Cluster(unittest.TestCase):
    nodes = NODES

    def setUp(self):
        self.other = self.connect(self.nodes, isolation_level=None)
        self.other.executescript("CREATE TABLE IF NOT EXISTS t (x); DELETE FROM t")
        self.leader = leader(self.nodes)
        self.followers = [node for node in self.nodes if node != self.nodes[self.leader - 1]]
        self.proxy = Proxy(self.nodes[self.leader - 1])
        self.addCleanup(self.proxy.server_close)
        self.addCleanup(self.proxy.shutdown)

    def connect(self, endpoints, **options):
        db = quorate.connect(endpoints, **options)
        self.addCleanup(db.close)
        return db

    def committed(self):
        return [x for x, in self.other.execute("SELECT x FROM t ORDER BY rowid")]

    def kill_leader(self):
        node = leader(NODES)
        local("kill", node)
        self.addCleanup(local, "restart", node)

    def kill_leader_in_place_of_the_next_answer(self):
        """The driver leaves a silent proxy, so the test may end before the proxy's thread has killed the node."""
        killed = threading.Event()

        def once():
            self.proxy.lose = lambda: None
            local("kill", self.leader)
            killed.set()
        self.addCleanup(local, "restart", self.leader)
        self.addCleanup(lambda: self.assertTrue(killed.wait(60)))
        self.proxy.lose = once
        self.proxy.handle_error = lambda *_: None


class Driver(Cluster):
    def fails(self, name, call, *arguments):
        with self.assertRaises(quorate.OperationalError) as caught:
            call(*arguments)
        self.assertEqual(caught.exception.sqlite_errorname, name, caught.exception)
        return caught.exception


class DriverWithOneNode(Driver):
    nodes = SINGLE

    def test_a_transaction_of_one_statement_takes_two_requests_and_an_empty_one_none(self):
        db = self.connect(self.proxy.url, isolation_level=None)
        self.proxy.requests = 0
        for sql in "BEGIN", "COMMIT", "BEGIN":
            db.execute(sql)
        db.executemany("INSERT INTO t VALUES (?)", [(1,), (2,)])
        db.commit()
        self.assertEqual((self.proxy.requests, self.committed()), (2, [1, 2]))

    def test_without_any_answer_only_a_commit_has_an_unknown_outcome(self):
        db = self.connect(self.proxy.url, foreign_keys=True)
        db.execute("INSERT INTO t VALUES (1)")
        with self.no_answers(db):
            self.assertIsInstance(self.fails("SQLITE_IOERR", db.commit), quorate.OutcomeUnknown)
            self.fails("SQLITE_CANTOPEN", db.execute, "SELECT 1")
        self.assertEqual(db.execute("PRAGMA foreign_keys").fetchone(), (1,))
        db.execute("BEGIN TRANSACTION READONLY")
        with self.no_answers(db):
            self.fails("SQLITE_CANTOPEN", db.execute, "SELECT 1")
        self.fails("SQLITE_ABORT", db.execute, "INSERT INTO t VALUES (2)")
        db.rollback()
        self.assertEqual(db.execute("SELECT count(*) FROM t WHERE x = 2").fetchone(), (0,))

    @contextlib.contextmanager
    def no_answers(self, db):
        """Only the requests that must fail get a short timeout."""
        self.proxy.lose, db._stream._transport._timeout = lambda: None, 0.2
        yield
        self.proxy.lose, db._stream._transport._timeout = None, 30

    def lose_a_request(self, db):
        with self.no_answers(db):
            self.fails("SQLITE_CANTOPEN", db.execute, "SELECT 1")
        db.rollback()

    def test_the_pragmas_that_have_taken_effect_hold_after_a_request_without_an_answer(self):
        db = self.connect(self.proxy.url)
        script = "SELECT ';PRAGMA query_only = 1;'; /* ; */ pragma main.'foreign_keys'(1); wrong; PRAGMA query_only = ON"
        self.fails("SQLITE_ERROR", db.executescript, script)
        db.executescript("BEGIN; PRAGMA foreign_keys = OFF; \ufeffPRAGMA legacy_alter_table = ON")
        db.execute("PRAGMA recursive_triggers = ON")
        db.rollback()
        db.batch(["PRAGMA case_sensitive_like = ON", "PRAGMA foreign_keys = OFF"])
        self.lose_a_request(db)
        reads = "PRAGMA foreign_keys", "PRAGMA legacy_alter_table", "PRAGMA recursive_triggers", "PRAGMA query_only", "SELECT 'a' LIKE 'A'"
        self.assertEqual([db.execute(sql).fetchone()[0] for sql in reads], [1, 1, 1, 0, 0])

    def test_no_other_last_insert_rowid_is_stored_after_a_request_without_an_answer(self):
        db = self.connect(self.proxy.url, isolation_level=None)
        db.execute("INSERT INTO t VALUES (7)")
        self.lose_a_request(db)
        self.fails("SQLITE_ERROR", db.execute, "INSERT INTO t VALUES (last_insert_rowid())")
        db.execute("INSERT INTO t VALUES (8)")
        db.execute("INSERT INTO t VALUES (last_insert_rowid())")
        self.assertEqual(self.committed(), [7, 8, 2])

    def meet_a_conflict(self, db, end):
        db.execute("INSERT INTO t SELECT count(*) FROM t RETURNING x")
        self.other.execute("INSERT INTO t VALUES (-1)")
        self.fails("SQLITE_BUSY_SNAPSHOT", end)

    def test_a_commit_that_has_lost_its_transaction_fails_until_a_rollback_or_new_work(self):
        for options in {}, {"autocommit": False}:
            db = self.connect(self.nodes, transactions="concurrent", **options)
            self.meet_a_conflict(db, db.commit)
            db.execute("SELECT 1")
            self.assertNotIn("locked", str(self.fails("SQLITE_ABORT", db.commit)))
            self.fails("SQLITE_ABORT", db.execute, "END")
            self.fails("SQLITE_ABORT", db.__exit__, None)
            db.commit()
            self.meet_a_conflict(db, lambda: db.execute("COMMIT TRANSACTION t"))
            self.fails("SQLITE_ABORT", db.commit)
            db.execute("INSERT INTO t VALUES (100)")
            db.commit()
        self.assertEqual(self.committed(), [-1, -1, 100] * 2)

    def test_a_commit_does_not_succeed_after_a_release_or_a_script_has_lost_the_transaction(self):
        db = self.connect(self.nodes, transactions="concurrent", autocommit=True)
        for end in lambda: db.execute("RELEASE s"), lambda: db.executescript("COMMIT"):
            db.execute("SAVEPOINT s")
            self.meet_a_conflict(db, end)
            self.fails("SQLITE_ABORT", db.commit)

    def test_a_release_with_a_conflict_ends_a_transaction_that_took_long(self):
        db = self.connect(self.nodes, transactions="concurrent", autocommit=True)
        db.execute("SAVEPOINT s")
        db.execute("WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000000) SELECT count(*) FROM n")
        self.meet_a_conflict(db, lambda: db.execute("RELEASE s"))
        self.assertFalse(db.in_transaction)
        self.fails("SQLITE_ABORT", db.commit)

    def test_a_repeated_commit_has_the_unknown_outcome_of_the_first(self):
        db = self.connect(self.proxy.url)
        db.execute("INSERT INTO t VALUES (1)")
        with self.no_answers(db):
            self.fails("SQLITE_IOERR", db.commit)
        self.assertIsInstance(self.fails("SQLITE_IOERR", db.commit), quorate.OutcomeUnknown)
        db.execute("ROLLBACK")
        db.commit()

    def test_a_transaction_that_does_not_get_its_turn_stays_open(self):
        db = self.connect(self.nodes, isolation_level=None)
        self.other.execute("BEGIN IMMEDIATE")
        db.execute("BEGIN")
        with unittest.mock.patch("quorate.transport._NODE_SHARE", 0):
            self.fails("SQLITE_BUSY", db.execute, "INSERT INTO t VALUES (1)")
        self.other.commit()
        db.execute("INSERT INTO t VALUES (2)")
        db.rollback()
        self.assertEqual(self.committed(), [])

    def test_the_statements_behind_a_savepoint_that_got_no_turn_do_not_run_alone(self):
        db = self.connect(self.nodes, isolation_level=None, transactions="exclusive")
        self.other.execute("BEGIN IMMEDIATE")
        with unittest.mock.patch("quorate.transport._NODE_SHARE", 0):
            self.fails("SQLITE_BUSY", db.execute, "SAVEPOINT s")
        self.other.commit()
        self.fails("SQLITE_ABORT", db.execute, "INSERT INTO t VALUES (1)")
        db.execute("SAVEPOINT s")
        db.execute("INSERT INTO t VALUES (2)")
        db.rollback()
        self.assertEqual(self.committed(), [])

    def test_the_statements_behind_a_savepoint_without_an_answer_do_not_run_alone(self):
        db = self.connect(self.proxy.url, isolation_level=None)
        with unittest.mock.patch("quorate.transport.Transport.post", side_effect=KeyboardInterrupt):
            self.assertRaises(KeyboardInterrupt, db.execute, "SAVEPOINT s")
        self.fails("SQLITE_ABORT", db.execute, "INSERT INTO t VALUES (1)")
        db.execute("SAVEPOINT s")
        db.execute("INSERT INTO t VALUES (2)")
        db.rollback()
        self.assertEqual(self.committed(), [])

    def test_an_interrupted_transaction_frees_its_turn_and_cannot_commit(self):
        db = self.connect(self.proxy.url)
        db.execute("INSERT INTO t VALUES (1)")
        with unittest.mock.patch("quorate.http.HttpConnection._read_answer", side_effect=[KeyboardInterrupt, (200, b"")]):
            self.assertRaises(KeyboardInterrupt, db.execute, "INSERT INTO t VALUES (2)")
        self.other.execute("INSERT INTO t VALUES (3)")
        self.fails("SQLITE_ABORT", db.commit)
        self.assertEqual(self.committed(), [3])

    def test_a_transaction_frees_its_turn_if_a_request_has_no_answer_in_time(self):
        post = quorate.transport.Transport.post

        def late(*arguments):
            post(*arguments)
            raise quorate.transport.RequestFailed("SQLITE_CANTOPEN", "timed out", may_have_run=True)

        for first, unanswered in ("SELECT 1", "BEGIN IMMEDIATE"), ("BEGIN IMMEDIATE", "INSERT INTO t VALUES (1)"):
            db = self.connect(self.proxy.url, isolation_level=None)
            db.execute(first)
            with unittest.mock.patch("quorate.transport.Transport.post", late):
                self.assertRaises(quorate.OperationalError, db.execute, unanswered)
            self.other.execute("INSERT INTO t VALUES (2)")
        self.assertEqual(self.committed(), [2, 2])

    def test_a_node_that_hangs_is_left(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            self.assertEqual(self.connect([f"127.0.0.1:{silent.getsockname()[1]}", *self.nodes]).execute("SELECT 1").fetchone(), (1,))

    def test_connect_does_not_wait_if_no_endpoint_listens(self):
        with socket.socket() as unused:
            unused.bind(("127.0.0.1", 0))
            failure = self.fails("SQLITE_CANTOPEN", quorate.connect, f"127.0.0.1:{unused.getsockname()[1]}", 3600)
        self.assertIn("refused", str(failure))


class DriverWithThreeNodes(Driver):
    def test_a_transaction_goes_on_at_another_node_after_a_lost_answer(self):
        db = self.connect([self.proxy.url, *self.followers])
        db.execute("INSERT INTO t VALUES (1)")
        self.proxy.lose = lambda: None
        self.assertEqual(db.execute("INSERT INTO t VALUES (2)").lastrowid, 2)
        db.commit()
        self.assertEqual(self.committed(), [1, 2])

    def test_a_write_is_done_once_if_the_leader_dies_before_its_answer(self):
        db = self.connect([self.proxy.url, *self.followers], isolation_level=None)
        self.kill_leader_in_place_of_the_next_answer()
        self.assertEqual(db.execute("INSERT INTO t VALUES (7) RETURNING x").fetchall(), [(7,)])
        self.assertEqual(self.committed(), [7])

    def test_a_commit_succeeds_if_the_leader_dies_before_its_answer(self):
        db = self.connect([self.proxy.url, *self.followers])
        db.execute("INSERT INTO t VALUES (1)")
        self.kill_leader_in_place_of_the_next_answer()
        db.commit()
        self.assertEqual((db.in_transaction, self.committed()), (False, [1]))

    def at_leader(self, **options):
        return self.connect([NODES[self.leader - 1], *self.followers], **options)

    def test_a_transaction_goes_on_at_the_next_leader_with_its_rows_errors_and_savepoints(self):
        db = self.at_leader()
        self.assertEqual(db.execute("INSERT INTO t VALUES (1)").lastrowid, 1)
        self.assertRaises(quorate.IntegrityError, db.execute, "INSERT INTO t (rowid) VALUES (1)")
        db.execute("SAVEPOINT s")
        db.executemany("INSERT INTO t VALUES (?)", [(5,)] * 2000)
        self.assertEqual(db.execute("SELECT count(*) FROM t").fetchone(), (2001,))
        self.kill_leader()
        db.execute("ROLLBACK TO s")
        self.assertEqual(db.execute("INSERT INTO t VALUES (2)").lastrowid, 2)
        db.commit()
        self.assertEqual(self.committed(), [1, 2])

    def test_a_transaction_runs_again_with_the_counters_and_pragmas_from_before_its_begin(self):
        db = self.at_leader(isolation_level=None)
        db.execute("INSERT INTO t (rowid, x) VALUES (7, 0)")
        db.execute("BEGIN")
        db.execute("INSERT OR IGNORE INTO t (rowid) VALUES (7)")
        db.execute("INSERT INTO t VALUES (last_insert_rowid())")
        db.execute("INSERT INTO t VALUES (total_changes()), ('a' LIKE 'A')")
        db.execute("PRAGMA case_sensitive_like = ON")
        transfer_leadership()
        db.execute("INSERT INTO t VALUES ('a' LIKE 'A')")
        db.commit()
        self.assertEqual(self.committed(), [0, 7, 2, 1, 0])

    def test_a_commit_that_has_failed_is_not_sent_again_to_the_next_leader(self):
        self.other.execute("CREATE TABLE node (id INTEGER PRIMARY KEY, parent REFERENCES node DEFERRABLE INITIALLY DEFERRED)")
        self.addCleanup(self.other.execute, "DROP TABLE node")
        db = self.at_leader(foreign_keys=True)
        db.execute("INSERT INTO t VALUES (1)")
        db.execute("INSERT INTO node VALUES (2, 1)")
        self.assertRaises(quorate.IntegrityError, db.commit)
        transfer_leadership()
        self.other.execute("INSERT INTO node VALUES (1, NULL)")
        self.fails("SQLITE_ABORT", db.execute, "SELECT 1")
        db.rollback()
        self.assertEqual(self.committed(), [])

    def test_a_commit_that_the_dead_leader_never_got_is_done_once_by_the_next(self):
        db = self.at_leader()
        db.execute("INSERT INTO t VALUES (1)")
        self.kill_leader()
        db.commit()
        self.assertEqual((db.in_transaction, self.committed()), (False, [1]))

    def test_nothing_of_a_transaction_is_kept_if_the_next_leader_gives_another_row_id(self):
        db = self.at_leader()
        db.execute("INSERT INTO t VALUES (1)")
        self.kill_leader()
        self.other.execute("INSERT INTO t VALUES (9)")
        for _ in range(2):
            self.fails("SQLITE_ABORT", db.execute, "INSERT INTO t VALUES (2)")
        self.fails("SQLITE_ABORT", db.commit)
        with db:
            db.execute("INSERT INTO t VALUES (3)")
        self.assertEqual(self.committed(), [9, 3])

    def test_a_commit_fails_if_the_next_leader_gives_other_rows(self):
        db = self.at_leader()
        db.execute("INSERT INTO t VALUES (random()) RETURNING x")
        self.kill_leader()
        for _ in range(2):
            self.fails("SQLITE_ABORT", db.commit)
        self.assertEqual((db.in_transaction, self.committed()), (False, []))

    def test_the_driver_moves_to_the_leader_if_that_is_one_of_its_endpoints(self):
        def node_in_use(endpoints):
            db = self.connect(endpoints)
            db.execute("SELECT 1")
            return endpoints[db._stream._transport._current]
        leading = NODES[self.leader - 1]
        with unittest.mock.patch.dict("quorate.transport._avoided_until", clear=True), unittest.mock.patch.dict("quorate.transport._preferred", clear=True):
            self.assertEqual(node_in_use([*self.followers, leading]), leading)
            self.assertEqual(node_in_use(self.followers), self.followers[0])

    def test_the_driver_does_not_return_to_a_leader_that_it_could_not_reach(self):
        leading, connect, tries = NODES[self.leader - 1], socket.create_connection, []

        def cut_off(address, *arguments):
            if leading.endswith(f":{address[1]}"):
                tries.append(address)
                raise socket.timeout()
            return connect(address, *arguments)
        with unittest.mock.patch("socket.create_connection", cut_off), unittest.mock.patch.dict("quorate.transport._avoided_until", clear=True):
            db = self.connect([self.followers[1], leading])
            for _ in range(3):
                db.execute("INSERT INTO t VALUES (1)")
            db.commit()
        self.assertEqual((len(tries), self.committed()), (1, [1, 1, 1]))


class NearNode(Cluster):
    """The first URL is a proxy of a follower, which names the leader as the follower does."""

    def setUp(self):
        super().setUp()
        self.proxy.node = self.followers[0]
        self.proxy.passed_headers += ("X-Quorate-Leader",)
        self.urls = [self.proxy.url, NODES[self.leader - 1]]
        for name in "_avoided_until", "_preferred":
            cleared = unittest.mock.patch.dict(f"quorate.transport.{name}", clear=True)
            cleared.start()
            self.addCleanup(cleared.stop)

    def near_requests(self, execute, sql="SELECT 1"):
        """How many requests the first URL gets for three statements."""
        before = self.proxy.requests
        for _ in range(3):
            execute(sql)
        return self.proxy.requests - before

    def test_driver_and_client_stay_at_the_first_url_while_others_move_to_the_leader(self):
        self.assertEqual(self.near_requests(self.connect(self.urls).execute), 0)
        self.assertEqual(self.near_requests(self.connect(self.urls, prefer_first=True).execute), 3)
        with quorate.Client(self.urls, prefer_first=True) as client:
            self.assertEqual(self.near_requests(client.query), 3)
            client.close()
            self.assertEqual(self.near_requests(client.query), 3)

    def test_a_transaction_continues_when_the_first_url_fails_and_returns_to_it_after_a_minute(self):
        db = self.connect(self.urls, prefer_first=True)
        self.proxy.lose = lambda: None
        db.execute("INSERT INTO t VALUES (1)")
        self.proxy.lose = None
        self.assertEqual(self.near_requests(db.execute, "INSERT INTO t VALUES (2)"), 0)
        self.assertEqual(self.near_requests(self.connect(self.urls, prefer_first=True).execute), 0)

        for endpoint in quorate.transport._avoided_until:
            quorate.transport._avoided_until[endpoint] -= 60

        self.assertEqual(self.near_requests(db.execute, "INSERT INTO t VALUES (3)"), 3)
        db.commit()
        self.assertEqual(self.committed(), [1, 2, 2, 2, 3, 3, 3])


class Client(Cluster):
    def client(self, *endpoints):
        db = quorate.Client(endpoints, timeout=100)
        self.addCleanup(db.close)
        return db

    def fails(self, call, *arguments):
        with self.assertRaises(quorate.Error) as caught:
            call(*arguments)
        return type(caught.exception), caught.exception.reason


class ClientWithOneNode(Client):
    nodes = SINGLE

    def hurry(self, db):
        """Only the calls that must fail get a short timeout."""
        db.close()
        db._pool._timeout = 0.2

    def test_each_kind_of_write_is_done_once_after_a_lost_answer(self):
        db = self.client(self.proxy.url)
        for write, answer in [(lambda: db.execute("INSERT INTO t VALUES (1)").last_id, 1),
                              (lambda: db.transaction("INSERT INTO t VALUES (2)")[0].last_id, 2),
                              (lambda: db.log.append(log="once", body="a"), [{"position": 1}]),
                              (lambda: db.kv.put("once", "k", "v", version=0) == db.kv.get("once", "k").version, True),
                              (lambda: db.kv.delete("once", "k"), True),
                              (lambda: len(db.blob.put("once", b"v", match=0)), 64),
                              (lambda: db.blob.delete("once"), True)]:
            self.proxy.script = [b""]
            self.assertEqual(write(), answer)
        self.assertEqual(self.committed(), [1, 2])

    def test_a_lost_answer_that_was_too_long_to_be_kept_is_already_done(self):
        db = self.client(self.proxy.url)
        self.proxy.script = [b""]
        self.assertEqual(self.fails(db.execute, "INSERT INTO t VALUES (1) RETURNING zeroblob(20000)"), (quorate.ClientError, "already_done"))
        db.request("PUT", "/v1/procedures/long", "INSERT INTO t VALUES (2) RETURNING zeroblob(20000)")
        self.proxy.script = [b""]
        self.assertEqual(self.fails(db.call, "long"), (quorate.ClientError, "already_done"))
        self.assertEqual(self.committed(), [1, 2])

    def test_an_unknown_outcome_and_a_failure_of_the_node_or_a_proxy_are_repeated(self):
        db = self.client(self.proxy.url)
        self.proxy.script = [scripted(200, "unknown", '{"results":[],"error":"x","outcome":"unknown"}'), scripted(503, "no_leader", "leader not found"),
                             scripted(500, "corrupt", "damaged"), scripted(502, None, "<html>"), scripted(200, None, "<html>")]
        self.assertEqual(db.request("POST", "/db/execute", ["INSERT INTO t VALUES (1)"])["results"], [{"last_insert_id": 1, "rows_affected": 1}])
        self.assertEqual((self.proxy.script, self.committed()), ([], [1]))

    def test_after_a_lost_answer_a_refused_login_is_an_unknown_outcome_and_a_refused_write_is_not(self):
        db = self.client(self.proxy.url)
        self.proxy.script = [b"", scripted(401, "denied", "")]
        self.assertEqual(self.fails(db.execute, "INSERT INTO t VALUES (1)"), (quorate.OutcomeUnknown, "unknown"))
        self.proxy.script = [b""]
        self.assertEqual(self.fails(db.call, "queue.put"), (quorate.ClientError, "invalid"))

    def test_without_any_answer_only_a_write_has_an_unknown_outcome(self):
        db = self.client(self.proxy.url)
        self.hurry(db)
        self.proxy.lose = lambda: None
        self.assertEqual(self.fails(db.kv.put, "lost", "k", "v"), (quorate.OutcomeUnknown, "unknown"))
        self.assertEqual(self.fails(db.query, "SELECT 1"), (quorate.ClientError, "unavailable"))


class ClientWithThreeNodes(Client):
    def test_a_write_to_a_node_that_died_before_it_is_known_to_have_failed(self):
        db = self.client(self.followers[0])
        node = NODES.index(self.followers[0]) + 1
        local("kill", node)
        self.addCleanup(local, "restart", node)
        db._pool._idle[0]._timeout = 0.2
        self.assertEqual(self.fails(db.execute, "INSERT INTO t VALUES (1)"), (quorate.ClientError, "unavailable"))
        self.assertEqual(self.fails(quorate.Client, self.followers[0], 3600), (quorate.ClientError, "unavailable"))

    def test_a_paused_leader_is_left_also_by_a_call_that_waits(self):
        db = self.client(NODES[self.leader - 1], *self.followers)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            waiting = threads.submit(db.queue.take, queue="paused", wait="1h")
            local("pause", self.leader)
            self.addCleanup(local, "resume", self.leader)
            db.transaction("INSERT INTO t VALUES (1)", "CALL queue.put('paused', 'hello')")
            self.assertEqual([job["body"] for job in waiting.result()], ["hello"])
        self.assertEqual(db.query("SELECT x FROM t"), [{"x": 1}])


if __name__ == "__main__":
    unittest.main()
