"""One HTTP/1.1 connection to a node, kept open. The module http.client would cost more time than the node needs for a read."""

from __future__ import annotations

import re
import socket
from collections.abc import Callable
from typing import TypeVar

from .endpoints import Endpoint

_STATUS = re.compile(rb"http/1\.[01] (\d{3})")
_LENGTH = re.compile(rb"\ncontent-length:[ \t]*(\d+)")
_CHUNKED = re.compile(rb"\ntransfer-encoding:[^\r]*chunked")
_LEADER = re.compile(rb"\nx-quorate-leader:[ \t]*(\S+)")
_CHUNK_SIZE = re.compile(rb"[0-9a-fA-F]+")
_LINE_MAX = 65536

A = TypeVar("A")
R = TypeVar("R")


class HttpConnection:
    """All failures are OSError, and leave the connection unusable."""

    def __init__(self, endpoint: Endpoint, connect_seconds: float, silence_seconds: float) -> None:
        plain = socket.create_connection((endpoint.host, endpoint.port), connect_seconds)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._socket = endpoint.tls.wrap_socket(plain, server_hostname=endpoint.host) if endpoint.tls else plain
        self._socket.settimeout(silence_seconds)
        self._path = endpoint.path
        self._headers = f"Host: {endpoint.authority}\r\n" + (f"Authorization: {endpoint.authorization}\r\n" if endpoint.authorization else "")
        self._received = bytearray()
        self.leader: str | None = None  # the URL that the last answer names, in lower case

    def close(self) -> None:
        self._socket.close()

    def request(self, method: str, path: str, headers: str, body: bytes, keep_waiting: Callable[[], bool]) -> tuple[int, bytes]:
        """Returns status and body. After each silence, KEEP_WAITING decides whether the request goes on."""
        head = f"{method} {self._path}{path} HTTP/1.1\r\n{self._headers}{headers}Content-Length: {len(body)}\r\n\r\n"
        unsent = memoryview(head.encode() + body)
        try:
            while unsent:
                unsent = unsent[_patiently(self._socket.send, unsent, keep_waiting):]
        except ConnectionError:
            pass  # a node that refuses a large request answers before it closes
        return self._read_answer(keep_waiting)

    def _read_answer(self, keep_waiting: Callable[[], bool]) -> tuple[int, bytes]:
        head = self._read_until(b"\r\n\r\n", keep_waiting).lower()
        status = _STATUS.match(head)
        if not status:
            raise ConnectionError("the answer is not HTTP")
        leader = _LEADER.search(head)
        self.leader = leader[1].decode(errors="replace") if leader else None
        if length := _LENGTH.search(head):
            return int(status[1]), self._read(int(length[1]), keep_waiting)
        if _CHUNKED.search(head):
            return int(status[1]), self._read_chunks(keep_waiting)
        while self._receive(keep_waiting):  # the body ends with the connection
            pass
        return int(status[1]), self._read(len(self._received), keep_waiting)

    def _read_chunks(self, keep_waiting: Callable[[], bool]) -> bytes:
        chunks: list[bytes] = []
        while size := _CHUNK_SIZE.match(self._read_until(b"\r\n", keep_waiting)):
            if int(size[0], 16) == 0:
                while self._read_until(b"\r\n", keep_waiting):  # trailers
                    pass
                return b"".join(chunks)
            chunks.append(self._read(int(size[0], 16) + 2, keep_waiting)[:-2])
        raise ConnectionError("the answer has an invalid chunk")

    def _read_until(self, end: bytes, keep_waiting: Callable[[], bool]) -> bytes:
        while (length := self._received.find(end)) < 0:
            if len(self._received) > _LINE_MAX:
                raise ConnectionError("the answer is not HTTP")
            if not self._receive(keep_waiting):
                raise ConnectionError("connection closed")
        taken = bytes(self._received[:length])
        del self._received[:length + len(end)]
        return taken

    def _read(self, length: int, keep_waiting: Callable[[], bool]) -> bytes:
        while len(self._received) < length:
            if not self._receive(keep_waiting):
                raise ConnectionError("connection closed")
        taken = bytes(self._received[:length])
        del self._received[:length]
        return taken

    def _receive(self, keep_waiting: Callable[[], bool]) -> bool:
        part = _patiently(self._socket.recv, 65536, keep_waiting)
        self._received += part
        return bool(part)


def _patiently(operation: Callable[[A], R], argument: A, keep_waiting: Callable[[], bool]) -> R:
    while True:
        try:
            return operation(argument)
        except socket.timeout:
            if not keep_waiting():
                raise
