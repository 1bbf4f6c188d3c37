"""Draws the steps of a history. Each history uses about half of the features, so that those meet often."""

from __future__ import annotations

import json
import random
import re
from collections.abc import Callable

from script import Step

from .limits import draw_limits
from .sql import PLANTED, Sql

FEATURES = ("case", "long_values", "without_rowid", "generated", "foreign_keys", "triggers", "fts5", "content", "rtree", "counters", "large",
            "transactions", "savepoints", "batches", "dry_runs", "repeats", "migrations", "follow", "imports", "jobs", "rules", "stores",
            "backups", "losses", "encrypted", "clocks", "damage", "kills", "concurrent", "undone", "names", "one_clock", "pauses", "bad_disks",
            "links", "members", "long_writes")
SLOW = {"one_clock", "pauses", "bad_disks", "links", "members"}  # Their steps cost seconds, so fewer histories have them.
FREQUENT = {"concurrent", "names"}  # Their faults need several coincidences.
# The features that a history uses while it upgrades the nodes of the last release.
OF_RELEASE = {"case", "long_values", "savepoints", "kills"}
RELEASE = "6aa1e7d"
STEPS = 70
HOUR = 3600

Action = tuple[float, str, Callable[[], None]]  # how often, the feature that it needs, and what adds its steps


