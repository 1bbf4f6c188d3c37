"""A proxy before each node, and the fault that the requests of one call meet there."""

from __future__ import annotations

import contextlib
import http.client
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from kit import Nodes
from proxy import Proxy, Request


@dataclass
class Fault:
    """README.md has the names. The fault begins after SKIP requests of the call. A proxy's thread calls KILL and CANCEL."""
    name: str = ""
    skip: int = 0
    kill: Callable[[], object] = lambda: None
    cancel: Callable[[], object] = lambda: None
    has_struck: bool = False
    call_has_returned: threading.Event = field(default_factory=threading.Event)

    def meet_request(self) -> str:
        """Returns the name of the fault for the next request, or an empty text."""
        self.skip -= 1
        if self.skip == -1 or (self.skip < 0 and self.name in ("no_requests", "no_answers")):
            self.has_struck = bool(self.name)
            return self.name
        return ""


class FaultyProxy(Proxy):
    passed_headers = (*Proxy.passed_headers, "X-Quorate-Leader", "Location")

    def __init__(self, node: str, network: Network) -> None:
        self.network = network
        super().__init__(node)

    def relay(self, request: Request, reply: Callable[[bytes], object]) -> bool:
        if "?writer=" in request.path or ".read.wanted?" in request.path:  # Threads of `quorate run` keep these waiting; they belong to no call.
            with contextlib.suppress(OSError, http.client.HTTPException):
                reply(self.forward(request))
            return False
        with self.network.carrying() as (fault, name), contextlib.suppress(OSError, http.client.HTTPException):  # The node or the client has gone.
            if name in ("lose_request", "no_requests"):
                return False
            answer = self.forward(request, fault.kill if name == "kill_running" else lambda: None)
            if name == "kill_answered":
                fault.kill()
            elif name == "cancel" and not fault.call_has_returned.is_set():
                fault.cancel()
                fault.call_has_returned.wait()
            elif name not in ("lose_answer", "no_answers"):
                reply(self.network.with_own_urls(answer))
                return True
        return False

    def handle_error(self, request: object, client_address: object) -> None:
        """A client may reset its connection at any time."""


class Network:
    def __init__(self, nodes: Nodes) -> None:
        self.nodes, self.fault, self.lock = nodes, Fault(), threading.Lock()
        self.under_way = 0  # requests
        self.proxies = [FaultyProxy(f"http://{node.http}", self) for node in nodes]

    def with_own_urls(self, answer: bytes) -> bytes:
        """A driver moves to the leader only if the answer names one of its endpoints."""
        head, gap, body = answer.partition(b"\r\n\r\n")
        for proxy in self.proxies:
            for end in "\r", "/":
                head = head.replace(f"{proxy.node}{end}".encode(), f"{proxy.url}{end}".encode())
        return head + gap + body

    @contextlib.contextmanager
    def carrying(self) -> Iterator[tuple[Fault, str]]:
        with self.lock:
            self.under_way += 1
            met = self.fault, self.fault.meet_request()
        try:
            yield met
        finally:
            with self.lock:
                self.under_way -= 1

    @contextlib.contextmanager
    def during_call(self, fault: Fault) -> Iterator[None]:
        self.fault = fault
        try:
            yield
        finally:
            with self.lock:
                self.fault = Fault()
            fault.call_has_returned.set()

    def is_idle(self) -> bool:
        return self.under_way == 0

    def close(self) -> None:
        for proxy in self.proxies:
            proxy.shutdown()
            proxy.server_close()
