"""Reads through the C library, inside the process of a node. embedded_node.c is the other side."""

from __future__ import annotations

import base64
import socket
from collections.abc import Iterable
from typing import Any

from kit import Node
from kit.process import WAIT_SECONDS

from .plain import Result

LEVELS = ("none", "weak", "linearizable")
ERROR, DONE = 1, 101  # of SQLite


def is_embedded(node: Node) -> bool:
    return node.program.name == "embedded_node"


def embed(node: Node) -> None:
    """From the node's next start on."""
    node.program = node.nodes.programs / "embedded_node"
    node.environment["EMBEDDED_READS"] = f"{node.dir}.reads"


def value_of(word: str) -> Any:
    """As over HTTP, a blob is in base64."""
    match word[0]:
        case "i":
            return int(word[1:])
        case "f":
            return float(word[1:])
        case "t":
            return bytes.fromhex(word[1:]).decode(errors="replace")
        case "b":
            return base64.b64encode(bytes.fromhex(word[1:])).decode()
    return None


def result_of(lines: Iterable[str]) -> Result | None:
    rows: list[list[Any]] = []
    for line in lines:
        if line.startswith("="):
            return {DONE: Result("", rows), ERROR: Result("failed")}.get(int(line[1:]))
        rows.append([value_of(word) for word in line.split()])
    return None


def try_reads(node: Node, reads: list[str], level: str = "linearizable", seconds: float = WAIT_SECONDS) -> list[Result] | None:
    """None if the node refuses one of them, or does not answer."""
    results = []
    try:
        with socket.socket(socket.AF_UNIX) as connection, connection.makefile() as lines:
            connection.settimeout(seconds)
            connection.connect(node.environment["EMBEDDED_READS"])
            for sql in reads:
                connection.sendall(f"{LEVELS.index(level)}{sql}\0".encode())
                if not (result := result_of(lines)):
                    return None
                results.append(result)
    except OSError:
        return None
    return results
