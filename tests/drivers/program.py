"""Draws the steps of a program for one driver. Nothing here talks to a node."""

from __future__ import annotations

import random
import re
from collections.abc import Callable

from calls import WITH_VALUES
from draw.sql import Sql
from drivers import DRIVERS, OUTAGES
from script import Step

FEATURES = ("case", "long_values", "without_rowid", "generated", "foreign_keys", "triggers", "fts5", "rtree", "counters", "savepoints", "pragmas", "migrations",
            "wide", "kills", "outages")
FREQUENT = ("foreign_keys", "counters", "savepoints", "pragmas", "kills", "outages")  # Their faults need several coincidences.
STEPS = 120
GRAVE_FAULTS = 12  # The driver need not hide these, so they must stay below the judge's limit of errors.
LITERAL = re.compile(r"(?<=[( ])(?:'[^']*'|x'\w*'|-?\d+(?:\.\d+)?|NULL)(?=[,) ]|$)")
ODD_VALUES = ("", b"", b"\0\xff", "x'00ff'", "it's \"😀\"\n\\", -2**63, 2**53 + 1, 3.0, -0.5, None)
SETTINGS = ("foreign_keys", "foreign_keys", "recursive_triggers", "case_sensitive_like")
TUNINGS = (*["journal_mode = OFF"] * 4, "journal_mode = WAL", "journal_mode = DELETE", "locking_mode = EXCLUSIVE", "locking_mode = NORMAL", "cache_size = 2",
           "synchronous = OFF")
# A row of marks makes a transaction's commit visible. One with a parent that does not exist makes the COMMIT fail, if foreign keys are on.
MARKS = "CREATE TABLE marks (id INTEGER PRIMARY KEY, parent REFERENCES marks (id) DEFERRABLE INITIALLY DEFERRED)"


def value_of(literal: str) -> object:
    if literal.endswith("'"):
        return bytes.fromhex(literal[2:-1]) if literal[0] == "x" else literal[1:-1]
    return None if literal == "NULL" else (float if "." in literal else int)(literal)


