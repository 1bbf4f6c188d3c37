"""One HTTP/1.1 connection to a node, kept open. The module http.client would cost more time than the node needs for a read."""

from __future__ import annotations

import json
import re
import selectors
import signal
import socket
from collections.abc import Callable
from typing import Any, TypeVar

from .endpoints import Endpoint

_STATUS = re.compile(rb"http/1\.[01] (\d{3})")
_LENGTH = re.compile(rb"\ncontent-length:[ \t]*(\d+)")
_CHUNKED = re.compile(rb"\ntransfer-encoding:[^\r]*chunked")
_CHUNK_SIZE = re.compile(rb"[0-9a-fA-F]+")
_LINE_MAX = 65536
_TEXT_MAX = 600  # of a body that is not JSON; a node's error is shorter
_from_json = json.JSONDecoder().raw_decode

A = TypeVar("A")
R = TypeVar("R")


class Answer:
    def __init__(self, status: int, head: bytes, body: bytes) -> None:
        self.status, self.body = status, body
        self._head = head  # in lower case
        self._json: dict[str, Any] | None = None

    def header(self, name: bytes) -> str | None:
        """NAME and the result are in lower case."""
        _, found, rest = self._head.partition(b"\n%s:" % name)
        return rest.partition(b"\r")[0].strip().decode(errors="replace") if found else None

    @property
    def reason(self) -> str | None:
        """A node names one in each answer with an error. A proxy does not."""
        return self.header(b"x-quorate-reason")

    @property
    def json(self) -> dict[str, Any]:
        """A body that is no JSON object counts as the text of an error."""
        if self._json is None:
            try:
                value, _ = _from_json(self.body.decode())
            except ValueError:
                value = None
            self._json = value if isinstance(value, dict) else {"error": self.body[:_TEXT_MAX].decode(errors="replace").strip()}
        return self._json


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
        self.moved = 0  # bytes that were sent and received
        self._closes = False  # the last answer says so

    def close(self) -> None:
        self._socket.close()

    def has_ended(self) -> bool:
        """Between requests, a node sends nothing but the end of the connection."""
        with selectors.DefaultSelector() as selector:
            selector.register(self._socket, selectors.EVENT_READ)
            return self._closes or bool(selector.select(0))

    def request(self, method: str, path: str, headers: str, body: bytes, keep_waiting: Callable[[], bool]) -> Answer:
        """After each silence, KEEP_WAITING decides whether the request goes on."""
        if not hasattr(signal, "SIGPIPE") or signal.getsignal(signal.SIGPIPE) is not signal.SIG_DFL:
            return self._request(method, path, headers, body, keep_waiting)
        # The program has restored the default, as many command-line tools do, so a dead node would end it.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGPIPE])
        try:
            return self._request(method, path, headers, body, keep_waiting)
        finally:
            if signal.SIGPIPE not in mask and signal.SIGPIPE in signal.sigpending():
                signal.sigwait([signal.SIGPIPE])
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def _request(self, method: str, path: str, headers: str, body: bytes, keep_waiting: Callable[[], bool]) -> Answer:
        head = f"{method} {self._path}{path} HTTP/1.1\r\n{self._headers}{headers}Content-Length: {len(body)}\r\n\r\n"
        unsent = memoryview(head.encode() + body)
        try:
            while unsent:
                sent = _patiently(self._socket.send, unsent, keep_waiting)
                unsent, self.moved = unsent[sent:], self.moved + sent
        except ConnectionError:
            pass  # a node that refuses a large request answers before it closes
        return self._read_answer(keep_waiting)

    def _read_answer(self, keep_waiting: Callable[[], bool]) -> Answer:
        head = self._read_until(b"\r\n\r\n", keep_waiting).lower()
        status = _STATUS.match(head)
        if not status:
            raise ConnectionError("the answer is not HTTP")
        self._closes = b"\nconnection: close" in head
        return Answer(int(status[1]), head, b"" if status[1] in (b"204", b"304") else self._read_body(head, keep_waiting))

    def _read_body(self, head: bytes, keep_waiting: Callable[[], bool]) -> bytes:
        if length := _LENGTH.search(head):
            return self._read(int(length[1]), keep_waiting)
        if _CHUNKED.search(head):
            return self._read_chunks(keep_waiting)
        while self._receive(keep_waiting):  # the body ends with the connection
            pass
        return self._read(len(self._received), keep_waiting)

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
        self.moved += len(part)
        return bool(part)


def _patiently(operation: Callable[[A], R], argument: A, keep_waiting: Callable[[], bool]) -> R:
    while True:
        try:
            return operation(argument)
        except socket.timeout:
            if not keep_waiting():
                raise
