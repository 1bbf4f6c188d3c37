"""What the cluster should hold: a file of plain SQLite, and the content of the stores."""

from __future__ import annotations

import contextlib
import copy
import re
import sqlite3
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from .foreign_keys import has_violations, last_handle, turned_off

ENDS = ("COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE")
QUEUE_PUT = re.compile(r"CALL queue\.put\('mail', '(.*)'\)")
DROP = re.compile(r"DROP TABLE (?:IF EXISTS )?(\w+)")
NAMES_TABLE = re.compile(r"(?:CREATE TABLE|ALTER TABLE \w+ RENAME TO) (\w+)")
FOREIGN_KEY = "SQLITE_CONSTRAINT_FOREIGNKEY"
CHILDREN = """SELECT name, "from", on_delete FROM sqlite_schema, pragma_foreign_key_list(name)
              WHERE type = 'table' AND "table" = ? COLLATE NOCASE AND name != "table" COLLATE NOCASE"""


@dataclass
class Result:
    """Of one statement. ERROR is SQLite's extended code, or `failed` where an interface gives none."""
    error: str = ""
    rows: list[list[Any]] = field(default_factory=list)
    changed: int | None = None


@dataclass
class Stores:
    keys: dict[str, str] = field(default_factory=dict)
    queue: list[str] = field(default_factory=list)
    held: int = 0  # further messages, which are delayed or leased until the history is over
    key_writes: int = 0  # also those that have kept a value
    followed: set[str] = field(default_factory=set)

    def count(self, store: str) -> int:
        return len(self.keys) if store == "keys" else len(self.queue) + self.held


def is_read(sql: str) -> bool:
    return sql.startswith("SELECT")


def changes_rows(sql: str) -> bool:
    return sql.startswith(("INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"))


class Connection(sqlite3.Connection):
    handle: int
    new_tables: tuple[str, ...] = ()  # that the transaction has named with foreign keys on, in lower case

    def run(self, sql: str, values: tuple[Any, ...] = ()) -> Result:
        if sql == "COMMIT" and self.in_transaction and not has_violations(self.handle) and self.has_adopted_orphans():
            self.rollback()
            return Result(FOREIGN_KEY)
        try:
            rows = [list(row) for row in self.execute(sql, values)]
        except sqlite3.Error as error:
            return Result(error.sqlite_errorname)
        return Result("", rows, self.value("SELECT changes()") if changes_rows(sql) else None)

    def has_adopted_orphans(self) -> bool:
        tables = [table for table in self.new_tables if self.definition(table)]
        return bool(tables) and any(row[2].lower() in tables for row in self.execute("PRAGMA foreign_key_check").fetchall())

    def counters(self) -> tuple[int, int]:
        changed, rowid = self.execute("SELECT changes(), last_insert_rowid()").fetchone()
        return changed, rowid

    def set_counters(self, changed: int, rowid: int) -> None:
        self.execute("REPLACE INTO last_row (rowid) VALUES (?)", (rowid,))
        self.execute("DELETE FROM changed_rows")
        self.execute("WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s) INSERT INTO changed_rows SELECT i FROM s LIMIT ?", (changed,))

    def cascades(self, table: str) -> bool:
        """True if a DROP of TABLE would delete or change rows of other tables."""
        children = self.execute(CHILDREN, (table,)).fetchall() if self.value("PRAGMA foreign_keys") else []
        return any(self.value(f"SELECT count({column}) FROM {child}") for child, column, action in children if action in ("CASCADE", "SET NULL"))

    def run_as_client(self, sql: str) -> Result:
        """As run(). FTS5 may write during any later statement, and so change SQLite's counters. Here it writes at once, and they are set back.

        Table rebuilds follow docs/use/sql.md#table-rebuilds."""
        if (drop := DROP.fullmatch(sql)) and self.value("PRAGMA foreign_keys"):
            if not has_violations(self.handle):
                with turned_off(self.handle):
                    return self.run_as_client(sql)
            if self.cascades(drop[1]):
                return Result(FOREIGN_KEY)
        if not self.in_transaction:
            self.new_tables = ()
        if (named := NAMES_TABLE.match(sql)) and self.value("PRAGMA foreign_keys") and not self.definition(named[1]):
            self.new_tables += (named[1].lower(),)
        before, result, after = self.counters(), self.run(sql), self.counters()
        if not is_read(sql):
            self.execute("SAVEPOINT flush")
            self.execute("RELEASE flush")
            self.set_counters(*(before if sql.startswith(ENDS) else after))
        return result

    def value(self, sql: str, *values: object) -> Any:
        row = self.execute(sql, values).fetchone()
        return row[0] if row else None

    def column(self, sql: str, *values: object) -> list[Any]:
        return [row[0] for row in self.execute(sql, values)]

    def definition(self, table: str) -> str:
        """Its CREATE TABLE. Empty if there is no such table."""
        return self.value("SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ? COLLATE NOCASE", table) or ""

    def has_rowids(self, table: str) -> bool:
        return not re.search(r"^$|WITHOUT ROWID$", self.definition(table))


def connect(path: Path, foreign_keys: bool = False) -> Connection:
    connection = Connection(path, isolation_level=None, timeout=0, cached_statements=0)
    connection.handle = last_handle()
    connection.execute(f"PRAGMA foreign_keys = {foreign_keys}")
    connection.execute("PRAGMA synchronous = OFF")
    connection.execute("PRAGMA temp_store = MEMORY")
    connection.execute("CREATE TEMP TABLE last_row (x)")
    connection.execute("CREATE TEMP TABLE changed_rows (x PRIMARY KEY) WITHOUT ROWID")
    return connection


class Plain:
    def __init__(self, path: Path, foreign_keys: bool) -> None:
        self.path, self.foreign_keys, self.stores = path, foreign_keys, Stores()
        self.keeper = connect(path)  # While a connection is open, SQLite keeps the WAL.
        self.keeper.execute("PRAGMA journal_mode = WAL")

    def connect(self) -> Connection:
        return connect(self.path, self.foreign_keys)

    def renew(self, old: Connection) -> Connection:
        """With the same counters. In a connection that others have written past, FTS5 can fail for its old settings."""
        with contextlib.closing(old):
            new = self.connect()
            new.set_counters(*old.counters())
        return new

    @contextlib.contextmanager
    def connected(self) -> Iterator[Connection]:
        with contextlib.closing(self.connect()) as connection:
            yield connection

    def copy(self, path: Path) -> Plain:
        """What is committed."""
        other = Plain(path, self.foreign_keys)
        self.keeper.backup(other.keeper)
        other.stores = copy.deepcopy(self.stores)
        return other

    def can_follow_all(self, connection: Connection) -> bool:
        return all(connection.has_rowids(table) or not connection.definition(table) for table in self.stores.followed)
