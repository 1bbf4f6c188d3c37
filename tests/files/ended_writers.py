"""ended_writers.py LINK PORT: writers end in each way, or only lose their connections. PORT is free, for a proxy."""

import contextlib
import json
import os
import signal
import socket
import sqlite3
import subprocess
import sys
import threading
import time
import unittest
import urllib.request

PORT, LINK = int(sys.argv.pop()), sys.argv.pop()
NODE = os.environ["QUORATE_ENDPOINT"].split(",")[0].removeprefix("http://")
INSERT = "INSERT INTO t VALUES (1)"
LARGE = "PRAGMA cache_size = 2; BEGIN; INSERT INTO t VALUES (zeroblob(1500000))"
IDLE = "BEGIN IMMEDIATE; COMMIT;" * 3
db = sqlite3.connect(LINK, timeout=0, isolation_level=None)
db.execute("CREATE TABLE t(x)")


def lease(column):
    request = urllib.request.Request(f"http://{NODE}/db/query", json.dumps([f"SELECT {column} FROM stored_files"]).encode())
    with urllib.request.urlopen(request) as response:
        return json.load(response)["results"][0]["values"][0][0]


def wait_for(condition):
    end = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.01)


def writer(sql, then, endpoint=os.environ["QUORATE_ENDPOINT"]):
    program = f"import os, signal, sqlite3, sys\ndb = sqlite3.connect({LINK!r}, isolation_level=None)\ndb.executescript({sql!r})\n{then}"
    return subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={**os.environ, "QUORATE_ENDPOINT": endpoint})


class Proxy:
    def __init__(self):
        self.listener, self.sockets = socket.create_server(("127.0.0.1", PORT)), []
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            near, far = self.listener.accept()[0], socket.create_connection(NODE.split(":"))
            self.sockets += [near, far]
            for ends in ((near, far), (far, near)):
                threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    def cut(self):
        for end in list(self.sockets):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class Writers(unittest.TestCase):
    def test_the_next_writer_needs_no_busy_timeout(self):
        kill = "os.kill(os.getpid(), signal.SIGKILL)"
        for sql, end in ((f"BEGIN; {INSERT}", "os.kill(os.getpid(), signal.SIGTERM)"), (LARGE, kill), (LARGE, "import ctypes; ctypes.CDLL(None).exit(0)"),
                         (IDLE, kill), (f"PRAGMA locking_mode = EXCLUSIVE; {INSERT}; DELETE FROM t", "os._exit(0)"),
                         ("BEGIN IMMEDIATE", "os.execlp('cat', 'cat')"), ("BEGIN IMMEDIATE", f"os.fork() and {kill}; sys.stdin.read()")):
            with self.subTest(sql=sql, end=end), writer(sql, f"print(flush=True); {end}") as ended:
                ended.stdout.readline()

                wait_for(lambda: lease("lease = 'overdue'"))  # without the watch, only a writer marks it so

                self.assertLess(lease("until - now_ms()"), 1000)
                db.execute(INSERT)
                self.assertEqual(db.execute("DELETE FROM t").rowcount, 1)

    def test_a_writer_that_has_only_lost_its_connections_keeps_its_lease(self):
        proxy = Proxy()
        with writer("BEGIN IMMEDIATE", f"print(flush=True); sys.stdin.read(); db.execute('{INSERT}'); db.commit()", f"127.0.0.1:{PORT}") as alive:
            alive.stdout.readline()
            end = lease("until")
            wait_for(lambda: lease("until") > end)  # so the next regular renewal is 2 s away

            proxy.cut()

            for _ in range(20):
                self.assertRaisesRegex(sqlite3.OperationalError, "locked", db.execute, INSERT)
                time.sleep(0.05)
        self.assertEqual([alive.returncode, db.execute("DELETE FROM t").rowcount], [0, 1])

    def test_a_writer_that_was_taken_for_ended_cannot_commit(self):
        with writer(f"BEGIN; {INSERT}", "print(flush=True); sys.stdin.read(); db.commit()") as paused:
            paused.stdout.readline()
            paused.send_signal(signal.SIGSTOP)
            with socket.create_connection(NODE.split(":")) as watch:
                watch.sendall(f"POST /v1/files/shop?writer={lease('owner >> 32')} HTTP/1.1\r\nHost: node\r\nContent-Length: 0\r\n\r\n".encode())
            try:
                wait_for(lambda: lease("lease = 'overdue'"))
                db.execute("INSERT INTO t VALUES (2)")
            finally:
                paused.send_signal(signal.SIGCONT)

        self.assertEqual([paused.returncode, db.execute("DELETE FROM t RETURNING x").fetchall()], [1, [(2,)]])


unittest.main()
