"""Transactions with more rows than one entry of the log can take."""

import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from kit import scene

sys.path.append(str(Path(__file__).resolve().parents[2] / "clients" / "python"))
import quorate  # noqa: E402

ROWS = 120_000
ALL = [[ROWS, ROWS * (ROWS - 1) // 2]]


def load(nodes, *options):
    nodes.start_steady("--segment-bytes=1M", "--transaction-turn=1h", *options)
    db = quorate.connect([f"http://{node.http}" for node in nodes], timeout=120, check_same_thread=False)
    db.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)")
    return db, lambda: db.executemany("INSERT INTO t VALUES (?, ?)", ((i, f"the row {i}") for i in range(ROWS)))


def stored(nodes):
    nodes.settle()
    return nodes.leader().query("SELECT count(*), sum(id) FROM t WHERE name = 'the row ' || id")


@scene
def a_concurrent_transaction_commits_its_rows_in_parts(nodes):
    db, insert = load(nodes, "--transactions=concurrent")
    assert insert().rowcount == ROWS
    db.commit()
    assert stored(nodes) == ALL


@scene
def rows_are_stored_once_if_the_leader_dies_among_the_parts(nodes):
    db, insert = load(nodes)
    insert()
    leader = nodes.leader()
    last = leader.status()["log"]["last"]
    with ThreadPoolExecutor() as pool:
        committed = pool.submit(db.commit)
        leader.status(lambda status: status["log"]["last"] > last)
        leader.kill()
        nodes.start()
        committed.result()
    assert stored(nodes) == ALL


@scene
def a_load_above_the_limit_names_it_and_stores_nothing(nodes):
    db, insert = load(nodes, "--transaction-bytes=2M")
    try:
        insert()
    except quorate.OperationalError as error:
        assert "transaction-bytes" in str(error)
    db.rollback()
    assert stored(nodes) == [[0, None]]


@scene
def the_text_of_a_statement_is_logged_once_for_all_its_rows(nodes):
    db, _ = load(nodes, "--transaction-bytes=100K")
    for i in range(300):
        db.execute(f"INSERT INTO t VALUES (?, 'the row ' || ?) /* {'long ' * 1000} */", (i, i))
    db.commit()
    assert stored(nodes) == [[300, 300 * 299 // 2]]
