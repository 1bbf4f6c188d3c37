"""The interpreter for the package quorate, and for the module sqlite3."""

import signal
import sqlite3

from wire import SETTINGS, begin_of, inserts, read_calls, script_of, write_answer

OPTIONS = {"isolation_level": {"immediate": "IMMEDIATE", "none": None}.get(SETTINGS["isolation"], "")}
OUTCOMES = {"SQLITE_ABORT": "failed", "SQLITE_BUSY": "failed", "SQLITE_CANTOPEN": "failed", "SQLITE_IOERR": "unknown"}


class File(sqlite3.Connection):
    def batch(self, statements):
        """As docs/use/python.md describes it. Returns the result of each statement."""
        if self.in_transaction:
            raise sqlite3.ProgrammingError("a transaction is open")
        with self:
            self.execute("BEGIN")
            return [result_of(sql, self.execute(sql, values)) for sql, values in statements]


def describe(sql, cursor, rows):
    columns = cursor.description and [column[0] for column in cursor.description]
    return {"columns": columns, "rows": repr(rows), "changed": cursor.rowcount} | ({"rowid": cursor.lastrowid} if inserts(sql) else {})


def result_of(sql, cursor):
    return describe(sql, cursor, cursor.fetchall())


def of_batch(results):
    return {name: [result.get(name) for result in results] for name in ("columns", "rows", "changed")}


def rows_of(statements):
    """Fills one list again and again, as a reader of a file may do."""
    row = []
    for _, values in statements:
        row[:] = values
        yield row


def answer_to(error):
    """A misuse has a code only in the package."""
    name = "" if isinstance(error, sqlite3.ProgrammingError) else getattr(error, "sqlite_errorname", "")
    outcome = "refused" if "last_insert_rowid() is lost" in str(error) else OUTCOMES.get("_".join(name.split("_")[:2]))
    return {"error": f"{type(error).__name__} {name}", "message": str(error)} | ({"outcome": outcome} if outcome else {})


def set_timeout(db, call):
    """Only the calls that must fail get a short timeout."""
    if not isinstance(db, File):
        db._stream._transport._timeout = call.get("timeout", 30)


def run(db, call):
    statements = call["statements"]
    match call["call"]:
        case "execute":
            return result_of(statements[0][0], db.execute(*statements[0]))
        case "many":
            return {"changed": db.executemany(statements[0][0], rows_of(statements)).rowcount}
        case "batch":
            results = db.batch(statements)
            return of_batch(results if isinstance(db, File) else [result_of(sql, cursor) for (sql, _), cursor in zip(statements, results)])
        case "script":
            db.executescript(script_of(call))
        case "begin":
            db.execute(begin_of(call))
        case "commit":
            db.commit()
        case "rollback":
            db.rollback()
    return {}


def serve(connect):
    db = connect()
    for call in read_calls():
        if call["call"] == "reconnect":
            db.close()
            db = connect()
        set_timeout(db, call)
        try:
            answer = run(db, call)
        except sqlite3.Error as error:
            answer = answer_to(error)
        except KeyboardInterrupt:
            answer = {"outcome": "unknown"}
        write_answer(answer | {"in_transaction": db.in_transaction})


def serve_file():
    serve(lambda: sqlite3.connect(SETTINGS["file"], timeout=30, factory=File, **OPTIONS))


if __name__ == "__main__":
    if "file" in SETTINGS:
        serve_file()
    else:
        import quorate
        signal.signal(signal.SIGINT, signal.default_int_handler)  # A shell starts background jobs with SIGINT ignored.
        endpoints = SETTINGS.get("endpoints") or quorate.embed(library_path=SETTINGS["library"], config=SETTINGS["config"]).url
        serve(lambda: quorate.connect(endpoints, **OPTIONS))
