"""Draws names that resemble those of the product and of SQLite. A client's object must work whatever its name is."""

from __future__ import annotations

import random
import re
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[3]
# The files with the names of each store, and the features that use it. A client's table with such a name keeps the store from working.
STORES: dict[str, set[str]] = {
    "storage/stores/blob.sql": set(), "storage/stores/task.sql": set(), "storage/stores/usage.sql": set(), "clients/file/store.sql": set(),
    "storage/stores/queue.sql": {"stores"}, "storage/stores/log.sql": {"follow"}, "storage/stores/changes.sql": {"follow"},
    "storage/stores/job.sql": {"jobs", "rules"}, "cli/import/once/earlier.c": {"imports"}}
CREATE = re.compile(r"CREATE (?:UNIQUE )?(TABLE|VIEW|INDEX|TRIGGER) (?:IF NOT EXISTS )?(\w+)")
# The tables in which a virtual table keeps its rows, and the second column of those whose first one is id.
SHADOWS = {"fts5": ("search", ("config", "content", "data", "docsize", "idx")), "rtree": ("boxes", ("node", "parent", "rowid"))}
SECOND_COLUMNS = {"content": "c0", "data": "block", "docsize": "sz"}
OTHERS = ("pragma_notes", "pragma_table", "pragma_integrity_check", "sqlite3_notes", "sqlitex", "quorates", "my_quorate_kv",
          "main", "temp", "content", "changes", "random", "rowid")
COLUMNS = ("rowid", "oid", "content", "rank", "changes", "random", "now_ms", "last_insert_rowid", "sqlite_schema", "quorate_state", "queue_messages",
           "log_records", "pragma_table_info")


class Names:
    """Without the feature `names`, each method returns the usual name. A usual name gets the same answer each time."""

    def __init__(self, dice: random.Random, features: set[str]) -> None:
        self.dice, self.is_on = dice, "names" in features
        self.given: dict[str, str] = {}
        of_stores = [(kind, name, bool(users & features)) for path, users in STORES.items() for kind, name in CREATE.findall((SOURCE / path).read_text())]
        self.all_tables = [name for kind, name, _ in of_stores if kind in ("TABLE", "VIEW")]
        self.free = {kind: [name for its_kind, name, is_used in of_stores if its_kind == kind and not is_used] for kind in ("TABLE", "INDEX", "TRIGGER")}
        self.shadows = [f"{table}_{end}" for table in ("search", "boxes", "journal") for _, ends in SHADOWS.values() for end in ends
                        if not any(feature in features and table == owner and end in own for feature, (owner, own) in SHADOWS.items())]

    def draw(self, usual: str, *groups: list[str] | tuple[str, ...]) -> str:
        if self.is_on and usual.lower() not in self.given:
            name = self.dice.choice(self.dice.choice(groups))
            is_taken = name.lower() in map(str.lower, self.given.values())
            self.given[usual.lower()] = usual if is_taken else self.dice.choice([name] * 6 + [name.upper(), name.title()])
        return self.given.get(usual.lower(), usual)

    def table(self, usual: str) -> str:
        return self.draw(usual, *[self.free["TABLE"]] * 3, self.shadows, OTHERS)

    def index(self, usual: str) -> str:
        return self.draw(usual, self.free["INDEX"], self.free["TABLE"], self.shadows)

    def trigger(self, usual: str) -> str:
        """A trigger may also have the name of a table that exists."""
        return self.draw(usual, self.free["TRIGGER"], self.all_tables, OTHERS)

    def column(self, usual: str) -> str:
        return self.draw(usual, COLUMNS)

    def text_column(self, usual: str) -> str:
        """Of a full-text table."""
        return self.draw(usual, ("content", "content_rowid", "tokenize", "usage_records"))

    def second_columns(self, table: str) -> list[str]:
        """A table with the name of a virtual table's own one also begins with its columns."""
        return [column for end, column in SECOND_COLUMNS.items() if table.lower().endswith(f"_{end}")]
