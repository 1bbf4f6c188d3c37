"""The faults of links and clients (docs/reference/faults.md), judged by what clients and other nodes see."""

import base64
import json
import time

from kit import Stream, outcomes, scene, within

FAULTS = "--test-faults"


def in_force(node):
    return {line["fault"]: line["hits"] for line in node.expect(200, "GET", "/faults").json["faults"]}


def has(node, key):
    return node.ask("GET", f"/v1/kv/t/{key}?level=none").status == 200


def last_index(node):
    return node.status()["log"]["last"]


def steady(nodes):
    """The leader, and the two followers."""
    nodes.start_steady(FAULTS)
    leader = nodes.leader()
    nodes.wait(lambda: all(member["reachable"] for member in nodes.members().values()))
    leader.execute("CREATE TABLE t (x)")
    nodes.settle()
    return leader, *(node for node in nodes if node is not leader)


@scene
def a_leader_that_is_cut_off_is_replaced_and_catches_up_after_heal(nodes):
    nodes.start(FAULTS, "--election-timeout=500ms")
    old = nodes.leader()

    old.fault("cut")
    other = nodes.other(old)
    other.status(lambda status: status["ready"] and status["leader"] != old.number)
    other.put("t/k", "v")
    other.put("t/later", "v")
    assert not has(old, "k")
    assert in_force(old)["cut"] > 0

    old.fault("heal")
    nodes.wait(lambda: has(old, "k"))
    assert in_force(old) == {}
    assert old.said('fault_injected fault="cut"')


@scene
def a_cut_holds_for_new_connections_and_is_no_refusal(nodes):
    leader, follower, _ = steady(nodes)
    leader.fault(f"cut {follower.number}")
    follower.kill()

    follower.start()
    leader.put("t/k", "v")

    handshake_seconds = 5
    assert not within(handshake_seconds + 1, lambda: any(node.said("peer_refused") for node in nodes))
    assert not has(follower, "k")
    assert not nodes.members()[follower.number]["reachable"]
    leader.fault(f"heal {follower.number}")
    nodes.wait(lambda: has(follower, "k"))


@scene
def a_one_way_cut_spares_the_other_direction_and_heal_delivers_what_it_held(nodes):
    leader, deaf, mute = steady(nodes)
    before = last_index(leader)
    deaf.fault(f"cut-from {leader.number}")
    mute.fault("cut-to")

    writer = deaf.connect()
    writer.send("PUT", "/v1/kv/t/k", "v")
    nodes.wait(lambda: last_index(mute) > before)
    assert last_index(deaf) == before
    assert not has(leader, "k")

    mute.fault(f"heal {leader.number}")
    nodes.wait(lambda: has(leader, "k"))
    assert list(in_force(mute)) == ["cut-to", f"heal {leader.number}"]
    deaf.fault("heal")
    writer.receive()
    nodes.wait(lambda: has(deaf, "k"))


@scene
def a_connection_that_has_lost_bytes_in_a_cut_does_not_continue(nodes):
    leader, follower, _ = steady(nodes)
    downs = leader.output().count(f"peer_down id={follower.number}")
    follower.fault("cut-from")

    leader.execute("INSERT INTO t VALUES ('" + "x" * 6_000_000 + "')")
    nodes.wait(lambda: in_force(follower)["cut-from"] > 6_000_000 / 65536)  # a hit has at most 64 KiB
    follower.fault("heal")

    nodes.wait(lambda: leader.output().count(f"peer_down id={follower.number}") > downs)
    nodes.settle()
    assert not follower.said("peer_refused")


@scene
def a_delay_slows_each_write(nodes):
    leader, *_ = steady(nodes)
    leader.fault("delay 200ms")

    for _ in range(2):
        began = time.monotonic()
        leader.put("t/k", "v")
        assert time.monotonic() - began >= 0.2

    leader.fault("delay 1h")
    writer = leader.connect()
    writer.send("PUT", "/v1/kv/t/late", "v")
    nodes.wait(lambda: in_force(leader)["delay 3600s"] > 0)
    leader.fault("heal")
    assert writer.receive().status == 200


