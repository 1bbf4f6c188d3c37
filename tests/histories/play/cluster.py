"""Three real nodes, of which at most one is down."""

from __future__ import annotations

import base64
import os
import subprocess
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from kit import Answer, Node
from kit.connection import Body
from kit.process import WAIT_SECONDS, clean_environment, within
from script import Step

from .embedded import embed, is_embedded, try_reads
from .judge import require
from .majority import Majority
from .plain import Result

TEST_FAULTS = "--test-faults=true"
KEPT_BYTES = 4000  # A longer answer may be above 16 KiB in the form in which nodes keep it.
LIVE = f"a healthy majority serves a request that is repeated for {WAIT_SECONDS} s"


@dataclass
class Request:
    """It has an idempotency key or a baton, or it writes nothing. So it may be sent again."""
    method: str
    target: str
    body: Body = None
    headers: dict[str, str] = field(default_factory=dict)
    attempts: int = 0  # how often it was sent

    def within(self, time: str) -> Request:
        return Request(self.method, f"{self.target}{'&' if '?' in self.target else '?'}timeout={time}", self.body, self.headers)


def is_settled(answer: Answer | None) -> bool:
    return answer is not None and answer.status != 503 and not answer.outcome_unknown


def rows_of(result: dict[str, Any]) -> list[list[Any]]:
    """With each blob in base64. In a column whose type says text or nothing, a blob is an array of bytes."""
    return [[base64.b64encode(bytes(value)).decode() if isinstance(value, list) else value for value in row] for row in result.get("values", [])]


def db_results(answer: Answer) -> list[Result]:
    """Of a route below /db/."""
    require(answer.status == 200 and "results" in answer.json, "a request is served", answer)
    return [Result(r["error"]) if "error" in r else Result("", rows_of(r), r.get("rows_affected", 0)) for r in answer.json["results"]]


def may_be_dropped(results: list[Result]) -> bool:
    """True if these results are so large that a retry may get 409 instead."""
    return len(str([result.rows for result in results])) > KEPT_BYTES


def is_applying(node: Node) -> bool:
    status = node.try_status()
    return bool(status) and status["applied"] < status["commit"]


def new_key(path: Path) -> None:
    written = path.with_suffix(".part")
    written.touch(mode=0o600)
    written.write_bytes(base64.b64encode(os.urandom(32)) + b"\n")
    written.rename(path)


def limits_of(first: Step, number: int) -> dict[str, str]:
    """The options with a hyphen in their name, for the node with this index. They are variables, which a release ignores if it does not know them."""
    options = (word.split("=") for word in first.head.split() if "=" in word)
    return {f"QUORATE_{name.upper().replace('-', '_')}": (values.split(",") * 3)[number] for name, values in options if "-" in name}


