"""The lines that an interpreter reads and writes. Its last argument has its settings, such as {"file": PATH} or {"endpoints": URLS}.

A call is {"call": VERB, "statements": [{"sql": TEXT, "values": LIST or OBJECT}], "mode": TEXT}, and may have "timeout" or "cancel_after" in seconds.
A value is null, a real, a text, {"integer": DIGITS} or {"blob": HEX}. SIGINT cancels the running call.

An answer has "in_transaction", and any other fields that must be equal on both sides: all but "message". An "outcome" marks an error of the cluster:

failed    nothing of the statement was committed
unknown   it may have been committed
repeat    as unknown, and a repetition tells the outcome
dropped   the call has run, but its task was cancelled
refused   the driver no longer knows last_insert_rowid()
"""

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