class History(Sql):
    def __init__(self, seed: int) -> None:
        dice = random.Random(seed)
        features = {feature for feature in FEATURES if dice.random() < (0.3 if feature in SLOW else 0.7 if feature in FREQUENT else 0.5)}
        super().__init__(dice, features | {"stores"} if "one_clock" in features else features)
        self.contended = ""  # the table that concurrent transactions use most
        self.steps: list[Step] = []
        self.moments = 0
        self.limits = draw_limits(seed, self.features)
        self.embeds = seed % 2 == 0

    def add(self, head: str, lines: list[str] | None = None) -> None:
        self.steps.append(Step(" ".join(head.split()), tuple(lines or ())))

    def do_one(self, actions: list[Action]) -> None:
        self.weighted([(weight, action) for weight, feature, action in actions if not feature or feature in self.features])()

    def node(self) -> int:
        return self.one(1, 2, 3)

    def way(self) -> str:
        """Where a request goes, and what happens while it is under way."""
        return f"at={self.node()}" + " kill=leader" * self.uses("kills", 0.02)

    def stream(self) -> str:
        return self.one("A", "B")

    # ---- SQL

    def request(self) -> None:
        kind = self.one("", "transaction")
        lines = self.statements(whole=bool(kind))
        if self.uses("stores", 0.3):
            lines.insert(self.dice.randint(0, len(lines)), f"CALL queue.put('mail', '{self.words()}')")
        if self.uses("fts5", 0.1):
            lines.insert(0, self.ranking())
        self.add(f"request {kind} {self.way()}", lines)

    def dry_run(self) -> None:
        lines = self.migration(rowids=True) if self.uses("migrations", 0.2) else self.statements(whole=True)
        self.add(f"dry_run at={self.node()}", [self.ranking()] * self.uses("fts5", 0.5) + lines)

    def migrate(self) -> None:
        if self.uses("transactions", 0.3):
            self.add(f"send {self.stream()} {self.way()}", ["BEGIN", *self.migration(rowids=True), self.one("COMMIT", "COMMIT", "ROLLBACK")])
        else:
            self.add(f"request transaction {self.way()}", self.migration(rowids=False))
        self.catch_up_after_migration()

    def catch_up_after_migration(self) -> None:
        for name in self.tables:  # At a reset a reader reads the whole table. It must do so before the next writes.
            if self.uses("follow", 0.8):
                self.add(f"catch_up {name}")

    def long_write(self) -> None:
        """A write or a migration with a slow statement, beside readers. Perhaps its leader dies, and its moment is restored."""
        mark, migrates = len(self.steps), self.uses("migrations", 0.6)
        lines = [f"INSERT INTO journal VALUES ('long {mark}', 0)", *(self.migration(rowids=True) if migrates else [self.table_write()]),
                 f"WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT {self.one(500_000, 1_000_000)}) "
                 f"INSERT INTO journal SELECT 'long {mark}', count(*) FROM s"]
        death = f"kill=leader {self.one('', 'when=committed', 'when=committed', 'when=answered')}" * self.uses("kills", 0.4)
        way = f"at={self.node()} {death or self.one('', 'stall=yes')} mark={mark}" + " copy=yes" * self.chance(0.3)
        if self.chance(0.5):
            self.add(f"long send {self.stream()} {way}", ["BEGIN", *lines, self.one(*["COMMIT"] * 4, "ROLLBACK")])
        else:
            self.add(f"long request transaction {way}", lines)
        if migrates:
            self.catch_up_after_migration()
        if self.uses("backups", 0.5):
            self.mark()

    def undone(self) -> None:
        """A write of many pages is undone. Other writes follow, and perhaps a checkpoint and the death of all nodes."""
        if self.uses("transactions", 0.2):
            self.add(f"send {self.stream()} {self.way()}", ["BEGIN", self.table_write(), "SAVEPOINT w", self.wide_write(fails=False), "ROLLBACK TO w", "COMMIT"])
        elif self.chance(0.75):
            end = [self.wide_write(fails=True)] if self.chance(0.5) else [self.wide_write(fails=False), "SELECT json('no JSON')"]
            self.add(f"request transaction {self.way()}", ["INSERT INTO journal VALUES ('wide', 0)", *end])
        else:
            self.add(f"request {self.way()}", [self.wide_write(fails=True)])
        for _ in range(self.dice.randint(0, 2)):
            self.add(f"request {self.way()}", [self.table_write()])
        if self.chance(0.6):
            self.add("checkpoint reap all")
        if self.chance(0.6):
            self.add("kill all")

    def send(self) -> None:
        self.add(f"send {self.stream()} {self.way()}", self.statements())

    def transaction_lines(self) -> list[str]:
        if self.uses("savepoints", 0.3):
            return [f"{self.one('SAVEPOINT', 'SAVEPOINT', 'RELEASE', 'ROLLBACK TO')} {self.spell(self.one('s', 't'))}"]
        return [f"INSERT OR ROLLBACK INTO {self.table()} (id) VALUES ({self.id()})"] if self.chance(0.03) else self.statements(2)

    def transaction(self) -> None:
        """An open transaction, and what others do meanwhile."""
        stream, lines = self.stream(), ["SAVEPOINT s" if self.uses("savepoints", 0.2) else self.one("BEGIN", "BEGIN IMMEDIATE")]
        send = f"send {stream}" + " padded" * self.uses("large", 0.3)
        for _ in range(self.dice.randint(1, 4)):
            lines += self.transaction_lines()
            if self.chance(0.5):
                self.add(f"{send} {self.way()}", lines)
                lines = []
                self.meanwhile(stream)
        self.add(f"{send} {self.way()}", [*lines, self.one("COMMIT", "COMMIT", "COMMIT", "ROLLBACK")])
        if self.uses("repeats", 0.3):
            self.lose_answer()

    def meanwhile(self, stream: str) -> None:
        if self.uses("stores", 0.5):
            peek = f"peek {stream} {self.one('queue', 'keys')}"
            self.add(peek + self.one("", " into=journal") * (stream != "R"))
            self.store()
            if self.chance(0.3):
                self.add(f"checkpoint {self.one('backup', 'reap')}")
            self.add(peek)
        if self.chance(0.5):
            self.do_one([(1, "", lambda: self.add(f"send C at={self.node()}", [self.read()])), (1, "", self.blocked), (2, "repeats", self.repeat),
                         (0.3, "kills", self.kill)])

    def blocked(self) -> None:
        self.add(f"blocked C at={self.node()}", [self.table_write()])
        if self.uses("repeats", 0.7):
            self.add(f"repeat 1 at={self.node()}")

    def read_only(self) -> None:
        self.add(f"read_only R at={self.node()}")
        for _ in range(self.dice.randint(1, 3)):
            self.do_one([(1, "", self.request), (1, "", self.send), (1, "", lambda: self.meanwhile("R"))])
            self.add(f"send R at={self.node()}", [self.read()])
        self.add("send R", ["COMMIT"])

    def batch(self) -> None:
        kind = self.one("", "transaction")
        lines = self.guarded_insert() if self.chance(0.4) else self.statements(whole=bool(kind))
        self.add(f"batch {self.stream()} {kind} {self.way()}", lines)
        if self.uses("repeats", 0.5):
            self.lose_answer()

    def lose_answer(self) -> None:
        """The last request comes again, perhaps after another client's write, or at a new leader."""
        others = self.one(0, 0, 1)
        if self.uses("kills", 0.2):
            self.add(f"lead {self.node()}")
        if others:
            self.add("request", [self.one(self.table_write(), f"DELETE FROM {self.table()}")])
        self.add(f"repeat {1 + others} at={self.node()}")

    def repeat(self) -> None:
        self.add(f"repeat {self.one(1, 1, 1, 2, 2, 3, 4, 6, 10)} at={self.node()}")

    def concurrent_write(self) -> str:
        """The player must be able to name the id of a new row."""
        while True:
            sql = self.write()
            if not sql.startswith(("INSERT", "REPLACE")) or (re.search(r"INTO \w+ \(", sql) and "), (" not in sql and "INTO search " not in sql):
                return sql

    def ordered_write(self) -> str:
        """A new row in the contended table, or a write that reads the order of its ids, or both."""
        table = self.spell(self.contended)
        count, last = f"(SELECT count(*) FROM {table})", f"(SELECT substr(name, 1, 9) FROM {table} ORDER BY id DESC, name LIMIT 1)"
        return self.one(f"INSERT INTO {table} (name) VALUES ('{self.dice.randrange(10**6)} after ' || {last})",
                        f"INSERT INTO {table} (name) VALUES ('{self.dice.randrange(10**6)} as no. ' || {count})",
                        f"INSERT INTO {table} (name) VALUES ('{self.dice.randrange(10**6)}')",
                        f"INSERT INTO {self.table()} (name, at) VALUES ('{self.dice.randrange(10**6)}', (SELECT max(id) FROM {table}))",
                        f"UPDATE {table} SET at = {self.id()} WHERE id = (SELECT max(id) FROM {table})")

    def contended_line(self) -> str:
        """Reads or changes the first row of the contended table, or copies its value into a new row."""
        table = self.spell(self.contended)
        first = f"id = (SELECT min(id) FROM {table})"
        return self.weighted([(4, f"SELECT id, at FROM {table} WHERE {first}"), (4, f"UPDATE {table} SET at = {self.dice.randrange(10**6)} WHERE {first}"),
                              (1, f"INSERT INTO {table} (name, at) VALUES ('{self.dice.randrange(10**6)}', (SELECT at FROM {table} WHERE {first}))")])

    def concurrent_line(self) -> str:
        if self.chance(0.1):
            return self.ordered_write()
        if self.uses("savepoints", 0.2):
            return f"{self.one('SAVEPOINT', 'SAVEPOINT', 'RELEASE', 'ROLLBACK TO')} {self.spell(self.one('s', 't'))}"
        if self.uses("stores", 0.1):
            return f"CALL queue.put('mail', '{self.words()}')"
        if self.chance(0.15):
            return f"INSERT INTO {self.table()} (name) VALUES ({self.text()}) RETURNING id"
        return self.read() if self.chance(0.35) else self.concurrent_write()

    def side_by_side(self, opening: str = "BEGIN CONCURRENT") -> None:
        """Two or three concurrent or deferred transactions take turns with each other, with single writes, and with all other actions."""
        requests: dict[str, list[list[str]]] = {}
        self.contended = self.one(*self.tables)
        line = self.one(self.ordered_write, self.contended_line, self.concurrent_line)
        for name in self.dice.sample("PQST", self.one(2, 2, 3)):
            parts = [[line() for _ in range(self.dice.randint(1, 2))] for _ in range(self.dice.randint(1, 3))]
            if opening != "BEGIN" and self.chance(0.35):
                first_row = f"SELECT id, at FROM {self.spell(self.contended)} ORDER BY id LIMIT 1"
                parts.insert(0, ["BEGIN DEFERRED", self.one(first_row, first_row, self.read())])
            else:
                parts[0].insert(0, opening)
            change = self.one("ANALYZE", f"ALTER TABLE {self.table()} ADD extra{self.id()} DEFAULT {self.id()}")
            end = [change, "COMMIT"] if self.uses("migrations", 0.15) else [self.one(*["COMMIT"] * 5, "ROLLBACK")]
            requests[name] = [*parts, end] if self.chance(0.7) else [*parts[:-1], parts[-1] + end]
        while names := [name for name, left in requests.items() if left]:
            name = self.one(*names)
            known = " known" if requests[name][0][0] == "BEGIN DEFERRED" and self.chance(0.8) else ""
            self.add(f"beside {name}{known} {self.way()}", requests[name].pop(0))
            if self.chance(0.2):
                self.add(f"beside {self.way()}", [self.ordered_write() if self.chance(0.3) else self.concurrent_write()])
            if self.chance(0.1):
                self.add(f"checkpoint {self.one('backup', 'reap')}")
            if self.chance(0.25):
                self.do_one([action for action in self.actions() if action[1] != "concurrent"])

    def chain(self) -> None:
        """Three to five transactions wait for the turn together. Perhaps their leader dies between two of them."""
        self.contended = self.one(*self.tables)
        line = self.one(self.ordered_write, self.contended_line)
        lines = [sql for _ in range(self.one(3, 4, 5)) for sql in (self.ordered_write(), line())]
        death = self.one("lost", "lost", "kill=leader", "kill=leader when=committed") * self.uses("kills", 0.5)
        self.add(f"chain {self.one('', 'deferred')} at={self.node()} {death}", [sql + " RETURNING at" * (self.chance(0.3) and not sql.startswith("SELECT")) for sql in lines])

    # ---- what writes on its own

    def record(self, fields: list[str], number: int) -> dict[str, object]:
        values: dict[str, object] = {"n": self.dice.randint(10, 10**6), "name": f"{self.words()} {self.dice.randrange(10**6)}"}
        if self.chance(0.3):
            values["name"] = {"$date": f"2024-03-05T{self.id():02}:{self.dice.randint(10, 59)}:00{self.one('', '.5', '.000')}{self.one('Z', '-0700')}"}
        return {"id": number} | {field: values[field] for field in fields if field == fields[0] or self.chance(0.7)}

    def import_(self) -> None:
        fields = self.one(["n"], ["name"], ["n", "name"], ["name", "n"])
        records = [self.record(fields, number) for number in self.dice.sample(range(1, 30), self.dice.randint(1, 4))]
        self.add(f"import {self.table()} {self.one('csv', 'json')} {self.one('', 'key=id', 'key=id')}", [json.dumps(r, ensure_ascii=False) for r in records])

    def load(self) -> None:
        name = f"loaded{len(self.steps)}"
        rows = [f"INSERT INTO {name} VALUES ({3 * i}, '{i} {self.words()}{' long' * self.one(0, 60)}')" for i in range(self.one(1, 5, 20))]
        self.add("load", [f"CREATE TABLE {name} (id INTEGER PRIMARY KEY, name {self.one('TEXT', 'TEXT UNIQUE')})", *rows])

    def job(self) -> None:
        table = self.table()
        if self.chance(0.6):
            self.add("job once", [self.one(f"UPDATE {table} SET n = n - 1", f"INSERT INTO journal SELECT 'job', id FROM {table}", f"UPDATE {table} SET at = at + 1")])
        else:
            self.add("job batches", [f"DELETE FROM {table} WHERE id IN (SELECT id FROM {table} WHERE id > {self.one(100, 400)} ORDER BY id LIMIT 1000)"])

    def store(self) -> None:
        self.add(self.one(f"put k{self.id()} {PLANTED}{self.id()}", f"put k{self.id()} v", f"delete k{self.id()}", f"enqueue m{self.id()}",
                          f"enqueue m{self.id()}", "dequeue") + " timed" * self.uses("one_clock", 0.4) + " " + self.way())

    def follow(self) -> None:
        self.add(f"{self.one('follow', 'catch_up', 'catch_up')} {self.one(self.table(), self.table(), 'journal', 'keys')} at={self.node()}")

    # ---- operating

    def mark(self) -> None:
        self.moments += 1
        self.add(f"mark m{self.moments}")

    def moment(self) -> str:
        return f"m{self.dice.randint(max(self.moments - 2, 1), max(self.moments, 1))}"

    def backup(self) -> None:
        tables = " ".join(map(self.spell, self.dice.sample([*self.tables, "journal"], self.one(1, 2))))
        if self.moments == 0 or self.chance(0.3):
            self.mark()
            return
        self.add(self.weighted([
            (2, f"backup at={self.node()} {self.one('', 'from=url', 'keep=1')}"),
            (2, f"restore_file {self.moment()}"),
            (3, f"restore_tables {self.moment()} {self.one(tables, tables, tables, 'search', 'boxes')}"),
            (1 * ("encrypted" in self.features), "backup_without_key"),
            (1.5 * ("losses" in self.features), f"restore_cluster {self.moment()}"),
            (0.5 * ("losses" in self.features and "members" not in self.features), "lose_cluster"),  # Other members would need another directory.
        ]))
        if self.steps[-1].verb == "lose_cluster":
            self.add("request", self.schema())
            self.follow_tables()

    def outage(self) -> None:
        """The storage of the backups has a fault while clients write, and perhaps while nodes die. Then a moment of that time is restored."""
        self.mark()
        self.add(f"outage {self.one('away', 'older', 'older')}")
        for _ in range(self.dice.randint(1, 4)):
            self.do_one([(3, "", self.request), (2, "", self.mark), (1, "large", lambda: self.add("request", [self.fill()])),
                         (1, "", lambda: self.add(f"lead {self.node()}")), (1, "kills", self.kill)])
        self.add("outage_ends")
        self.add(f"restore_file {self.moment()}")

    def key_change(self) -> None:
        self.add(f"{self.one('rotate_data_key', 'change_master_key')} {self.node()}")

    def clock(self) -> None:
        node = self.node()
        behind = () if "one_clock" in self.features else (-26 * HOUR, -HOUR, -HOUR, -8)
        self.add(f"clock {node} {self.one(*behind, 0, HOUR, 26 * HOUR, 9000 * HOUR):+}")
        if self.chance(0.5):
            self.add(f"lead {node}")
            if "repeats" in self.features:
                self.lose_answer()

    def clock_ahead(self) -> None:
        """One node's clock is far ahead, and the node tries to lead while keys, messages and rows have half an hour left."""
        node = self.node()
        self.add(f"{self.one('put k1 v', 'enqueue m1')} timed")
        self.add(f"clock {node} {self.one(HOUR, 26 * HOUR, 9000 * HOUR):+}")
        self.add(f"lead {node}")
        for _ in range(self.dice.randint(1, 3)):
            self.do_one([(1, "", self.store), (1, "", lambda: self.add(f"{self.one('renew', 'dequeue')} at={self.node()}")),
                         (0.5, "rules", lambda: self.add(f"rule {self.table()}"))])

    def half_dead(self, kind: str) -> None:
        node = self.one("leader", self.node(), self.node())
        disk = f"{self.one('log', 'log', 'database', 'wal', 'all')} calls={self.one('rws', 'rws', 'w', 's', 'r')} {self.one('', '', 'ms=50')}"
        self.add(f"{kind} {node} " + {"pause": "", "hang": disk, "silence": self.one("to", "from")}[kind])
        for _ in range(self.dice.randint(1, 3)):
            self.do_one([action for action in self.actions() if action[1] not in SLOW])
        self.add(self.weighted([(4, "ask_faulty"), (1, "kill_faulty"), (1, "start"), (2 * ("members" in self.features), "replace_faulty")]))

    def replace(self) -> None:
        death = f"dies={self.one('leader', 'leader', 'old', 'new', 'other')} after={self.one(0, 1, 1, 2)}" * self.chance(0.8)
        if self.chance(0.2):
            self.add(f"kill {self.node()}")
            self.add("replace_faulty")
        else:
            self.add(f"replace {self.one('leader', self.node(), self.node())} {death}")

    def damage(self) -> None:
        page = self.one("state", "state", "overflow", "last", f"root:{self.one(*self.tables)}", str(self.dice.randint(1, 60)))
        self.add(f"damage {self.node()} page={page} {self.one('zeros', f'bits={self.dice.randrange(4096)}')}")

    def kill(self) -> None:
        self.add(self.one(f"kill {self.node()}", "kill leader", "kill all", "start", f"lead {self.node()}", "vacuum"))

    # ---- the whole

    def follow_tables(self) -> None:
        for name in self.tables:
            if self.uses("follow", 0.7):
                self.add(f"follow {name}")

    def upgrade(self) -> None:
        """One node after another, between exclusive, concurrent and deferred transactions."""
        features, self.features = self.features, self.features & OF_RELEASE
        for node in self.dice.sample((1, 2, 3), 3):
            opening = self.one("BEGIN", "BEGIN CONCURRENT")
            self.side_by_side(opening)
            self.add(f"beside U at={self.node()}", [opening, self.concurrent_write()])
            self.add(f"upgrade {node}")
            self.add(f"beside U at={self.node()}", [self.concurrent_write(), "COMMIT"])
            self.add(f"lead {self.node()}")
        self.add("request", [self.table_write()])
        self.features = features | {"concurrent"}

    def actions(self) -> list[Action]:
        return [
            (4, "", self.request), (3, "", self.send), (5, "transactions", self.transaction), (1, "transactions", self.read_only),
            (2, "transactions", self.chain),
            (3, "batches", self.batch), (2, "dry_runs", self.dry_run), (5, "repeats", self.repeat), (2, "migrations", self.migrate),
            (0.7, "large", lambda: self.add("request", [self.fill()])), (3, "follow", self.follow), (1.5, "imports", self.import_),
            (0.7, "jobs", self.job), (0.4, "rules", lambda: self.add(f"rule {self.table()}")), (3, "stores", self.store), (4, "backups", self.backup),
            (0.4, "encrypted", self.key_change), (1, "clocks", self.clock), (0.7, "damage", self.damage), (1, "kills", self.kill),
            (1.5, "undone", self.undone), (0.4, "imports", self.load),
            (0.7, "backups", self.outage), (0.5, "backups", lambda: self.add(f"snapshot_in_turns at={self.node()}")),
            (3, "concurrent", self.side_by_side), (0.7, "foreign_keys", lambda: self.add(f"default_keys {self.one('on', 'off')} {self.way()}")),
            (1, "one_clock", self.clock_ahead), (0.7, "pauses", lambda: self.half_dead("pause")), (1, "bad_disks", lambda: self.half_dead("hang")),
            (0.8, "links", lambda: self.half_dead("silence")), (0.8, "members", self.replace), (2, "long_writes", self.long_write)]

    def draw(self, has_release: bool = True) -> list[Step]:
        options = [feature for feature in ("encrypted", "foreign_keys", "one_clock", "bad_disks", "links") if feature in self.features]
        options += [self.one("", "compacting"), *self.limits, "embedded" * self.embeds]
        upgrades = self.chance(0.4) and has_release and not self.features & {"backups", "content"}
        if upgrades:
            self.draw_names(self.features & OF_RELEASE)
        self.add(f"cluster {' '.join(options)}" + f" backups={self.one('1s', '1d')}" * ("backups" in self.features) + f" release={RELEASE}" * upgrades)
        self.add("request", self.schema())
        if upgrades:
            self.upgrade()
        self.follow_tables()
        steps = len(self.steps) + STEPS
        while len(self.steps) < steps:
            self.do_one(self.actions())
        return self.steps
