"""The nodes of a history. One of them may be faulty: it runs, but clients use only the others, which are a healthy majority."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable
from pathlib import Path
from typing import Any

from kit import Node, Nodes
from kit.silence import Silence, SilentLink

FAULTY_SECONDS = 5  # for the status of a faulty leader, whose loop may stop at any time


def leads(status: dict[str, Any]) -> bool:
    return bool(status) and status["state"] == "leader" and status["ready"]


def brief_status(node: Node) -> dict[str, Any]:
    """As Node.try_status(), but it waits only for FAULTY_SECONDS."""
    with contextlib.closing(node.connect(FAULTY_SECONDS)) as connection:
        answer = connection.ask("GET", "/status")
    return dict(answer.json["quorate"]) if answer and answer.status == 200 else {}


class Majority(Nodes):
    def __init__(self, programs: Path, directory: Path) -> None:
        super().__init__(programs, directory)
        self.faulty: Node | None = None
        self.may_lead = False  # the manual lets the faulty node stay the leader
        self.undo: Callable[[], object] | None = None
        self.links: list[SilentLink] = []
        self.silence: Silence | None = None

    def preload(self, node: Node, library: str, **variables: str) -> None:
        """From the node's next start on."""
        path = self.programs / f"{library}.so"
        assert path.exists(), f"{path} is not built"
        libraries = {*node.environment.get("LD_PRELOAD", "").split(), str(path)}
        node.environment |= variables | {"LD_PRELOAD": " ".join(sorted(libraries)),
                                         "ASAN_OPTIONS": node.environment.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}

    def add_link(self, node: Node) -> None:
        self.links.append(SilentLink(node, lambda: self.silence))

    def list_members(self) -> None:
        """Gives each member the options with which today's members would begin a cluster."""
        self.members_option = "--members=" + ",".join(f"{node.number}={node.peer}" for node in self)
        for node in self:
            node.arguments = [word for word in node.arguments if not word.startswith(("--members=", "--join=", "--replace="))] + [self.members_option]
            node.configuration.write_text("")

    def set_faulty(self, node: Node, undo: Callable[[], object], may_lead: bool = False) -> None:
        self.faulty, self.undo, self.may_lead = node, undo, may_lead

    def cure(self) -> None:
        if undo := self.undo:
            self.undo = None
            undo()
            self.faulty = None

    def start(self, *options: str) -> None:
        """For a step that needs all nodes: it also ends the fault."""
        self.cure()
        super().start(*options)

    def answering(self) -> list[Node]:
        return [node for node in super().answering() if node is not self.faulty]

    def backup_statuses(self) -> list[dict[str, Any]]:
        """Also that of the faulty node: it keeps the turn for backups while its fault does not hinder them."""
        statuses = [node.status() for node in self.answering()] + ([brief_status(self.faulty)] if self.faulty else [])
        return [status["backup"] for status in statuses if status]

    def leader(self) -> Node:
        """The faulty node counts only while a healthy one follows it."""
        found: list[Node] = []

        def is_found() -> bool:
            for node in self.answering():
                if leads(status := node.try_status()):
                    found.append(node)
                elif self.faulty and self.may_lead and status.get("leader") == self.faulty.number and leads(brief_status(self.faulty)):
                    found.append(self.faulty)
                if found:
                    return True
            return False

        self.wait(is_found, "no healthy node leads")
        return found[0]

    def close_links(self) -> None:
        if self.silence:
            self.silence.over.set()
        for link in self.links:
            link.listener.shutdown(socket.SHUT_RDWR)
            link.listener.close()
