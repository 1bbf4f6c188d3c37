"""Nodes refuse the name of a time zone in a write, because their tzdata may differ. So INSERT, UPDATE and DELETE bring the zone's file in its place."""

from __future__ import annotations

import functools
import importlib.resources
import pathlib
import re
import zoneinfo
from typing import Any

import django
from django.db.backends.sqlite3 import operations
from django.db.models.sql import compiler


@functools.lru_cache(maxsize=64)
def _read(name: str) -> bytes | None:
    """From where zoneinfo reads it. None: the nodes know the name, or it is no zone."""
    if name == "UTC" or not re.fullmatch(r"\w[\w/+-]*", name):
        return None
    try:
        paths = [path for folder in zoneinfo.TZPATH if (path := pathlib.Path(folder, name)).is_file()]
        return (paths[0] if paths else importlib.resources.files("tzdata.zoneinfo") / name).read_bytes()
    except (ImportError, OSError):
        return None


def _bring(name: str) -> str | bytes:
    if django.VERSION >= (4, 1):  # a parameter; before, SQL
        return _read(name) or name
    file = _read(name.strip("'"))
    return f"x'{file.hex()}'" if file else name


class _Writing(compiler.SQLCompiler):
    def as_sql(self, *arguments: Any, **named: Any) -> Any:
        ops = self.connection.ops
        before, ops.compiles_write = ops.compiles_write, True
        try:
            return super().as_sql(*arguments, **named)
        finally:
            ops.compiles_write = before


_WRITERS = {name: type(name, (_Writing, getattr(compiler, name)), {}) for name in ("SQLInsertCompiler", "SQLUpdateCompiler", "SQLDeleteCompiler")}


class ZoneOperations(operations.DatabaseOperations):
    compiles_write = False

    def compiler(self, compiler_name: str) -> type:
        return _WRITERS.get(compiler_name) or super().compiler(compiler_name)

    def _convert_tznames_to_sql(self, tzname: str | None) -> tuple[Any, Any]:
        wanted, stored = super()._convert_tznames_to_sql(tzname)
        return (_bring(wanted), _bring(stored)) if self.compiles_write and wanted != stored else (wanted, stored)
