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
from typing import Any

try:
    import quorate
except ImportError:  # not installed: take it from this checkout
    sys.path.append(os.path.join(os.path.dirname(__file__), "../../clients/python"))
    import quorate

NODES = os.environ.get("QUORATE_ENDPOINT", "http://127.0.0.1:4001,http://127.0.0.1:4002,http://127.0.0.1:4003")
QUEUE = "reports"
STEPS = 5
LEASE = "3s"  # Another agent gets the job of a dead one after this time. A step must be shorter.


def work_on(db: quorate.Client, job: dict[str, Any], agent: str) -> None:
    task = f"report {job['id']}"
    claim, = db.task.claim(task=task, agent=agent, lease=LEASE)
    steps: list[str] = json.loads(claim["data"] or "[]")
    while len(steps) < STEPS:
        time.sleep(0.25)  # the work of one step
        steps.append(agent)
        db.transaction(("CALL task.save(?, ?, ?, ?)", task, claim["token"], steps, LEASE),
                       ("CALL queue.extend(?, ?, ?)", job["id"], job["lease"], LEASE))
        print(f"{agent}: {job['body']}, step {len(steps)}", flush=True)
    db.transaction(("INSERT INTO reports (name, steps) VALUES (?, ?)", job["body"], " ".join(steps)),
                   ("CALL task.release(?, ?)", task, claim["token"]),
                   ("CALL queue.ack(?, ?)", job["id"], job["lease"]))


def work(db: quorate.Client, agent: str) -> None:
    while any(left["ready"] or left["running"] for left in db.queue.stats(queue=QUEUE)):
        for job in db.queue.take(queue=QUEUE, visible=LEASE, wait="250ms"):
            try:
                work_on(db, job, agent)
            except quorate.Error as reason:  # the job returns to the queue when its lease ends
                print(f"{agent}: stops {job['body']}: {reason}", flush=True)


def main() -> None:
    match sys.argv[1:]:
        case ["put", count] if count.isdecimal():
            jobs = [("CALL queue.put(?, ?)", QUEUE, f"report {n + 1}") for n in range(int(count))]
            quorate.Client(NODES, timeout=60).transaction("CREATE TABLE IF NOT EXISTS reports (name TEXT, steps TEXT)", *jobs)
        case ["work", agent]:
            work(quorate.Client(NODES, timeout=60), agent)
        case _:
            print(__doc__, file=sys.stderr)
            sys.exit(2)


if __name__ == "__main__":
    try:
        main()
    except quorate.Error as reason:
        sys.exit(f"agents.py: {reason}")
