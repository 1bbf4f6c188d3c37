"""pragmas.py LINK LOCAL: compares each PRAGMA and file control on the empty LINK with those on a local database in WAL mode.
Prints what differs, apart from the differences that docs/reference/clients.md lists."""

import ctypes
import os
import sqlite3
import sys

LINK, LOCAL = sys.argv[1:]
SCHEMA = """CREATE TABLE p(k INTEGER PRIMARY KEY, v UNIQUE); CREATE TABLE t(k REFERENCES p, v); CREATE INDEX i ON t(v);
    INSERT INTO p VALUES (1, 1); INSERT INTO t VALUES (1, 1), (2, 2)"""
READ, WRITE = "BEGIN; SELECT count(*) FROM t", "BEGIN; UPDATE t SET v = v + 1"
VALUES = {
    "journal_mode": ["WAL", "wal", "'w'", "wrong", "MEMORY", "OFF", "wrong", "WAL", "OFF", "TRUNCATE", "PERSIST", "DELETE", "WAL"],
    "locking_mode": ["NORMAL", "EXCLUSIVE", "wrong", "NORMAL"],
    "mmap_size": ["1000000", "0x100000", "99999999999", "-1", "wrong"],
    "wal_checkpoint": ["PASSIVE", "FULL", "RESTART", "TRUNCATE"],
    "encoding": ["'UTF-8'"],
    **{name: ["t", "i"] for name in ("table_info", "table_xinfo", "table_list", "index_list", "index_info", "index_xinfo", "foreign_key_list",
                                     "foreign_key_check")},
    **{name: [] for name in ("hard_heap_limit", "soft_heap_limit", "temp_store_directory", "schema_version")},
}
differences = []


def compare(what, observe):
    on_link, on_local = observe(LINK), observe(LOCAL)
    differences.extend(f"{what}: {a} on the link, {b} on a local database" for a, b in zip(on_link, on_local, strict=True) if a != b)


def response(db, sql):
    try:
        cursor = db.execute(sql)
        columns, rows = [column[0] for column in cursor.description or []], cursor.fetchall()
    except sqlite3.Error as error:
        return sql, error.sqlite_errorname, str(error)
    if "wal_checkpoint" in sql:  # a link has no WAL whose frames could be counted
        rows = [(busy, frames == copied) for busy, frames, copied in rows]
    return sql, columns, [[os.path.dirname(value) if "database_list" in sql and "/" in str(value) else value for value in row] for row in rows]


def responses(path, first, statements):
    db = sqlite3.connect(":memory:" if "ATTACH" in first else path, isolation_level=None)
    db.executescript(first.replace("?", f"'{path}'"))
    found = [response(db, sql) for sql in statements]
    db.close()
    return found


def compare_pragma(name):
    for first, schema in (("", ""), ("ATTACH ? AS far", "far."), (READ, "main."), (WRITE, "")):
        ask, values = f"PRAGMA {schema}{name}", VALUES.get(name, ["1", "0", "5000"])
        if first.startswith("BEGIN") and name == "locking_mode":  # the column is then named "exclusive"
            values = ["NORMAL"]
        if first.startswith("BEGIN") and name == "wal_checkpoint":
            continue
        statements = [ask, f"SELECT * FROM pragma_{name}"] + [sql for value in values for sql in (f"{ask} = {value}", ask)]
        compare(f"after {first!r}", lambda path: responses(path, first, statements))


def data_version_changes(path):
    """Only a change of the number has a meaning."""
    db, other = (sqlite3.connect(path, isolation_level=None) for _ in range(2))
    found = []
    for who, sql in ((db, WRITE), (other, WRITE), (other, READ), (other, "BEGIN IMMEDIATE")):
        before = response(db, "PRAGMA data_version")
        who.executescript(f"{sql}; COMMIT")
        found.append((sql, before[1], response(db, "PRAGMA data_version") != before))
    db.close()
    other.close()
    return found


library = ctypes.CDLL("libsqlite3.so.0")
TEXTS = {12, 16}  # VFSNAME and TEMPFILENAME
POINTERS = {7, 27, 28}  # FILE_POINTER, VFS_POINTER and JOURNAL_POINTER
# PRAGMA and NULL_IO are for SQLite alone. DATA_VERSION is compared as a PRAGMA.
SKIPPED = {14, 43, 35}


def control(db, op, value):
    argument = (ctypes.c_int64 * 8)(0 if op in TEXTS else value)
    code = library.sqlite3_file_control(db, b"main", op, argument)
    if op in TEXTS and code == 0:
        text = ctypes.string_at(argument[0])
        library.sqlite3_free(ctypes.c_void_p(argument[0]))
        return op, value, os.path.dirname(text) or text
    return op, value, code, argument[0] != 0 if op in POINTERS else argument[0]


def controls(path):
    db = ctypes.c_void_p()
    library.sqlite3_open(path.encode(), ctypes.byref(db))
    assert library.sqlite3_exec(db, READ.encode(), None, None, None) == 0
    found = [control(db, op, value) for op in range(64) if op not in SKIPPED for value in (-1, 1, -1, 0, -1)]
    found.append(library.sqlite3_exec(db, f"COMMIT; {WRITE}; COMMIT".encode(), None, None, None))
    library.sqlite3_close(db)
    return found


def stepped_later(path):
    """The statement is compiled before its transaction begins."""
    db, statement = ctypes.c_void_p(), ctypes.c_void_p()
    library.sqlite3_column_text.restype = ctypes.c_char_p
    library.sqlite3_open(path.encode(), ctypes.byref(db))
    library.sqlite3_prepare_v2(db, b"PRAGMA journal_mode", -1, ctypes.byref(statement), None)
    library.sqlite3_exec(db, READ.encode(), None, None, None)
    found = [library.sqlite3_step(statement), library.sqlite3_column_text(statement, 0)]
    library.sqlite3_finalize(statement)
    library.sqlite3_close(db)
    return found


compare("at first", lambda path: responses(path, "", ["PRAGMA journal_mode = WAL", *SCHEMA.split(";")]))
for pragma, in sqlite3.connect(":memory:").execute("PRAGMA pragma_list").fetchall():
    if pragma != "data_version":
        compare_pragma(pragma)
for first in "CREATE TEMP TABLE x(a)", "PRAGMA quick_check", "ATTACH ':memory:' AS m":
    compare(f"after {first!r}", lambda path: responses(path, "", ["PRAGMA journal_mode", first, *["PRAGMA wal_checkpoint(TRUNCATE)", "SELECT * FROM p"] * 2]))
compare("data_version", data_version_changes)
compare("file control", controls)
compare("a statement that runs later", stepped_later)
print(*differences, sep="\n", end="")
sys.exit(bool(differences))
