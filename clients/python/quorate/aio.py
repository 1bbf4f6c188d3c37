"""The driver and the client for asyncio. Their calls run on threads, so they behave as those of connect() and Client do, and never block the event loop.

A call whose task is cancelled goes on to its end, and its result is dropped. Later calls of its connection wait for it.
"""

from __future__ import annotations

import asyncio
import collections
import functools
import itertools
import sqlite3
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterable, Sequence
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from typing import Any, Generic, TypeVar

from . import connection, cursor
from .client import client, follow
from .client.encoding import Duration
from .errors import is_conflict, misuse
from .values import Description, Parameters

_CLIENT_CALLS = 256  # that one client runs at a time; further ones wait
_LISTED_AT_ONCE = 1000
_FOLLOW_WAIT = "2s"  # a task that is cancelled keeps a thread for so long

Returned = TypeVar("Returned")
Closed = TypeVar("Closed", "Connection", "Cursor")


async def _run(threads: Executor, function: Callable[..., Returned], /, *arguments: Any, **options: Any) -> Returned:
    return await asyncio.wrap_future(threads.submit(function, *arguments, **options))


class _Opening(Generic[Closed]):
    """It can be awaited, or stand behind `async with`, which closes its result."""

    def __init__(self, opens: Awaitable[Closed]) -> None:
        self._opens: Awaitable[Closed] = opens

    def __await__(self) -> Generator[Any, None, Closed]:
        return self._opens.__await__()

    async def __aenter__(self) -> Closed:
        self._opened: Closed = await self._opens
        return self._opened

    async def __aexit__(self, *_exception: object) -> None:
        await self._opened.close()


class Cursor:
    """The result of a statement. It has all rows."""

    def __init__(self, result: cursor.Cursor) -> None:
        self._result = result
        self.description: Description | None = result.description
        self.rowcount, self.lastrowid = result.rowcount, result.lastrowid

    async def fetchone(self) -> Any:
        return self._result.fetchone()

    async def fetchmany(self, size: int = 1) -> list[Any]:
        return self._result.fetchmany(size)

    async def fetchall(self) -> list[Any]:
        return self._result.fetchall()

    async def __aiter__(self) -> AsyncIterator[Any]:
        for row in self._result:
            yield row

    async def close(self) -> None:
        self._result.close()


class Connection:
    """Made by connect(). BLOCKING is the connection of the driver: set row_factory and the like there."""

    def __init__(self, thread: Executor, blocking: connection.Connection) -> None:
        self._thread: Executor | None = thread
        self.blocking = blocking

    @property
    def in_transaction(self) -> bool:
        return self.blocking.in_transaction

    async def run(self, function: Callable[..., Returned], /, *arguments: Any, **options: Any) -> Returned:
        """Calls FUNCTION on the thread of the connection, behind its earlier calls."""
        if self._thread is None:
            raise misuse("Cannot operate on a closed database.")
        return await _run(self._thread, function, *arguments, **options)

    async def _result_of(self, function: Callable[..., cursor.Cursor], *arguments: Any) -> Cursor:
        return Cursor(await self.run(function, *arguments))

    def execute(self, sql: str, parameters: Parameters = (), /) -> _Opening[Cursor]:
        return _Opening(self._result_of(self.blocking.execute, sql, parameters))

    def executemany(self, sql: str, parameters: Iterable[Parameters], /) -> _Opening[Cursor]:
        return _Opening(self._result_of(self.blocking.executemany, sql, parameters))

    def executescript(self, script: str, /) -> _Opening[Cursor]:
        return _Opening(self._result_of(self.blocking.executescript, script))

    async def batch(self, statements: Iterable[str | tuple[str, Parameters]], /) -> list[Cursor]:
        return list(map(Cursor, await self.run(self.blocking.batch, statements)))

    async def transact(self, work: Callable[[Connection], Awaitable[Returned]], /, attempts: int = 20) -> Returned:
        """As that of the driver, with a coroutine function."""
        for pause in connection.pauses(attempts):
            try:
                return await self._transact_once(work)
            except sqlite3.OperationalError as failure:
                if not is_conflict(failure):
                    raise
            await asyncio.sleep(pause)
        return await self._transact_once(work)

    async def _transact_once(self, work: Callable[[Connection], Awaitable[Returned]]) -> Returned:
        await self.run(self.blocking._check_no_transaction, "transact")
        try:
            await self.run(self.blocking._begin_concurrent)
            result = await work(self)
            await self.execute("COMMIT")
            return result
        finally:
            await asyncio.shield(self.run(self.blocking._end_concurrent))

    async def commit(self) -> None:
        await self.run(self.blocking.commit)

    async def rollback(self) -> None:
        await self.run(self.blocking.rollback)

    def close_soon(self) -> Future[None] | None:
        """Closes it behind its earlier calls, also where no event loop runs. None: it was closed."""
        thread, self._thread = self._thread, None
        if thread is None:
            return None
        closed = thread.submit(self.blocking.close)
        thread.shutdown(wait=False)
        return closed

    async def close(self) -> None:
        """Rolls back an open transaction."""
        if closed := self.close_soon():
            await asyncio.shield(asyncio.wrap_future(closed))


