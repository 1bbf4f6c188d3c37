"""All that is known while a history is played, and the table of verbs."""

from __future__ import annotations

import copy
import itertools
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from kit import Answer
from script import Step

from .cluster import Cluster, Request
from .majority import Majority
from .plain import Connection, Plain, Result, Stores

SNAPSHOT = re.compile(r" (?:image_taken|take_failed) ")


@dataclass
class Leader:
    """The facts that decide whether the leader may end a transaction that only reads."""
    content: tuple[int, Stores]  # the data_version of plain SQLite, and the stores
    file_uses: int  # how often a backup or a member has needed its database file


@dataclass
class Transaction:
    term: int  # before its BEGIN was sent
    leader: Leader  # then
    stores: list[Stores]  # the states of the stores since then
    seen: dict[str, int] = field(default_factory=dict)  # what it has counted in each store
    read_only: bool = False
    has_written: bool = False


@dataclass
class Stream:
    """A stream of Hrana, and its connection to plain SQLite."""
    baton: str
    plain: Connection
    transaction: Transaction | None = None
    is_rolled_back: bool = False  # by a statement; it refuses all others until its transaction is ended


@dataclass
class Sent:
    """A request that may come again."""
    request: Request
    answer: Answer
    stream: Stream | None = None
    lines: tuple[str, ...] = ()
    results: list[Result | None] = field(default_factory=list)  # of its lines; None if one was skipped
    term: int = 0
    uncommitted: bool = False  # it has run statements in a transaction of which the log has nothing


@dataclass
class Seen:
    """A statement of a concurrent transaction, its answer, and last_insert_rowid() behind it."""
    sql: str
    result: Result
    rowid: int
    may_leave_gap: bool = True


@dataclass
class Concurrent:
    """A concurrent transaction, on a stream of its own."""
    baton: str
    term: int  # before its BEGIN was sent
    leader: Leader  # then
    is_exclusive: bool  # it began with a plain BEGIN
    is_deferred: bool = False
    has_turn: bool = False  # it is deferred, and others would wait for it
    trail: list[Seen] = field(default_factory=list)
    states: list[Plain] = field(default_factory=list)  # what was committed at each of its requests
    version: int = -1  # of the last one
    others: list[list[Seen]] = field(default_factory=list)  # the trails that have committed since its first request
    has_company: bool = False  # another one was open beside it
    sent: list[Sent] = field(default_factory=list)

    @property
    def has_inserted(self) -> bool:
        return any(seen.sql.startswith(("INSERT", "REPLACE")) for seen in self.trail)


@dataclass
class Moment:
    plain: Plain
    place: str  # the folder with the backups of its history
    history: int
    history_id: str
    index: int
    time: float


@dataclass
class Copy:
    """What a reader of changes has."""
    position: int = 0
    rows: dict[str, dict[str, Any]] = field(default_factory=dict)


class World:
    def __init__(self, nodes: Majority, first: Step) -> None:
        self.nodes, self.cluster = nodes, Cluster(nodes, first)
        self.numbers = itertools.count(1)
        self.plain = Plain(self.new_file("plain.db"), self.cluster.foreign_keys)
        self.streams: dict[str, Stream] = {}
        self.concurrent: dict[str, Concurrent] = {}
        self.sent: list[Sent] = []
        self.copies: dict[str, Copy] = {}
        self.moments: dict[str, Moment] = {}
        self.history = 0  # how often the cluster was restored or lost
        self.was_lost = False  # whether a history has begun empty
        self.place = ""  # where this history has its backups, once that is known
        self.term = self.cluster.term()  # after the last step
        self.downloads = 0  # steps that have fetched the whole database, which takes no snapshot
        self.leader = self.leader_now()  # after the last step
        self.wrong_times: set[int] = set()  # the histories that may have had a leader with a wrong clock
        self.handover_terms: set[tuple[int, int]] = set()  # (history, term) in which the leader may have tried to hand over to a faulty node
        self.log_judged = {node: 0 for node in nodes}  # characters of each node's log

    def may_have_lost_transactions(self, term: int) -> bool:
        """True if the leader of TERM has changed, or had a reason to begin a handover that failed."""
        return term != self.cluster.term() or (self.history, term) in self.handover_terms

    def leader_now(self) -> Leader:
        content = self.plain.keeper.value("PRAGMA data_version"), copy.deepcopy(self.plain.stores)
        return Leader(content, self.downloads + len(SNAPSHOT.findall(self.nodes.leader().output())))

    def may_have_ended_readers(self, then: Leader) -> bool:
        """True if tables have changed since THEN, and the leader's file was needed (docs/reference/sql.md#transactions)."""
        is_taking, now = "taking" in self.nodes.leader().status(), self.leader_now()
        return now.content != then.content and (is_taking or now.file_uses > then.file_uses)

    def new_file(self, name: str) -> Path:
        return self.cluster.directory / f"{next(self.numbers)}-{name}"

    def keyed(self, method: str, target: str, body: Any = None) -> Request:
        return Request(method, target, body, {"Idempotency-Key": f"key-{next(self.numbers)}"})

    def write(self, step: Step, method: str, target: str, body: Any = None) -> Answer:
        """Sends a write with an idempotency key, and keeps it for `repeat`."""
        request = self.keyed(method, target, body)
        answer = self.cluster.deliver(request, step)
        self.sent.append(Sent(request, answer))
        return answer

    def begin_history(self, plain: Plain) -> None:
        for stream in self.streams.values():
            stream.plain.close()
        self.plain, self.streams, self.concurrent, self.sent, self.place = plain, {}, {}, [], ""
        self.history += 1
        self.term = self.cluster.term()
        if any(self.cluster.clocks.values()):
            self.wrong_times.add(self.history)


Verb = Callable[[World, Step], None]
VERBS: dict[str, Verb] = {}


def verb(function: Verb) -> Verb:
    """A step whose precondition does not hold does nothing. So what is left of a history after shrinking can still be played."""
    VERBS[function.__name__.rstrip("_")] = function
    return function
