"""The side that is judged: a driver, its cluster, and the faults between them."""

from __future__ import annotations

import contextlib
import subprocess
from pathlib import Path

from calls import Answer, Call
from drivers import DRIVERS, OUTAGES
from interpreter import Interpreter
from kit import Node, within
from kit.nodes import SECRET
from kit.process import WAIT_SECONDS, clean_environment
from mutation import clients_folder
from network import Fault, Network
from play import plain
from play.cluster import Cluster
from play.judge import require
from play.majority import Majority
from script import Step

SHORT_SECONDS = 0.2  # the timeout of a call that cannot succeed


def sanitizer_for(library: Path) -> dict[str, str]:
    """A library with a sanitizer needs its runtime as the first library of the program."""
    runtimes = [words[2] for words in map(str.split, subprocess.check_output(["ldd", library], text=True).splitlines()) if words[0].startswith(("libasan", "libtsan"))]
    return {"LD_PRELOAD": " ".join(runtimes), "ASAN_OPTIONS": "detect_leaks=0"} if runtimes else {}


class Subject:
    """A driver that reaches the nodes over HTTP. CLEANUP ends its processes and threads."""

    def __init__(self, nodes: Majority, first: Step, cleanup: contextlib.ExitStack) -> None:
        self.nodes, self.first, self.driver = nodes, first, DRIVERS[first.option("driver")]
        nodes.configure(f"--transactions={first.option('transactions', 'deferred')}")
        # A program has one connection, so only a transaction that its driver has abandoned can reach this limit.
        self.cluster = Cluster(nodes, Step(f"{first.head} turn=200ms"))
        nodes.leader().execute("PRAGMA cluster_foreign_keys = by_client")
        self.network = cleanup.enter_context(contextlib.closing(Network(nodes)))
        self.endpoints = ",".join(proxy.url for proxy in self.network.proxies)
        self.interpreter = cleanup.enter_context(contextlib.closing(self.start()))

    def start(self) -> Interpreter:
        clients = clients_folder(self.nodes.directory)
        return self.run([], {"endpoints": self.endpoints, "clients": str(clients)}, {"PYTHONPATH": str(clients / "python")})

    def run(self, prefix: list[str], settings: dict[str, object], environment: dict[str, str], log: Path | None = None) -> Interpreter:
        return Interpreter([*prefix, *self.driver.command()], settings | {"isolation": self.first.option("isolation")}, clean_environment() | environment,
                           log or self.nodes.directory / "driver.log")

    def term(self) -> int:
        return max(int(node.status()["term"]) for node in self.nodes)

    def victim(self) -> Node:
        return self.nodes.leader()

    def kill_leader(self) -> None:
        self.victim().kill()
        self.nodes.leader()
        self.nodes.start()

    def ask(self, call: Call, name: str = "", skip: int = 0) -> tuple[Answer, bool]:
        """Runs the call with the fault NAME. Also returns whether the fault has struck. Afterwards all nodes run, and no request is under way."""
        if name == "cancel_early":
            return self.interpreter.ask(call | {"cancel_after": 0}), True
        fault = Fault(name, skip, cancel=self.interpreter.cancel)
        if name.startswith("kill"):
            fault.kill = self.victim().kill
        with self.network.during_call(fault):
            answer = self.interpreter.ask(call | {"timeout": SHORT_SECONDS} if name in OUTAGES else call)
        require(within(WAIT_SECONDS, self.network.is_idle), "the nodes answer each request", call)
        if name.startswith("kill"):
            self.nodes.start()
        return answer, fault.has_struck

    def wait_for_writes(self) -> None:
        """A strong read goes through the log, behind the writes that its node has sent on."""
        for node in self.nodes:
            self.cluster.read(node, ["SELECT 1"], "strong")

    def read(self, reads: list[str]) -> list[plain.Result]:
        return self.cluster.read(self.nodes[0], reads)


class UnchangedProgram(Subject):
    """Python's sqlite3 under `quorate run`."""

    def start(self) -> Interpreter:
        link, library = self.nodes.directory / "link.db", self.nodes.programs.parent / "lib/quorate/libquorate-file.so"
        self.cluster.command("file", "link", "shop", link)
        prefix = [str(self.nodes.programs / "quorate"), "run", f"--timeout={self.first.option('timeout', '60')}s", "--"]
        return self.run(prefix, {"file": str(link)}, sanitizer_for(library) | {"QUORATE_ENDPOINT": self.endpoints})

    def read(self, reads: list[str]) -> list[plain.Result]:
        export = self.nodes.directory / "export.db"
        export.unlink(missing_ok=True)
        self.cluster.command("file", "export", "shop", export)
        with contextlib.closing(plain.connect(export)) as connection:
            return list(map(connection.run, reads))


class EmbeddedNode(Subject):
    """The C library, alone or below the Python package. The interpreter takes the place of node 3, so it has no connection to a node that could lose an answer."""

    def start(self) -> Interpreter:
        self.own, config, library = self.nodes[2], self.nodes.directory / "node.conf", self.nodes.programs.parent / "lib/libquorate.so"
        self.own.stop()
        (secret := self.nodes.directory / "secret").touch(mode=0o600)
        secret.write_text(SECRET)
        config.write_text("".join(f"{argument.removeprefix('--')}\n" for argument in [*self.own.arguments, f"secret-file={secret}"]))
        environment = sanitizer_for(library) | self.own.environment | {"PYTHONPATH": str(clients_folder(self.nodes.directory) / "python")}
        interpreter = self.run([], {"library": str(library), "config": str(config)}, environment, self.own.log)
        self.own.child = interpreter.process
        self.own.connection.close()
        self.own.wait_ready()
        return interpreter

    def victim(self) -> Node:
        leader = self.nodes.leader()
        return self.nodes.other(leader) if leader is self.own else leader

    def ask(self, call: Call, name: str = "", skip: int = 0) -> tuple[Answer, bool]:
        if name == "kill_running":
            answer = self.interpreter.ask(call, self.victim().kill)
            self.nodes.start()
        elif name in ("no_majority", "cancel_waiting"):
            others = [node for node in self.nodes if node is not self.own]
            for node in others:
                node.pause()
            answer = self.interpreter.ask(call | {"timeout" if name == "no_majority" else "cancel_after": SHORT_SECONDS})
            for node in others:
                node.resume()
        else:
            return super().ask(call, name, skip)
        return answer, True


def new_subject(nodes: Majority, first: Step, cleanup: contextlib.ExitStack) -> Subject:
    return {"run": UnchangedProgram, "c": EmbeddedNode, "embedded": EmbeddedNode}.get(first.option("driver"), Subject)(nodes, first, cleanup)
