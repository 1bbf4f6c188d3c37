"""Base classes by which Connection, Cursor and Row pass for those of sqlite3, as isinstance() sees them. They inherit no behaviour."""

from __future__ import annotations

import atexit
import functools
import sqlite3
from typing import TYPE_CHECKING, Any

from .values import Description

_local = sqlite3.connect(":memory:", check_same_thread=False)
atexit.register(_local.close)
_nameless = _local.cursor()

if TYPE_CHECKING:
    class Connection:
        pass

    class Cursor:
        pass

    class Row:
        pass
else:
    class Connection(sqlite3.Connection):
        """It is never opened, so each method of sqlite3 that is not replaced raises an error."""

        total_changes = 0

    class Cursor(sqlite3.Cursor):
        """The attributes hide those of sqlite3, which cannot be set."""

        arraysize = connection = description = lastrowid = rowcount = None

        def __new__(cls, *_arguments, **_options):
            cursor = super().__new__(cls)
            sqlite3.Cursor.__init__(cursor, _local)  # sqlite3.Row() reads the fields of any cursor
            return cursor

    class Row(sqlite3.Row):
        __slots__ = ()

        def __new__(cls, *_arguments, **_options):
            return super().__new__(cls, _nameless, ())


@functools.cache
def built_in_names() -> frozenset[str]:
    """The functions and collations of the SQLite in this process, in lower case."""
    functions, collations = _local.execute("PRAGMA function_list"), _local.execute("PRAGMA collation_list")
    return frozenset([*(row[0].lower() for row in functions), *(row[1].lower() for row in collations)])


@functools.lru_cache(maxsize=128)
def described_cursor(description: Description) -> Any:
    """A cursor of sqlite3 with these columns, for a program's own subclass of sqlite3.Row."""
    quoted = ('"' + column[0].replace('"', '""') + '"' for column in description)
    return _local.execute(f"SELECT {', '.join(f'NULL AS {name}' for name in quoted)} WHERE 0")
