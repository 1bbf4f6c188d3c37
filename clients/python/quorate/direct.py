"""The connection to a node in this process. It takes the place of an HttpConnection, and sends each request through quorate_request()."""

from __future__ import annotations

import ctypes
import itertools
from collections.abc import Callable
from typing import NamedTuple

from . import library
from .endpoints import Endpoint
from .http import Answer


class Handle(NamedTuple):
    """A node of the C library. It stays allocated, also after its stop, while OWNER is referenced."""

    library: ctypes.CDLL
    node: ctypes.c_void_p
    owner: object


running: dict[str, Handle] = {}  # by the host in the URL of the node


class FinalFailure(OSError):
    """A retry would fail in the same way. CODE is one of SQLite."""

    def __init__(self, code: str, message: str, may_have_run: bool) -> None:
        super().__init__(message)
        self.code, self.may_have_run = code, may_have_run


def request(handle: Handle, method: str, target: str, headers: list[bytes], body: bytes, cancel: int) -> Answer | library.Error:
    options = library.CallOptions(ctypes.sizeof(library.CallOptions), None, 0, cancel)
    pointer, failure = ctypes.POINTER(library.Response)(), library.Error()
    if handle.library.quorate_request(handle.node, ctypes.addressof(options), library.encode(method), library.encode(target), library.texts(headers),
                                      body, len(body), ctypes.addressof(pointer), ctypes.addressof(failure)):
        return failure
    try:
        response = pointer.contents
        return Answer(response.status, b"\r\n".join((b"", *itertools.takewhile(bool, response.headers))).lower(), ctypes.string_at(response.body, response.len))
    finally:
        handle.library.quorate_response_free(pointer)


class DirectConnection:
    moved = 0

    def __init__(self, endpoint: Endpoint, silence_seconds: float) -> None:
        self._endpoint, self._silence_seconds = endpoint, silence_seconds

    def close(self) -> None:
        pass

    def has_ended(self) -> bool:
        return False

    def request(self, method: str, path: str, headers: str, body: bytes, keep_waiting: Callable[[], bool]) -> Answer:
        """As that of HttpConnection."""
        found = running.get(self._endpoint.host)
        if found is None:
            raise FinalFailure("SQLITE_CANTOPEN", f"the node {self._endpoint} is closed, or belongs to another process", False)
        if self._endpoint.leader_term:
            path += f"{'&' if '?' in path else '?'}leader_term={self._endpoint.leader_term}"
        handle, lines = found, library.encode(headers).split(b"\r\n")[:-1]
        result = library.run(lambda cancel: request(handle, method, path, lines, body, cancel), self._silence_seconds, keep_waiting)
        if isinstance(result, Answer):
            return result
        code = "SQLITE_TOOBIG" if result.code == library.TOO_BIG else "SQLITE_CANTOPEN"
        raise FinalFailure(code, result.text.decode(errors="replace"), result.code == library.UNKNOWN)
