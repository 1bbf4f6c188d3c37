"""Clients that write and read while nodes come and go, and that remember what they were told."""

from __future__ import annotations

import base64
import enum
import hashlib
import itertools
import random
import threading
import time
from collections.abc import Iterator

from .connection import Connection
from .nodes import Node, Nodes

PAUSE_SECONDS = 0.001  # between two requests of a client: the processors are for the nodes
REST_SECONDS = 0.01  # after a request that was not served
PATIENCE_SECONDS = 2  # for an answer: the node may be paused
ATTEMPTS = 4


class Outcome(enum.Enum):
    ACKNOWLEDGED = "the write must be there"
    REFUSED = "the write must not be there"
    UNKNOWN = "the write may be there"


class Clients:
    """Threads that end together. A failed assertion in one of them fails the scene, at the next call of check_clients() or stop()."""

    def __init__(self, nodes: Nodes) -> None:
        self.nodes = nodes
        self.stopped = False
        self.threads: list[threading.Thread] = []
        self.errors: list[Exception] = []

    def add(self, client: Iterator[None]) -> None:
        """Runs a generator in a thread. It yields after each request."""
        def run() -> None:
            try:
                for _ in client:
                    if self.stopped:
                        return
                    time.sleep(PAUSE_SECONDS)
            except Exception as error:
                self.errors.append(error)

        self.threads.append(threading.Thread(target=run, daemon=True))
        self.threads[-1].start()

    def rotation(self, first: int, seconds: float) -> Iterator[Connection]:
        """Connections to all nodes in turn, members or not, without end."""
        connections: dict[Node, Connection] = {}
        for turn in itertools.count(first):
            node = self.nodes.all[turn % len(self.nodes.all)]
            yield connections.setdefault(node, node.connect(seconds))

    def check_clients(self) -> None:
        if self.errors:
            raise self.errors[0]

    def stop(self) -> None:
        self.stopped = True
        for thread in self.threads:
            thread.join()
        self.check_clients()


class Load(Clients):
    """Writers put new keys through one node until it does not serve them, then through the next. The value follows from the key.

    Readers ask the nodes in turn, at level linearizable, for the key that a writer was acknowledged last."""

    def __init__(self, nodes: Nodes, writers: int = 2, readers: int = 1, value_bytes: int = 300) -> None:
        super().__init__(nodes)
        self.value_bytes = value_bytes
        self.outcomes: dict[str, Outcome] = {}
        self.acknowledged: list[str] = []
        self.answered: list[str] = []  # keys that readers got
        self.newest: list[str | None] = [None] * writers
        for number in range(writers):
            self.add(self.writer(number))
        for number in range(readers):
            self.add(self.reader(number))

    def value(self, key: str) -> bytes:
        return key.encode() + hashlib.shake_128(key.encode()).digest(self.value_bytes - len(key))

    def put(self, connection: Connection, key: str) -> Outcome:
        if not connection.send("PUT", f"/v1/kv/load/{key}?timeout=1s", self.value(key)):
            return Outcome.REFUSED
        if not (answer := connection.receive()):
            return Outcome.UNKNOWN
        assert answer.status in (200, 503, 507), f"the put of {key} was answered with {answer}"
        return Outcome.ACKNOWLEDGED if answer.status == 200 else Outcome.UNKNOWN if answer.outcome_unknown else Outcome.REFUSED

    def writer(self, number: int) -> Iterator[None]:
        connections = self.rotation(number, PATIENCE_SECONDS)
        connection = next(connections)
        for count in itertools.count():
            key = f"w{number}-{count}"
            self.outcomes[key] = Outcome.REFUSED
            for _ in range(ATTEMPTS):
                if (outcome := self.put(connection, key)) is Outcome.REFUSED:
                    time.sleep(REST_SECONDS)
                else:
                    self.outcomes[key] = outcome
                if outcome is Outcome.ACKNOWLEDGED:
                    self.newest[number] = key
                    self.acknowledged.append(key)
                    break
                connection = next(connections)
            yield

    def reader(self, number: int) -> Iterator[None]:
        chance = random.Random(number)
        for connection in self.rotation(number, PATIENCE_SECONDS):
            key = chance.choice(self.newest)
            answer = connection.ask("GET", f"/v1/kv/load/{key}?level=linearizable&timeout=1s") if key else None
            if key and answer and answer.status != 503:
                assert (answer.status, answer.body) == (200, self.value(key)), f"{key} was acknowledged, but port {connection.port} answers {answer}"
                self.answered.append(key)
            else:
                time.sleep(REST_SECONDS)
            yield

    def wait(self, written: int = 60, read: int = 0) -> None:
        """Waits until so many more writes are acknowledged and reads are answered."""
        written, read = written + len(self.acknowledged), read + len(self.answered)
        self.nodes.wait(lambda: self.errors or (len(self.acknowledged) >= written and len(self.answered) >= read), "the load is not served")
        self.check_clients()

    def check(self) -> None:
        """Stops, and lets the nodes settle. Each member must have all acknowledged writes, no refused one, and nothing else than was written."""
        self.stop()
        self.nodes.settle()
        refused = {key for key, outcome in self.outcomes.items() if outcome is Outcome.REFUSED}
        for node in self.nodes:
            held = self.held_by(node)
            assert not (lost := set(self.acknowledged) - held.keys()), f"{node} has lost acknowledged writes: {lost}"
            assert not (extra := refused & held.keys()), f"{node} has writes that were refused every time: {extra}"
            assert not (strange := held.keys() - self.outcomes.keys()), f"{node} has keys that no client wrote: {strange}"
            assert not (wrong := [key for key in held if held[key] != self.value(key)]), f"{node} has other values than were written: {wrong}"

    def held_by(self, node: Node) -> dict[str, bytes]:
        held: dict[str, bytes] = {}
        after = ""
        while True:
            page = node.expect(200, "GET", f"/v1/kv/load?values&level=none&limit=1000{after}").json
            for item in page["keys"]:
                assert item["key"] not in held, f"{node} lists {item['key']} twice"
                held[item["key"]] = base64.b64decode(item["value"])
            if not page["more"]:
                return held
            after = f"&after={page['next']}"
