"""Draws the statements that make an SQLite file, and the ways that it takes. SQLite may refuse a statement; the file then lacks its effect."""

from __future__ import annotations

import random
import struct
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TypeVar

from judge import quoted
from script import Step

T = TypeVar("T")
NEWLINE = "␤"  # stands for a line end, because a statement is one line of a history
WORDS = ("orders", "Items", "notes", "a", "b", "c1", "c2", "id", "name", "body", "t")
ODD_NAMES = ("select", "table", "if", "references", "autoincrement", "using", "content", "on conflict", "two words", 'say "x"', "it's", "back`tick", "[x", "x]",
             "a.b", "main", "temp", "new", "1st", "größe", "表", "😀", "50%", "%s", "a;b", "--x", "/*x", "a\\b", f"two{NEWLINE}lines", " x ", "x'00'", "?", "$a",
             "", "a,b", "a&b=c", "sqlitex", "quoratex", "x_data", "x_config", "long" * 40)
ODD_COLUMNS = ("rowid", "_rowid_", "oid", "ROWID", "rank", "true", "_line")
COMMENTS = ("/* plain */", "/* it's; \"odd\" ( */", "/* AUTOINCREMENT REFERENCES x */", f"-- WITHOUT ROWID, '{NEWLINE}", f"/*{NEWLINE}COMMIT;{NEWLINE}*/", "/**/",
            NEWLINE, "\t")
LAST_COMMENTS = ("-- the end", "/* the end */", "/* open", "-- ;")
TYPES = ("", "", "INTEGER", "INT", "TEXT", "TEXT", "REAL", "BLOB", "NUMERIC", "VARCHAR(10)", "DECIMAL(10, 2)", "DOUBLE PRECISION", "DATETIME", '"odd type"')
INTEGERS = ("0", "1", "-1", "2", "7", "255", "2147483648", "9007199254740993", "-9223372036854775808", "9223372036854775807")
REALS = (0.0, -0.0, 1.0, 0.1, -2.5, 1 / 3, 1e15, 1e22, 1e23, 2.0**63, -2.0**63, 5e-324, 2.2250738585072014e-308, 1.7976931348623157e308, float("inf"), -float("inf"))
REAL_READ_MIN = 1e-289  # SQLite 3.40 reads some smaller literals as a neighbour of their value, however many digits they have
TEXTS = ("''", "'a'", "'A'", "'a '", "'red fox'", "'Größe 表 😀'", "'it''s \"x\"'", "'007'", "'1.0'", "'1e5'", "'NULL'", "'x''00ff'''", "'a;' || char(10) || 'COMMIT;'",
         "'a' || char(13, 10) || 'b'", "'a' || char(0) || 'b'", "char(0)", "char(65279) || 'a'", "char(65535)", "char(1, 27, 127)", "'\\n -- /*'")
NOT_UTF8 = ("CAST(x'ff' AS TEXT)", "CAST(x'61c3' AS TEXT)", "CAST(x'eda080' AS TEXT)", "CAST(x'c080' AS TEXT)")
BLOBS = ("x''", "x'00'", "x'00ff'", "x'616263'", "x'31'", "zeroblob(5000)")
DEFAULTS = ("0", "-1", "1.5", "'x'", "'it''s; --'", "x'00'", "NULL", "1", "(1 + 2)", "word", '"word"', "9223372036854775807", "1e999", "'007'")
FIRST_DEFAULTS = ("1.0", "-0.0", "TRUE")  # not for ADD COLUMN: in the older rows, SQLite 3.40 reads an INTEGER, and the node's SQLite a REAL or a TEXT
EXPRESSIONS = ("typeof({0})", "{0} IS NULL", "coalesce({0}, 'none')", "{0}", "CASE WHEN {0} > 1 THEN 'x;' ELSE 2.5 END", "nullif({0}, 1)")
CHECKS = ("{0} IS NOT 7", "typeof({0}) <> 'none'", "{0} NOT IN ('x)', 255)", '{0} IS NOT "no column"')
COLLATIONS = ("NOCASE", "RTRIM", "BINARY")
ACTIONS = ("", "", "ON DELETE CASCADE", "ON DELETE SET NULL ON UPDATE CASCADE", "ON DELETE RESTRICT", "DEFERRABLE INITIALLY DEFERRED", "MATCH SIMPLE NOT DEFERRABLE")
PHRASES = ("'red fox'", "'The quick brown fox jumps'", "'running runs'", "'Größe 表'", "''", "NULL", "42", "'it''s'")
TOKENIZERS = ("'porter ascii'", "'unicode61 remove_diacritics 0'", "trigram")
FULL_TEXT_OPTIONS = ("prefix = '2 3'", "detail = column", "columnsize = 0")


