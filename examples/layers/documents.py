#!/usr/bin/env python3
"""documents.py CONDITION <USERS: stores models as JSON documents, with ids from their content, and finds some by SQL."""
import json
import sys
from dataclasses import asdict, dataclass, field

import quorate


@dataclass
class User:
    name: str
    age: int
    tags: list[str] = field(default_factory=list)


db = quorate.Client()
db.transaction("CREATE TABLE IF NOT EXISTS users (id TEXT PRIMARY KEY, doc TEXT NOT NULL, age INTEGER AS (doc ->> 'age'))",
               "CREATE INDEX IF NOT EXISTS users_by_age ON users (age)")
for line in sys.stdin:
    user = User(**json.loads(line))
    db.execute("INSERT OR REPLACE INTO users VALUES (content_id(:name), :doc)", name=user.name, doc=asdict(user))

for row in db.query(f"SELECT doc FROM users WHERE {sys.argv[1]} ORDER BY age"):
    print(User(**json.loads(row["doc"])))