class Program(Sql):
    def __init__(self, seed: int, driver: str) -> None:
        dice = random.Random(seed)
        features = {feature for feature in FEATURES if dice.random() < (0.8 if feature in FREQUENT else 0.5)}
        super().__init__(dice, features - {"fts5", "rtree"} if "counters" in features else features)
        self.name, self.driver = driver, DRIVERS[driver]
        self.isolation = self.one("implicit", "implicit", "immediate", "none", "none") if self.driver.interpreter in ("dbapi.py", "awaited.py") else ""
        self.steps: list[Step] = []
        self.marks = self.grave_faults = 0

    def add(self, head: str, *lines: str) -> None:
        self.steps.append(Step(" ".join(head.split()), lines))

    def has_room_for_grave_fault(self) -> bool:
        return self.grave_faults < GRAVE_FAULTS * min(len(self.steps) / STEPS + 0.25, 1)

    def fault(self, share: float = 0.18) -> str:
        """The options of a call. Faults that cost much time are rarer. After a kill, a driver sends more requests for one call."""
        def weight(name: str) -> float:
            if name.startswith("kill"):
                return 0.4 * ("kills" in self.features)
            if name in OUTAGES:
                return ("outages" in self.features) * (0.2 if self.name == "run" else 1.5)
            return 2 if name.startswith("lose") else 0.5

        follows_kill, careless = self.steps[-1].verb == "kill", "careless" * self.chance(0.7)
        name = self.weighted([(weight(name), name) for name in self.driver.faults])
        if not self.chance(0.4 if follows_kill else share) or not (name.startswith("lose") or self.has_room_for_grave_fault()):
            return careless
        self.grave_faults += not name.startswith("lose")
        skip = self.dice.randint(0, 4) if follows_kill else self.one(0, 0, 0, 1, *[1, 2] * (self.name == "run"))
        return f"fault={name} {f'skip={skip}' * bool(skip)} {careless}"

    def kill(self) -> None:
        if "kills" in self.features and self.has_room_for_grave_fault():
            self.grave_faults += 1
            self.add("kill")

    # ---- statements

    def bound(self, sql: str) -> str:
        """Puts parameters in place of some literals."""
        values: list[object] = []
        style = self.one("?", "?", ":p{}")

        def parameter(literal: re.Match[str]) -> str:
            if self.chance(0.4):
                return literal[0]
            values.append(value_of(literal[0]))
            return style.format(len(values))

        sql = LITERAL.sub(parameter, sql)
        return f"{sql}{WITH_VALUES}{values if style == '?' else {f'p{n}': value for n, value in enumerate(values, 1)}!r}" if values else sql

    def mark(self, parent: object = "NULL") -> str:
        self.marks += 1
        return f"INSERT INTO marks VALUES ({self.marks}, {parent})"

    def writes(self) -> list[str]:
        return [self.write() for _ in range(self.one(1, 2, 3))]

    def execute(self, sql: str, share: float = 0.18) -> None:
        self.add(f"execute {self.fault(share)}", sql)

    def some_statements(self) -> None:
        for sql in self.statements(2):
            self.execute(self.bound(self.one("{}", "{}", "{}", "{};", "/* a; note */ {} -- end").format(sql)))

    def odd_value(self) -> None:
        self.execute(f"INSERT INTO journal VALUES ('odd', ?){self.one('', ' RETURNING id, typeof(id)')}{WITH_VALUES}{[self.one(*ODD_VALUES)]!r}")

    def wrong_statement(self) -> None:
        self.execute(self.one("INSERT INTO missing VALUES (1)", "SELECT missing FROM journal", "UPDATE journal SET", "SELECT json('{')"))

    def many(self) -> None:
        sql = f"INSERT {self.one('', 'OR IGNORE ', 'OR REPLACE ')}INTO {self.table()} (id, n, name) VALUES (?, ?, ?)"
        rows = ([self.dice.randint(1, 20), value_of(self.number()), self.words()] for _ in range(self.one(1, 2, 4)))
        self.add(f"many {self.fault()}", *(f"{sql}{WITH_VALUES}{row!r}" for row in rows))

    def use_rowid(self, verb: str = "execute") -> None:
        self.add(f"{verb} {self.fault()}", "INSERT INTO journal VALUES ('rowid', last_insert_rowid())")

    def rowid_after_read(self) -> None:
        self.add(self.one("execute", "execute", "script"), "INSERT INTO journal VALUES ('new', 0)")
        self.execute(self.read(), 1)
        if self.chance(0.6):
            self.add(self.one("execute", "script"), self.one(self.write(), f"INSERT OR IGNORE INTO {self.table()} (id) VALUES ({self.id()})"))
        self.use_rowid(self.one("execute", "execute", "script", "batch" if "batch" in self.driver.verbs else "execute"))

    def change_schema(self) -> None:
        table = self.table()
        self.execute(f"SELECT * FROM {table} ORDER BY id, n, name LIMIT {'long_values' not in self.features:d}")
        self.execute(self.one(f"ALTER TABLE {table} ADD extra{self.id()} DEFAULT {self.id()}", f"ALTER TABLE {table} RENAME state TO phase",
                              f"CREATE INDEX {table}_n ON {table} (n)", f"DROP INDEX {table}_n", f"DROP TRIGGER {table}_journal"))
        self.execute(self.steps[-2].lines[0])

    def wide(self) -> None:
        self.execute(self.wide_write(fails=self.chance(0.3)), 0.3)
        self.execute(f"DELETE FROM {self.table()} WHERE n = 1000")

    def setting(self) -> None:
        sql = f"PRAGMA {self.one(*SETTINGS)} = {self.one('ON', 'ON', 'OFF')}"
        self.add(self.one("execute", "script"), sql)

    def read_setting(self) -> None:
        self.execute(self.one("PRAGMA foreign_keys", "PRAGMA foreign_keys", "PRAGMA recursive_triggers", "SELECT 'a' LIKE 'A'"))

    def work(self) -> None:
        """One or a few calls, which fit into a transaction and outside of one."""
        has_pragmas = "pragmas" in self.features and self.driver.has_connection
        actions: list[tuple[float, Callable[[], None]]] = [
            (6, self.some_statements), (1, self.odd_value), (0.4, self.wrong_statement), ("many" in self.driver.verbs, self.many),
            (has_pragmas, self.read_setting), (0.4 * has_pragmas, self.setting), (0.5, self.kill), (1.5 * ("counters" in self.features), self.rowid_after_read),
            (0.3 * ("migrations" in self.features), self.change_schema), (0.2 * ("wide" in self.features), self.wide)]
        self.weighted(actions)()

    # ---- transactions

    def end(self, verb: str, share: float = 0.35) -> None:
        if self.driver.has_connection and self.chance(0.2):
            self.execute(verb.upper(), share)
        else:
            self.add(f"{verb} {self.fault(share)}")

    def autocommit(self) -> None:
        self.work()
        if self.isolation in ("implicit", "immediate"):
            self.end("commit")

    def transaction(self) -> None:
        uses_rowid = self.uses("counters", 0.3)
        if uses_rowid:
            self.execute("INSERT INTO journal VALUES ('new', 0)", 0)
            self.add("commit")
        by_savepoint = self.driver.has_connection and self.uses("savepoints", 0.2)
        if by_savepoint:
            self.execute("SAVEPOINT outermost")
        else:
            self.add(f"begin {self.one('', '', 'mode=immediate')} {self.fault()}")
        if uses_rowid:
            self.use_rowid()
        elif self.chance(0.15):
            self.batch()
        self.execute(self.mark())
        if self.chance(0.1):
            self.kill()
        for _ in range(self.one(1, 1, 2, 3)):
            self.in_transaction()
        if self.uses("foreign_keys", 0.3):
            self.failing_commit()
        if by_savepoint and self.chance(0.7):
            self.execute("RELEASE outermost", 0.35)
        else:
            self.end(self.one("commit", "commit", "commit", "rollback"))
        self.add("rollback")

    def in_transaction(self) -> None:
        if self.uses("savepoints", 0.3):
            self.execute("SAVEPOINT s")
            self.work()
            self.execute(f"{self.one('RELEASE', 'ROLLBACK TO', 'ROLLBACK TO')} {self.spell('s')}")
        elif self.driver.has_connection and self.chance(0.04):
            self.execute(f"INSERT OR ROLLBACK INTO {self.table()} (id) VALUES ({self.id()})")
        elif self.chance(0.1):
            self.one(self.script, self.batch)()
        else:
            self.work()

    def failing_commit(self) -> None:
        """The COMMIT leaves the transaction open. The program, or another client, may then remove the cause."""
        parent = -1 - self.marks
        self.execute(self.mark(parent), 0)
        self.end("commit", 0.1)
        if self.chance(0.5):
            self.kill()
        if "other" in self.driver.verbs and self.chance(0.5) and self.has_room_for_grave_fault():
            self.grave_faults += 1
            self.add("other", f"INSERT INTO marks VALUES ({parent}, NULL)")
        if self.chance(0.7):
            self.execute(f"DELETE FROM marks WHERE parent = {parent}")

    def script(self) -> None:
        self.add(f"script {self.fault(0.35)}", self.mark(), *self.writes())

    def script_with_transaction(self) -> None:
        is_left_open = self.driver.has_connection and self.chance(0.3)
        self.add(f"script {self.fault(0.35)}", "BEGIN", self.mark(), *self.writes(), *["COMMIT"] * (not is_left_open))
        if is_left_open:
            self.work()
            self.end("commit")
        self.add("rollback")

    def batch(self) -> None:
        if "batch" in self.driver.verbs:
            mode = self.one("", "mode=immediate", "mode=migrate") if self.name == "libsql" else ""
            self.add(f"batch {mode} {self.fault(0.35)}", self.mark(), *map(self.bound, [*self.writes(), *[self.read()] * self.chance(0.3)]))

    def draw(self) -> list[Step]:
        timeout = "timeout=1" if self.name == "run" and "outages" in self.features else ""
        self.add(f"cluster driver={self.name} transactions={self.one('deferred', 'exclusive')} {self.isolation and 'isolation=' + self.isolation} {timeout}")
        self.add("script", MARKS, *self.schema())
        if self.driver.has_connection and "foreign_keys" in self.features:
            self.add(self.one("execute", "script"), "PRAGMA foreign_keys = ON")
        actions: list[tuple[float, Callable[[], None]]] = [
            (5, self.transaction), (4, self.autocommit), (1, self.script), (0.7, self.script_with_transaction), (1.5, self.batch),
            (2 * ("tune" in self.driver.verbs), lambda: self.add("tune", f"PRAGMA {self.one(*TUNINGS)}")),
            (1 if self.name == "c" else 0.2, lambda: self.add(f"lead {self.one(1, 2, 3)}"))]
        while len(self.steps) < STEPS:
            self.weighted(actions)()
        return self.steps
