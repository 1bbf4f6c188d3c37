#!/usr/bin/env python3
"""context.py AGE PERSON <EVENTS: keeps events, hides personal fields after AGE, forgets PERSON now, and replays the events."""
import json
import sys
from datetime import datetime, timezone

import quorate

age, person = sys.argv[1:]
db = quorate.Client()

for table, keep in {"snapshots": "7d", "events": "30d", "replay": "90d", "trail": "365d"}.items():
    db.transaction(f"CREATE TABLE IF NOT EXISTS {table} (id INTEGER PRIMARY KEY, at TEXT, person TEXT, lat REAL, body TEXT)",
                   ("CALL rule.add(?, ?, 'at', 'iso', ?, confirm => 1)", table, table, keep))
changes = [["hash", "person"], ["round", "lat", 1], ["replace", "body", "removed"]]
db.rule.add(name="scrub", source="replay", time="at", unit="iso", after=age, subject="person", changes=changes, confirm=True)

for event in map(json.loads, sys.stdin):
    db.execute("INSERT INTO replay VALUES (NULL, ?, ?, ?, ?)", datetime.now(timezone.utc), event["person"], event["lat"], event)

print("forgotten:", db.forget(person)["rules"])
for row in db.query("SELECT person, lat, body FROM replay ORDER BY id"):
    print(row)
for rule in db.rule.list():
    print("rule:", rule["name"], rule["after"], rule["state"], rule["total_deleted"], rule["total_hidden"])
