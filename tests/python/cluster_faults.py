"""python -m pytest -p quorate.pytest_plugin cluster_faults.py: the fixture quorate_cluster, as the author of a service uses it."""

import json
import os
import select
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

import pytest

import quorate
from quorate.testing import Cluster


@pytest.fixture
def db(quorate_cluster):
    with quorate.Client(quorate_cluster.urls, timeout=60) as client:
        client.execute("CREATE TABLE t (x)")
        client.execute("INSERT INTO t VALUES (1)")
        yield client


def values(client):
    return [row["x"] for row in client.query("SELECT x FROM t ORDER BY x")]


def get(url):
    with urllib.request.urlopen(url) as response:
        return json.load(response)


def test_the_leader_is_killed(quorate_cluster, db):
    old = quorate_cluster.leader()
    quorate_cluster.kill(old)
    db.execute("INSERT INTO t VALUES (2)")
    assert quorate_cluster.leader() != old and values(db) == [1, 2]


def test_the_leader_is_cut_off(quorate_cluster, db):
    old = quorate_cluster.leader()
    quorate_cluster.cut(old)
    quorate.Client(quorate_cluster.url(quorate_cluster.leader())).execute("INSERT INTO t VALUES (2)")
    assert get(quorate_cluster.url(old) + "/db/query?level=none&q=SELECT+x+FROM+t")["results"][0]["values"] == [[1]]
    quorate_cluster.heal()
    assert values(quorate.Client(quorate_cluster.url(old), timeout=60)) == [1, 2]


def test_a_response_is_lost(quorate_cluster, db):
    quorate_cluster.fault(1, "lose-response")
    with pytest.raises(ConnectionError):
        urllib.request.urlopen(urllib.request.Request(quorate_cluster.url(1) + "/db/execute", b'["INSERT INTO t VALUES (2)"]', {"Content-Type": "application/json"}))
    assert values(db) == [1, 2]


@pytest.mark.quorate(nodes=1)  # of three, the leader may hand over before the other disks are full
def test_a_full_disk_refuses_the_next_write(quorate_cluster, db):
    quorate_cluster.fault("all", "disk-full")
    with pytest.raises(quorate.Error) as refused:
        quorate.Client(quorate_cluster.urls, timeout=2).execute("INSERT INTO t VALUES (2)")
    assert refused.value.reason == "no_space"
    assert values(db) == [1]


def test_a_disk_is_lost(quorate_cluster, db):
    (quorate_cluster.directory / "node2/mine").touch()
    quorate_cluster.wipe(2)
    quorate_cluster.kill(1)
    assert values(quorate.Client(quorate_cluster.url(2), timeout=60)) == [1]
    assert not (quorate_cluster.directory / "node2/mine").exists()


def test_all_nodes_lose_power(quorate_cluster, db):
    quorate_cluster.power_cut("all")
    quorate_cluster.restart("all")
    assert values(db) == [1]
    # A node can lose power before its log has the line.
    assert any('fault="power-cut"' in (quorate_cluster.directory / f"node{n}.log").read_text() for n in (1, 2, 3))


@pytest.mark.quorate("--foreign-keys", nodes=1, exec="quorated --config {config} | cat")
def test_the_mark_chooses_the_cluster_and_a_failed_call_raises(quorate_cluster):
    assert quorate.connect(*quorate_cluster.urls).execute("PRAGMA foreign_keys").fetchall() == [(1,)]
    with pytest.raises(RuntimeError, match="there is no node 2"):
        quorate_cluster.kill(2)


def test_a_program_that_fails_raises_with_the_end_of_its_log():
    with pytest.raises(RuntimeError, match="(?s)the cause.*status=3.*the last line"):
        Cluster(nodes=1, exec="echo the cause; echo the last line; exit 3 # {config}")


def test_a_killed_test_leaves_no_process_and_no_file_though_its_forked_child_lives():
    script = """if True:
        import os, sys, quorate.testing
        cluster = quorate.testing.Cluster(nodes=1, beside="setsid sleep 600 & echo $! >beside.pid")
        if os.fork():
            print(cluster.directory, flush=True)
        sys.stdin.read()"""
    with subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as test:
        directory = Path(test.stdout.readline().strip())
        processes = [os.pidfd_open(int(file.read_text())) for file in (directory / "node1.pid", Path("beside.pid"))]

        test.kill()

        deadline = time.monotonic() + 60
        while directory.exists():
            assert time.monotonic() < deadline
            time.sleep(0.01)
        assert select.select(processes, [], [], 0)[0] == processes
