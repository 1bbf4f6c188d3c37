"""embed(): a node inside this process, through the C library."""

from __future__ import annotations

import atexit
import ctypes
import os
import weakref
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from . import direct, library
from .client.client import Client
from .connection import Connection, connect
from .endpoints import File
from .errors import ClientError
from .http import Answer

_FOREVER_MS = 2**40


class Status(NamedTuple):
    """A node's view of the leadership. LEADER is 0 if the node knows none."""

    id: int
    leader: int
    term: int
    state: str
    ready: bool
    version: int

    @property
    def leads(self) -> bool:
        return self.leader == self.id


def _option_text(value: object) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, (list, tuple)):
        return ",".join(map(_option_text, value))
    return os.fsdecode(value) if isinstance(value, (bytes, os.PathLike)) else str(value)


def _milliseconds(seconds: float | None) -> int:
    if seconds is not None and not seconds >= 0:
        raise ValueError(f"invalid timeout {seconds}: must not be negative")
    return _FOREVER_MS if seconds is None else int(min(seconds * 1000, _FOREVER_MS))


def _close_in(process: int, c_library: ctypes.CDLL, connection: ctypes.c_void_p) -> None:
    if process == os.getpid():
        c_library.quorate_db_close(connection)


class Node:
    """Made by embed(). Threads can share it. Its methods raise the exceptions of Client."""

    def __init__(self, c_library: ctypes.CDLL, options: Mapping[str, str]) -> None:
        self._library, self._node, self._name = c_library, ctypes.c_void_p(), os.urandom(4).hex()
        try:
            self._start(options)
            keeper = ctypes.c_void_p()  # while a connection is open, a call after the stop is only an error
            if c_library.quorate_db_open(self._node, ctypes.byref(keeper)):
                raise MemoryError
        except BaseException:  # after Ctrl-C, the start may have succeeded
            c_library.quorate_stop(self._node)
            raise
        weakref.finalize(self, _close_in, os.getpid(), c_library, keeper).atexit = False
        direct.running[self._name] = direct.Handle(c_library, self._node, self)
        atexit.register(self.close)

    def _start(self, given: Mapping[str, str]) -> None:
        options, failure = self._library.quorate_options_new(), library.Error()
        if not options:
            raise MemoryError
        try:
            for name, value in given.items():
                if self._library.quorate_options_set(options, library.encode(name), library.encode(value), ctypes.byref(failure)):
                    raise library.exception_for(self._library, failure)
            self._call(self._library.quorate_start, options, ctypes.byref(self._node))
        finally:
            self._library.quorate_options_free(options)

    def _call(self, function: Any, *arguments: object) -> None:
        """Calls a blocking function whose last argument is the error."""
        failure = library.Error()

        def call(cancel: int) -> int:
            self._library.quorate_limit_calls(0, cancel)
            try:
                return int(function(*arguments, ctypes.byref(failure)))
            finally:
                self._library.quorate_limit_calls(0, None)

        if library.run(call):
            raise library.exception_for(self._library, failure)

    @property
    def url(self) -> str:
        """The endpoint of this node for the driver, the client and Django. It is valid only in this process."""
        return f"embedded://{self._name}"

    def _url_for(self, leader_term: int | None) -> str:
        return self.url if leader_term is None else f"{self.url}?leader_term={leader_term}"

    def connect(self, *, leader_term: int | None = None, **options: Any) -> Connection:
        """As quorate.connect(). With LEADER_TERM, its writes commit in that term or not at all."""
        return connect(self._url_for(leader_term), **options)

    def client(self, *, leader_term: int | None = None, **options: Any) -> Client:
        """As quorate.Client(), with LEADER_TERM as in connect()."""
        return Client(self._url_for(leader_term), **options)

    def request(self, method: str, target: str, headers: Mapping[str, str] | None = None, body: bytes = b"") -> Answer:
        """Runs a route of the HTTP API, with all permissions and without retries. The result has status and body."""
        handle = direct.Handle(self._library, self._node, self)
        lines = [library.encode(f"{name}: {value}") for name, value in (headers or {}).items()]
        result = library.run(lambda cancel: direct.request(handle, method, target, lines, bytes(body), cancel))
        if isinstance(result, library.Error):
            raise library.exception_for(self._library, result)
        return result

    def wait_ready(self, timeout: float | None = None) -> None:
        """Waits until the node knows a leader, and has caught up with it."""
        self._call(self._library.quorate_wait_ready, self._node, _milliseconds(timeout))

    def status(self, after: Status | None = None, timeout: float | None = None) -> Status:
        """Returns the status; with AFTER, once it has changed since then."""
        pointer = ctypes.POINTER(library.Status)()
        try:
            self._call(self._library.quorate_wait_status, self._node, after.version if after else 0, _milliseconds(timeout), ctypes.byref(pointer))
            status = pointer.contents
            return Status(status.id, status.leader, status.term, status.state.decode(), bool(status.ready), status.version)
        finally:
            self._library.quorate_status_free(pointer)

    def watch(self) -> Iterator[Status]:
        """Yields the status now and after each change, until close(). Raises if the node fails or is removed."""
        status = None
        while True:
            try:
                status = self.status(status)
            except ClientError:
                if self._name in direct.running:
                    raise
                return
            yield status

    def migrate(self, steps: Iterable[str]) -> None:
        """Runs those of the SQL STEPS that have not run in this cluster, each once. Only ever append steps."""
        if isinstance(steps, str):
            raise TypeError("the steps must be a list of strings, not one string")
        encoded = list(map(library.encode, steps))
        self._call(self._library.quorate_migrate, self._node, library.texts(encoded), len(encoded))

    def handover(self, timeout: float = 30) -> None:
        """Hands over this node's leadership and its vote. The node keeps running."""
        self._call(self._library.quorate_handover, self._node, _milliseconds(timeout))

    def close(self) -> None:
        """Stops the node. Running and later calls fail. Does nothing in a forked child."""
        direct.running.pop(self._name, None)
        self._library.quorate_stop(self._node)
        atexit.unregister(self.close)

    def __enter__(self) -> Node:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()


def embed(*, library_path: File = library.NAME, **options: object) -> Node:
    """Starts a node in this process, with the options of quorated: secret_file="..." for secret-file. It runs until close(), or until the program exits.

    Unless `http` or `config` is given, the node has no HTTP listener. Raises ImportError without the C library.
    """
    given = {name.replace("_", "-"): _option_text(value) for name, value in options.items() if value is not None}
    return Node(library.load(os.fspath(library_path)), given if "config" in given else {"http": "", **given})
