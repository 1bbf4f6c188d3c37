"""Concurrent transactions read lists and append to them, while leaders are paused and killed. The lists show the order of all writes."""

import graphlib
import itertools
import sqlite3
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from kit import scene

sys.path.append(str(Path(__file__).resolve().parents[2] / "clients" / "python"))
import quorate  # noqa: E402

CLIENTS, KEYS, COMMITS = 9, 6, 200  # KEYS are in use at a time; COMMITS between two faults


@dataclass(eq=False)
class Transaction:
    began: int
    ended: int | None = None  # None: its client does not know that it has committed
    is_refused: bool = False
    reads: list = field(default_factory=list)  # key, and the list that it saw
    appends: list = field(default_factory=list)  # key, and the number


def run_one(db, dice, numbers, lowest_key):
    transaction = Transaction(next(numbers))

    def work(db):
        for _ in range(dice.randint(1, 4)):
            key = lowest_key + dice.randrange(KEYS)
            if dice.random() < 0.6:  # Several texts, so that locks do not keep all conflicts away.
                row = db.execute(f"SELECT items, {dice.randrange(3)} FROM list WHERE key = ?", [key]).fetchone()
                transaction.reads.append((key, row[0].split() if row else []))
            else:
                transaction.appends.append((key, number := str(next(numbers))))
                db.execute("INSERT INTO list VALUES (?1, ?2) ON CONFLICT DO UPDATE SET items = items || ' ' || ?2", [key, number])

    try:
        db.transact(work, attempts=1)
        transaction.ended = next(numbers)
    except sqlite3.OperationalError as error:
        transaction.is_refused = not isinstance(error, quorate.OutcomeUnknown)
    return transaction


def dependencies(transactions, lists):
    """What must come before each transaction: the writers of what it read, those that read or wrote before its writes, and all that had ended."""
    writers = {number: each for each in transactions for _, number in each.appends}
    stored = [number for numbers in lists.values() for number in numbers]
    committed = {writers[number] for number in stored} | {each for each in transactions if each.ended}
    assert sorted(stored) == sorted(number for each in committed for _, number in each.appends), "a write is lost or double"
    assert not any(each.is_refused for each in committed), "a transaction that was refused has committed"
    pairs = [(writers[first], writers[second]) for numbers in lists.values() for first, second in itertools.pairwise(numbers)]
    for each in committed:
        for key, seen in each.reads:
            numbers = lists.get(key, [])
            assert seen == numbers[:len(seen)], f"list {key} never was {seen}"
            pairs += [(writers[number], each) for number in seen[-1:]] + [(each, writers[number]) for number in numbers[len(seen):][:1]]
        pairs += [(each.began, each)] + [(each, each.ended)] * bool(each.ended)
    pairs += itertools.pairwise(sorted(moment for each in committed for moment in (each.began, each.ended) if moment))
    graph = graphlib.TopologicalSorter()
    for first, second in pairs:
        if first is not second:
            graph.add(second, first)
    return graph


@scene
def the_dependencies_of_concurrent_transactions_have_no_cycle(nodes):
    nodes.start()
    nodes.leader().execute("CREATE TABLE list (key INTEGER PRIMARY KEY, items TEXT)")
    numbers, transactions, ends = itertools.count(1), [], threading.Event()

    def client(number):
        dice, urls = Random(number), [f"http://{nodes[(number + i) % 3].http}" for i in range(3)]
        db = quorate.connect(urls, timeout=120)
        while not ends.is_set():
            transactions.append(run_one(db, dice, numbers, len(transactions) // 50))

    with ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(client, number) for number in range(CLIENTS)]

        def wait_for_commits():
            goal = sum(bool(each.ended) for each in transactions) + COMMITS
            nodes.wait(lambda: sum(bool(each.ended) for each in transactions) >= goal or any(each.done() for each in clients))

        try:
            for kills in False, True, False, False, True, False:
                wait_for_commits()
                leader = nodes.leader()
                (leader.kill if kills else leader.pause)()
                nodes.leader().execute("DELETE FROM list WHERE key < 0")
                (nodes.start if kills else leader.resume)()
            wait_for_commits()
        finally:
            ends.set()
    for each in clients:
        each.result()

    lists = {key: items.split() for key, items in nodes.leader().query("SELECT key, items FROM list")}
    dependencies(transactions, lists).prepare()  # It raises CycleError.
