"""Draws tables and statements. Each ordinary table has the columns id, n, name and at, so that most statements fit each one."""

from __future__ import annotations

import random
from collections.abc import Sequence
from typing import TypeVar

from .names import Names

T = TypeVar("T")
TABLES = ("Orders", "items", "notes")
WORDS = ("tea", "milk", "nail", "rope", "Zoë")
PLANTED = "PLANTED"  # Some values have this text. No encrypted file may show it.
PAST, RECENT, FUTURE = 1_000_000_000, 1_500_000_000, 4_000_000_000  # A retention rule finds only the first time old, by any clock that is drawn.


class Sql:
    def __init__(self, dice: random.Random, features: set[str]) -> None:
        self.dice, self.features = dice, features
        self.draw_names(features)
        self.has_parent = False  # the last table that was drawn has a foreign key

    def draw_names(self, features: set[str]) -> None:
        self.names = Names(self.dice, features)
        self.tables = tuple(map(self.names.table, TABLES[:self.one(1, 2, 2, 3)]))

    def chance(self, share: float) -> bool:
        return self.dice.random() < share

    def uses(self, feature: str, share: float) -> bool:
        return feature in self.features and self.chance(share)

    def one(self, *choices: T) -> T:
        return self.dice.choice(choices)

    def weighted(self, choices: Sequence[tuple[float, T]]) -> T:
        return self.dice.choices([choice for _, choice in choices], [weight for weight, _ in choices])[0]

    # ---- names and values

    def spell(self, name: str) -> str:
        return self.one(name.lower(), name.upper(), name.title()) if self.uses("case", 0.5) else name

    def table(self) -> str:
        return self.spell(self.one(*self.tables))

    def id(self) -> int:
        return self.dice.randint(1, 8)

    def words(self) -> str:
        return " ".join(self.dice.choices(WORDS + (PLANTED,), k=self.dice.randint(1, 3)))

    def text(self) -> str:
        return f"'{self.words()} ' || printf('%.9000c', 'z')" if self.uses("long_values", 0.2) else f"'{self.words()}'"

    def number(self) -> str:
        return str(self.one("NULL", 2.5, -1, "'7'", "x'ff00'", 2**62) if self.chance(0.15) else self.dice.randint(0, 5))

    def row(self) -> str:
        return f"({self.id()}, {self.number()}, {self.text()}, {self.one(PAST, RECENT, FUTURE, 'NULL')})"

    def where(self) -> str:
        return self.one(f"id = {self.id()}", f"id = {self.id()}", f"id % 3 = {self.id() % 3}", f"n > {self.id()}", f"name LIKE '%{self.one(*WORDS)}%'")

    # ---- schemas

    def create(self, name: str, as_name: str = "", rowids: bool = False) -> str:
        """AS_NAME: the name that it has until it is renamed."""
        without_rowid = not rowids and self.uses("without_rowid", 0.35)
        key = "INTEGER PRIMARY KEY" if without_rowid else self.one(*["INTEGER PRIMARY KEY"] * 3, "INTEGER PRIMARY KEY AUTOINCREMENT",
                                                                   "INT NOT NULL PRIMARY KEY", "INTEGER UNIQUE")
        columns = [f"id {key}", *self.names.second_columns(name),
                   "n" + self.one("", " INTEGER", " INTEGER DEFAULT 3", " DEFAULT 4 CHECK (n IS NOT 5)", " INTEGER NOT NULL DEFAULT 0"),
                   "name TEXT" + self.one("", "", " DEFAULT 'new'", " COLLATE NOCASE UNIQUE"), "at INTEGER"]
        if self.chance(0.5):
            columns.append(f"{self.names.column('state')} TEXT DEFAULT 'open'")
        if self.uses("generated", 0.6):
            columns.append(f"{self.names.column('size')} AS (length(name)) {self.one('STORED', 'VIRTUAL')}")
        self.has_parent = self.uses("foreign_keys", 0.7)
        if self.has_parent:
            action = self.one("", " ON DELETE CASCADE", " ON DELETE SET NULL ON UPDATE CASCADE", " DEFERRABLE INITIALLY DEFERRED")
            columns.append(f"parent INTEGER REFERENCES {self.table()} (id){action}")
        return f"CREATE TABLE {as_name or name} ({', '.join(columns)}){' WITHOUT ROWID' * without_rowid}"

    def around(self, name: str) -> list[str]:
        """The indexes and triggers of a new table."""
        lines = [f"CREATE INDEX {self.names.index(name + '_n')} ON {name} (n)"] if self.chance(0.4) else []
        if self.has_parent and "large" in self.features:  # Without it, a deletion takes quadratic time.
            lines.append(f"CREATE INDEX {name}_parent ON {name} (parent)")
        if self.uses("triggers", 0.6):
            event, row = self.one(("INSERT", "new"), ("UPDATE", "new"), ("DELETE", "old"))
            value = self.one(f"{row}.id", f"{row}.id", f"(SELECT max(id) FROM {name} WHERE id < {row}.id)")
            lines.append(f"CREATE TRIGGER {self.names.trigger(name + '_journal')} AFTER {event} ON {name} BEGIN INSERT INTO journal VALUES ('{event}', {value}); END")
        if "content" in self.features and name.lower() == self.tables[0].lower():
            add = "INSERT INTO words (rowid, name) VALUES (new.id, new.name);"
            remove = "INSERT INTO words (words, rowid, name) VALUES ('delete', old.id, old.name);"
            lines += [f"CREATE TRIGGER words_{event} AFTER {event} ON {name} BEGIN {body} END"
                      for event, body in (("insert", add), ("delete", remove), ("update", f"{remove} {add}"))]
        return lines

    def schema(self) -> list[str]:
        lines = ["CREATE TABLE journal (what, id)"]
        if "fts5" in self.features:
            lines += [f"CREATE VIRTUAL TABLE search USING fts5 (title, {self.names.text_column('body')})",
                      "INSERT INTO search VALUES ('tea', 'milk'), ('milk', 'tea'), ('price', 4.35 * 100)", "DELETE FROM search WHERE title = 'price'"]
        if "content" in self.features:
            lines.append(f"CREATE VIRTUAL TABLE words USING fts5 (name, content = '{self.spell(self.tables[0])}', content_rowid = 'id')")
        if "rtree" in self.features:
            lines.append("CREATE VIRTUAL TABLE boxes USING rtree (id, x0, x1)")
        for name in self.tables:
            lines += [self.create(name), *self.around(name), f"INSERT OR IGNORE INTO {name} (id, n, name, at) VALUES {self.row()}, {self.row()}"]
        return lines

    def migration(self, rowids: bool) -> list[str]:
        name, state = self.table(), self.names.column("state")
        rebuild = [self.create(name, "rebuilt", rowids), f"INSERT OR IGNORE INTO rebuilt (id, n, name, at) SELECT id, n, name, at FROM {name}"]
        drop = [f"DROP TABLE {self.spell(name)}"]
        if self.has_parent and "large" in self.features:  # as in around()
            drop = ["CREATE INDEX rebuilt_parent ON rebuilt (parent)", *drop, "DROP INDEX rebuilt_parent"]
        rebuild += [*drop, f"ALTER TABLE rebuilt RENAME TO {name}", *self.around(name)]
        return self.weighted([
            (4, rebuild),
            (2, [f"DROP TABLE IF EXISTS {name}", self.create(name, rowids=rowids), *self.around(name)]),
            (1, [f"ALTER TABLE {name} ADD extra{self.id()} DEFAULT {self.id()}"]),
            (1, [self.one(f"ALTER TABLE {name} DROP {state}", f"ALTER TABLE {name} RENAME {state} TO phase", "ANALYZE", f"REINDEX {name}")]),
            (0.5, [self.one(f"DROP INDEX {self.names.index(name + '_n')}", f"DROP TRIGGER {self.names.trigger(name + '_journal')}")]),
            (0.5, [f"DROP TABLE {name}"]),
        ])

    # ---- statements

    def fill(self) -> str:
        rows = self.one(999, 1000, 1500, 2100)
        return (f"WITH RECURSIVE s (i) AS (SELECT 101 UNION ALL SELECT i + 1 FROM s LIMIT {rows}) "
                f"INSERT OR IGNORE INTO {self.table()} (id, n, name, at) SELECT i, 1000, 'row ' || i, iif(i % 3, {PAST}, {FUTURE}) FROM s")

    def wide_write(self, fails: bool) -> str:
        """It returns to each of its pages several times. FAILS: its last row has the id of its first."""
        rows, width = self.one(53, 199), self.one(300, 900)
        return (f"WITH RECURSIVE s (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM s LIMIT {rows + fails}) "
                f"INSERT INTO {self.table()} (id, n, name) SELECT 5000 + i * 37 % {rows}, 1000, printf('%d%.{width}c', i * 11 % {rows}, 'w') FROM s")

    def table_write(self) -> str:
        table = self.table()
        insert = f"INTO {table} (id, n, name, at) VALUES {self.row()}"
        return self.weighted([
            (4, f"INSERT {insert}"),
            (1, f"INSERT {self.one('', 'OR IGNORE ')}{insert}, {self.row()}"),
            (1, f"REPLACE {insert}"),
            (1, f"INSERT {insert} ON CONFLICT (id) DO UPDATE SET n = excluded.n"),
            (1, f"INSERT INTO {table} (name) VALUES ({self.text()})"),
            (3, f"UPDATE {table} SET {self.one('n = n + 1', 'name = ' + self.text(), 'n = ' + self.number())} WHERE {self.where()}"),
            (1, f"UPDATE {table} SET id = {self.id()} WHERE id = {self.id()}"),
            (2 * ("foreign_keys" in self.features), f"UPDATE {table} SET parent = {self.id()} WHERE id = {self.id()}"),
            (3, f"DELETE FROM {table} WHERE {self.where()}"),
            (0.3, f"DELETE FROM {table}"),
        ]) + self.one("", "", " RETURNING id, n")

    def full_text_write(self) -> str:
        return self.weighted([
            (4, f"INSERT INTO search VALUES ('{self.words()}', '{self.words()}')"),
            (1, f"UPDATE search SET {self.names.text_column('body')} = '{self.words()}' WHERE rowid = {self.id()}"),
            (1, f"DELETE FROM search WHERE rowid = {self.id() + 2}"),
            (0.3, f"INSERT INTO search (search) VALUES ('{self.one('optimize', 'rebuild')}')"),
            (3, "INSERT INTO journal SELECT 'best', rowid FROM search WHERE search MATCH 'tea' ORDER BY rank, rowid LIMIT 1 RETURNING id"),
        ])

    def ranking(self) -> str:
        return f"INSERT INTO search (search, rank) VALUES ('rank', 'bm25({self.one('0.0, 10.0', '10.0, 0.0')})')"

    def write(self) -> str:
        if self.uses("fts5", 0.3):
            return self.full_text_write()
        if self.uses("rtree", 0.15):
            return self.one(f"REPLACE INTO boxes VALUES ({self.id()}, {self.id()}, {self.id() + 3})", f"DELETE FROM boxes WHERE x0 > {self.id()}")
        return self.table_write()

    def counter_use(self) -> list[str]:
        """After an INSERT that fails, SQLite's manual and its code give different rowids. So one that succeeds comes before their use."""
        if self.chance(0.25):
            return ["INSERT INTO journal VALUES ('new', 0)", f"DELETE FROM {self.table()} WHERE {self.where()}",
                    "INSERT INTO journal VALUES ('rowid', last_insert_rowid())"]
        return [self.one("INSERT INTO journal VALUES ('changes', changes()) RETURNING id", "INSERT INTO journal SELECT 'one', 1 WHERE changes() = 1",
                         f"UPDATE {self.table()} SET n = changes() WHERE {self.where()}")]

    def read(self) -> str:
        return self.weighted([
            (3, f"SELECT id, n, substr(name, 1, 20) FROM {self.table()} WHERE {self.where()} ORDER BY id, n, name LIMIT 9"),
            (1, f"SELECT count(*), max(id) FROM {self.table()}"),
            (2 * ("counters" in self.features), "SELECT changes()"),
            (2 * ("fts5" in self.features), f"SELECT rowid FROM search WHERE search MATCH '{self.one(*WORDS)}' ORDER BY rank, rowid"),
            (1 * ("rtree" in self.features), f"SELECT id FROM boxes WHERE x1 >= {self.id()} ORDER BY id"),
        ])

    def guarded_insert(self) -> list[str]:
        """A read that fails if a row exists, and the write that makes the row."""
        table, number = self.table(), self.dice.randint(5, 12)
        return [f"SELECT json(iif(count(*), 'taken', 0)) FROM {table} WHERE id = {number}", f"INSERT INTO {table} (id, name) VALUES ({number}, 'no. {number}')"]

    def statements(self, most: int = 3, whole: bool = False) -> list[str]:
        """WHOLE: they are a transaction in one request. There, as in plain SQLite, a late write of FTS5 may change the counters."""
        lines = [self.read() if self.chance(0.25) else self.write() for _ in range(self.dice.randint(1, most))]
        if self.uses("counters", 0.5) and not (whole and self.features & {"fts5", "content"}):
            lines += self.counter_use()
        return lines
