"""Plays a script on three nodes, and checks each round: the nodes stay up, have the same rows, and have about the same costs."""

from __future__ import annotations

import contextlib
import shutil
import sqlite3
import tempfile
import time
import traceback
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from kit import Node, Nodes
from script import Step
from search import Failure, Verdict, add_figures
from workloads import SCHEMA, Ledger, send

CPU_RATIO_MAX = 1.5
EXTRA_MIB_MAX = 64
LEADER_SECONDS_MIN = 1.0  # of CPU time in a round: a start and a clock tick then cost about 1 % each
CATCH_UP_SECONDS = 300
ATTEMPTS = 3
STEADY = "--election-timeout=1m"


class Violation(Exception):
    """The arguments are the broken promise and the details."""


class Incomparable(Exception):
    """The nodes did not apply the same entries in the same roles."""


class Cost(NamedTuple):
    seconds: float
    mib: int

    @staticmethod
    def of(node: Node, since: float = 0) -> Cost:
        return Cost(node.cpu_seconds() - since, node.peak_memory() >> 20)

    def __str__(self) -> str:
        return f"{self.seconds:.2f} s and {self.mib} MiB"


def read_tables(node: Node) -> dict[str, list[Any]]:
    """Plain SQLite reads a copy of the database of a node that is down."""
    with tempfile.TemporaryDirectory() as copy:
        for path in node.dir.glob("db.sqlite*"):
            shutil.copy(path, copy)
        with contextlib.closing(sqlite3.connect(f"{copy}/db.sqlite")) as db:
            names = db.execute("SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'quorate_*'").fetchall()
            return {name: db.execute(f"SELECT * FROM {name}").fetchall() for (name,) in names}


