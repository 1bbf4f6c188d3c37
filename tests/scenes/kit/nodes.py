"""The nodes of one cluster, as quorated processes on loopback. Main thread only. A wait fails at its limit, or when a node ends by itself."""

from __future__ import annotations

import os
import shutil
import signal
import socket
import subprocess
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from .connection import Answer, Body, Connection
from .process import WAIT_SECONDS, Process, Skipped, clean_environment, end_with_parent, within

SECRET = "a secret of the cluster tests 0123456789"
STEADY = "--election-timeout=10s"


class Node(Process):
    def __init__(self, nodes: Nodes, number: int) -> None:
        super().__init__(nodes.programs / "quorated", nodes.directory / f"node{number}.log")
        self.nodes, self.number = nodes, number
        self.dir = nodes.directory / f"node{number}"
        self.peer_port, self.http_port = nodes.port(), nodes.port()
        self.peer, self.http = f"127.0.0.1:{self.peer_port}", f"127.0.0.1:{self.http_port}"
        self.member = False  # only members are started, waited for and checked by Nodes
        self.connection = self.connect()
        self.environment["QUORATE_SECRET"] = SECRET
        self.configuration = nodes.directory / f"node{number}.ini"
        self.environment["QUORATE_CONFIG"] = str(self.configuration)
        self.arguments += [f"--dir={self.dir}", f"--http={self.http}", "--ballast-bytes=0", *nodes.options]

    def __repr__(self) -> str:
        return f"node {self.number}"

    # ---- the process

    def start(self, *arguments: str) -> None:
        self.connection.close()
        self.configuration.touch()
        words = [*self.arguments, *arguments]
        if any(word.startswith("--join=") for word in words) and not any(word.startswith("--replace=") for word in words):
            self.nodes.let_grow(self)
        super().start(*arguments)

    def stop(self) -> None:
        """SIGTERM. The exit status must be 0."""
        self.status()  # SIGTERM kills a process that has hardly begun
        self.signal(signal.SIGTERM)
        status = self.wait_exit()
        assert status == 0

    def lose(self) -> None:
        """Kills it, and removes its directory."""
        self.kill()
        shutil.rmtree(self.dir)

    def retire(self) -> None:
        """Kills it for good."""
        self.kill()
        self.member = False

    def join(self) -> None:
        """Starts it with the addresses of all others, and waits until it is ready."""
        self.member = True
        self.start("--join=" + ",".join(node.peer for node in self.nodes.all if node is not self))
        self.wait_ready()

    def wait_said(self, text: str) -> None:
        self.nodes.wait(lambda: self.said(text), f"{self} does not say: {text}")

    # ---- requests

    def connect(self, seconds: float = WAIT_SECONDS) -> Connection:
        return Connection(self.http_port, seconds)

    def ask(self, method: str, target: str, body: Body = None, headers: dict[str, str] | None = None) -> Answer:
        """One request, which must be answered."""
        answer = self.connection.ask(method, target, body, headers)
        assert answer, f"{self} does not answer {method} {target}"
        return answer

    def expect(self, status: int, method: str, target: str, body: Body = None) -> Answer:
        """One request, which must be answered with STATUS."""
        answer = self.ask(method, target, body)
        assert answer.status == status, f"{self} answers {method} {target} with {answer}, not {status}"
        return answer

    def insist(self, method: str, target: str, body: Body = None, headers: dict[str, str] | None = None) -> Answer:
        """As ask(), but it outlasts an election: a request that was not served is sent again, unless that could do a write twice."""
        repeatable = method != "POST" or "Idempotency-Key" in (headers or {})
        answers: list[Answer] = []

        def answered() -> bool:
            answers[:] = [answer := self.ask(method, target, body, headers)]
            return not repeatable if answer.outcome_unknown else answer.status != 503

        within(WAIT_SECONDS, answered)
        return answers[0]

    def must(self, method: str, target: str, body: Body = None, headers: dict[str, str] | None = None, status: int = 200) -> Answer:
        """As insist(), and the answer must have STATUS."""
        answer = self.insist(method, target, body, headers)
        assert answer.status == status, f"{self} answers {method} {target} with {answer}, not {status}"
        return answer

    def put(self, key: str, value: str) -> None:
        """KEY: namespace/key."""
        self.must("PUT", f"/v1/kv/{key}", value)

    def get(self, key: str, level: str = "linearizable") -> str:
        return self.must("GET", f"/v1/kv/{key}?level={level}").text

    def post(self, target: str, body: Body) -> Answer:
        """A write with an idempotency key, so it is repeated after an unknown outcome."""
        answer = self.must("POST", target, body, {"Idempotency-Key": uuid.uuid4().hex})
        assert not answer.outcome_unknown, answer
        return answer

    def execute(self, *statements: str) -> list[dict[str, Any]]:
        """One transaction, which must succeed. Returns the results."""
        results: list[dict[str, Any]] = self.post("/db/execute?transaction&timeout=50s", list(statements)).json["results"]
        assert not any("error" in result for result in results), results
        return results

    def query(self, sql: str, level: str = "linearizable") -> list[list[Any]]:
        (result,) = self.must("POST", f"/db/query?level={level}", [sql]).json["results"]
        assert "error" not in result, result
        return list(result.get("values", []))

    def fault(self, text: str) -> None:
        """Injects a fault of docs/reference/faults.md. The node needs --test-faults=true."""
        self.expect(200, "POST", "/faults", {"fault": text})

    def try_status(self) -> dict[str, Any]:
        """The part "quorate" of /status. Empty if the node does not answer."""
        answer = self.connection.ask("GET", "/status")
        return dict(answer.json["quorate"]) if answer and answer.status == 200 else {}

    def status(self, condition: Callable[[dict[str, Any]], object] = lambda status: True) -> dict[str, Any]:
        """Waits for a status that meets the condition."""
        last: dict[str, Any] = {}

        def met() -> object:
            last.clear()
            last.update(self.try_status())
            return last and condition(last)

        self.nodes.wait(met, last)
        return last

    def wait_ready(self) -> None:
        """It knows a leader, and has applied an entry of its term."""
        self.status(lambda status: status["ready"])


