"""The requests of an open transaction and their answers, so that the transaction can run again at a new leader."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from .values import Json

BYTES_MAX = 64 << 20  # a longer transaction is not run again

_LOST = re.compile("the transaction was rolled back because the leader (has changed|no longer has it)")
_READS_COUNTERS = re.compile(rb"(last_insert_rowid|changes)\s*\(", re.IGNORECASE)


class Exchange(NamedTuple):
    requests: bytes  # the JSON array
    answer: bytes  # the whole body
    skipped: int  # results at its beginning, of the PRAGMAs that open a stream
    inserts: bool  # the program has learnt a row id

    def is_answered_by(self, results: list[Json]) -> bool:
        return bool(self._seen(json.loads(self.answer)["results"][self.skipped:]) == self._seen(results))

    def _seen(self, part: Any) -> Any:
        """What a program can learn of a part of an answer. A write that inserts nothing repeats an older row id."""
        if isinstance(part, list):
            return [self._seen(each) for each in part]
        if not isinstance(part, dict):
            return part
        if "rows" not in part:
            return {name: self._seen(each) for name, each in part.items()}
        has_id = self.inserts and part["affected_row_count"] > 0
        return part["cols"], json.dumps(part["rows"]), part["affected_row_count"], part["last_insert_rowid"] if has_id else None


def is_lost(results: list[Json]) -> bool:
    """Whether the first error says that the leader does not have the transaction. The node has then made sure that no COMMIT of it was done."""
    for result in results:
        errors: list[Json] = [result["error"]] if "error" in result else result["response"].get("result", {}).get("step_errors", ())
        for failure in filter(None, errors):
            return failure.get("code") == "SQLITE_ABORT" and _LOST.match(failure["message"]) is not None
    return False


class Journal:
    def __init__(self) -> None:
        self._exchanges: list[Exchange] | None = []  # None: the transaction cannot run again
        self._bytes = 0

    def add(self, exchange: Exchange) -> None:
        self._bytes += len(exchange.requests) + len(exchange.answer)
        if self._bytes > BYTES_MAX:
            self.give_up()
        elif self._exchanges is not None:
            self._exchanges.append(exchange)

    def give_up(self) -> None:
        self._exchanges = None

    def can_repeat(self, pending: bytes) -> bool:
        """Before the first INSERT, last_insert_rowid() and changes() would now tell of the lost attempt, and a write could store that unseen."""
        if not self._exchanges:
            return False
        for exchange in self._exchanges:
            if _READS_COUNTERS.search(exchange.requests):
                return False
            if exchange.inserts:
                return True
        return not _READS_COUNTERS.search(pending)

    def __iter__(self) -> Iterator[Exchange]:
        return iter(self._exchanges or ())