@scene
def a_lost_write_closes_the_connection_and_only_writes_of_own_clients_count(nodes):
    leader, follower, other = steady(nodes)

    for fault, rows in ("lose-request", 0), ("lose-response", 1):
        follower.fault(fault)
        follower.expect(200, "POST", "/db/execute?dry_run", ["INSERT INTO t VALUES (1)"])
        follower.expect(200, "POST", "/db/request", ["SELECT 1"])
        assert follower.connect().ask("POST", "/db/execute", ["INSERT INTO t VALUES (1)"]) is None
        assert other.query("SELECT count(*) FROM t") == [[rows]]
    assert in_force(follower) == {"lose-request 1": 1, "lose-response 1": 1}

    leader.fault("lose-request")
    leader.fault("lose-response")
    follower.must("PUT", "/v1/procedures/add?every=1s", "INSERT INTO t VALUES (2)")
    nodes.wait(lambda: other.query("SELECT 1 FROM t WHERE x = 2"))
    assert in_force(leader) == {"lose-request 1": 0, "lose-response 1": 0}


@scene
def a_transaction_is_aborted_by_its_clients_node_or_by_the_leader_but_never_after_its_commit(nodes):
    leader, follower, _ = steady(nodes)

    for node in follower, leader:
        node.fault("abort-transaction")
        stream = Stream(follower, "BEGIN", "INSERT INTO t VALUES (1)")
        assert stream.run("COMMIT") == ["SQLITE_ABORT"]
        assert leader.query("SELECT count(*) FROM t") == [[0]]

    follower.fault("lose-response")
    stream = Stream(follower, "BEGIN", "INSERT INTO t VALUES (1)")
    stream.send("COMMIT")
    assert stream.connection.receive() is None
    follower.fault("abort-transaction")
    assert outcomes(follower.ask("POST", "/v3/pipeline", stream.last)) == ["done"]
    assert leader.query("SELECT count(*) FROM t") == [[1]]


@scene
def a_crash_is_acknowledged_and_the_daemon_exits_without_a_stop(nodes):
    nodes.start(FAULTS, "--election-timeout=500ms")
    node = nodes.leader()
    node.put("t/k", "v")
    assert "test-faults" in nodes.shell("quorate doctor", status=1)

    node.fault("crash")

    assert node.wait_exit() == 1
    nodes.start()
    assert node.said("ended_unexpectedly")
    assert node.get("t/k") == "v"


@scene
def a_fault_needs_the_option_and_an_account_that_may_do_everything(nodes):
    accounts = nodes.directory / "accounts.json"
    accounts.write_text(json.dumps([{"username": "admin", "password": "its password", "perms": ["all"]},
                                    {"username": "*", "perms": ["execute", "query", "status", "ready", "leader-ops", "snapshot", "backup", "load", "remove"]}]))
    accounts.chmod(0o600)
    admin = {"Authorization": "Basic " + base64.b64encode(b"admin:its password").decode()}
    accepting, plain, _ = nodes
    accepting.arguments.append(FAULTS)
    nodes.start(f"--auth={accounts}", "--election-timeout=500ms")

    for fault in "crash", "cut", "lose-request":
        assert accepting.ask("POST", "/faults", {"fault": fault}).status == 401
        refusal = plain.ask("POST", "/faults", {"fault": fault}, admin)
        assert refusal.status == 403 and "test-faults" in refusal.text
    for body in "", "cut", {"fault": 1}, {"fault": "cut", "peer": 2}, {"fault": "cut\0"}, {"fault": "cat"}:
        assert accepting.ask("POST", "/faults", body, admin).status == 400, body

    assert accepting.ask("GET", "/faults").status == 401
    assert accepting.ask("GET", "/faults", None, admin).json == {"enabled": True, "faults": []}
    assert plain.ask("GET", "/faults", None, admin).json == {"enabled": False, "faults": []}
    accepting.put("t/k", "v")
    plain.put("t/k", "v")
