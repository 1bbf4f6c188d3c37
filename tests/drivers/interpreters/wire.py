"""The lines that the interpreters in Python read and write."""

import json
import sys

SETTINGS = json.loads(sys.argv[1])


def decode(value):
    if not isinstance(value, dict):
        return value
    return bytes.fromhex(value["blob"]) if "blob" in value else int(value["integer"])


def read_calls():
    """The statements of each call are pairs of SQL and values."""
    for call in map(json.loads, sys.stdin):
        pairs = [(each["sql"], each["values"]) for each in call["statements"]]
        yield call | {"statements": [(sql, {name: decode(values[name]) for name in values} if isinstance(values, dict) else list(map(decode, values)))
                                     for sql, values in pairs]}


def script_of(call):
    return "".join(f"{sql};\n" for sql, _ in call["statements"])


def begin_of(call):
    return f"BEGIN {call['mode'].upper()}"


def inserts(sql):
    return sql.startswith(("INSERT", "REPLACE"))


def write_answer(answer):
    print(json.dumps(answer, default=repr), flush=True)
