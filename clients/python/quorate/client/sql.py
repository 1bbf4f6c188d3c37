"""Runs the SQL of a Client as one pipeline of Hrana. The JSON of /db/ cannot tell the text x'00' from a BLOB, in parameters and in rows."""

from __future__ import annotations

import datetime
import sqlite3
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from .. import values
from ..statement import parameter_names, parse
from ..stream import chain, transaction_steps
from ..transport import PIPELINE, Request
from ..values import Json
from .encoding import invalid, time_text, to_json
from .pool import Pool

_CONTROL = ("BEGIN", "COMMIT", "END", "ROLLBACK", "SAVEPOINT", "RELEASE")


class Result(NamedTuple):
    rows: list[dict[str, Any]]
    changed: int  # rows that the statement inserted, updated or deleted
    last_id: int | None  # last_insert_rowid() after a write


def _value(value: Any) -> Any:
    if isinstance(value, (dict, list, tuple)):
        return to_json(value).decode()
    return time_text(value) if isinstance(value, (datetime.date, datetime.timedelta)) else value


def statement(sql: str, positional: Sequence[Any], named: Mapping[str, Any]) -> Json:
    """The statement of Hrana."""
    try:
        if parse(sql).keyword in _CONTROL:
            raise invalid(f"{parse(sql).keyword} needs a connection: use transaction(), or quorate.connect() for an open transaction")
        if not named:
            return {"sql": sql, **values.arguments(sql, [_value(value) for value in positional])}
        if positional:
            raise invalid("pass the parameters of a statement by position or by name, not both")
        if unused := named.keys() - {name[1:] for name in parameter_names(sql) if name}:
            raise invalid(f"the statement has no parameter :{min(unused)}")
        return {"sql": sql, **values.arguments(sql, {name: _value(value) for name, value in named.items()})}
    except (sqlite3.ProgrammingError, OverflowError, TypeError) as failure:
        raise invalid(str(failure)) from None


def _result(result: Json) -> Result:
    names = [column["name"] for column in result["cols"]]
    try:
        rows = [dict(zip(names, map(values.decode, row))) for row in result["rows"]]
    except sqlite3.OperationalError:  # text that is not UTF-8
        rows = [dict(zip(names, values.row(row, [None] * len(names), lambda text: text.decode(errors="surrogateescape")))) for row in result["rows"]]
    return Result(rows, result["affected_row_count"], None if result["last_insert_rowid"] is None else int(result["last_insert_rowid"]))


def _run(pool: Pool, steps: list[Json], writes: bool) -> list[Json]:
    body = to_json({"baton": None, "requests": [{"type": "batch", "batch": {"steps": steps}}, {"type": "close"}]})
    batch = pool.send(Request("POST", PIPELINE, "Content-Type: application/json\r\n", body, "results"), writes).json["results"][0]
    if "error" in batch:
        raise invalid(batch["error"]["message"])
    return list(batch["response"]["result"]["step_results"])


def query(pool: Pool, one: Json) -> Result:
    return _result(_run(pool, chain([{"sql": "PRAGMA query_only = ON"}, one]), writes=False)[1])


def execute(pool: Pool, one: Json) -> Result:
    return _result(_run(pool, chain([one]), writes=True)[0])


def transaction(pool: Pool, statements: list[Json]) -> list[Result]:
    return [_result(result) for result in _run(pool, transaction_steps(statements), writes=True)[1:-2]] if statements else []
