"""Reads from the text of a statement what the driver must know before it sends it: its kind and the names of its parameters."""

from __future__ import annotations

import functools
import re
from typing import NamedTuple

from .errors import misuse

_COMMENT = r"--[^\n]*|/\*.*?(?:\*/|\Z)"
_TOKEN = re.compile(rf"""{_COMMENT}|([:@$][\w$]+|\?\d*|[\w$]+|'[^']*'|"[^"]*"|`[^`]*`|\[[^]]*]|[^\s;])""", re.DOTALL)
_DEFERRED_BEGIN = re.compile("BEGIN( DEFERRED)?( TRANSACTION)?")
_END = re.compile("(COMMIT|END|ROLLBACK)( TRANSACTION)?")
_SETTING = re.compile(r"PRAGMA (?:MAIN \. )?(FOREIGN_KEYS|LEGACY_ALTER_TABLE|QUERY_ONLY|RECURSIVE_TRIGGERS|TRANSACTIONS) [=(].*")
_HEAD_TOKENS = 6


class Statement(NamedTuple):
    sql: str
    keyword: str  # the first word, in capitals; empty if the text has only comments
    is_deferred_begin: bool
    ends_transaction: bool
    setting: str | None  # the PRAGMA that it sets, if that holds for the stream

    @property
    def is_dml(self) -> bool:
        """sqlite3 begins a transaction before these statements, and counts their rows."""
        return self.keyword in ("INSERT", "UPDATE", "DELETE", "REPLACE")

    @property
    def may_write(self) -> bool:
        return not self.setting and self.keyword not in ("SELECT", "VALUES", "EXPLAIN", "BEGIN", "SAVEPOINT", "ROLLBACK")


def parse(sql: str) -> Statement:
    if not isinstance(sql, str):
        raise TypeError(f"a statement must be str, not {type(sql).__name__}")
    if "\0" in sql:
        raise misuse("the statement contains a null character")
    return _parse_cached(sql) if len(sql) < 4096 else _parse(sql)


def _parse(sql: str) -> Statement:
    words: list[str] = []
    for token in _TOKEN.finditer(sql):
        if token[1]:
            words.append(token[1].upper())
        if len(words) == _HEAD_TOKENS:
            break
    head = " ".join(words)
    setting = _SETTING.fullmatch(head)
    return Statement(sql, words[0] if words else "", bool(_DEFERRED_BEGIN.fullmatch(head)), bool(_END.fullmatch(head)), setting[1] if setting else None)


_parse_cached = functools.lru_cache(maxsize=512)(_parse)


@functools.lru_cache(maxsize=128)
def parameter_names(sql: str) -> tuple[str, ...]:
    """Each parameter once, with its first character: ":id", "?"."""
    return tuple(dict.fromkeys(token for token in _TOKEN.findall(sql) if token.startswith(("?", ":", "@", "$"))))
