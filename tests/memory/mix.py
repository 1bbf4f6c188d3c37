"""Clients that would fill the memory of nodes under a cap, and what must hold nevertheless. README.md has the details."""

from __future__ import annotations

import contextlib
import os
import random
import re
import resource
import time
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from kit import Answer, Clients, Connection, Node, Nodes, Skipped, Stream

MIB = 1 << 20
STACKS_MIB = 144  # ulimit -d counts them, and a node leaves them out of its memory
IDLE_SLACK_MIB = 8  # beyond the idle level: code that has run for the first time, and the caches of the log and the writer
REFUSAL = re.compile("memory|database is locked|rolled back|try again|leader not found|waited for|timeout|in time|takes more than|cannot be sent back")
INTERNAL = re.compile(r"PRAGMA|quorate_|sqlite_|: out of memory($|: nothing)")

Cap = Callable[[Nodes, int], contextlib.AbstractContextManager[None]]


@contextlib.contextmanager
def by_ulimit(nodes: Nodes, mib: int) -> Iterator[None]:
    for node in nodes:
        node.memory_max = (mib + STACKS_MIB) * MIB
    yield


@contextlib.contextmanager
def by_cgroup(nodes: Nodes, mib: int) -> Iterator[None]:
    """Each node gets a new cgroup below that of this process, so the limits of that one still hold."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    parent, limit = ("/memory" + own["memory"], "memory.limit_in_bytes") if "memory" in own else (own.get("", ""), "memory.max")
    with contextlib.ExitStack() as undo:
        for node in nodes:
            group = Path("/sys/fs/cgroup" + parent, f"quorate-memory.{os.getpid()}.{node.number}")
            try:
                group.mkdir()
                undo.callback(group.rmdir)
                with (group / limit).open("r+") as file:
                    file.write(str(mib * MIB))
            except OSError as error:
                raise Skipped(f"this machine allows no cgroup with a memory limit below that of the test: {error}") from error
            node.cgroup = group
            undo.callback(node.kill, checked=False)
        yield
        nodes.finish()


def create_tables(node: Node, tables: int, columns: int) -> None:
    definition = "".join(f", column_{n} varchar(100) DEFAULT 'x'" for n in range(columns))
    node.execute("CREATE TABLE probe (n)", "CREATE TABLE big (id INTEGER PRIMARY KEY, value)",
                 *(f"CREATE TABLE t{n} (id INTEGER PRIMARY KEY{definition})" for n in range(tables)))


def idle_memory(nodes: Nodes) -> dict[Node, int]:
    """The resident bytes of each node, once it has served a read."""
    nodes.settle()
    for node in nodes:
        node.query("SELECT count(*) FROM probe")
    return {node: node.memory() for node in nodes}


def wait_idle(nodes: Nodes, idle: dict[Node, int], slack_mib: int) -> float:
    """Waits at most a minute until each node is back at its IDLE bytes. Returns the seconds."""
    began = time.monotonic()
    now: dict[Node, int] = {}

    def is_idle() -> bool:
        time.sleep(0.5)
        now.update({node: node.memory() // MIB for node in idle})
        return all(now[node] <= idle[node] // MIB + slack_mib for node in idle)

    nodes.wait(is_idle, ("MiB at first, and now", [before // MIB for before in idle.values()], now), seconds=60)
    return time.monotonic() - began


# ---- many transactions

def thousand_transactions(nodes: Nodes, cap: Cap) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with cap(nodes, 256):
        nodes.start_steady("--transactions=deferred", "--transaction-timeout=10m")
        leader = nodes.leader()
        create_tables(leader, 600, 30)
        teacher = Stream(leader)
        for _ in range(70):  # the leader learns that no write follows this read
            teacher.run("BEGIN", "SELECT count(*) FROM t1", "COMMIT")
        idle = idle_memory(nodes)
        streams = [Stream(nodes[n % 3]) for n in range(1000)]
        openings = [("BEGIN", "SELECT count(*) FROM t1") if n % 2 else ("BEGIN CONCURRENT", f"SELECT count(*) FROM t{n % 600}") for n in range(1000)]

        for stream, opening in zip(streams, openings):
            stream.send(*opening, timeout="3s")
        for sql in ("INSERT INTO probe VALUES (1)", "CREATE TABLE later (x)", "INSERT INTO big VALUES (1, zeroblob(100000))"):
            assert "error" not in leader.expect(200, "POST", "/db/execute?timeout=50s", [sql]).json["results"][0]
        outcomes = Counter(stream.receive()[0] for stream in streams)
        assert Stream(leader).run("BEGIN IMMEDIATE", "INSERT INTO probe VALUES (2)", "COMMIT") == ["done"] * 3
        assert leader.expect(200, "POST", "/db/query", ["SELECT count(*) FROM probe"]).json["results"][0]["values"] == [[2]]
        assert set(outcomes) == {"done", "SQLITE_BUSY"}
        for stream in streams:
            stream.run("ROLLBACK")

        for stream, opening in zip(streams, openings):  # short transactions only wait
            stream.send(*opening, "COMMIT")
        assert [stream.receive() for stream in streams] == [["done", 0, "done"]] * 1000
        for stream in streams:
            stream.connection.close()
        seconds = wait_idle(nodes, idle, IDLE_SLACK_MIB)
        print(f"{outcomes['done']} transactions were open at once; the leader had {idle[leader] // MIB} MiB, at most {leader.peak_memory() // MIB},"
              f" and {leader.memory() // MIB} after {seconds:.0f} s", flush=True)


# ---- generated mixes

def errors_in(value: Any) -> Iterator[str]:
    if isinstance(value, dict) and "error" in value:
        yield value["error"]["message"] if isinstance(value["error"], dict) else value["error"]
    elif isinstance(value, dict):
        for result in value.get("results", []):
            yield from errors_in(result)
        yield from [value["message"]] if "message" in value else []


class Client:
    """Repeats one kind of request at one node."""

    def __init__(self, node: Node, seed: int, tables: int, counts: Counter[str]) -> None:
        self.node, self.random, self.tables, self.counts = node, random.Random(seed), tables, counts
        self.connection = node.connect(120)

    def size(self, most_mib: float) -> int:
        return int(most_mib * MIB / 2 ** self.random.uniform(0, 5))

    def judge(self, kind: str, answer: Answer | None) -> bool:
        """True if the request has succeeded. A node may close the connection instead of reading a refused body, or sending a write's response."""
        if answer is None:
            errors = ["memory"]
        elif answer.status == 200 and b'"error"' not in answer.body:
            errors = []
        else:
            errors = list(errors_in(answer.json)) if answer.body.startswith(b"{") else [answer.text]
        assert all(REFUSAL.search(error) and not INTERNAL.search(error) for error in errors), (kind, errors)
        self.counts[kind + (" refused" if errors else "")] += 1
        return not errors

    def pipeline(self, kind: str, connection: Connection, baton: str | None, *statements: str) -> str | None:
        requests = [{"type": "execute", "stmt": {"sql": sql}} for sql in statements]
        answer = connection.ask("POST", "/v3/pipeline?timeout=2s", {"baton": baton, "requests": requests})
        found = re.match(b'{"baton":"([^"]*)"', answer.body) if answer and self.judge(kind, answer) else None
        return found[1].decode() if found else None

    def open_transactions(self) -> None:
        begin = self.random.choice(["BEGIN READONLY", "BEGIN CONCURRENT", "BEGIN CONCURRENT"])
        batons: list[str] = []
        for _ in range(self.random.randint(1, 60)):
            if not (baton := self.pipeline("begin", self.connection, None, begin, f"SELECT count(*) FROM t{self.random.randrange(self.tables)}")):
                break
            batons.append(baton)
        for baton in batons:
            self.pipeline("end", self.connection, baton, "COMMIT")

    def read_in_transaction(self) -> None:
        self.pipeline("read in transaction", self.connection, None, "BEGIN CONCURRENT", f"SELECT zeroblob({self.size(16)})", "COMMIT")

    def write_in_transaction(self) -> None:
        writes = [f"REPLACE INTO big VALUES ({n}, randomblob({self.size(4)}))" for n in range(self.random.randint(1, 4))]
        self.pipeline("write in transaction", self.connection, None, self.random.choice(["BEGIN IMMEDIATE", "BEGIN CONCURRENT"]), *writes, "COMMIT")

    def read_large_value(self) -> None:
        self.judge("large value", self.connection.ask("POST", "/db/query", [f"SELECT hex(zeroblob({self.size(30)}))"]))

    def many_rows(self) -> str:
        return f"WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT {self.size(16) // 10000}) SELECT zeroblob(10000) FROM n"

    def read_many_rows(self) -> None:
        self.judge("many rows", self.connection.ask("POST", "/db/query", [self.many_rows()]))

    def read_late(self) -> None:
        connections = [self.node.connect(120) for _ in range(self.random.randint(5, 40))]
        for connection in connections:
            connection.send("POST", "/db/query", [f"SELECT zeroblob({self.size(3)})"])
        for connection in connections:
            self.judge("late read", connection.receive())
            connection.close()

    def write_large_body(self) -> None:
        self.judge("large body", self.connection.ask("POST", "/db/execute", [["REPLACE INTO big VALUES (5, ?)", "x" * self.size(7.9)]]))

    def write_with_response(self) -> None:
        sql = f"REPLACE INTO big VALUES (6, 1) RETURNING zeroblob({self.size(20)})"
        self.judge("returning", self.connection.ask("POST", "/db/request", [sql]))

    def write_with_memory(self) -> None:
        self.judge("computing", self.connection.ask("POST", "/db/execute", [f"REPLACE INTO big VALUES (7, length(hex(zeroblob({self.size(30)}))))"]))

    def change_schema(self) -> None:
        self.judge("schema", self.connection.ask("POST", "/db/execute", [f"CREATE VIEW v{self.random.getrandbits(60)} AS SELECT 1"]))


