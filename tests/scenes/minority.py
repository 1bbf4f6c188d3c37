"""One node of three is left: it must know that it cannot promise anything."""
from kit import scene


def check_refused(node, timeout, *requests):
    for method, target, *body in requests:
        node.expect(503, method, f"{target}{'&' if '?' in target else '?'}timeout={timeout}", *body)


def leave_alone(nodes, choose):
    nodes.start()
    nodes[0].put("m/key", "value")
    nodes.settle()
    left = choose()
    for node in nodes:
        if node is not left:
            node.kill()

    # At first it may still believe that there is a leader.
    check_refused(left, "10s", ("PUT", "/v1/kv/m/at-once", "x"), ("GET", "/v1/kv/m/key?level=linearizable"))
    left.status(lambda status: not status["ready"])
    # Now a refusal does not wait for the timeout, which is longer than a scene waits for an answer.
    check_refused(left, "10m", ("PUT", "/v1/kv/m/late", "x"), ("DELETE", "/v1/kv/m/key"), ("POST", "/db/execute", ["CREATE TABLE late (a)"]),
                  *(("GET", f"/v1/kv/m/key?level={level}") for level in ("linearizable", "strong", "weak")), ("GET", "/readyz"))
    assert left.expect(200, "GET", "/v1/kv/m/key?level=none").text == "value"
    left.expect(200, "GET", "/healthz")

    nodes.start()
    nodes.settle()
    for node in nodes:
        assert node.get("m/key") == "value"
        node.must("GET", "/v1/kv/m/late", status=404)
        node.put("m/after", "x")


@scene
def a_leader_without_its_followers_refuses_writes_and_linearizable_reads_but_answers_level_none(nodes):
    leave_alone(nodes, nodes.leader)


@scene
def a_follower_without_the_others_refuses_writes_and_linearizable_reads_but_answers_level_none(nodes):
    leave_alone(nodes, nodes.follower)
