"""A firewall between real nodes: each node's peer address is a relay that can stall the connections that one node has dialled, or those that it has accepted.

The others still carry bytes both ways, so a node may respond to pings and yet send no message. The fault `cut` cannot do that; use it for partitions."""

from __future__ import annotations

import contextlib
import os
import socket
import threading
from collections.abc import Callable
from pathlib import Path

from .faults import Link
from .nodes import Node


def open_files(node: Node) -> set[str]:
    files = set()
    for path in Path(f"/proc/{child.pid}/fd").glob("*") if (child := node.child) else ():
        with contextlib.suppress(OSError):
            files.add(os.readlink(path))
    return files


def has_dialled(node: Node, accepted: socket.socket) -> bool:
    """True if the other end of a connection belongs to the node's process."""
    ports = [f"{address[1]:04X}" for address in (accepted.getpeername(), accepted.getsockname())]
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    return not open_files(node).isdisjoint(f"socket:[{row[9]}]" for row in rows if [row[1][-4:], row[2][-4:]] == ports)


class Silence:
    """Until it is over, nothing arrives on the connections `to` a node, or on those `from` it."""

    def __init__(self, node: Node, direction: str) -> None:
        self.node, self.direction, self.over = node, direction, threading.Event()


class SilentLink(Link):
    """Becomes the address at which the other nodes reach NODE. SILENCE returns the cluster's latest silence."""

    def __init__(self, node: Node, silence: Callable[[], Silence | None]) -> None:
        self.node, self.silence = node, silence
        self.own = threading.local()  # of the thread of one connection
        super().__init__(node.peer_port)
        node.arguments += [f"--listen={node.peer}", f"--advertise={self.address}"]
        node.peer = self.address

    def accept(self) -> None:
        with contextlib.suppress(OSError):  # The listener is closed.
            super().accept()

    def carry(self, source: socket.socket, target: socket.socket, spoiled: bool) -> None:
        self.own.source, self.own.passed = source, None
        super().carry(source, target, spoiled)

    def spoil(self, data: bytearray) -> bytearray:
        if (silence := self.silence()) and silence is not self.own.passed:
            if silence.node is self.node if silence.direction == "to" else has_dialled(silence.node, self.own.source):
                silence.over.wait()
            self.own.passed = silence
        return data
