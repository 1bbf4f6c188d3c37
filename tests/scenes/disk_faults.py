"""The faults of a node's disk really happen, and a correct node loses nothing to them."""
import base64
import contextlib
import os
import shutil
import signal
import sqlite3

from kit import Load, scene

SMALL_LOG = "--segment-bytes", "64K", "--compact-bytes", "128K"


def plain_rows(node, sql):
    """What plain SQLite finds in a copy of the files of a node that is down."""
    copy = node.dir.with_name("copy")
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(node.dir, copy)
    with contextlib.closing(sqlite3.connect(copy / "db.sqlite")) as db:
        return db.execute(sql).fetchall()


@scene
def a_power_cut_takes_rows_from_the_database_that_a_kill_leaves_and_the_log_restores_them(nodes):
    nodes.start("--test-faults", "true")
    nodes.leader().execute("CREATE TABLE t (x)")
    nodes.settle()
    for node in nodes:
        node.stop()
    nodes.start()
    nodes.leader().execute("INSERT INTO t VALUES (1)")
    nodes.settle()

    nodes[0].kill()
    nodes.cut_power(nodes[1])

    assert plain_rows(nodes[0], "SELECT x FROM t") == [(1,)]
    assert plain_rows(nodes[1], "SELECT x FROM t") == []
    assert plain_rows(nodes[1], "PRAGMA integrity_check") == [("ok",)]
    nodes.start()
    nodes.settle()
    assert nodes[1].query("SELECT x FROM t", "none") == [[1]]


def survive_power_cuts(nodes, rounds, *options):
    nodes.start("--test-faults", "true", *SMALL_LOG, *options)
    load = Load(nodes, writers=4, value_bytes=8000)
    for number in range(rounds):
        load.wait(written=40 + 13 * number % 50)
        if number % 2:  # so that writes are in progress
            for node in nodes:
                node.fault("slow-disk 30ms")
            load.wait(written=8)
        nodes.cut_power(*nodes)
        nodes.start()
    load.check()


@scene
def all_nodes_lose_power_under_load_and_nothing_acknowledged_is_lost(nodes):
    survive_power_cuts(nodes, 4)
    assert nodes.log_begins() > 1, "no checkpoint was at stake"


@scene
def encrypted_nodes_without_io_uring_lose_power_and_nothing_acknowledged_is_lost(nodes):
    key = nodes.directory / "key"
    key.touch(0o600)
    key.write_bytes(base64.b64encode(os.urandom(32)))
    survive_power_cuts(nodes, 2, "--key-file", str(key), "--io-uring", "false")


@scene
def a_full_disk_costs_the_ballast_and_refuses_writes_until_it_is_healed(nodes):
    nodes.start("--test-faults", "true", "--ballast-bytes", "1M")
    nodes.wait(lambda: all((node.dir / "ballast").exists() and (node.dir / "ballast").stat().st_size >= 1_000_000 for node in nodes))
    nodes.leader().put("app/before", "1")

    for node in nodes:
        node.fault("disk-full")

    nodes.wait(lambda: not any((node.dir / "ballast").exists() for node in nodes))
    nodes.leader().must("PUT", "/v1/kv/app/refused", "2", status=507)
    assert nodes.leader().get("app/before") == "1"
    for node in nodes:
        node.fault("heal")
    nodes.wait(lambda: all((node.dir / "ballast").exists() for node in nodes))
    nodes.wait(lambda: nodes.leader().ask("PUT", "/v1/kv/app/after", "3").status in (200, 201))


@scene
def a_slow_disk_holds_back_a_write_until_it_is_healed(nodes):
    nodes.start_steady("--test-faults", "true", *SMALL_LOG)
    leader, fault = nodes.leader(), "slow-disk 3600s file=/log/ calls=ws"
    for node in nodes:
        node.fault(fault)

    (client := leader.connect()).send("PUT", "/v1/kv/app/key?timeout=50s", "held back")
    nodes.wait(lambda: leader.ask("GET", "/faults").json["faults"] == [{"fault": fault, "hits": 1}])

    assert not client.readable()
    assert not any(b"held back" in segment.read_bytes() for node in nodes for segment in (node.dir / "log").glob("segment-*"))
    for node in nodes:
        node.fault("heal")
    assert client.receive().status == 200
    assert any(b"held back" in segment.read_bytes() for node in nodes for segment in (node.dir / "log").glob("segment-*"))


@scene
def a_disk_error_or_a_kill_in_a_write_ends_the_node_and_loses_nothing(nodes):
    nodes.start("--test-faults", "true")
    load = Load(nodes)
    for fault, status in ("disk-error", 1), ("disk-error file=db.sqlite-wal calls=w skip=3", 1), ("disk-error file=/log/ kill", -signal.SIGKILL):
        load.wait(written=20)
        node = nodes.leader()
        node.connection.ask("POST", "/faults", {"fault": fault})  # it may end before it responds
        assert node.wait_exit() == status
        nodes.start()
    load.check()
    reasons = [line for node in nodes for line in node.output().splitlines() if "fatal error=" in line]
    assert len(reasons) == 2 and all("Input/output error" in line for line in reasons) and any("db.sqlite-wal" in line for line in reasons), reasons
