"""What a program sees when answers get lost and nodes die. Needs the local cluster of three nodes in ./c, with its URLs in NODES."""

import contextlib
import http.client
import http.server
import json
import os
import socket
import subprocess
import threading
import unittest
import unittest.mock
import urllib.request

import quorate

NODES = os.environ["NODES"].split(",")


def local(action, node):
    subprocess.run(["quorate", "local", action, str(node), "--dir", "c"], check=True, stdout=subprocess.DEVNULL)


def leader():
    with contextlib.closing(quorate.connect(NODES)) as db:
        db.execute("SELECT * FROM t")  # waits for one
    statuses = (json.load(urllib.request.urlopen(f"{node}/status"))["quorate"] for node in NODES)
    return next(status["id"] for status in statuses if status["state"] == "leader")


class Proxy(http.server.ThreadingHTTPServer):
    """Passes requests on to a node, and answers in chunks. While LOSE is set, it calls that in place of answering."""

    def __init__(self, node):
        super().__init__(("127.0.0.1", 0), Relay)
        self.node, self.url, self.lose, self.requests = node, f"http://127.0.0.1:{self.server_port}", None, 0
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()


class Relay(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        self.server.requests += 1
        with contextlib.closing(http.client.HTTPConnection(self.server.node.removeprefix("http://"))) as node:
            node.request("POST", self.path, self.rfile.read(int(self.headers["Content-Length"])), dict(self.headers))
            answer = node.getresponse()
            body = answer.read()
        if self.server.lose:
            self.server.lose()
            self.close_connection = True
        else:
            chunks = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (body[:10], body[10:], b""))
            self.wfile.write(b"HTTP/1.1 %d X\r\nTransfer-Encoding: chunked\r\n\r\n%s" % (answer.status, chunks))


class Failures(unittest.TestCase):
    def setUp(self):
        self.other = self.connect(NODES, isolation_level=None)
        self.other.executescript("CREATE TABLE IF NOT EXISTS t (x); DELETE FROM t")
        self.leader = leader()
        self.followers = [node for node in NODES if node != NODES[self.leader - 1]]
        self.proxy = Proxy(NODES[self.leader - 1])
        self.addCleanup(self.proxy.server_close)
        self.addCleanup(self.proxy.shutdown)

    def connect(self, endpoints, **options):
        db = quorate.connect(endpoints, **options)
        self.addCleanup(db.close)
        return db

    def committed(self):
        return [x for x, in self.other.execute("SELECT x FROM t ORDER BY rowid")]

    def kill_leader(self):
        local("kill", self.leader)
        self.addCleanup(local, "restart", self.leader)

    def kill_leader_in_place_of_the_next_answer(self):
        def once():
            self.proxy.lose = lambda: None
            self.kill_leader()
        self.proxy.lose = once
        self.proxy.handle_error = lambda *_: None

    def fails(self, name, call, *arguments):
        with self.assertRaises(quorate.OperationalError) as caught:
            call(*arguments)
        self.assertEqual(caught.exception.sqlite_errorname, name, caught.exception)
        return caught.exception

    def test_a_transaction_of_one_statement_takes_two_requests_and_an_empty_one_none(self):
        db = self.connect(self.proxy.url, isolation_level=None)
        self.proxy.requests = 0
        for sql in "BEGIN", "COMMIT", "BEGIN":
            db.execute(sql)
        db.executemany("INSERT INTO t VALUES (?)", [(1,), (2,)])
        db.commit()
        self.assertEqual((self.proxy.requests, self.committed()), (2, [1, 2]))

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

    def test_nothing_of_a_transaction_is_kept_if_the_leader_dies_in_it(self):
        db = self.connect([NODES[self.leader - 1], *self.followers])
        db.execute("INSERT INTO t VALUES (1)")
        self.kill_leader()
        for _ in range(2):
            self.fails("SQLITE_ABORT", db.execute, "INSERT INTO t VALUES (2)")
        self.fails("SQLITE_ABORT", db.commit)
        with db:
            db.execute("INSERT INTO t VALUES (3)")
        self.assertEqual(self.committed(), [3])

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

    def test_a_transaction_that_does_not_get_its_turn_stays_open(self):
        db = self.connect(NODES, isolation_level=None)
        self.other.execute("BEGIN IMMEDIATE")
        db.execute("BEGIN")
        with unittest.mock.patch("quorate.transport._NODE_SHARE", 0):
            self.fails("SQLITE_BUSY", db.execute, "INSERT INTO t VALUES (1)")
        self.other.commit()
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

    def test_a_node_that_hangs_is_left(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            self.assertEqual(self.connect([f"127.0.0.1:{silent.getsockname()[1]}", *NODES]).execute("SELECT 1").fetchone(), (1,))

    def test_connect_does_not_wait_if_no_endpoint_listens(self):
        with socket.socket() as unused:
            unused.bind(("127.0.0.1", 0))
            failure = self.fails("SQLITE_CANTOPEN", quorate.connect, f"127.0.0.1:{unused.getsockname()[1]}", 3600)
        self.assertIn("refused", str(failure))


if __name__ == "__main__":
    unittest.main()
