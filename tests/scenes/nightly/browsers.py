"""Streams of /v1/follow while nodes are lost. tests/sessions/nightly/browsers.session plays them."""
import contextlib
import http.client
import json
import threading
import time

from kit import scene


class Browser(threading.Thread):
    """As an EventSource behind a proxy, which takes the next node for each connection."""

    def __init__(self, nodes, path, first):
        super().__init__(daemon=True)
        self.ports = [node.http_port for node in nodes]
        self.path, self.attempts = path, first
        self.last_id = None
        self.changes, self.comments, self.statuses = [], [], set()
        self.start()

    def run(self):
        while True:
            connection = http.client.HTTPConnection("127.0.0.1", self.ports[self.attempts % len(self.ports)])
            self.attempts += 1
            with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
                connection.request("GET", self.path, headers={"Accept": "text/event-stream"} | ({"Last-Event-ID": self.last_id} if self.last_id else {}))
                self.listen(connection.getresponse())
            time.sleep(0.2)

    def listen(self, answer):
        self.statuses.add(answer.status)
        event = {}
        for line in answer:
            name, _, value = line.decode().rstrip("\n").partition(": ")
            if line == b"\n":
                self.changes += [json.loads(event["data"])] if "data" in event else []
                self.last_id = event.get("id", self.last_id)
                event = {}
            elif name:
                event[name] = value
            else:
                self.comments.append(value)


class Writer(threading.Thread):
    """Inserts 1, 2, 3, ..., each once, ten a second."""

    def __init__(self, nodes):
        super().__init__(daemon=True)
        self.connections = [node.connect() for node in nodes]
        self.written, self.ends = 0, False
        self.start()

    def run(self):
        attempts = 0
        while not self.ends or attempts > 0:
            answer = self.connections[(self.written + attempts) % 3].ask("POST", "/db/execute", [["INSERT OR IGNORE INTO t VALUES (?)", self.written + 1]])
            done = answer and answer.status == 200 and "error" not in answer.text
            self.written, attempts = (self.written + 1, 0) if done else (self.written, attempts + 1)
            time.sleep(0.1)


@scene
def a_hundred_browsers_get_each_change_once_and_in_order_through_restarts_and_a_kill(nodes):
    nodes.start()
    nodes[0].execute("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    nodes.shell("quorate call changes.enable table=t")
    browsers = [Browser(nodes, "/v1/follow/tables/t?from=latest", first) for first in range(100)]
    nodes.wait(lambda: all(browser.last_id for browser in browsers))
    writer = Writer(nodes)

    def write_some():
        goal = writer.written + 20
        nodes.wait(lambda: writer.written >= goal)

    for node in nodes:
        write_some()
        node.stop()
        write_some()
        nodes.start()
    nodes.leader().kill()
    write_some()
    nodes.start()
    writer.ends = True
    writer.join()

    nodes.wait(lambda: all(len(browser.changes) >= writer.written for browser in browsers))
    for browser in browsers:
        assert [change.get("key") for change in browser.changes] == [{"id": n + 1} for n in range(writer.written)]
        assert browser.statuses == {200} and "end: closed" in browser.comments


@scene
def one_connection_keeps_a_cache_of_2000_keys(nodes):
    nodes.start()
    nodes.shell("quorate call changes.enable_keys ns=app")
    browser = Browser(nodes, "/v1/follow/keys/app?prefix=cache/&from=latest", 0)
    nodes.wait(lambda: browser.last_id)

    keys = [f"{prefix}/{n}" for n in range(2000) for prefix in ("cache", "other")]
    for at in range(0, len(keys), 50):
        calls = [{"ns": "app", "key": key, "value": "v", "ttl": "1s"} for key in keys[at:at + 50]]
        nodes[1].must("POST", "/v1/call/kv.put", calls, {"Idempotency-Key": f"keys {at}"})

    nodes.wait(lambda: len(browser.changes) >= 4000, seconds=200)
    assert [change["key"] for change in browser.changes if change["op"] == "put"] == keys[::2]
    assert {change["key"]: change["op"] for change in browser.changes} == dict.fromkeys(keys[::2], "delete")


@scene
def a_stream_ends_when_its_node_has_no_leader(nodes):
    nodes.start()
    nodes.shell("quorate call log.append log=l body=x")
    browser = Browser(nodes, "/v1/follow/logs/l", 0)
    nodes.wait(lambda: browser.changes)
    listened_to = nodes[(browser.attempts - 1) % 3]

    for node in nodes:
        if node is not listened_to:
            node.kill()

    nodes.wait(lambda: "end: no_leader" in browser.comments, browser.comments)
    nodes.start()
    nodes.shell("quorate call log.append log=l body=y")
    nodes.wait(lambda: len(browser.changes) >= 2)
    assert [change["body"] for change in browser.changes] == ["x", "y"]
