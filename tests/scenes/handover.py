"""A planned change of the leader fails no transaction."""

import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from kit import scene

sys.path.append(str(Path(__file__).resolve().parents[2] / "clients" / "python"))
import quorate  # noqa: E402


def begin_unrepeatable(nodes):
    """The driver cannot run this transaction again, because the answer would differ."""
    nodes.start_steady("--transaction-turn=1h", "--transaction-timeout=1h")
    leader = nodes.leader()
    leader.execute("CREATE TABLE t (x)")
    db = connect(nodes)
    db.execute("INSERT INTO t VALUES (random()) RETURNING x")
    return leader, db


def connect(nodes):
    return quorate.connect([f"http://{node.http}" for node in nodes], check_same_thread=False)


def write(db):
    with db:
        db.execute("INSERT INTO t VALUES (random()) RETURNING x")


def commits_during(nodes, leader, db):
    """The open transaction ends at the old leader, and one that comes later is done, too."""
    later = connect(nodes)
    with ThreadPoolExecutor() as pool:
        nodes.wait(lambda: leader.said("handover_waiting"))
        written = pool.submit(write, later)
        db.commit()
        written.result()


@scene
def a_leader_that_stops_waits_for_the_open_transaction(nodes):
    leader, db = begin_unrepeatable(nodes)
    leader.signal(signal.SIGTERM)
    commits_during(nodes, leader, db)
    assert leader.wait_exit() == 0
    assert nodes.leader().query("SELECT count(*) FROM t") == [[2]]


@scene
def a_transfer_waits_for_the_open_transaction(nodes):
    leader, db = begin_unrepeatable(nodes)
    leader.expect(202, "POST", "/v1/cluster/transfer", {"to": nodes.other(leader).number})
    commits_during(nodes, leader, db)
    nodes.wait(lambda: nodes.leader() is not leader)
    assert nodes.leader().query("SELECT count(*) FROM t") == [[2]]


@scene
def a_transaction_that_does_not_end_does_not_keep_the_leader_from_stopping(nodes):
    leader, db = begin_unrepeatable(nodes)
    leader.stop()
    try:
        db.commit()
    except quorate.OperationalError as error:
        assert error.sqlite_errorname == "SQLITE_ABORT"
    assert nodes.leader().query("SELECT count(*) FROM t") == [[0]]


@scene
def a_transaction_that_does_not_end_does_not_prevent_a_transfer(nodes):
    leader, db = begin_unrepeatable(nodes)
    nodes.lead(nodes.other(leader))
    db.rollback()
    assert nodes.leader() is not leader
