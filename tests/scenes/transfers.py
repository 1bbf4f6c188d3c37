"""Concurrent transactions while leaders die and checkpoints run."""

import sqlite3
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

from kit import scene

sys.path.append(str(Path(__file__).resolve().parents[2] / "clients" / "python"))
import quorate  # noqa: E402


@scene
def transfers_and_readers_agree_while_snapshots_are_taken_and_the_leader_is_killed(nodes):
    nodes.start("--transactions", "concurrent")
    nodes.leader().execute("CREATE TABLE account (id INTEGER PRIMARY KEY, balance)", "CREATE TABLE journal (id INTEGER PRIMARY KEY, source, target)",
                           "INSERT INTO account SELECT value, 100 FROM json_each('[0, 1, 2, 3]')")
    ends, ids = threading.Event(), []

    def transfer(db, source, target):
        for account, amount in (source, -1), (target, 1):
            balance, = db.execute("SELECT balance FROM account WHERE id = ?", [account]).fetchone()
            db.execute("UPDATE account SET balance = ? WHERE id = ?", [balance + amount, account])
        return db.execute("INSERT INTO journal (source, target) VALUES (?, ?)", [source, target]).lastrowid

    def total(db):
        return sum(db.execute("SELECT balance FROM account WHERE id = ?", [account]).fetchone()[0] for account in range(4))

    def work(seed):
        db, dice = quorate.connect([f"http://{node.http}" for node in nodes], timeout=120), Random(seed)
        while not ends.is_set():
            try:
                assert db.transact(total, attempts=1) == 400
                pair = dice.sample(range(4), 2)
                ids.append(db.transact(lambda db, pair=pair: transfer(db, *pair), attempts=100))
            except sqlite3.OperationalError as error:
                assert error.sqlite_errorname == "SQLITE_ABORT", error

    with ThreadPoolExecutor(6) as pool:
        workers = [pool.submit(work, seed) for seed in range(6)]

        def wait_for_transfers():
            goal = len(ids) + 40
            nodes.wait(lambda: len(ids) >= goal or any(worker.done() for worker in workers))

        try:
            wait_for_transfers()
            nodes.leader().insist("GET", "/db/backup")
            wait_for_transfers()
            nodes.leader().kill()
            wait_for_transfers()
        finally:
            ends.set()
    for worker in workers:
        worker.result()
    nodes.start()
    for node in nodes:
        assert node.query("SELECT id FROM journal ORDER BY id") == [[each] for each in sorted(ids)]
        assert node.query("SELECT sum(balance = 100 + (SELECT sum(target = a.id) - sum(source = a.id) FROM journal)) FROM account a") == [[4]]
