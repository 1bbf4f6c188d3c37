"""The schema, and the clients that send a workload. Each write inserts a numbered receipt, so that a lost one can be found."""

from __future__ import annotations

import itertools
import re
import uuid
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any

from kit import Answer, Node, Stream
from script import Step

DOCUMENTS, DOCUMENT_KIB = 64, 128
SEND_SECONDS = 600
REFUSAL = re.compile("write-memory-max|out of memory")


def series(count: object) -> str:
    """A table of the numbers i from 1 to COUNT."""
    return f"(WITH RECURSIVE s(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM s LIMIT {count}) SELECT i FROM s)"


SCHEMA = (
    "CREATE TABLE receipts (number INTEGER PRIMARY KEY, value)",
    "INSERT INTO receipts VALUES (0, 'a duplicate of this row fails')",
    "CREATE TRIGGER no_negative BEFORE INSERT ON receipts WHEN new.number < 0 BEGIN SELECT RAISE(ROLLBACK, 'negative'); END",
    "CREATE TABLE documents (id INTEGER PRIMARY KEY, version, body)",
    f"INSERT INTO documents SELECT i, 0, hex(randomblob({DOCUMENT_KIB * 512})) FROM {series(DOCUMENTS)}",
    "CREATE TABLE uploads (id INTEGER PRIMARY KEY, body)",
    "CREATE TABLE orders (id INTEGER PRIMARY KEY, customer, amount)",
    "CREATE INDEX orders_by_customer ON orders (customer)",
    "CREATE TABLE totals (customer INTEGER PRIMARY KEY, amount)",
    "CREATE TRIGGER add_order AFTER INSERT ON orders BEGIN"
    " INSERT INTO totals VALUES (new.customer, new.amount) ON CONFLICT DO UPDATE SET amount = amount + new.amount;"
    " DELETE FROM orders WHERE id = new.id - 10000; END",
    *[f"CALL queue.put('documents', hex(randomblob({DOCUMENT_KIB * 512})), attempts => 1000000)"] * DOCUMENTS,
)


@dataclass
class Ledger:
    """What all clients of a cluster have sent."""
    numbers: Iterator[int] = field(default_factory=lambda: itertools.count(1))
    acknowledged: set[int] = field(default_factory=set)


