"""Nodes are stopped (SIGSTOP) for a while, and go on. A paused leader still believes that it leads, and finds requests that arrived meanwhile."""
import contextlib

from kit import Load, scene

READ = ("GET", "/v1/kv/pause/key?level=linearizable")


def start(nodes):
    nodes.start()
    nodes[0].put("pause/key", "old")
    return Load(nodes)


@contextlib.contextmanager
def paused(nodes, node, value):
    """While NODE is paused, it gets requests on connections that were in use and on new ones, and the others write VALUE. Its answers must be true."""
    kept = [node.connect(), node.connect()]
    assert all(connection.ask(*READ) for connection in kept)
    node.pause()
    readers, writers = [kept[0], node.connect()], [kept[1], node.connect()]
    assert all(connection.send(*READ) for connection in readers)
    assert all(connection.send("PUT", f"/v1/kv/pause/late-{value}-{i}", "late") for i, connection in enumerate(writers))
    nodes.other(node).put("pause/key", value)
    yield
    node.resume()
    for connection in readers:
        answer = connection.receive()
        assert answer is None or answer.status == 503 or (answer.status, answer.text) == (200, value)
    for i, connection in enumerate(writers):
        answer, late = connection.receive(), f"/v1/kv/pause/late-{value}-{i}?level=linearizable"
        assert answer is None or answer.status in (200, 503)
        if answer and answer.status == 200:
            for member in nodes:
                member.must("GET", late)
        elif answer and not answer.outcome_unknown:
            nodes.leader().must("GET", late, status=404)
    node.wait_ready()


@scene
def a_paused_leader_answers_no_linearizable_read_and_acknowledges_no_write(nodes):
    load = start(nodes)
    for i in range(3):
        load.wait()
        with paused(nodes, nodes.leader(), f"value-{i}"):
            pass
        load.wait(read=60)
    load.check()


@scene
def a_leader_that_was_paused_until_its_peers_gave_it_up_comes_back_as_a_follower(nodes):
    load = start(nodes)
    load.wait()
    leader = nodes.leader()
    with paused(nodes, leader, "new"):
        nodes.other(leader).wait_said(f"peer_down id={leader.number}")
        load.wait()
    load.wait()
    load.check()


@scene
def a_paused_follower_holds_nobody_up_and_answers_nothing_old_when_it_goes_on(nodes):
    load = start(nodes)
    with paused(nodes, nodes.follower(), "new"):
        load.wait()
    load.check()
