"""The call of an interpreter that a step stands for. interpreters/wire.py has the format."""

from __future__ import annotations

import ast
import re
from typing import Any

from script import Step

Call = dict[str, Any]
Answer = dict[str, Any]

ROLLBACK: Call = {"call": "rollback", "statements": []}
RECONNECT: Call = {"call": "reconnect", "statements": []}
WITH_VALUES = " <- "
ENDS = re.compile(r"COMMIT|END|RELEASE|ROLLBACK$")


def encode(value: object) -> object:
    if isinstance(value, bytes):
        return {"blob": value.hex()}
    return {"integer": str(value)} if isinstance(value, int) else value


def statement_of(line: str) -> dict[str, Any]:
    """The SQL may be followed by its values: a list or a dict of Python."""
    sql, _, text = line.partition(WITH_VALUES)
    values = ast.literal_eval(text or "[]")
    return {"sql": sql, "values": {name: encode(value) for name, value in values.items()} if isinstance(values, dict) else list(map(encode, values))}


def call_of(step: Step) -> Call:
    return {"call": step.verb, "statements": list(map(statement_of, step.lines)), "mode": step.option("mode")}


def texts(call: Call) -> list[str]:
    return [statement["sql"] for statement in call["statements"]]


def may_end_transaction(call: Call) -> bool:
    return call["call"] in ("commit", "rollback", "script") or any(map(ENDS.match, texts(call)))


def is_commit(call: Call) -> bool:
    return call["call"] == "commit" or (call["call"] == "execute" and texts(call) in (["COMMIT"], ["END"]))


def atomic_parts(call: Call) -> list[Call]:
    """Calls that together do the same as CALL. Each commits at most once, so an error can leave only some first parts done."""
    each = [call | {"statements": [statement]} for statement in call["statements"]]
    if call["call"] == "script":  # Python commits before a script.
        return [call | {"statements": []}, *([call] if "BEGIN" in texts(call) else each)]
    return each if call["call"] == "many" else [call]
