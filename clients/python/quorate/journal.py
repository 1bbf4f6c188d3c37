"""The requests of an open transaction and their answers, so that the transaction can run again at a new leader."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from .values import Json

BYTES_MAX = 64 << 20  # a longer transaction is not run again

_LOST = re.compile("the transaction was rolled back because the leader (has changed|no longer has it)")


class Exchange(NamedTuple):
    requests: bytes  # the JSON array
    answer: bytes  # the whole body

    def is_answered_by(self, results: list[Json]) -> bool:
        return bool(_seen(json.loads(self.answer)["results"]) == _seen(results))


def _seen(part: Any) -> Any:
    """What a program can learn of a part of an answer."""
    if isinstance(part, list):
        return [_seen(each) for each in part]
    if not isinstance(part, dict):
        return part
    if "rows" not in part:
        return {name: _seen(each) for name, each in part.items()}
    return part["cols"], json.dumps(part["rows"]), part["affected_row_count"], part["last_insert_rowid"]


def is_lost(results: list[Json]) -> bool:
    """Whether the first error says that the leader does not have the transaction. The node has then made sure that no COMMIT of it was done."""
    for result in results:
        errors: list[Json] = [result["error"]] if "error" in result else result["response"].get("result", {}).get("step_errors", ())
        for failure in filter(None, errors):
            return failure.get("code") == "SQLITE_ABORT" and _LOST.match(failure["message"]) is not None
    return False


class Journal:
    def __init__(self, baton: str | None, request: int) -> None:
        self.baton, self.request = baton, request  # of the stream before the transaction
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

    def can_repeat(self) -> bool:
        return bool(self._exchanges)

    def __iter__(self) -> Iterator[Exchange]:
        return iter(self._exchanges or ())
