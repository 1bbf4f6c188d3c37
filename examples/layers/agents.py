#!/usr/bin/env python3
"""agents.py AGENT TASK PERIOD <STEPS: does a task, a step for each line, from its newest snapshot on, and meters the work."""
import sys
from datetime import datetime, timedelta, timezone

import quorate

agent, task, period = sys.argv[1:]
db = quorate.Client()

token = db.task.claim(task=task, agent=agent, lease="2s", wait="1m")[0]["token"]  # waits for the lease of a dead agent to end
done = max((snapshot["version"] for snapshot in db.task.versions(task=task)), default=0)
for step, line in enumerate(sys.stdin, 1):
    if step > done:
        metrics = {"tokens_in": len(line.split()), "tokens_out": 2, "duration_ms": 5, "api_calls": 1}
        db.usage.record(id=f"{task}/{step}", agent_id=agent, task_id=task, metrics=metrics)  # one id counts once
        db.task.put(task=task, version=step, data={"line": line.strip(), "by": agent}, token=token)
        db.task.extend(task=task, token=token, lease="2s")
db.task.release(task=task, token=token)

db.task.forget(task=task, version=1)
yesterday = datetime.now(timezone.utc) - timedelta(days=1)
print("newest:", db.task.load(task=task))
print("first record:", db.usage.query(agent_id=agent, from_=yesterday, max=1))
print("totals:", db.usage.summary(agent_id=agent, period=period))
