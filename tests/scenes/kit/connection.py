"""A small HTTP/1.1 client. Unlike http.client it sends any bytes, and tells a request that was never sent from one that may have arrived."""

from __future__ import annotations

import contextlib
import json
import re
import select
import socket
from dataclasses import dataclass
from typing import Any

from .process import WAIT_SECONDS

Body = bytes | str | list[Any] | dict[str, Any] | None  # lists and dictionaries are sent as JSON


@dataclass
class Answer:
    status: int
    head: str
    body: bytes

    def __repr__(self) -> str:
        return f"{self.status} {self.text:.300}"

    @property
    def text(self) -> str:
        return self.body.decode(errors="replace")

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def outcome_unknown(self) -> bool:
        """The node says that the write may have been done, or may still be done. Under /db/ it says so with status 200."""
        return b'"outcome":"unknown"' in self.body

    def header(self, name: str) -> str | None:
        found = re.search(rf"\r\n{name}: *([^\r]*)", self.head, re.IGNORECASE)
        return found[1] if found else None


class Connection:
    """To a port of 127.0.0.1, for one thread. It connects at the first request, and again if the server has closed the connection."""

    def __init__(self, port: int, seconds: float = WAIT_SECONDS) -> None:
        """SECONDS: how long the server may be silent."""
        self.port, self.seconds = port, seconds
        self.socket: socket.socket | None = None
        self.input = bytearray()

    def close(self) -> None:
        if self.socket:
            self.socket.close()
        self.socket = None
        self.input.clear()

    def readable(self) -> bool:
        """An answer has begun, or the server has closed the connection."""
        assert self.socket
        poll = select.poll()
        poll.register(self.socket, select.POLLIN)
        return bool(poll.poll(0))

    def send_bytes(self, data: bytes) -> bool:
        """False if there is no connection: nothing has arrived. A server that refuses a request may stop reading it; that is no failure here."""
        if self.socket and self.readable():
            try:
                alive = self.socket.recv(1, socket.MSG_PEEK)
            except OSError:
                alive = b""
            if not alive:
                self.close()
        if not self.socket:
            self.socket = socket.socket()
            self.socket.settimeout(self.seconds)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self.socket.connect_ex(("127.0.0.1", self.port)) != 0:
                self.close()
                return False
        with contextlib.suppress(OSError):
            self.socket.sendall(data)
        return True

    def send(self, method: str, target: str, body: Body = None, headers: dict[str, str] | None = None) -> bool:
        """As send_bytes(). Several requests may be sent before the first answer is received."""
        head = f"{method} {target} HTTP/1.1\r\nHost: quorate\r\n" + "".join(f"{name}: {value}\r\n" for name, value in (headers or {}).items())
        if body is None:
            return self.send_bytes(f"{head}\r\n".encode())
        data = body if isinstance(body, bytes) else body.encode() if isinstance(body, str) else json.dumps(body).encode()
        return self.send_bytes(f"{head}Content-Length: {len(data)}\r\n\r\n".encode() + data)

    def receive(self) -> Answer | None:
        """None if the connection breaks or the server is silent for too long."""
        try:
            while (end := self.input.find(b"\r\n\r\n")) < 0:
                self.read()
            head = self.take(end + 4).decode("latin-1")
            assert head.startswith("HTTP/1.1 "), head
            answer = Answer(int(head[9:12]), head, b"")
            if answer.status not in (204, 304):
                answer.body = self.take(int(answer.header("Content-Length") or 0))
        except OSError:
            self.close()
            return None
        if answer.header("Connection") == "close":
            self.close()
        return answer

    def ask(self, method: str, target: str, body: Body = None, headers: dict[str, str] | None = None) -> Answer | None:
        return self.receive() if self.send(method, target, body, headers) else None

    def wait_closed(self) -> None:
        """Waits until the server closes the connection, and discards what it still sends."""
        with contextlib.suppress(ConnectionError):
            while True:
                self.read()
        self.close()

    def read(self) -> None:
        if not self.socket or not (data := self.socket.recv(65536)):
            raise ConnectionError("closed")
        self.input += data

    def take(self, count: int) -> bytes:
        while len(self.input) < count:
            self.read()
        data = bytes(self.input[:count])
        del self.input[:count]
        return data
