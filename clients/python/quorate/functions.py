"""The functions and collations that a program has registered. The nodes cannot call them, and must not run their own of the same name instead.

Libraries register functions that most programs never use, so a name that SQLite lacks is refused only in a statement.
"""

from __future__ import annotations

import re
import sqlite3

from . import look_alike
from .errors import error
from .statement import called_names

IN_NODES = "statements run in the nodes; use their functions and collations (docs/use/sql.md), or compute the value in Python"

_MISSING = re.compile(r"no such (?:function|collation sequence): (\w+)")
# A function that these packages register agrees with the nodes' function of that name, if they have one.
_EQUIVALENT = ("django.db.backends.sqlite3.", "sqlalchemy.dialects.sqlite.", "mlflow.store.db.")
# Only some builds of SQLite have these, so libraries register them. Whether they may must not depend on the SQLite of this Python.
_OPTIONAL = frozenset(["regexp", "median", "percentile", "percentile_cont", "percentile_disc"])


def _refusal(name: str) -> sqlite3.Error:
    advice = f"remove its registration to use the nodes' own {name}, or use sqlite3 under quorate run"
    return error("SQLITE_MISUSE", f"the nodes cannot call the {name} that the program has registered: {advice}", sqlite3.NotSupportedError)


class Registered:
    def __init__(self) -> None:
        self._names: set[str] = set()

    def add(self, name: str, caller: str) -> None:
        """CALLER is the module that registers NAME. A built-in name is refused at once, because views, triggers and indexes may use it."""
        if caller.startswith(_EQUIVALENT):
            return
        if name.lower() in look_alike.built_in_names() - _OPTIONAL:
            raise _refusal(name)
        self._names.add(name.lower())

    def check(self, sql: str) -> None:
        """Raises if SQL uses a registered name."""
        if self._names and any(map(sql.lower().__contains__, self._names)):
            for name in self._names.intersection(called_names(sql)):
                raise _refusal(name)

    def explain(self, failure: sqlite3.Error) -> None:
        """Completes the error of a view or a trigger that uses a registered name."""
        missing = _MISSING.match(str(failure))
        if missing and missing[1].lower() in self._names:
            failure.args = (f"{failure}: the program has registered it, but {IN_NODES}",)
