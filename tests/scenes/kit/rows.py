"""A load of SQL that all releases take."""

from __future__ import annotations

import itertools
import time
from collections.abc import Iterator

from .connection import Connection
from .load import REST_SECONDS, Clients, Outcome
from .nodes import Nodes

CLIENTS = 3
LARGE, SMALL = 150000, 100  # bytes of a row's text


class Rows(Clients):
    """Clients that insert rows. Each row is sent once, so one that is there twice was applied twice.

    Every third comes with an UPDATE in one transaction, every tenth is large, and each has random() and CURRENT_TIMESTAMP."""

    def __init__(self, nodes: Nodes) -> None:
        super().__init__(nodes)
        self.paused = False  # the clients begin no further row
        self.outcomes: dict[tuple[int, int], Outcome] = {}
        self.acknowledged: list[tuple[int, int]] = []
        nodes[0].execute("CREATE TABLE IF NOT EXISTS entry (client INTEGER, number INTEGER, together INTEGER, chance INTEGER, at TEXT, text TEXT)",
                         "CREATE TABLE IF NOT EXISTS total (client INTEGER PRIMARY KEY, amount INTEGER)", "REPLACE INTO total VALUES (0, 0), (1, 0), (2, 0)")
        for client in range(CLIENTS):
            self.add(self.writer(client))

    def insert(self, connection: Connection, client: int, number: int) -> Outcome:
        together = number % 3 == 0
        text = chr(ord("a") + number % 26) * (LARGE if number % 10 == 9 else SMALL)
        statements = [["INSERT INTO entry VALUES (?, ?, ?, random(), CURRENT_TIMESTAMP, ?)", client, number, int(together), text]]
        if together:
            statements.append(["UPDATE total SET amount = amount + 1 WHERE client = ?", client])
        if not connection.send("POST", "/db/execute?timeout=3s" + "&transaction" * together, statements):
            return Outcome.REFUSED
        if not (answer := connection.receive()) or answer.outcome_unknown:
            return Outcome.UNKNOWN
        assert answer.status == 503 or (answer.status == 200 and b'"error"' not in answer.body), answer
        return Outcome.ACKNOWLEDGED if answer.status == 200 else Outcome.REFUSED

    def writer(self, client: int) -> Iterator[None]:
        connections = self.rotation(client, seconds=5)
        connection = next(connections)
        for number in itertools.count():
            while self.paused:
                time.sleep(REST_SECONDS)
                yield
            outcome = self.outcomes[client, number] = self.insert(connection, client, number)
            if outcome is Outcome.ACKNOWLEDGED:
                self.acknowledged.append((client, number))
            else:
                connection = next(connections)
                time.sleep(REST_SECONDS)
            yield

    def wait(self, written: int = 40) -> None:
        """Waits until so many more rows are acknowledged."""
        written += len(self.acknowledged)
        self.nodes.wait(lambda: self.errors or len(self.acknowledged) >= written, "the rows are not served")
        self.check_clients()

    def check(self) -> None:
        """Stops, and lets the nodes settle. Each member must have the same rows: each acknowledged one once, no refused one, whole transactions."""
        self.stop()
        self.nodes.settle()
        permitted = {row for row, outcome in self.outcomes.items() if outcome is not Outcome.REFUSED}
        tables = [node.query("SELECT client, number, chance, at FROM entry ORDER BY rowid", "none") for node in self.nodes]
        assert all(table == tables[0] for table in tables), "the nodes have different rows"
        held = {(client, number) for client, number, _, _ in tables[0]}
        assert len(held) == len(tables[0]), "a row is there twice"
        assert not (lost := set(self.acknowledged) - held), f"acknowledged rows are lost: {lost}"
        assert not (extra := held - permitted), f"rows that were refused or never sent are there: {extra}"
        for node in self.nodes:
            torn = node.query("SELECT client FROM total WHERE amount <> (SELECT count(*) FROM entry WHERE entry.client = total.client AND together)", "none")
            damaged = node.query("SELECT client, number FROM entry WHERE"
                                 f" text <> printf('%.*c', iif(number % 10 = 9, {LARGE}, {SMALL}), char(97 + number % 26))", "none")
            assert not torn and not damaged
