"""Streams of Hrana whose requests can wait while the scene goes on."""

from __future__ import annotations

from typing import Any

from .connection import Answer
from .nodes import Node


class Stream:
    """A stream on a connection of its own."""

    def __init__(self, node: Node, *statements: str) -> None:
        self.connection = node.connect()
        self.baton: str | None = None
        self.last: dict[str, Any] = {}
        self.run(*statements)

    def send(self, *statements: str, timeout: str = "1h") -> None:
        self.last = {"baton": self.baton, "requests": [{"type": "execute", "stmt": {"sql": sql}} for sql in statements]}
        self.connection.send("POST", f"/v3/pipeline?timeout={timeout}", self.last)

    def receive(self) -> Any:
        answer = self.connection.receive()
        assert answer is not None
        self.baton = answer.json.get("baton")
        return outcomes(answer)

    def run(self, *statements: str, timeout: str = "1h") -> Any:
        self.send(*statements, timeout=timeout)
        return self.receive()

    def close(self) -> None:
        """Rolls back an open transaction."""
        self.connection.ask("POST", "/v3/pipeline", {"baton": self.baton, "requests": [{"type": "close"}]})
        self.connection.close()


def outcome(part: dict[str, Any]) -> Any:
    """The code of an error, the first value, or "done"."""
    if "error" in part:
        return part["error"].get("extended_code") or part["error"]["code"]
    rows = part["response"]["result"]["rows"]
    if not rows:
        return "done"
    return int(rows[0][0]["value"]) if rows[0][0]["type"] == "integer" else rows[0][0]["value"]


def outcomes(answer: Answer) -> Any:
    """The outcome of each statement, or the status if the request has failed."""
    return list(map(outcome, answer.json["results"])) if answer.status == 200 else answer.status
