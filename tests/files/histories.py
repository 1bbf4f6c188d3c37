"""histories.py FIRST COUNT STEPS: for COUNT seeds, three connections send the same random statements to a file of the cluster and to a local file
in WAL mode. Each answer and each error code must be equal, and so must the export at the end. Only a reader whose
old pages may be gone (docs/use/files.md#old-pages) may get SQLITE_IOERR instead."""

import os
import random
import sqlite3
import subprocess
import sys

KEPT_BYTES = 12 << 20


def statement(r):
    key, table, size = r.randrange(60), r.choice("ab"), r.choice([1, 50, 900, 5000] * 6 + [70000, 70000, 1300000])
    return r.choices(*zip(
        ("BEGIN", 4), ("BEGIN IMMEDIATE", 2), ("BEGIN EXCLUSIVE", 1), ("COMMIT", 12), ("ROLLBACK", 5), ("SAVEPOINT s", 2), ("ROLLBACK TO s", 2), ("RELEASE s", 1),
        (f"REPLACE INTO {table} VALUES ({key}, printf('%.*c', {size}, char({65 + key})))", 20),
        (f"INSERT INTO {table} SELECT k + {key}, v FROM a WHERE length(v) < 9000 LIMIT 8", 3),
        (f"UPDATE {table} SET v = {key} || substr(v, 2) WHERE k % 7 = {key % 7}", 5), (f"DELETE FROM {table} WHERE k > {key}", 3),
        (f"SELECT k, v FROM {table} WHERE k >= {key} ORDER BY k LIMIT 3", 12), (f"SELECT count(*), sum(length(v)), max(v) FROM {table}", 6),
        ("CREATE TABLE b(k INTEGER PRIMARY KEY, v)", 4), ("DROP TABLE b", 1), ("CREATE INDEX i ON a(substr(v, 1, 9))", 1), ("DROP INDEX i", 1),
        ("VACUUM", 1), ("PRAGMA incremental_vacuum(9)", 1), ("PRAGMA integrity_check", 2), ("PRAGMA page_count", 2),
        ("open a cursor", 2), ("go on with the cursor", 5), ("open again", 1),
    ))[0]


class Connection:
    def __init__(self, path, cache):
        self.path, self.cache, self.cursor, self.has_cursor = path, cache, iter(()), False
        self.db = sqlite3.connect(path, timeout=0, isolation_level=None)
        self.db.execute(f"PRAGMA cache_size = {cache}")
        self.db.execute("PRAGMA wal_autocheckpoint = 0")  # So the size of the local WAL shows how much was written.

    def close(self):
        self.cursor = None
        self.db.close()

    def do(self, sql):
        try:
            if sql == "open again":
                self.close()
                return self.__init__(self.path, self.cache)
            if sql == "open a cursor":
                self.cursor = iter(())
                self.cursor = self.db.execute("SELECT k, v FROM a ORDER BY k")
                self.has_cursor = True
                return None
            if sql == "go on with the cursor":
                rows = [next(self.cursor, None) for _ in range(9)]
                self.has_cursor = rows[-1] is not None
                return rows
            return self.db.execute(sql).fetchall(), self.db.in_transaction
        except sqlite3.Error as error:
            return error.sqlite_errorcode & 0xFF, self.db.in_transaction


def play(seed, steps):
    r, name = random.Random(seed), f"history-{seed}"
    subprocess.run(["quorate", "file", "link", "--quiet", name, f"{name}.link"], check=True)
    settings = f"PRAGMA page_size = {r.choice([512, 1024, 4096, 4096, 65536])}; PRAGMA auto_vacuum = {r.randrange(3)}; PRAGMA journal_mode = WAL"
    caches, sides = [r.choice([2, 20, 2000]) for _ in range(3)], []
    for path in (f"{name}.link", f"{name}.local"):
        first = sqlite3.connect(path)
        first.executescript(f"{settings}; CREATE TABLE a(k INTEGER PRIMARY KEY, v)")
        first.close()
        sides.append([Connection(path, cache) for cache in caches])
    who, began = 0, [0, 0, 0]
    for step in range(steps):
        who, sql = r.choice([who, who, who, 0, 1, 2]), statement(r)
        written = os.path.getsize(f"{name}.local-wal")
        if not sides[1][who].db.in_transaction and not sides[1][who].has_cursor:
            began[who] = written
        remote, local = (side[who].do(sql) for side in sides)
        if remote and remote[0] == sqlite3.SQLITE_IOERR and written - began[who] > KEPT_BYTES:
            remote, local = (side[who].do("open again") for side in sides)
        assert remote == local, f"seed {seed}, step {step}, connection {who}: {sql}: {remote!r:.200}, but SQLite answers {local!r:.200}"
    for connection in sides[0] + sides[1]:
        connection.close()
    subprocess.run(["quorate", "file", "export", "--quiet", name, f"{name}.export"], check=True)
    export, local = (sqlite3.connect(f"{name}.{kind}") for kind in ("export", "local"))
    assert list(export.iterdump()) == list(local.iterdump()) and export.execute("PRAGMA integrity_check").fetchall() == [("ok",)], f"seed {seed}"


for number in range(int(sys.argv[2])):
    play(int(sys.argv[1]) + number, int(sys.argv[3]))