def connect(*arguments: Any, **options: Any) -> _Opening[Connection]:
    """Connects to a cluster. The arguments are those of quorate.connect()."""
    async def open_connection() -> Connection:
        thread = ThreadPoolExecutor(1, "quorate")
        return Connection(thread, await _run(thread, connection.connect, *arguments, **{**options, "check_same_thread": False}))

    return _Opening(open_connection())


class _Calls:
    """The methods of a part of the client, as coroutine functions. Its list() is an asynchronous iterator."""

    def __init__(self, threads: Executor, find: Callable[[], Any]) -> None:
        self._threads, self._find = threads, find

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)

        def call(*arguments: Any, **options: Any) -> Any:
            return getattr(self._find(), name)(*arguments, **options)

        return functools.partial(_run, self._threads, call)


class _Listing(_Calls):
    async def list(self, *arguments: Any, **options: Any) -> AsyncIterator[Any]:
        entries = await self.__getattr__("list")(*arguments, **options)
        while some := await _run(self._threads, lambda: tuple(itertools.islice(entries, _LISTED_AT_ONCE))):
            for entry in some:
                yield entry


class Subscription:
    """An `async for` over it gets each change once and in order, also if its task is cancelled in between. For one task at a time."""

    def __init__(self, threads: Executor, blocking: follow.Subscription) -> None:
        self._threads, self._blocking = threads, blocking
        self._reading: asyncio.Future[list[follow.Change]] | None = None
        self._unread: collections.deque[follow.Change] = collections.deque()
        self._position = blocking.position

    @property
    def position(self) -> int:
        return int(self._unread[0].get("position", 0)) if self._unread else self._position

    async def _fetch(self, wait: Duration | None) -> None:
        self._reading = self._reading or asyncio.wrap_future(self._threads.submit(self._blocking.read, wait))
        await asyncio.wait([self._reading])
        reading, self._reading = self._reading, None
        self._unread.extend(reading.result())
        self._position = self._blocking.position

    async def read(self, wait: Duration | None = None) -> Sequence[follow.Change]:
        if not self._unread:
            await self._fetch(wait)
        return [self._unread.popleft() for _ in range(len(self._unread))]

    def __aiter__(self) -> Subscription:
        return self

    async def __anext__(self) -> follow.Change:
        while not self._unread:
            await self._fetch(_FOLLOW_WAIT)
        return self._unread.popleft()


class Client(_Calls):
    """quorate.Client, whose calls are awaited. Tasks can share it. It connects at its first call."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(ThreadPoolExecutor(_CLIENT_CALLS, "quorate"), self._connected)
        self._connect = functools.partial(client.Client, *arguments, **options)
        self._blocking: client.Client | None = None
        self._lock = threading.Lock()
        self.kv, self.blob = (_Listing(self._threads, functools.partial(self._part, name)) for name in ("kv", "blob"))
        self.queue, self.log, self.task, self.usage, self.rule, self.changes, self.job, self.audit = (
            _Calls(self._threads, functools.partial(self._part, name)) for name in ("queue", "log", "task", "usage", "rule", "changes", "job", "audit"))

    def _connected(self) -> client.Client:
        with self._lock:
            self._blocking = self._blocking or self._connect()
            return self._blocking

    def _part(self, name: str) -> Any:
        return getattr(self._connected(), name)

    async def follow(self, **options: Any) -> Subscription:
        return Subscription(self._threads, await self.__getattr__("follow")(**options))

    async def close(self) -> None:
        if self._blocking:
            self._blocking.close()

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_exception: object) -> None:
        await self.close()
