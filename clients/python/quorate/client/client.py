"""Client: SQL, procedures and stores, and the way to keys and blobs."""

from __future__ import annotations

import functools
import re
import sqlite3
from collections.abc import Callable, Sequence
from typing import Any

from ..endpoints import File, resolve
from ..transport import Request
from . import sql
from .blobs import Blobs
from .encoding import Duration, invalid, to_bytes, to_json, url_part, wait_seconds
from .follow import Subscription
from .keys import Keys
from .pool import Pool

Rows = list[dict[str, Any]]


def _call(pool: Pool, procedure: str, /, *positional: object, wait: Duration | None = None, **parameters: Any) -> Rows:
    if positional:
        raise invalid(f"pass the parameters of {procedure} by name")
    body = to_json({name.removesuffix("_"): value for name, value in parameters.items()})
    request = Request("POST", f"/v1/call/{url_part('procedure', procedure)}", "Content-Type: application/json\r\n", body, "rows", 0 if wait is None else wait_seconds(wait))
    return list(pool.send(request, writes=True).json["rows"])


class Store:
    """The procedures whose names begin with that of a store: db.queue.put(...) is db.call("queue.put", ...)."""

    def __init__(self, pool: Pool, name: str) -> None:
        self._pool, self._name = pool, name

    def __getattr__(self, procedure: str) -> Callable[..., Rows]:
        if procedure.startswith("_"):
            raise AttributeError(procedure)
        return functools.partial(_call, self._pool, f"{self._name}.{procedure}")


class Client:
    """A client of a cluster, which threads can share. The arguments are those of connect(); docs/use/python.md explains them.

    A call that fails raises ClientError, or OutcomeUnknown if it may have changed the database and no node told in time.
    """

    def __init__(self, endpoints: str | Sequence[str] | None = None, timeout: float | None = None, *, user: str | None = None, password: str | None = None,
                 token: str | None = None, ca_cert: File | None = None, cert: File | None = None, cert_key: File | None = None, prefer_first: bool = False) -> None:
        if timeout is not None and not (isinstance(timeout, (int, float)) and 0 < timeout < float("inf")):
            raise invalid(f"invalid timeout {timeout!r}: must be a number of seconds above 0")
        try:
            nodes = resolve(endpoints, user=user, password=password, token=token, ca_cert=ca_cert, cert=cert, cert_key=cert_key)
        except sqlite3.Error as failure:
            raise invalid(str(failure)) from None
        self._pool = Pool(nodes, timeout, prefer_first)
        self.kv, self.blob = Keys(self._pool), Blobs(self._pool)
        self.queue, self.log, self.task, self.usage = (Store(self._pool, name) for name in ("queue", "log", "task", "usage"))
        self.rule, self.changes, self.job, self.audit = (Store(self._pool, name) for name in ("rule", "changes", "job", "audit"))

    def close(self) -> None:
        """Closes the connections that no call uses. A later call opens a new one."""
        self._pool.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    def query(self, statement: str, /, *values: Any, **named: Any) -> Rows:
        """Runs a statement that only reads. It sees each write that was acknowledged before."""
        return sql.query(self._pool, sql.statement(statement, values, named)).rows

    def execute(self, statement: str, /, *values: Any, **named: Any) -> sql.Result:
        return sql.execute(self._pool, sql.statement(statement, values, named))

    def transaction(self, *statements: str | Sequence[Any]) -> list[sql.Result]:
        """Runs all STATEMENTS or none. Each is a text, or a tuple of a text and its values."""
        parts = [each if isinstance(each, (tuple, list)) and each else (each,) for each in statements]
        return sql.transaction(self._pool, [sql.statement(text, values, {}) for text, *values in parts])

    def call(self, procedure: str, /, *, wait: Duration | None = None, **parameters: Any) -> Rows:
        """With WAIT, a call that finds nothing waits until it does. An underscore at the end of a name is left out, as in from_."""
        return _call(self._pool, procedure, wait=wait, **parameters)

    def follow(self, *, table: str | None = None, keys: str | None = None, log: str | None = None, queue: str | None = None, prefix: str | None = None,
               from_: int | str | None = None, group: str | None = None) -> Subscription:
        """Name one of TABLE, KEYS (a namespace), LOG and QUEUE. With from_="latest", it gets each change after this call.

        Without FROM_, it goes on behind the position that changes.commit() or log.commit() has saved for GROUP.
        """
        named = [(route, name) for route, name in (("tables", table), ("keys", keys), ("logs", log), ("queues", queue)) if name is not None]
        if len(named) != 1:
            raise invalid("name one of table, keys, log and queue")
        return Subscription(self._pool, *named[0], prefix, from_, group)

    def forget(self, subject: str | int, *, dry_run: bool = False) -> dict[str, Any]:
        """Applies all confirmed rules with a subject to the rows of this one."""
        body = to_json({"subject": subject, "dry_run": dry_run})
        return self._pool.send(Request("POST", "/v1/forget", "Content-Type: application/json\r\n", body, "found"), writes=not dry_run).json

    def request(self, method: str, path: str, body: Any = b"") -> Any:
        """Asks any other route. A body that is neither bytes nor text is sent as JSON. Returns the answer's JSON object, or else its bytes."""
        if method not in ("GET", "POST", "PUT", "DELETE") or not isinstance(path, str) or not re.fullmatch("/[!-~]*", path):
            raise invalid(f"invalid request {method!r} {path!r}: must be GET, POST, PUT or DELETE, and a path with percent escapes such as /status")
        headers = "" if isinstance(body, (bytes, bytearray, memoryview, str)) else "Content-Type: application/json\r\n"
        answer = self._pool.send(Request(method, path, headers, to_bytes(body)), writes=method != "GET")
        return answer.json if (answer.header(b"content-type") or "").startswith("application/json") else answer.body
