"""A proxy between a client and a node, which can lose answers."""

from __future__ import annotations

import contextlib
import http.client
import http.server
import threading
from collections.abc import Callable
from typing import NamedTuple


def scripted(status: int, reason: str | None, body: str) -> bytes:
    head = f"HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {len(body)}\r\n"
    return (head + (f"X-Quorate-Index: 1\r\nX-Quorate-Reason: {reason}\r\n" if reason else "") + f"\r\n{body}").encode()


class Request(NamedTuple):
    method: str
    path: str
    body: bytes
    headers: dict[str, str]


class Proxy(http.server.ThreadingHTTPServer):
    """Passes requests on to a node, and answers in chunks. While LOSE is set, it calls that in place of answering. SCRIPT has answers to give first."""

    passed_headers: tuple[str, ...] = ("Content-Type", "ETag", "X-Quorate-Index", "X-Quorate-Reason")

    def __init__(self, node: str) -> None:
        super().__init__(("127.0.0.1", 0), Relay)
        self.node, self.url, self.requests = node, f"http://127.0.0.1:{self.server_port}", 0
        self.lose: Callable[[], object] | None = None
        self.script: list[bytes] = []
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def forward(self, request: Request, sent: Callable[[], object] = lambda: None) -> bytes:
        """Returns the node's answer. Calls SENT before it waits for that answer."""
        with contextlib.closing(http.client.HTTPConnection(self.node.removeprefix("http://"))) as node:
            node.request(*request)
            sent()
            answer = node.getresponse()
            body = answer.read()
        chunks = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (*filter(None, (body[:10], body[10:])), b""))
        headers = "".join(f"{name}: {answer.headers[name]}\r\n" for name in self.passed_headers if name in answer.headers)
        return b"HTTP/1.1 %d X\r\n%sTransfer-Encoding: chunked\r\n\r\n%s" % (answer.status, headers.encode(), chunks)

    def relay(self, request: Request, reply: Callable[[bytes], object]) -> bool:
        """Returns whether the client's connection stays open."""
        self.requests += 1
        answer = self.forward(request)
        if self.script:
            reply(self.script.pop(0))
        elif lose := self.lose:
            lose()
        else:
            reply(answer)
            return True
        return False


class Relay(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Proxy

    def do_POST(self) -> None:
        if self.path == "/healthz":  # The client has waited for a second.
            self.wfile.write(scripted(200, None, "ok"))
            return
        request = Request(self.command, self.path, self.rfile.read(int(self.headers.get("Content-Length", 0))), dict(self.headers))
        if not self.server.relay(request, self.wfile.write):
            self.close_connection = True

    do_GET = do_PUT = do_DELETE = do_POST
