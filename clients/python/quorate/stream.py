"""A stream of Hrana: the baton, whether a transaction is open, and what happens when a request gets no results.

Nodes do a request once however often it comes: they recognize it by its baton, and the first of a stream by its idempotency key.
After a request without results the baton is worthless. The next request then opens a new stream with the same settings. An open transaction is lost,
and refuses all statements until the caller ends it: otherwise its second half would be committed alone.

If a new leader says that it does not have the transaction, the stream returns to its state before BEGIN, runs the transaction again, and goes on if all
answers are the same.
"""

from __future__ import annotations

import json
import os
import re
from typing import Any

from .errors import INTERRUPTED_STATEMENT, INTERRUPTED_WRITE, OutcomeUnknown, add_note, error, from_answer
from .journal import Exchange, Journal, is_lost
from .transport import RequestFailed, Transport
from .values import Json

_to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), check_circular=False).encode

_MAY_BEGIN = re.compile(rb"BEGIN|SAVEPOINT", re.IGNORECASE)  # in JSON; a false match costs one request
_DIFFERS = "the leader has changed, and the new one gave other answers"
_RERUNS = 3  # for one request
_NOTHING = b'[{"type":"get_autocommit"}]'


def chain(statements: list[Json]) -> list[Json]:
    """The steps of a batch that stops at its first error."""
    return [{"stmt": statement, "condition": {"type": "ok", "step": number - 1}} if number else {"stmt": statement} for number, statement in enumerate(statements)]


def transaction_steps(statements: list[Json]) -> list[Json]:
    """The steps of a batch that is one log entry: BEGIN, STATEMENTS, COMMIT, and a ROLLBACK if one fails."""
    steps = chain([{"sql": "BEGIN"}, *statements, {"sql": "COMMIT"}])
    return [*steps, {"stmt": {"sql": "ROLLBACK"}, "condition": {"type": "not", "cond": {"type": "ok", "step": len(steps) - 1}}}]


def _encode(requests: list[Json]) -> bytes:
    return _to_json([*requests, {"type": "get_autocommit"}]).encode()


def _responses(results: list[Json]) -> list[Any]:
    responses = [result.get("response") for result in results]
    if None in responses:
        raise from_answer(results[responses.index(None)]["error"])
    return responses[:-1]