class Cluster:
    """Between two rounds, all nodes are down."""

    def __init__(self, nodes: Nodes, step: Step) -> None:
        self.nodes, self.ledger = nodes, Ledger()
        self.figures: Counter[str] = Counter()
        nodes.configure(STEADY, "--log-keep-bytes=0")  # a returning follower gets entries, not a snapshot
        for node, mib in zip(nodes, step.option("mib").split(",")):
            node.memory_max = int(mib) << 20
        self.candidate = nodes[0]  # no node has a longer log
        self.start(list(nodes))
        nodes.leader().execute(*SCHEMA)
        self.kill()

    # ---- processes

    def start(self, nodes: list[Node]) -> None:
        """Only the candidate has a short election timeout, and only until it has won: a busy machine causes no election."""
        self.candidate.arguments.remove(STEADY)
        for node in nodes:
            node.start()
        self.candidate.arguments.append(STEADY)
        for node in nodes:
            node.wait_ready()
        self.candidate.stop()  # it transfers leadership
        self.candidate.start()
        for node in nodes:
            node.wait_ready()

    def kill(self) -> None:
        """Kills the nodes that run, once they have applied the log."""
        self.candidate, running = self.nodes.leader(), self.nodes.answering()
        self.catch_up(self.candidate, running)
        for node in sorted(running, key=lambda node: node is self.candidate):
            node.kill()

    def catch_up(self, leader: Node, followers: list[Node]) -> None:
        """Waits until they have applied the leader's log. It polls seldom, because a status costs CPU time."""
        last, end = leader.status()["log"]["last"], time.monotonic() + CATCH_UP_SECONDS
        for node in followers:
            while (applied := node.try_status().get("applied", 0)) < last:
                self.nodes.check_alive()
                if time.monotonic() > end:
                    raise Violation("followers catch up", f"{node} has applied {applied} of {last} entries after {CATCH_UP_SECONDS} s")
                time.sleep(0.1)

    # ---- a round

    def play(self, step: Step) -> None:
        for attempt in range(1, ATTEMPTS + 1):
            try:
                costs = self.measure(step)
            except Incomparable as why:
                self.figures[f"rounds repeated because {why}"] += 1
                assert attempt < ATTEMPTS, f"no comparison in {ATTEMPTS} attempts, because {why}"
                self.nodes.start()
                self.kill()
            else:
                self.nodes.settle()
                self.kill()
                self.check_rows()
                return self.compare(costs)

    def measure(self, step: Step) -> dict[str, Cost]:
        """Returns the costs by role. All processes are new, so that no earlier round adds to a peak."""
        leader = self.nodes[int(step.option("leader")) - 1]
        down = [node for node in self.nodes if str(node.number) == step.option("down")]
        followers = [node for node in self.nodes if node is not leader and node not in down]
        self.start(list(self.nodes))
        self.nodes.lead(leader)
        self.nodes.settle()
        for node in down:
            node.kill()
        if "restart" in step.words:
            self.kill()
            self.start([leader, *followers])
            self.nodes.lead(leader)
        with self.same_roles(leader):
            began = {node: node.cpu_seconds() for node in (leader, *followers)}
            workloads = [Step(line) for line in step.lines]
            while leader.cpu_seconds() < began[leader] + LEADER_SECONDS_MIN:
                for batch in [workloads] if "together" in step.words else [[workload] for workload in workloads]:
                    add_figures(self.figures, send(leader, batch, self.ledger))
            self.catch_up(leader, followers)
            costs = {"leader": Cost.of(leader, began[leader])} | {f"follower {node.number}": Cost.of(node, began[node]) for node in followers}
            for node in down:
                node.start()
                self.catch_up(leader, [node])
                costs[f"returning follower {node.number}"] = Cost.of(node)
        return costs

    @contextlib.contextmanager
    def same_roles(self, leader: Node) -> Iterator[None]:
        """Raises Incomparable after a change of leader, which also excuses failed requests, or after a snapshot."""
        def snapshots() -> int:
            return sum(node.output().count(" ship_started ") for node in self.nodes)

        term, shipped = leader.status()["term"], snapshots()
        try:
            yield
        except AssertionError:
            if leader.status()["term"] == term:
                raise
        if leader.status()["term"] != term:
            raise Incomparable("the leader changed")
        if snapshots() != shipped:
            raise Incomparable("a follower got a snapshot")

    # ---- the oracle

    def check_rows(self) -> None:
        tables, *others = map(read_tables, self.nodes)
        if different := {name for other in others for name in {*tables, *other} if tables.get(name) != other.get(name)}:
            raise Violation("the nodes have the same rows", f"they differ in {sorted(different)}")
        if lost := self.ledger.acknowledged - {number for number, _ in tables["receipts"]}:
            raise Violation("acknowledged writes stay", f"the receipts {sorted(lost)} are missing")

    def compare(self, costs: dict[str, Cost]) -> None:
        text = ", ".join(f"{role}: {cost}" for role, cost in costs.items())
        print("   ", text, flush=True)
        leader = costs.pop("leader")
        for role, cost in costs.items():
            role = role.rpartition(" ")[0]
            add_figures(self.figures, {f"% of the leader's CPU time for a {role} at most": round(100 * cost.seconds / leader.seconds),
                                       f"MiB above the leader's peak for a {role} at most": cost.mib - leader.mib})
            if cost.seconds > CPU_RATIO_MAX * leader.seconds:
                raise Violation(f"a follower needs at most {CPU_RATIO_MAX} times the leader's CPU time", text)
            if cost.mib > leader.mib + EXTRA_MIB_MAX:
                raise Violation(f"a follower needs at most {EXTRA_MIB_MAX} MiB more than the leader", text)


def play(steps: list[Step], programs: Path, directory: Path) -> Verdict:
    nodes, begun = Nodes(programs, directory), 1
    try:
        cluster = Cluster(nodes, steps[0])
        for begun, step in enumerate(steps[1:], 2):
            cluster.play(step)
        return cluster.figures
    except Violation as violation:
        return Failure(begun, violation.args[0], "expected that " + ": ".join(violation.args))
    except AssertionError as error:
        exits = [f"{node} has exited with status {node.wait_exit()}: {node.output().splitlines()[-1]}" for node in nodes if node.up and not node.runs]
        return Failure(begun, "no node exits", "\n".join(exits)) if exits else Failure(begun, "the round completes", str(error) or traceback.format_exc())
    finally:
        for node in nodes:
            node.kill(checked=False)
