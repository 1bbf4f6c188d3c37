"""All clients leave a silent connection and a node that is cut off, and wait for a long request. Needs a cluster of three nodes, with its URLs in NODES."""

import collections
import concurrent.futures
import contextlib
import http.server
import itertools
import json
import os
import shutil
import socket
import subprocess
import threading
import time
import unittest

import quorate

NODES = os.environ["NODES"].split(",")
SECONDS = 100  # only a client that stays needs them

FETCH = """
const { clusterFetch } = await import(process.env.SOURCE + "/clients/javascript/index.js");
const [url, sql] = process.argv.slice(1);
const body = JSON.stringify({ baton: null, requests: [{ type: "execute", stmt: { sql } }] });
const answer = await clusterFetch(url, { timeout: 100_000 })("http://node/v3/pipeline", { method: "POST", body });
process.exit((await answer.json()).results[0].type === "ok" ? 0 : 1);
"""


def command(url, *words, given=b""):
    return subprocess.run(["quorate", "--endpoint", url, "--timeout", f"{SECONDS}s", *words], input=given, check=True, stdout=subprocess.PIPE).stdout


WRITERS = {
    "driver": lambda url, sql: quorate.connect(url, SECONDS, isolation_level=None).execute(sql),
    "client": lambda url, sql: quorate.Client(url, SECONDS).execute(sql),
    "command": lambda url, sql: command(url, "sql", sql),
}
if shutil.which("node"):
    WRITERS["fetch"] = lambda url, sql: subprocess.run(["node", "--input-type=module", "-e", FETCH, url, sql], check=True)


class Balancer:
    """Gives each connection to the next node. The first one that carries MARK goes silent, in the directions of LOSES, and stays open."""

    def __init__(self, mark, loses=()):
        self.mark, self.loses, self.attempts, self.questions = mark, loses, 0, threading.Semaphore(0)
        listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        threading.Thread(target=self.serve, args=(listener,), daemon=True).start()

    def serve(self, listener):
        for url in itertools.cycle(NODES):
            client, node, lost = listener.accept()[0], socket.create_connection(("127.0.0.1", int(url.rpartition(":")[2]))), set()
            for way in ("request", client, node, lost), ("answer", node, client, lost):
                threading.Thread(target=self.copy, args=way, daemon=True).start()

    def copy(self, direction, source, target, lost):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if direction == "request" and self.mark in data:
                    self.attempts += 1
                    lost.update(self.loses if self.attempts == 1 else ())
                if data.startswith(b"GET /healthz"):
                    self.questions.release()
                if direction not in lost:
                    target.sendall(data)
            if not lost:
                target.shutdown(socket.SHUT_WR)


class CutOffNode(http.server.BaseHTTPRequestHandler):
    """It loses the other nodes after a request has waited for some time."""

    def do_GET(self):
        members = [{"voter": True, "reachable": number == 0} for number in range(3)]
        status, body = 200, json.dumps({"quorate": {"leader": 0, "members": members}}).encode()
        if not self.path.startswith(("/status", "/healthz")):
            time.sleep(2.1)
            status, body = 503, b"leader not found"
        self.wfile.write(b"HTTP/1.0 %d X\r\nX-Quorate-Reason: no_leader\r\n\r\n%s" % (status, body))

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.do_GET()


class Silence(unittest.TestCase):
    def setUp(self):
        self.db = quorate.connect(NODES, SECONDS, isolation_level=None)
        self.addCleanup(self.db.close)
        self.db.executescript("CREATE TABLE IF NOT EXISTS t (x); DELETE FROM t")
        self.threads = concurrent.futures.ThreadPoolExecutor(20)

    def start_writers(self, loses):
        balancers = {name: Balancer(b"INSERT", loses) for name in WRITERS}
        return balancers.values(), [self.threads.submit(WRITERS[name], balancers[name].url, f"INSERT INTO t VALUES ('{name}')") for name in WRITERS]

    def rows(self):
        return collections.Counter(x for x, in self.db.execute("SELECT x FROM t"))

    def test_a_write_is_done_once_if_its_request_or_its_answer_is_lost_in_silence(self):
        for write in [write for loses in (["request", "answer"], ["answer"]) for write in self.start_writers(loses)[1]]:
            write.result()
        self.assertEqual(self.rows(), dict.fromkeys(WRITERS, 2))

    def test_waiting_reads_transfers_and_transactions_leave_a_silent_connection(self):
        def commit(url):
            with quorate.connect(url, SECONDS) as db:
                db.execute("INSERT INTO t VALUES ('open')")

        client = quorate.Client(NODES, SECONDS)
        client.log.append(log="news", body="first")
        client.blob.put("small", b"bytes")
        calls = [(b"/v1/follow", lambda url: next(quorate.Client(url, SECONDS).follow(log="news"))["body"]),
                 (b"/v1/blobs", lambda url: command(url, "blob", "get", "small")),
                 (b"COMMIT", commit)]
        results = [self.threads.submit(call, Balancer(mark, ["answer"]).url) for mark, call in calls]
        self.assertEqual(([result.result() for result in results], self.rows()), (["first", b"bytes", None], {"open": 1}))

    def test_a_long_request_is_sent_once_although_the_questions_reach_other_nodes(self):
        self.db.execute("BEGIN IMMEDIATE")
        balancers, writes = self.start_writers(())
        for balancer in [*balancers] * 3:
            self.assertTrue(balancer.questions.acquire(timeout=SECONDS))
        self.db.commit()
        for write in writes:
            write.result()
        self.assertEqual(([balancer.attempts for balancer in balancers], self.rows()), ([1] * len(WRITERS), dict.fromkeys(WRITERS, 1)))

    def test_a_waiting_command_leaves_a_node_that_is_cut_off(self):
        quorate.Client(NODES, SECONDS).kv.put("flags", "dark", "on")
        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), CutOffNode) as node:
            self.threads.submit(node.serve_forever, 0.01)
            self.addCleanup(node.shutdown)
            endpoints = f"http://127.0.0.1:{node.server_port},{NODES[0]}"
            self.assertEqual(command(endpoints, "kv", "get", "flags", "dark", "--wait", "1m"), b"on")
            only_the_rest = Balancer(b"&wait=1ms&")
            command(endpoints.replace(NODES[0], only_the_rest.url), "call", "queue.take", "queue=idle", "--wait", "2s")
            self.assertEqual(only_the_rest.attempts, 1)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