class Nodes:
    """At first COUNT members with the ids from 1. nodes[0] is node 1; a loop gives the members."""

    def __init__(self, programs: Path, directory: Path, count: int = 3) -> None:
        self.programs, self.directory = programs, directory
        self.options: list[str] = []
        self.reserved: list[socket.socket] = []
        self.all = [Node(self, number) for number in range(1, count + 1)]
        self.members_option = "--members=" + ",".join(f"{node.number}={node.peer}" for node in self.all)
        for node in self.all:
            node.member = True
            node.arguments += [f"--id={node.number}", self.members_option]

    def __getitem__(self, place: int) -> Node:
        return self.all[place]

    def __iter__(self) -> Iterator[Node]:
        return iter([node for node in self.all if node.member])

    def port(self) -> int:
        """A port that belongs to this scene until it ends, also while no node listens there.

        The kernel chooses one that no socket has, and a socket of ours stays bound to it without listening. A node can bind it too, since both
        set SO_REUSEADDR; ours does so only after bind(), so that the kernel does not choose a port that another scene holds."""
        holder = socket.socket()
        holder.bind(("127.0.0.1", 0))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.reserved.append(holder)
        return int(holder.getsockname()[1])

    def configure(self, *options: str) -> None:
        """Options of all nodes, also of those that are added later."""
        self.options += options
        for node in self.all:
            node.arguments += options

    def add(self, *arguments: str) -> Node:
        """A further node. It does not run, and is no member before Node.join()."""
        node = Node(self, len(self.all) + 1)
        node.arguments += [f"--listen={node.peer}", *arguments]
        self.all.append(node)
        return node

    def let_grow(self, new: Node) -> None:
        """Gives the first of the initial members the option join, without which NEW is not added."""
        initial = [node for node in self if any(word.startswith("--members=") for word in node.arguments)]
        if initial:
            min(initial, key=lambda node: node.number).configuration.write_text(f"join = {new.peer}\n")

    def start(self, *options: str) -> None:
        """Adds the options, starts the members that do not run, and waits until all are ready."""
        self.configure(*options)
        for node in self:
            if not node.up:
                node.start()
        for node in self:
            node.wait_ready()

    def start_steady(self, *options: str) -> None:
        """As the first start(), for a scene in which no election may come by chance: it would take a silence of 10 s.

        The first election does not wait so long: node 1 wins it with the default timeout, and transfers leadership when it stops."""
        first, *others = self
        for node in others:
            node.arguments.append(STEADY)
        self.start(*options)
        first.stop()
        first.arguments.append(STEADY)
        self.start()

    def cut_power(self, *nodes: Node) -> None:
        """They have ended when this returns. They need --test-faults=true."""
        for node in nodes:
            node.fault("power-cut")
        for node in nodes:
            assert node.wait_exit() == -signal.SIGKILL

    def finish(self) -> None:
        """The end of each scene: all nodes that run must stop with exit status 0, which a leak prevents."""
        running = [node for node in self.all if node.up]
        for node in running:
            node.status()  # before the first signal: a wait fails when any node has ended
        for node in running:
            node.signal(signal.SIGTERM)
        statuses = {node: node.wait_exit() for node in running}
        assert not any(statuses.values())

    def check_alive(self) -> None:
        for node in self.all:
            node.check_alive()

    def wait(self, condition: Callable[[], object], complaint: object = "waited in vain", seconds: float = WAIT_SECONDS) -> None:
        def holds() -> object:
            self.check_alive()
            return condition()

        assert within(seconds, holds), complaint

    def answering(self) -> list[Node]:
        return [node for node in self if node.up and not node.paused]

    def leader(self) -> Node:
        """Waits until a member says that it leads and is ready."""
        found: list[Node] = []

        def leads(node: Node) -> bool:
            status = node.try_status()
            found[:] = [node]
            return bool(status) and status["state"] == "leader" and status["ready"]

        self.wait(lambda: any(map(leads, self.answering())), "no node leads")
        return found[0]

    def other(self, *avoided: Node) -> Node:
        """A member that runs, is not paused, and is none of these."""
        return [node for node in self.answering() if node not in avoided][0]

    def follower(self) -> Node:
        return self.other(self.leader())

    def lead(self, node: Node) -> None:
        """Makes NODE the leader."""
        def transferred() -> bool:
            node.ask("POST", "/v1/cluster/transfer?wait&timeout=5s", {"to": node.status()["id"]})
            return self.leader() is node

        self.wait(transferred, f"{node} does not become the leader")

    def settle(self) -> None:
        """Waits until all members are ready and have applied the same, whole log. Their digests must then be equal."""
        statuses: list[dict[str, Any]] = []

        def settled() -> bool:
            statuses[:] = [node.try_status() for node in self]
            return all(s and s["ready"] and s["applied"] == s["log"]["last"] == statuses[0]["applied"] for s in statuses)

        self.wait(settled, statuses)
        digests = [status["digest"] for status in statuses]
        assert len(set(digests)) == 1

    def log_begins(self) -> int:
        """The lowest index that a running member has in its log. Any of them may become the leader, which sends a snapshot only in place of entries."""
        return min(int(node.status()["log"]["first"]) for node in self.answering())

    def members(self) -> dict[int, dict[str, Any]]:
        """The leader's list, by id. Empty if it has none at the moment."""
        answer = self.leader().ask("GET", "/v1/cluster/members")
        return {member["id"]: member for member in answer.json["members"]} if answer.status == 200 else {}

    def wait_members(self, voters: list[int], standbys: list[int] | None = None) -> None:
        """Waits until the cluster has these members, and no change is under way."""
        wanted = {number: ("voter", True) for number in voters} | {number: ("standby", True) for number in standbys or []}
        seen: list[object] = []

        def reached() -> bool:
            seen[:] = [{number: (member["role"], member["settled"]) for number, member in self.members().items()}]
            return seen == [wanted]

        self.wait(reached, seen)

    def release(self, commit: str) -> Path:
        """The folder with the programs of a release, which tests/upgrade builds. Skips the scene without them."""
        programs = self.programs.parent / "releases" / commit / "bin"
        if not all((programs / name).exists() for name in ("quorate", "quorated")):
            raise Skipped(f"needs release {commit}: ctest -R upgrade_build_")
        return programs

    def shell(self, line: str, status: int = 0, programs: Path | None = None, at: list[Node] | None = None) -> str:
        """Runs a line of bash in the scene's directory, which must end with STATUS. Returns its output and error output.

        quorate is that of PROGRAMS, and its endpoints are the nodes AT, or the first two."""
        environment = clean_environment() | {"PATH": f"{programs or self.programs}:{os.environ['PATH']}", "HOME": str(self.directory),
                                             "QUORATE_ENDPOINT": ",".join(f"http://{node.http}" for node in at or self.all[:2])}
        parent = os.getpid()
        done = subprocess.run(["bash", "-c", line], cwd=self.directory, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, errors="replace", timeout=2 * WAIT_SECONDS, preexec_fn=lambda: end_with_parent(parent))
        assert done.returncode == status, f"{line}: exit status {done.returncode}, not {status}\n{done.stdout}"
        return done.stdout
