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
                   ("CALL rule.add(?, ?, 'at', 'iso', ?)", table, table, keep), ("CALL rule.confirm(?)", table))
changes = [["hash", "person"], ["round", "lat", 1], ["replace", "body", "removed"]]
db.transaction(("CALL rule.add('scrub', 'replay', 'at', 'iso', ?, 'person', ?)", age, changes), "CALL rule.confirm('scrub')")

for event in map(json.loads, sys.stdin):
    db.execute("INSERT INTO replay VALUES (NULL, ?, ?, ?, ?)", datetime.now(timezone.utc), event["person"], event["lat"], event)

print("forgotten:", db.forget(person)["rules"])
for row in db.query("SELECT person, lat, body FROM replay ORDER BY id"):
    print(row)
print("rules:", [(rule["name"], rule["after"], rule["ran_at"]) for rule in db.rule.list()])
print([line for line in db.request("GET", "/metrics").decode().splitlines() if line.startswith("quorate_job")])