@dataclass
class Table:
    name: str
    columns: dict[str, str] = field(default_factory=dict)  # the writable ones, with their types
    strict: bool = False
    has_rowid: bool = True
    key: str | None = None  # a column that foreign keys can refer to
    is_alias: bool = False  # the key is the rowid
    parents: dict[str, Table] = field(default_factory=dict)


class Database:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.odd, self.comments = self.pick((0, 0.3, 0.9)), self.pick((0, 0, 0.2))
        self.encoding = self.pick(("UTF-8",) * 6 + ("UTF-16le", "UTF-16be"))
        self.taken: set[str] = set()
        self.tables: list[Table] = []

    def pick(self, choices: Sequence[T]) -> T:
        return self.random.choice(choices)

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def maybe(self, probability: float, text: str) -> str:
        return text if self.chance(probability) else ""

    # ---- words

    def new_name(self, taken: set[str], more: tuple[str, ...] = ()) -> str:
        name = self.pick(ODD_NAMES + more * 3 if self.chance(self.odd) else WORDS)
        name = self.pick(sorted(taken)) + "_x" if taken and self.chance(0.15) else name
        while name.lower() in taken:
            name += self.pick(("2", "_x", "_old"))
        taken.add(name.lower())
        return name

    def spell(self, name: str) -> str:
        """NAME in any of SQLite's quotes, or without."""
        forms = [quoted(name), "`" + name.replace("`", "``") + "`"] + [f"[{name}]"] * ("]" not in name)
        return self.pick(forms + [name] * 6 * (name in WORDS))

    def declare(self, name: str) -> str:
        """Where it is declared, a name may also look like a string."""
        return quoted(name, "'") if self.chance(self.odd / 5) else self.spell(name)

    def join(self, *parts: str) -> str:
        return " ".join(part + self.maybe(self.comments, " " + self.pick(COMMENTS)) for part in parts if part)

    def create(self, kind: str, name: str, *parts: str) -> str:
        head = self.join(self.pick(("CREATE", "create")), kind, self.maybe(0.1, "IF NOT EXISTS"), self.maybe(0.1, "main.") + self.declare(name))
        return self.join(head, *parts) + self.maybe(self.comments, " " + self.pick(LAST_COMMENTS))

    def value(self, strict_type: str = "") -> str:
        kind = strict_type if strict_type in ("INTEGER", "REAL", "TEXT", "BLOB") else self.pick(("INTEGER", "REAL", "TEXT", "TEXT", "BLOB"))
        if self.chance(0.1):
            return "NULL"
        if kind == "INTEGER":
            return self.pick((*INTEGERS, str(self.random.randrange(-1000, 1000))))
        if kind == "REAL":
            (any_bits,) = struct.unpack("d", self.random.randbytes(8))
            any_bits *= 2.0**128 if abs(any_bits) < REAL_READ_MIN else 1
            return f"exact('{(any_bits if self.chance(0.4) else self.pick(REALS)).hex()}')"
        return self.pick(BLOBS if kind == "BLOB" else TEXTS + NOT_UTF8 * (self.encoding == "UTF-8"))

    def rowid(self) -> str:
        return self.pick(INTEGERS[:-1] if self.chance(0.97) else INTEGERS) if self.chance(0.2) else str(self.random.randrange(-5, 1000))

    def over(self, table: Table, forms: Sequence[str], qualified: float = 0) -> str:
        return self.pick(forms).format(self.maybe(qualified, self.spell(table.name) + ".") + self.spell(self.pick(list(table.columns))))

    # ---- tables

    def plan_table(self) -> Table:
        table = Table(self.new_name(self.taken), strict=self.chance(0.2), has_rowid=self.chance(0.75))
        names: set[str] = set()
        for _ in range(self.random.randint(1, 5)):
            table.columns[self.new_name(names, ODD_COLUMNS)] = self.pick(("INTEGER", "REAL", "TEXT", "BLOB", "ANY") if table.strict else TYPES)
        if not table.has_rowid or self.chance(0.6):
            table.key = next(iter(table.columns))
            table.is_alias = table.has_rowid and self.chance(0.6)
            table.columns[table.key] = "INTEGER" if table.is_alias else table.columns[table.key]
        return table

    def conflict(self) -> str:
        return self.maybe(0.2, "ON CONFLICT " + self.pick(("IGNORE", "REPLACE", "FAIL", "ROLLBACK")))

    def reference(self, table: Table, column: str) -> str:
        """The parent may be the table itself, or one that comes later."""
        parents = [parent for parent in self.tables if parent.key is not None]
        if not parents or not self.chance(0.25):
            return ""
        table.parents[column] = parent = self.pick(parents)
        return self.join("REFERENCES", self.declare(parent.name), self.maybe(0.5, f"({self.spell(parent.key or '')})"), self.pick(ACTIONS))

    def generated(self, table: Table, name: str, kinds: Sequence[str]) -> str:
        return self.join(self.declare(name), "ANY" if table.strict else self.pick(("", "INTEGER", "BLOB")), self.maybe(0.5, "GENERATED ALWAYS"),
                         f"AS ({self.over(table, EXPRESSIONS)})", self.pick(kinds))

    def create_table(self, table: Table) -> str:
        columns, constraints = [], []
        for name, declared in table.columns.items():
            parts = [self.declare(name), declared]
            if name != table.key:
                reference = self.reference(table, name)
                if reference and self.chance(0.4):
                    constraints.append(self.join(self.maybe(0.3, "CONSTRAINT fk"), f"FOREIGN KEY ({self.spell(name)})", reference))
                    reference = ""
                parts += [self.maybe(0.1, "NOT NULL " + self.conflict()), self.maybe(0.1, "UNIQUE " + self.conflict()), reference,
                          self.maybe(0.25, "DEFAULT " + self.pick(DEFAULTS + FIRST_DEFAULTS))]
            elif table.is_alias:
                parts += ["PRIMARY KEY", self.maybe(0.1, "DESC"), self.conflict(), self.maybe(0.5, "AUTOINCREMENT")]
            elif self.chance(0.5):
                parts += ["PRIMARY KEY", self.maybe(0.3, "DESC"), self.conflict()]
            else:
                others = list(table.columns)[1:][-1:] * self.chance(0.4)
                constraints += [f"PRIMARY KEY ({', '.join(self.spell(part) + self.maybe(0.3, ' DESC') for part in [*others, name])})"]
                constraints += [f"UNIQUE ({self.spell(name)})"] * len(others)
            columns.append(self.join(*parts, self.maybe(0.2, "COLLATE " + self.pick(COLLATIONS))))
        if self.chance(0.3):
            columns.insert(self.random.randint(0, len(columns)), self.generated(table, "made", ("", "VIRTUAL", "STORED", "STORED")))
        if self.chance(0.3):
            constraints.append(self.join(self.maybe(0.3, 'CONSTRAINT "is good"'), f"CHECK ({self.over(table, CHECKS, 0.3)})"))
        options = ["STRICT"] * table.strict + ["WITHOUT ROWID"] * (not table.has_rowid)
        return self.create("TABLE", table.name, f"({', '.join(columns + constraints)})", ", ".join(options))

    def insert(self, table: Table, given: dict[str, str] | None = None, source: str = "") -> str:
        values = {name: self.value(declared * table.strict) for name, declared in table.columns.items() if name == table.key or name in table.parents or self.chance(0.9)}
        values |= {name: "NULL" for name in table.parents if name in values and self.chance(0.99)}
        if table.is_alias and table.key is not None:
            values[table.key] = self.rowid() if self.chance(0.5) and not source else "NULL"
        elif table.has_rowid and not source and self.chance(0.3):
            values["_rowid_"] = self.rowid()
        values |= given or {}
        return f"INSERT OR IGNORE INTO {quoted(table.name)} ({', '.join(map(quoted, values))}) SELECT {', '.join(values.values())} {source}".strip()

    def fill(self, table: Table) -> list[str]:
        lines = [self.insert(table) for _ in range(self.pick((0, 1, 4, 8, 12)))]
        roomy = [name for name, declared in table.columns.items() if name != table.key and (not table.strict or declared in ("BLOB", "ANY"))]
        if roomy and self.chance(0.15):  # more than one batch of restore --table
            lines.append(self.insert(table, {self.pick(roomy): f"noise({self.pick((70_000, 1_100_000, 1_100_000))})"}))
        if not table.parents and self.chance(0.08):  # more than one batch of a merge
            numbers = "FROM (WITH RECURSIVE n(i) AS (SELECT 2000 UNION ALL SELECT i + 1 FROM n WHERE i < 2520) SELECT i FROM n)"
            lines.append(self.insert(table, dict.fromkeys(table.columns, "i"), numbers))
        if self.chance(0.3):
            lines.append(f"DELETE FROM {quoted(table.name)} WHERE {self.over(table, ('{0} > 100', '{0} < 2', '{0} IS NULL', '1'))}")
        return lines

    def link(self, table: Table) -> list[str]:
        return [f"UPDATE OR IGNORE {quoted(table.name)} SET {quoted(column)} = (SELECT max(p.{quoted(parent.key or '')}) FROM {quoted(parent.name)} AS p)"
                for column, parent in table.parents.items() if self.chance(0.8)]

    def alter(self, table: Table) -> list[str]:
        head, column = f"ALTER TABLE {self.spell(table.name)}", self.pick(list(table.columns))
        new = self.new_name({name.lower() for name in table.columns}, ODD_COLUMNS)
        return [self.pick((
            f"{head} ADD COLUMN {self.join(self.declare(new), 'ANY' if table.strict else self.pick(TYPES), 'DEFAULT', self.pick(DEFAULTS))}",
            f"{head} ADD COLUMN {self.join(self.declare(new), 'ANY' if table.strict else self.pick(TYPES), 'DEFAULT', self.pick(DEFAULTS))}",
            f"{head} ADD {self.generated(table, new, ('VIRTUAL',))}",
            f"{head} RENAME COLUMN {self.spell(column)} TO {self.spell(new)}",
            f"{head} DROP COLUMN {self.spell(column)}",
            f"{head} RENAME TO {self.spell(self.new_name(self.taken))}",
            f"CREATE TABLE {self.spell(self.new_name(self.taken))} AS SELECT * FROM {self.spell(table.name)}",
            f"DROP TABLE {self.spell(table.name)}"))]

    # ---- other objects

    def index(self, table: Table) -> list[str]:
        terms = [self.join(self.over(table, ("{0}",) * 6 + EXPRESSIONS), self.maybe(0.2, "COLLATE " + self.pick(COLLATIONS)), self.maybe(0.2, "DESC"))
                 for _ in range(self.random.randint(1, 2))]
        return [self.create(self.maybe(0.2, "UNIQUE ") + "INDEX", self.new_name(self.taken), "ON", self.declare(table.name), f"({', '.join(terms)})",
                            self.maybe(0.3, "WHERE " + self.over(table, CHECKS, 0.3)))]

    def trigger_name(self) -> str:
        """Triggers have a namespace of their own."""
        return self.pick(self.tables).name if self.chance(0.15) else self.new_name(self.taken)

    def view(self, table: Table) -> list[str]:
        name = self.new_name(self.taken)
        lines = [self.create("VIEW", name, self.maybe(0.3, "(x)"), "AS SELECT", self.over(table, EXPRESSIONS, 0.3), "FROM", self.spell(table.name))]
        if self.chance(0.3):
            lines.append(self.create("TRIGGER", self.trigger_name(), "INSTEAD OF INSERT ON", self.spell(name), "BEGIN SELECT 1; END"))
        return lines

    def trigger(self, table: Table) -> list[str]:
        """If a way in fires it, rows change."""
        target = self.pick(self.tables)
        body = self.pick((f"DELETE FROM {self.spell(target.name)};", "SELECT RAISE(ABORT, 'no; END');", "SELECT CASE WHEN 1 THEN RAISE(IGNORE) END; SELECT 2;"))
        return [self.create("TRIGGER", self.trigger_name(), self.pick(("BEFORE", "AFTER", "")), self.pick(("INSERT", "INSERT", "UPDATE", "DELETE")), "ON",
                            self.maybe(0.1, "main.") + self.declare(self.pick((table.name, table.name, table.name.swapcase()))), self.maybe(0.3, "FOR EACH ROW WHEN 1"),
                            "BEGIN", body, "END")]

    def full_text(self, _: Table) -> list[str]:
        name, kind = self.new_name(self.taken), self.pick(("own", "own", "own", "external", "external", "external", "contentless"))
        table, content = quoted(name), self.new_name(self.taken) or "unnamed"  # for FTS5, an empty name means no content
        options = ["title", "words" + self.maybe(0.2, " UNINDEXED"), self.maybe(0.4, "tokenize = " + self.pick(TOKENIZERS))]
        options += self.random.sample(FULL_TEXT_OPTIONS, self.pick((0, 1, 2)))
        options += {"external": [f"content = {self.declare(content)}", "content_rowid = n"], "contentless": ["content = ''"]}.get(kind, [])
        lines = [self.create("VIRTUAL TABLE", name, "USING", self.pick(("fts5", "FTS5", '"fts5"')), f"({', '.join(map(self.join, filter(None, options)))})")]
        rowids = dict.fromkeys(self.pick((str(number + 1), self.rowid())) for number in range(self.random.randint(0, 5)))
        rows = [f"({rowid}, {self.pick(PHRASES)}, {self.pick(PHRASES)})" for rowid in rowids]
        if kind == "external":
            lines.insert(self.random.randint(0, 1), f"CREATE TABLE {quoted(content)} (n INTEGER PRIMARY KEY, title, words)")
            lines += [f"CREATE TRIGGER {quoted(self.new_name(self.taken))} AFTER INSERT ON {quoted(content)} BEGIN "
                      f"INSERT INTO {table} (rowid, title, words) VALUES (new.n, new.title, new.words); END"] * self.chance(0.85)
            lines += [f"INSERT INTO {quoted(content)} VALUES {row}" for row in rows]
        else:
            lines += [f"INSERT INTO {table} (rowid, title, words) VALUES {row}" for row in rows]
            lines += [f"DELETE FROM {table} WHERE rowid % 2"] * (kind == "own" and self.chance(0.3))
        lines += [f"INSERT INTO {table} ({table}, rank) VALUES ({setting})" for setting in ("'rank', 'bm25(10.0, 5.0)'", "'automerge', 8") if self.chance(0.2)]
        return lines + [f"CREATE VIRTUAL TABLE {quoted(self.new_name(self.taken))} USING fts5vocab({table}, row)"] * self.chance(0.2)

    def r_tree(self, _: Table) -> list[str]:
        name, extra = self.new_name(self.taken), self.chance(0.4)
        lines = [self.create("VIRTUAL TABLE", name, "USING", self.pick(("rtree", "rtree_i32")), f"(id, low, high{', +extra' * extra})")]
        bounds = ("0, 0", "-1.5, 0.1", "16777217, 16777219", "-1e30, 1e30", "1e-40, 1", "-2147483648, 2147483647")
        return lines + [f"INSERT INTO {quoted(name)} VALUES ({self.rowid()}, {self.pick(bounds)}{(', ' + self.value()) * extra})" for _ in range(self.pick((0, 3, 60)))]

    # ---- the whole

    def draw(self) -> list[Step]:
        file = ["PRAGMA page_size = " + self.pick(("512", "1024", "4096", "4096", "65536")), f"PRAGMA encoding = '{self.encoding}'",
                self.maybe(0.2, "PRAGMA auto_vacuum = " + self.pick(("FULL", "INCREMENTAL"))), self.maybe(0.3, "PRAGMA journal_mode = WAL"),
                *(self.maybe(0.4, f"PRAGMA {name} = " + self.pick(("1", "-1", "2147483647", "-2147483648"))) for name in ("user_version", "application_id"))]
        self.tables = [self.plan_table() for _ in range(self.random.randint(1, 5))]
        groups = [file, *([self.create_table(table), *self.fill(table)] for table in self.tables), *map(self.link, self.tables)]
        for make, most in ((self.index, 4), (self.view, 2), (self.full_text, 2), (self.r_tree, 1), (self.trigger, 2), (self.alter, 3)):
            groups += [make(self.pick(self.tables)) for _ in range(self.random.randint(0, most)) if self.chance(0.7)]
        groups.append([self.maybe(0.2, "ANALYZE"), self.maybe(0.2, "UPDATE sqlite_sequence SET seq = " + self.pick(INTEGERS)), self.maybe(0.1, "DELETE FROM sqlite_sequence")])
        pieces = self.maybe(0.4, " request-max=64K")
        keys = self.maybe(0.3, " foreign_keys")
        ways = ["load" + self.maybe(0.3, " twice"), "load_sql" + pieces, "import" + pieces, "merge", "merge_rows", "restore",
                "restore_tables" + self.maybe(0.3, " twice") + self.maybe(0.5 * (not keys), " apart") + self.maybe(0.4, " copies")]
        return [Step("cluster" + keys), *(Step("sql", tuple(filter(None, lines))) for lines in groups if any(lines)), *map(Step, ways)]
