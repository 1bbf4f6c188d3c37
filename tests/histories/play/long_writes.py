"""A long write, and clients that read at all nodes meanwhile. The write leaves rows in `journal`. Plain SQLite says how many, and the clients' clock says which read came first."""

from __future__ import annotations

import contextlib
import signal
import sqlite3
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from kit import Node
from kit.connection import Connection
from script import Step

from .embedded import is_embedded, try_reads
from .judge import require
from .majority import brief_status
from .streams import executes
from .world import VERBS, World, verb

LINEARIZABLE = ("linearizable", "transaction")
KINDS = ("none", "linearizable", "none", "transaction", "linearizable", "weak")
COPY_AT = 7  # the read of each node that fetches its whole database
PAUSE_SECONDS = 0.02
STALL_SECONDS = 0.3  # less than an election timeout


@dataclass
class Read:
    node: int
    kind: str
    began: float
    ended: float
    rows: int


def count_in_copy(connection: Connection, sql: str, path: Path) -> int | None:
    if not (answer := connection.ask("GET", "/db/backup?plain")) or answer.status != 200 or not answer.body:
        return None
    path.write_bytes(answer.body)
    with contextlib.closing(sqlite3.connect(path)) as copy:
        return int(copy.execute(sql).fetchone()[0])


def count(node: Node, connection: Connection, kind: str, sql: str) -> int | None:
    """None if the read fails, as it may during an election."""
    if kind == "transaction":
        answer = connection.ask("POST", "/v3/pipeline", {"requests": [*executes(("BEGIN READONLY", sql, "COMMIT")), {"type": "close"}]})
        done = answer.json["results"][1].get("response") if answer and answer.status == 200 else None
        return int(done["result"]["rows"][0][0]["value"]) if done else None
    if is_embedded(node):
        found = try_reads(node, [sql], kind)
        return int(found[0].rows[0][0]) if found and found[0].rows else None
    answer = connection.ask("POST", f"/db/query?level={kind}", [sql])
    results = answer.json.get("results") if answer and answer.status == 200 else None
    return int(results[0]["values"][0][0]) if results and "values" in results[0] else None


def read_until(over: threading.Event, node: Node, sql: str, copy: Path | None) -> list[Read]:
    """After OVER it reads once more in each way, because the followers apply the write last."""
    reads, number, left = [], node.number, len(KINDS)
    with contextlib.closing(node.connect()) as connection:
        while left:
            kind, began = "copy" if copy and number == COPY_AT else KINDS[number % len(KINDS)], time.monotonic()
            rows = count_in_copy(connection, sql, copy) if copy and kind == "copy" else count(node, connection, kind, sql)
            if rows is not None:
                reads.append(Read(node.number, kind, began, time.monotonic(), rows))
            number, left = number + 1, left - over.wait(PAUSE_SECONDS)
    return reads


def stall(over: threading.Event, leader: Node) -> None:
    """Stops the leader for a moment while it applies the write, so that its followers could get ahead."""
    while not over.wait(PAUSE_SECONDS):
        if (status := brief_status(leader)) and status["applied"] < status["commit"] and not over.wait(PAUSE_SECONDS):
            leader.signal(signal.SIGSTOP)
            time.sleep(STALL_SECONDS)
            leader.signal(signal.SIGCONT)
            return


def judge(reads: list[Read], before: int, after: int, acknowledged: float) -> None:
    for read in reads:
        require(read.rows in (before, after), "a long write is done as a whole, or not at all", f"{read}, plain SQLite has {before} and then {after}")
    first = min((read for read in reads if read.rows != before), key=lambda read: read.ended, default=None)
    shown = min(first.ended, acknowledged) if first else acknowledged
    for read in reads:
        require(read.kind not in LINEARIZABLE or read.began < shown or read.rows == after,
                "a linearizable read has what any node has shown", f"{read} after {first or 'the answer of the write'}")


@verb
def long(world: World, step: Step) -> None:
    """Plays the step that follows this word."""
    sql = f"SELECT count(*) FROM journal WHERE what = 'long {step.option('mark')}'"
    if not world.plain.keeper.definition("journal"):
        return
    if step.option("kill"):
        world.nodes.start()
    for node in (nodes := world.nodes.answering()):
        world.cluster.read(node, ["SELECT 1"])
    world.downloads += bool(step.option("copy"))
    write, over, before = Step(step.head.removeprefix("long "), step.lines), threading.Event(), world.plain.keeper.value(sql)
    with ThreadPoolExecutor(len(nodes) + 1) as pool:
        if step.option("stall") and not step.option("kill") and not world.nodes.faulty:
            pool.submit(stall, over, world.nodes.leader())
        readers = [pool.submit(read_until, over, node, sql, world.new_file("copy.db") if step.option("copy") else None) for node in nodes]
        try:
            VERBS[write.verb](world, write)
        finally:
            acknowledged = time.monotonic()
            over.set()
    judge([read for reader in readers for read in reader.result()], before, world.plain.keeper.value(sql), acknowledged)
