"""What plain SQLite finds in a database, and how two databases differ. It knows nothing of the ways."""

from __future__ import annotations

import hashlib
import re
import sqlite3
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

SETTINGS = ("user_version", "application_id")
TOKEN = re.compile(r"""--[^\n]*|/\*.*?(?:\*/|\Z)|"(?:[^"]|"")*"|'(?:[^']|'')*'|`(?:[^`]|``)*`|\[[^]]*]|[\w$\x80-\U0010ffff]+|\S""", re.DOTALL)


@dataclass(frozen=True)
class Part:
    """Something that a way keeps or loses."""

    aspect: str  # definition, rows, words, counter, ...
    kind: str  # table, virtual, shadow, index, view, trigger, setting or file
    name: str
    table: str | None = None  # the table or view that it belongs to


Content = dict[Part, Any]
INTEGRITY = Part("check", "file", "integrity")


class Text(bytes):
    """The bytes of a TEXT value, which need not be UTF-8."""


def quoted(name: str, quote: str = '"') -> str:
    return quote + name.replace(quote, 2 * quote) + quote


def folded(name: str) -> str:
    """SQLite ignores the case only of ASCII letters."""
    return name.encode().lower().decode()


def exact(value: object) -> str:
    """Differs for values of different types, and for 0.0 and -0.0."""
    if isinstance(value, bytes):
        return ("text " if isinstance(value, Text) else "blob ") + (repr(bytes(value)) if len(value) < 60 else hashlib.sha256(value).hexdigest())
    return repr(value)


def unquoted(token: str) -> str:
    return token[1:-1].replace(2 * token[0], token[0]) if token[0] in "\"'`" else token.removeprefix("[").removesuffix("]")


def words_of(sql: str, table: str) -> str:
    """A definition with its comments, but not its white space, nor how it spells the name of its own table."""
    words: list[str] = []
    for token in TOKEN.findall(sql):
        if token == "." and words[-1] == "TABLE NAME":
            words.pop()
        else:
            words.append("TABLE NAME" if folded(unquoted(token)) == folded(table) else token.removesuffix("*/").rstrip())
    return " ".join(words)


class Reader:
    def __init__(self, db: sqlite3.Connection) -> None:
        self.db = db

    def names(self, sql: str, *parameters: str) -> list[Any]:
        self.db.text_factory = str
        return self.db.execute(sql, parameters).fetchall()

    def rows(self, sql: str, *parameters: str) -> Counter[str]:
        """An error is a result, too: a copy must give the same."""
        self.db.text_factory = Text
        try:
            return Counter(", ".join(map(exact, row)) for row in self.db.execute(sql, parameters))
        except sqlite3.DatabaseError as error:
            return Counter([error.sqlite_errorname])

    def table(self, name: str, has_rowid: bool, ids: bool) -> Iterator[tuple[str, Any]]:
        columns = {folded(column) for (column,) in self.names("SELECT name FROM pragma_table_xinfo(?)", name)}
        rowid = [word for word in ("rowid", "_rowid_", "oid") if has_rowid and ids and word not in columns][:1]
        yield "rows", self.rows(f"SELECT {', '.join([*rowid, '*'])} FROM {quoted(name)} NOT INDEXED")
        yield "columns", self.rows("SELECT * FROM pragma_table_xinfo(?)", name)
        yield "indexes", self.rows("SELECT l.[unique], l.partial, x.* FROM pragma_index_list(?) AS l, pragma_index_xinfo(l.name) AS x", name)
        yield "parents", self.rows("SELECT [from], [to], on_update, on_delete FROM pragma_foreign_key_list(?)", name)
        yield "triggers", self.names("SELECT count(*) FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE", name)
        if ids and self.names("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'"):
            if counter := self.rows("SELECT seq FROM sqlite_sequence WHERE name = ?", name):
                yield "counter", counter

    def virtual(self, name: str, sql: str) -> Iterator[tuple[str, Any]]:
        """What a virtual table answers counts, not how its shadow tables store that."""
        words = [folded(unquoted(token)) for token in TOKEN.findall(sql) if not token.startswith(("--", "/*"))]
        if words[5] == "fts5vocab":  # It shows the words of another table.
            return
        yield "rows", self.rows(f"SELECT rowid, * FROM {quoted(name)}")
        if words[5] == "fts5":
            self.db.execute(f"CREATE VIRTUAL TABLE temp.[judged words] USING fts5vocab(main, {quoted(name)}, instance)")
            yield "words", self.rows("SELECT * FROM temp.[judged words]") + self.rows(f"SELECT * FROM {quoted(name + '_docsize')}")
            self.db.execute("DROP TABLE temp.[judged words]")
            yield "settings", self.rows(f"SELECT * FROM {quoted(name + '_config')}")
            yield "check", self.rows(f"INSERT INTO {quoted(name)} ({quoted(name)}) VALUES ('integrity-check')")
        else:
            yield "check", self.rows("SELECT rtreecheck(?)", name)

    def content(self, ids: bool) -> Content:
        content: Content = {Part("value", "setting", name): value for name in SETTINGS if (value := self.names(f"PRAGMA {name}")[0][0])}
        content[INTEGRITY] = self.rows("SELECT * FROM pragma_integrity_check WHERE integrity_check <> 'ok'")
        tables = {name: (kind, not without) for name, kind, without in self.names("SELECT name, type, wr FROM pragma_table_list WHERE schema = 'main'")}
        for kind, name, table, sql in self.names("SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE sql NOT NULL"):
            kind, has_rowid = tables[name] if kind == "table" else (kind, False)
            if table.startswith(("sqlite_", "quorate_")):
                continue
            table = table.rpartition("_")[0] if kind == "shadow" else table
            aspects = [("definition", "" if kind == "shadow" else words_of(sql, table))]
            if kind == "table":
                aspects += self.table(name, has_rowid, ids)
            elif kind == "virtual":
                aspects += self.virtual(name, sql)
            content |= {Part(aspect, kind, name, folded(table)): value for aspect, value in aspects}
        if "sqlite_sequence" in tables and (strays := self.rows("SELECT * FROM sqlite_sequence WHERE name NOT IN (SELECT name FROM sqlite_schema)")):
            content[Part("counter", "file", "sqlite_sequence")] = strays
        return content


def read(path: Path, ids: bool = True) -> Content:
    """IDS: also the rowids and the counters of AUTOINCREMENT. The check of a full text table is a write, and is undone."""
    with closing(sqlite3.connect(path)) as db:
        return Reader(db).content(ids)


def differences(expected: Content, found: Content) -> dict[Part, str]:
    def describe(wanted: Any, got: Any) -> str:
        if isinstance(wanted, Counter) and isinstance(got, Counter):
            wanted, got = list(wanted - got)[:3], list(got - wanted)[:3]
        return f"expected {wanted!r:.600}, found {got!r:.600}"

    return {part: describe(expected.get(part), found.get(part)) for part in expected | found if expected.get(part) != found.get(part)}
