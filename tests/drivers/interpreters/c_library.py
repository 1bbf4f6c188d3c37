"""The interpreter for the calls of sqlite3.h: in libquorate, and in the system's SQLite."""

import ctypes
import threading
from ctypes import byref, c_char_p, c_double, c_int, c_int64, c_void_p

from wire import SETTINGS, begin_of, inserts, read_calls, script_of, write_answer

IS_FILE = "file" in SETTINGS
LIBRARY = ctypes.CDLL("libsqlite3.so.0" if IS_FILE else SETTINGS["library"])
ROW, DONE, TRANSIENT = 100, 101, c_void_p(-1)
INTEGER, FLOAT, TEXT, BLOB = 1, 2, 3, 4
OUTCOMES = {4: "failed", 5: "failed", 9: "failed", 10: "repeat"}  # SQLITE_ABORT, SQLITE_BUSY, SQLITE_INTERRUPT, SQLITE_IOERR

db, cancelled, prepared = c_void_p(), c_int(), {}


class Failure(Exception):
    pass


def sqlite3(name, *arguments, returns=c_int):
    function = LIBRARY[f"sqlite3_{name}" if IS_FILE else f"quorate_{name.removesuffix('_v2')}"]
    function.restype = returns
    return function(*arguments)


def check(code):
    if code not in (0, ROW, DONE):
        answer = {"error": [code, sqlite3("extended_errcode", db)], "message": sqlite3("errmsg", db, returns=c_char_p)}
        raise Failure(answer | ({"outcome": OUTCOMES[code]} if code in OUTCOMES else {}))
    return code


def prepare(sql):
    """A statement is used again, also after its table has changed."""
    if sql not in prepared:
        check(sqlite3("prepare_v2", db, sql.encode(), -1, byref(statement := c_void_p()), None))
        prepared[sql] = statement
    return prepared[sql]


def bind(statement, place, value):
    match value:
        case int():
            return sqlite3("bind_int64", statement, place, c_int64(value))
        case float():
            return sqlite3("bind_double", statement, place, c_double(value))
        case str():
            return sqlite3("bind_text", statement, place, value.encode(), len(value.encode()), TRANSIENT)
        case bytes():
            return sqlite3("bind_blob", statement, place, value, len(value), TRANSIENT)
    return sqlite3("bind_null", statement, place)


def column(statement, place):
    kind = sqlite3("column_type", statement, place)
    if kind in (TEXT, BLOB):
        return kind, ctypes.string_at(sqlite3("column_blob", statement, place, returns=c_void_p), sqlite3("column_bytes", statement, place))
    if kind == FLOAT:
        return sqlite3("column_double", statement, place, returns=c_double)
    return sqlite3("column_int64", statement, place, returns=c_int64) if kind == INTEGER else None


def execute(sql, values):
    statement, rows, names = prepare(sql), [], None
    for key, value in values.items() if isinstance(values, dict) else enumerate(values, 1):
        check(bind(statement, key if isinstance(key, int) else sqlite3("bind_parameter_index", statement, f":{key}".encode()), value))
    try:
        while check(sqlite3("step", statement)) == ROW:
            places = range(sqlite3("column_count", statement))
            names = [sqlite3("column_name", statement, place, returns=c_char_p) for place in places]
            rows.append([column(statement, place) for place in places])
    finally:
        sqlite3("reset", statement)
    changed = {"changed": sqlite3("changes", db)} if sql.startswith(("INSERT", "REPLACE", "UPDATE", "DELETE")) else {}
    return {"columns": names, "rows": repr(rows)} | changed | ({"rowid": sqlite3("last_insert_rowid", db, returns=c_int64)} if inserts(sql) else {})


def run(call):
    match call["call"]:
        case "execute":
            return execute(*call["statements"][0])
        case "many":
            return {"changed": sum(execute(*statement)["changed"] for statement in call["statements"])}
        case "script":
            sql = script_of(call)
        case "begin":
            sql = begin_of(call)
        case "commit":
            sql = "COMMIT"
        case "rollback":
            sql = "" if sqlite3("get_autocommit", db) else "ROLLBACK"
    check(sqlite3("exec", db, sql.encode(), None, None, None))
    return {}


def run_with_limits(call):
    cancelled.value = call.get("cancel_after") == 0
    LIBRARY.quorate_db_limit(db, c_int64(int(1000 * call.get("timeout", 0))), byref(cancelled))
    timer = threading.Timer(call.get("cancel_after", 3600), setattr, (cancelled, "value", 1))
    timer.start()
    try:
        return run(call)
    finally:
        timer.cancel()
        timer.join()


check(sqlite3("open", SETTINGS["file"].encode(), byref(db)) if IS_FILE else sqlite3("db_start", SETTINGS["config"].encode(), byref(db)))
for call in read_calls():
    try:
        answer = run(call) if IS_FILE else run_with_limits(call)
    except Failure as failure:
        answer = failure.args[0]
    write_answer(answer | {"in_transaction": not sqlite3("get_autocommit", db)})