class Stream:
    def __init__(self, transport: Transport) -> None:
        self.in_transaction = False
        self.lost: str | None = None  # why the open transaction is lost
        self.unanswered_savepoint: Json | None = None  # the request that was to open it
        self.restarts = 0  # how often the baton was given up, and with it last_insert_rowid()
        self._transport = transport
        self._settings: dict[str, list[str]] = {}  # the last statements that set each PRAGMA
        self._baton: str | None = None
        self._request = 0  # counts the answers, as the baton does
        self._process = os.getpid()
        self._journal = Journal(None, 0)

    def keep_setting(self, name: str, sql: str) -> None:
        """A new stream gets the last two statements: at a node of 0.6.0, foreign_keys = ON lets DROP TABLE cascade, unless it follows an OFF."""
        self._settings[name] = [*self._settings.get(name, [])[-1:], sql]

    def open(self) -> None:
        """Gets a baton that has the settings. No statement runs without them."""
        results, _ = self._exchange(_encode([{"type": "execute", "stmt": {"sql": sql}} for last in self._settings.values() for sql in last]), commits=False)
        try:
            _responses(results)
        except BaseException:
            self._baton = None
            raise

    def send(self, requests: list[Json], commits: bool) -> list[Any]:
        """Returns the response to each request, or raises the first error. COMMITS says whether the requests can change the database for good."""
        self._leave_parents_stream()
        if self.lost:
            raise error("SQLITE_ABORT", f"the transaction was rolled back: {self.lost}; call rollback() and repeat it")
        was_open, own = self.in_transaction, _encode(requests)
        if not self._baton:
            self.open()
        if any(request["type"] == "sequence" for request in requests):  # a script can end one transaction and begin another
            self._journal.give_up()
        elif not was_open:
            self._journal = Journal(self._baton, self._request)
        results, answer = self._exchange(own, commits)
        is_whole = True
        for _ in range(_RERUNS):
            if not (was_open and is_lost(results) and self._journal.can_repeat()):
                break
            if is_whole := self._run_again():
                results, answer = self._exchange(own, commits)
        if not is_whole:  # the baton lacks the PRAGMAs of the rest
            self._abandon("the leader has changed again and again")
        if commits and any("error" in result for result in results):  # in a rerun, a COMMIT that has failed could succeed
            self._journal.give_up()
        if self.in_transaction:
            self._journal.add(Exchange(own, answer))
        return _responses(results)

    def _return_to_begin(self) -> None:
        """The baton from before BEGIN has the PRAGMAs, last_insert_rowid() and changes() of that time. It also has a request number, which the lost
        attempt has used. Requests without statements move it to the first unused number."""
        unused = self._request
        self._baton, self._request = self._journal.baton, self._journal.request
        while self._request < unused:
            self._exchange(_NOTHING, commits=False)

    def _run_again(self) -> bool:
        """False: this leader has lost the transaction, too. Raises SQLITE_ABORT if an answer differs."""
        try:
            self._return_to_begin()
            for exchange in self._journal:
                results, _ = self._exchange(exchange.requests, commits=False)
                if is_lost(results):
                    return False
                if not exchange.is_answered_by(results):
                    self._roll_back()
                    raise error("SQLITE_ABORT", f"the transaction was rolled back because {_DIFFERS}: run it again")
        except BaseException:
            self.in_transaction = True  # the program is still inside it
            self._abandon(self.lost or _DIFFERS)
            raise
        return True

    def _exchange(self, requests: bytes, commits: bool) -> tuple[list[Json], bytes]:
        """Sends a JSON array of requests. Returns their results, and the body that has them."""
        body = b'{"baton":%s,"requests":%s}' % (b'"%s"' % self._baton.encode() if self._baton else b"null", requests)
        try:
            answer = self._transport.post(body, "" if self._baton else f"Idempotency-Key: {os.urandom(16).hex()}\r\n")
            results = answer.json["results"]
            self._baton, self._request = answer.json["baton"], self._request + 1
            self.in_transaction = not results[-1].get("response", {}).get("is_autocommit", not self.in_transaction)
        except RequestFailed as failure:
            may_be_open = self.in_transaction or (failure.may_have_run and _MAY_BEGIN.search(requests))
            if may_be_open and (failure.may_have_run or failure.code != "SQLITE_CANTOPEN"):  # a node was reached
                self._roll_back()
            self._abandon(str(failure))
            if commits and failure.may_have_run:
                raise error("SQLITE_IOERR", f"the outcome of the write is unknown: {failure}", OutcomeUnknown) from None
            raise error(failure.code, str(failure)) from None
        except BaseException as interrupt:  # such as KeyboardInterrupt
            add_note(interrupt, INTERRUPTED_WRITE if commits else INTERRUPTED_STATEMENT)
            try:
                self._transport.disconnect()  # ends a write outside of a transaction
                self._roll_back()
            finally:
                self._abandon("a request was interrupted")
            raise
        return results, answer.body

    def open_savepoint(self, request: Json) -> Any:
        """Sends a SAVEPOINT that opens a transaction. It cannot fail in SQLite, so its statements are refused if it has no answer, until it is repeated."""
        self.forget_lost_transaction()
        try:
            response, = self.send([request], commits=False)
        except BaseException:
            if not self._baton:
                self.in_transaction, self.lost, self.unanswered_savepoint = True, "its SAVEPOINT had no answer", request
            raise
        return response

    def forget_lost_transaction(self) -> None:
        if self.lost:
            self.in_transaction, self.lost, self.unanswered_savepoint = False, None, None

    def close(self) -> None:
        """A stream without a transaction costs the nodes nothing, so they are not told."""
        self._leave_parents_stream()
        if self.in_transaction:
            self._roll_back()
        self._abandon("the connection is closed")

    def _roll_back(self) -> None:
        """Frees the turn for others. If this request gets lost, the leader does so after its time limit.

        A request without an answer may have begun a transaction that the baton does not show. A BEGIN takes this request to the leader, which then ends that one.
        """
        begin = [] if self.in_transaction else [{"type": "execute", "stmt": {"sql": "BEGIN READONLY"}}]
        if self._baton:
            self._transport.post_once(_to_json({"baton": self._baton, "requests": [*begin, {"type": "close"}]}).encode())

    def _leave_parents_stream(self) -> None:
        if self._process != os.getpid():
            self._process = os.getpid()
            self._abandon("it belongs to the parent process")

    def _abandon(self, reason: str) -> None:
        self._transport.disconnect()
        self._baton = None
        self.restarts += 1
        self.lost = reason if self.in_transaction else None
