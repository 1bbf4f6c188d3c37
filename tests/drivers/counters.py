"""Tells when the manual promises SQLite's values of last_insert_rowid() and changes().

After an error, changes() may begin at 0 (docs/use/python.md). An INSERT that fails may leave another rowid (docs/use/sql.md)."""

from __future__ import annotations

from calls import Answer, Call, texts

CHANGES, ROWID = "changes()", "last_insert_rowid()"
SETS_BOTH = "INSERT INTO journal VALUES"


class Counters:
    def __init__(self) -> None:
        self.unknown: set[str] = set()
        self.may_be_refused = False  # A request has failed since the last INSERT.

    def forget(self) -> None:
        self.unknown = {CHANGES, ROWID}

    def note_failed_request(self) -> None:
        """A driver reports no error if that request was a rollback."""
        self.unknown.add(CHANGES)
        self.may_be_refused = True

    def follow(self, call: Call, answer: Answer) -> None:
        """ANSWER is that of the file, or an error of the cluster."""
        if "outcome" in answer:
            self.note_failed_request()
        if "error" in answer or "outcome" in answer:
            self.unknown |= {CHANGES, ROWID} if any("INSERT" in sql or "REPLACE" in sql for sql in texts(call)) else {CHANGES}
        elif call["call"] in ("execute", "script") and any(sql.startswith(SETS_BOTH) for sql in texts(call)[-1:]):
            self.unknown, self.may_be_refused = set(), False

    def allow(self, call: Call) -> bool:
        return not any(function in sql for function in self.unknown for sql in texts(call))

    def may_refuse(self, call: Call) -> bool:
        return self.may_be_refused and any(ROWID in sql for sql in texts(call))

    def unknown_fields(self) -> set[str]:
        return {"rowid"} if ROWID in self.unknown or self.may_be_refused else set()
