#!/usr/bin/env python3
"""Agents that share the jobs of a queue and go on with the work of an agent that died.

agents.py put COUNT   adds jobs
agents.py work NAME   works until no job is left

QUORATE_ENDPOINT has the HTTP addresses of the nodes, separated by commas.
"""

from __future__ import annotations

import json
import os
import sys
import time

try:
    import quorate
except ImportError:  # not installed: take it from this checkout
    sys.path.append(os.path.join(os.path.dirname(__file__), "../../clients/python"))
    import quorate

NODES = os.environ.get("QUORATE_ENDPOINT", "http://127.0.0.1:4001,http://127.0.0.1:4002,http://127.0.0.1:4003")
QUEUE = "reports"
STEPS = 5
LEASE = "3s"  # Another agent gets the job of a dead one after this time. A step must be shorter.


def work_on(db: quorate.Connection, job: quorate.Row, agent: str) -> None:
    task = f"report {job['id']}"
    claim = db.execute("CALL task.claim(?, ?, ?)", (task, agent, LEASE)).fetchone()
    steps: list[str] = json.loads(claim["data"] or "[]")
    while len(steps) < STEPS:
        time.sleep(0.25)  # the work of one step
        steps.append(agent)
        db.batch([
            ("CALL task.save(?, ?, ?, ?)", (task, claim["token"], json.dumps(steps), LEASE)),
            ("CALL queue.extend(?, ?, ?)", (job["id"], job["lease"], LEASE)),
        ])
        print(f"{agent}: {job['body']}, step {len(steps)}", flush=True)
    db.batch([
        ("INSERT INTO reports (name, steps) VALUES (?, ?)", (job["body"], " ".join(steps))),
        ("CALL task.release(?, ?)", (task, claim["token"])),
        ("CALL queue.ack(?, ?)", (job["id"], job["lease"])),
    ])


def work(db: quorate.Connection, agent: str) -> None:
    while True:
        if job := db.execute("CALL queue.take(?, visible => ?)", (QUEUE, LEASE)).fetchone():
            try:
                work_on(db, job, agent)
            except quorate.DatabaseError as reason:  # the job returns to the queue when its lease ends
                print(f"{agent}: stops {job['body']}: {reason}", flush=True)
            continue
        left = db.execute("CALL queue.stats(?)", (QUEUE,)).fetchone()
        if left["ready"] + left["running"] == 0:
            return
        time.sleep(0.25)


def connect() -> quorate.Connection:
    db = quorate.connect(NODES, timeout=60, isolation_level=None)
    db.row_factory = quorate.Row
    return db


def main() -> int:
    match sys.argv[1:]:
        case ["put", count]:
            db = connect()
            db.execute("CREATE TABLE IF NOT EXISTS reports (name TEXT, steps TEXT)")
            db.batch(("CALL queue.put(?, ?)", (QUEUE, f"report {n + 1}")) for n in range(int(count)))
        case ["work", agent]:
            work(connect(), agent)
        case _:
            print(__doc__, file=sys.stderr)
            return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
