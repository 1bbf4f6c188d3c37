"""Turns the foreign keys of a connection of plain SQLite off, also inside a transaction, where the PRAGMA has no effect."""

from __future__ import annotations

import contextlib
import ctypes
import importlib
import threading
from collections.abc import Iterator

ENABLE_FKEY = 1002
DEFERRED_FKS = 10
LIBRARY = ctypes.CDLL(importlib.import_module("_sqlite3").__file__)
OPENED = threading.local()


def note_handle(handle: int, _message: int, _routines: int) -> int:
    """The module sqlite3 hides the handle of a connection, but SQLite shows it to each extension."""
    OPENED.handle = handle
    return 0


EXTENSION = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_void_p)(note_handle)
LIBRARY.sqlite3_auto_extension(EXTENSION)


def last_handle() -> int:
    """That of the connection which this thread has opened last."""
    return int(OPENED.handle)


def has_violations(handle: int) -> bool:
    """True if a deferred foreign key would fail a COMMIT now."""
    current, highest = ctypes.c_int(), ctypes.c_int()
    LIBRARY.sqlite3_db_status(ctypes.c_void_p(handle), DEFERRED_FKS, ctypes.byref(current), ctypes.byref(highest), 0)
    return current.value != 0


@contextlib.contextmanager
def turned_off(handle: int) -> Iterator[None]:
    LIBRARY.sqlite3_db_config(ctypes.c_void_p(handle), ENABLE_FKEY, 0, None)
    try:
        yield
    finally:
        LIBRARY.sqlite3_db_config(ctypes.c_void_p(handle), ENABLE_FKEY, 1, None)
