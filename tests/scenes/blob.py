"""Nodes are killed in the middle of an upload: a blob is whole, the old one or the new one."""
from kit import scene

SIZE = 5 * 1024 * 1024 + 17
OLD, NEW = b"a" * SIZE, b"b" * SIZE


def begin_upload(node, content):
    """Sends the first half, and waits until the cluster has some of it."""
    before = node.status()["applied"]
    connection = node.connect()
    assert connection.send_bytes(b"PUT /v1/blobs/b HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n" % SIZE + content[:SIZE // 2])
    node.status(lambda status: status["applied"] >= before + 3)
    return connection


def end_upload(connection, content):
    connection.send_bytes(content[SIZE // 2:])
    answer = connection.receive()
    assert answer and answer.status == 200


def check_blob(nodes, content):
    for node in nodes.answering():
        assert node.must("GET", "/v1/blobs/b").body == content


@scene
def an_upload_goes_on_when_the_leader_is_killed(nodes):
    nodes.start()
    leader = nodes.leader()

    upload = begin_upload(nodes.other(leader), NEW)
    leader.kill()
    end_upload(upload, NEW)

    check_blob(nodes, NEW)
    nodes.start()
    check_blob(nodes, NEW)
    nodes.settle()


@scene
def the_old_blob_stays_when_the_node_is_killed_that_gets_the_new_one(nodes):
    nodes.start()
    leader = nodes.leader()
    end_upload(begin_upload(leader, OLD), OLD)

    upload = begin_upload(leader, NEW)
    leader.kill()
    upload.close()

    nodes.leader()
    check_blob(nodes, OLD)
    end_upload(begin_upload(nodes.other(leader), NEW), NEW)
    nodes.start()
    check_blob(nodes, NEW)
    nodes.settle()
