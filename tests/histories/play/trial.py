"""One play of a history: its nodes, and how it has failed."""

from __future__ import annotations

import subprocess
from pathlib import Path

from search import Failure

from .judge import Violation
from .majority import Majority


class Trial:
    """The end of its `with` block kills the nodes. A violation in the block, or a crash of a node, sets FAILURE."""

    def __init__(self, programs: Path, directory: Path) -> None:
        self.nodes = Majority(programs, directory)
        self.begun = 1  # steps
        self.failure: Failure | None = None

    def __enter__(self) -> Trial:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> bool:
        for node in self.nodes.all:
            node.kill(checked=False)
            node.connection.close()
        self.nodes.close_links()
        for holder in self.nodes.reserved:
            holder.close()
        if isinstance(error, Violation):
            self.failure = Failure(self.begun, error.promise, str(error))
        elif isinstance(error, AssertionError):  # The kit has waited in vain, or a node has ended.
            self.fail("the nodes run and answer", str(error))
        elif isinstance(error, subprocess.TimeoutExpired):
            self.fail("a command ends", f"{error}\n{error.stderr!r}")
        elif error:
            return False
        if report := next(filter(None, (node.crash_report() for node in self.nodes.all)), None):
            self.fail("no node crashes", report)
        return True

    def fail(self, promise: str, detail: str) -> None:
        self.failure = Failure(self.begun, promise, f"{promise}: {detail}")
