"""A running interpreter, as the judge sees it."""

from __future__ import annotations

import json
import os
import select
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

from calls import Answer, Call
from kit.process import WAIT_SECONDS, end_with_parent
from play.judge import require


class Interpreter:
    def __init__(self, command: list[str], settings: dict[str, object], environment: dict[str, str], log: Path) -> None:
        self.log, parent = log, os.getpid()
        with log.open("ab") as errors:
            self.process = subprocess.Popen([*command, json.dumps(settings)], env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
                                            preexec_fn=lambda: end_with_parent(parent))

    def ask(self, call: Call, sent: Callable[[], object] = lambda: None) -> Answer:
        """Calls SENT before it waits for the answer."""
        assert self.process.stdin and self.process.stdout
        require(self.process.poll() is None, "the program runs", self.last_words())
        self.process.stdin.write(json.dumps(call).encode() + b"\n")
        self.process.stdin.flush()
        sent()
        require(select.select([self.process.stdout], [], [], 2 * WAIT_SECONDS)[0], "a call returns", call)
        line = self.process.stdout.readline()
        require(line, "the program runs", self.last_words())
        answer: Answer = json.loads(line)
        return answer

    def last_words(self) -> str:
        return self.log.read_text(errors="replace")[-1400:]

    def cancel(self) -> None:
        self.process.send_signal(signal.SIGINT)

    def close(self) -> None:
        with self.process:
            self.process.kill()