KINDS = [Client.open_transactions, Client.read_in_transaction, Client.write_in_transaction, Client.read_large_value, Client.read_many_rows,
         Client.read_late, Client.write_large_body, Client.write_with_response, Client.write_with_memory, Client.change_schema]


def repeat(kind: Callable[[Client], None], client: Client) -> Iterator[None]:
    while True:
        kind(client)
        yield


def mix(nodes: Nodes, cap: Cap, seed: int, probes: int, waits_for_idle: bool) -> None:
    """Plays the mix of SEED while another client makes PROBES small writes."""
    draw = random.Random(seed)
    mib = draw.choice([100, 100, 160, 256])
    tables = draw.choice([1, mib, 2 * mib])
    options = ["--small"] if draw.random() < 0.25 else []
    kinds = [kind for kind in draw.sample(KINDS, draw.randint(4, len(KINDS))) for _ in range(draw.randint(1, 5))]
    print(f"seed {seed}: {mib} MiB, {tables} tables, {len(kinds)} clients", *options, flush=True)
    with cap(nodes, mib):
        nodes.start_steady(*options)
        leader = nodes.leader()
        create_tables(leader, tables, 30)
        idle = idle_memory(nodes)
        counts: Counter[str] = Counter()
        clients = Clients(nodes)

        for kind in kinds:
            clients.add(repeat(kind, Client(draw.choice([leader, *nodes]), draw.getrandbits(32), tables, counts)))
        for n in range(probes):
            leader.execute(f"INSERT INTO probe VALUES ({n})")
            clients.check_clients()
            nodes.check_alive()
        clients.stop()

        nodes.settle()
        for node in nodes:
            assert node.query("SELECT count(*) FROM probe") == [[probes]]
        assert "error" not in leader.post("/db/execute?timeout=50s", [["REPLACE INTO big VALUES (5, ?)", "x" * 8_000_000]]).json["results"][0]
        print("peaks in MiB:", *(node.peak_memory() // MIB for node in nodes), dict(sorted(counts.items())), flush=True)
        if waits_for_idle:
            wait_idle(nodes, idle, IDLE_SLACK_MIB + mib // 16 + 8)  # the two caches are full, and the log's has the last entry