class Client:
    """One connection. Each verb of a workload is a method that sends the request with the given position."""

    def __init__(self, node: Node, workload: Step, ledger: Ledger, is_alone: bool) -> None:
        self.node, self.workload, self.ledger, self.is_alone = node, workload, ledger, is_alone
        self.connection = node.connect(SEND_SECONDS)
        self.outcomes: Counter[str] = Counter()

    def run(self, positions: range) -> Counter[str]:
        for position in positions:
            getattr(self, self.workload.verb)(position)
        self.connection.close()
        return self.outcomes

    def size(self, name: str) -> int:
        return int(self.workload.option(name))

    def post(self, target: str, body: Any, error: str | None = None) -> Answer | None:
        """ERROR: the reason with which the request must fail. Returns None if it fails because of the leader's load or memory."""
        headers = {"Idempotency-Key": uuid.uuid4().hex} if "keys" in self.workload.words else {}
        answer = self.connection.ask("POST", target, body, headers)
        if not answer:
            assert not self.is_alone, f"no response from {self.node} in: {self.workload}"
            self.outcomes["requests without a response"] += 1
            return None
        reason = answer.header("X-Quorate-Reason")
        if reason and (refusal := REFUSAL.search(answer.text)):
            self.outcomes[f'requests failed with "{refusal[0]}"'] += 1
            return None
        if reason == "busy" and not self.is_alone:
            self.outcomes["requests refused because of load"] += 1
            return None
        assert reason == error, f"the reason {reason} instead of {error} in: {self.workload}: {answer}"
        self.outcomes["requests"] += 1
        return answer

    def sql(self, *statements: Any, error: str | None = None) -> Answer | None:
        return self.post("/db/request?level=strong&timeout=10m" + "&transaction" * ("atomic" in self.workload.words), list(statements), error)

    def write(self, *statements: Any, value: str = "random()") -> None:
        number = next(self.ledger.numbers)
        if self.sql(f"INSERT INTO receipts SELECT {number}, {value}", *statements):
            self.ledger.acknowledged.add(number)

    # ---- large results

    def documents(self) -> int:
        return self.size("kib") // DOCUMENT_KIB

    def strong_read(self, position: int) -> None:
        self.post("/db/query?level=strong&timeout=10m", [f"SELECT * FROM documents LIMIT {self.documents()}"])

    def insert_select(self, position: int) -> None:
        self.write(f"SELECT * FROM documents LIMIT {self.documents()}")

    def returning(self, position: int) -> None:
        self.write(f"UPDATE documents SET version = random() WHERE id <= {self.documents()} RETURNING *")

    def take(self, position: int) -> None:
        self.post("/v1/call/queue.take?timeout=10m", {"queue": "documents", "max": self.documents(), "visible": "1ms"})

    # ---- short writes

    def failing(self, position: int) -> None:
        """All writes compute alike, and one in EVERY then violates a constraint."""
        value, conflict = f"sum(i) FROM {series(self.size('rows'))}", self.workload.option("conflict")
        if position % self.size("every") != self.size("at"):
            self.write(value=value)
        elif conflict == "RAISE":
            self.sql(f"INSERT INTO receipts SELECT -1, {value}", error="sql")
        else:
            self.sql(f"INSERT OR {conflict} INTO receipts SELECT 0, {value}", error="unique")

    def new_orders(self) -> str:
        return f"INSERT INTO orders SELECT NULL, random() % 1000, i FROM {series(self.size('rows'))}"

    def triggers(self, position: int) -> None:
        self.write(self.new_orders())

    def queue(self, position: int) -> None:
        self.write(*[f"CALL queue.put('jobs', hex(randomblob({self.size('bytes') // 2})))"] * self.size("messages"))
        taken = self.post("/v1/call/queue.take?timeout=10m", {"queue": "jobs", "max": self.size("messages"), "visible": "1h"})
        if taken:
            self.write(*[["CALL queue.ack(?, ?)", row["id"], row["lease"]] for row in taken.json["rows"]])

    def transactions(self, position: int) -> None:
        """A transaction may lose a conflict or the write lock."""
        number, stream = next(self.ledger.numbers), Stream(self.node, f"BEGIN {self.workload.option('mode')}")
        outcomes = stream.run(f"INSERT INTO receipts VALUES ({number}, random())", *[self.new_orders()] * self.size("statements"))
        if outcomes == ["done"] * (1 + self.size("statements")):
            outcomes = stream.run("COMMIT")
        stream.close()
        assert isinstance(outcomes, list), f"status {outcomes} in: {self.workload}"
        errors = set(outcomes) - {"done"}
        assert all(error.startswith(("SQLITE_BUSY", "TRANSACTION_")) and not self.is_alone for error in errors), f"{errors} in: {self.workload}"
        self.outcomes["aborted transactions" if errors else "transactions"] += 1
        if not errors:
            self.ledger.acknowledged.add(number)

    # ---- large and long writes

    def bulk(self, position: int) -> None:
        self.write(["REPLACE INTO uploads VALUES (1, ?)", uuid.uuid4().hex * 32 * self.size("kib")])

    def compute(self, position: int) -> None:
        self.write(value=f"count(DISTINCT i * i % 1000003) FROM {series(self.size('rows'))}")

    def index(self, position: int) -> None:
        table = f"scratch{next(self.ledger.numbers)}"
        self.write(f"CREATE TABLE {table} AS SELECT random() AS r FROM {series(self.size('rows'))}", f"CREATE INDEX {table}_r ON {table} (r)", f"DROP TABLE {table}")

    def memory(self, position: int) -> None:
        """All arguments of max() are in memory at the same time."""
        values = [f"randomblob({self.size('mib') << 20})"] * self.size("values")
        self.write(value=f"length(max(x'', {', '.join(values)}))")


def send(node: Node, workloads: list[Step], ledger: Ledger) -> Counter[str]:
    """Sends the workloads at the same time, and counts the outcomes. Fails as soon as a node exits."""
    shares = [(workload, range(first, int(workload.option("requests")), clients))
              for workload in workloads for clients in [int(workload.option("clients", "1"))] for first in range(clients)]
    pool = ThreadPoolExecutor(len(shares))
    futures = [pool.submit(Client(node, workload, ledger, is_alone=len(shares) == 1).run, positions) for workload, positions in shares]
    pool.shutdown(wait=False)
    node.nodes.wait(lambda: all(future.done() for future in futures), "the workloads do not finish", SEND_SECONDS)
    return sum((future.result() for future in futures), Counter())