class Cluster:
    def __init__(self, nodes: Majority, first: Step) -> None:
        self.nodes, self.directory, self.first = nodes, nodes.directory, first
        self.encrypted, self.foreign_keys = "encrypted" in first.words, "foreign_keys" in first.words
        self.backups = self.directory / "backups" if first.option("backups") else None
        self.has_bad_disks, self.has_links = "bad_disks" in first.words, "links" in first.words
        self.has_one_clock = "one_clock" in first.words and not first.option("release")  # Then writes must have the right time.
        self.clocks: dict[Node, int] = {}  # seconds that each is ahead
        self.environment = clean_environment() | {"HOME": str(self.directory), "TMPDIR": str(self.directory)}
        # Only the history ends a transaction or a write, however busy the machine is.
        nodes.configure(f"--transaction-turn={first.option('turn', '1h')}", "--transaction-timeout=1h", "--write-time-max=1h", "--request-timeout=50s",
                        f"--foreign-keys={self.foreign_keys}".lower())
        if "compacting" in first.words:
            nodes.configure("--compact-bytes=64K", "--log-cache-bytes=64K")
        if self.backups:
            nodes.configure(f"--backup-dir={self.backups}", f"--backup-every={first.option('backups')}", "--backup-keep=10000", "--backup-log-every=50ms")
        for node in nodes:
            self.equip(node)
        nodes.list_members()
        if self.encrypted and self.backups:
            new_key(key := self.directory / "backup.key")
            nodes.configure(f"--backup-key-file={key}")
            self.environment["QUORATE_BACKUP_KEY_FILE"] = str(key)
        self.old: set[Node] = set(nodes) if first.option("release") else set()  # those that have not been upgraded
        for node in self.old:
            node.program = nodes.release(first.option("release")) / "quorated"
            node.arguments = [word for word in node.arguments if word != TEST_FAULTS]
        nodes.start()

    def equip(self, node: Node) -> None:
        """Gives a node what it needs for itself, before its first start."""
        self.clocks[node] = 0
        self.use_own_program(node)
        node.environment |= {"QUORATE_SEGMENT_BYTES": "128K"} | limits_of(self.first, (node.number - 1) % 3)
        if self.encrypted:
            new_key(self.key_file(node))
            node.arguments += [f"--key-file={self.key_file(node)}", f"--key-file-2={self.key_file(node)}.new"]
        if self.has_links:
            self.nodes.add_link(node)

    def use_own_program(self, node: Node) -> None:
        """In place of that of a release."""
        node.program = self.nodes.programs / "quorated"
        if self.has_bad_disks:
            node.arguments.append(TEST_FAULTS)
        if "embedded" in self.first.words:
            embed(node)

    def key_file(self, node: Node) -> Path:
        return self.directory / f"node{node.number}.key"

    def node(self, word: str) -> Node:
        return self.nodes.leader() if word == "leader" else self.nodes[int(word) - 1]

    def at(self, step: Step) -> Node:
        """The node that the step names, or another one if that is down or faulty."""
        node = self.node(step.option("at", "1"))
        return node if node in self.nodes.answering() else self.nodes.other()

    def term(self) -> int:
        return int(self.nodes.leader().status()["term"])

    def try_once(self, request: Request, node: Node) -> Answer | None:
        request.attempts += 1
        return node.connection.ask(request.method, request.target, request.body, request.headers)

    def insist(self, request: Request, node: Node) -> Answer:
        """Sends it until its outcome is known."""
        answers: list[Any] = []

        def settled() -> bool:
            self.nodes.check_alive()
            answers[:] = [self.try_once(request, node)]
            return is_settled(answers[0])

        require(within(WAIT_SECONDS, settled), LIVE, f"{node}: {request.method} {request.target}: {answers}")
        answer: Answer = answers[0]
        return answer

    def deliver(self, request: Request, step: Step) -> Answer:
        """With kill=leader, the leader dies while the request is under way. The client then repeats it at another node.

        With when=committed it dies while it applies an entry, and with when=answered while its followers do."""
        if step.option("kill"):
            self.nodes.start()
            leader, connection = self.nodes.leader(), self.at(step).connect()
            request.attempts += 1
            connection.send(request.method, request.target, request.body, request.headers)
            leader.try_status()
            if when := step.option("when"):
                self.nodes.wait(lambda: connection.readable() or (when == "committed" and is_applying(leader)), "a write gets no answer")
            leader.kill()
            connection.close()
        return self.insist(request, self.at(step))

    def read(self, node: Node, reads: list[str], level: str = "linearizable") -> list[Result]:
        if not is_embedded(node):
            return db_results(self.insist(Request("POST", f"/db/query?level={level}", reads), node))
        results: list[Result] = []

        def answered() -> bool:
            self.nodes.check_alive()
            results[:] = try_reads(node, reads, level) or []
            return bool(results)

        require(within(WAIT_SECONDS, answered), LIVE, f"{node}: {reads}")
        return results

    def try_command(self, *arguments: object, at: Node | None = None, without: str = "") -> subprocess.CompletedProcess[str]:
        """Runs quorate. WITHOUT: a variable that it does not get."""
        endpoints = ",".join(f"http://{node.http}" for node in ([at] if at else self.nodes.answering() or self.nodes.all))
        environment = {name: value for name, value in self.environment.items() if name != without} | {"QUORATE_ENDPOINT": endpoints}
        return subprocess.run([self.nodes.programs / "quorate", *map(str, arguments)], cwd=self.directory, env=environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, errors="replace", timeout=2 * WAIT_SECONDS)

    def command(self, *arguments: object, at: Node | None = None, refusal: str = "") -> str:
        """Runs quorate, which must succeed. It runs again if an election came between.

        REFUSAL: words of the one error that is allowed. The output is then empty."""
        while True:
            term = self.term() if self.nodes.answering() else 0
            done = self.try_command(*arguments, at=at)
            if done.returncode == 0:
                return done.stdout
            if refusal and refusal in done.stderr:
                return ""
            require(term and term != self.term(), "a command succeeds", f"quorate {' '.join(map(str, arguments))}\n{done.stderr}")
