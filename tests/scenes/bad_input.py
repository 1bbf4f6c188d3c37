"""What clients should not send: each gets a status or is cut off, nothing is changed by it, and other clients do not notice."""
import random

from kit import Load, scene

LIMIT = "--request-max=1M"  # small, so that breaking it costs little
MB = 1 << 20


def request(line, body=None, *headers):
    """Each character is one byte."""
    lines = [f"{line} HTTP/1.1", "Host: q", *headers] + ([] if body is None else [f"Content-Length: {len(body)}"])
    return ("\r\n".join(lines) + "\r\n\r\n" + (body or "")).encode("latin-1")


EXECUTE = "POST /db/execute"
HARM = '"CREATE TABLE harm (a)"'
CHUNKED = "Transfer-Encoding: chunked"
BAD = [
    # JSON that is none, and JSON of a wrong type.
    *((400, request(EXECUTE, body)) for body in ("", "{", f"[{HARM}", f"[{HARM},]", "null", f'{{"sql":{HARM}}}', HARM, "[1]", "[[]]", f"[[1,{HARM}]]")),
    (400, request(EXECUTE, '["CREATE TABLE harm (a) -- \xff\xfe"]')),
    (400, request("POST /db/query", '{"q":"SELECT 1"}')),
    (400, request("POST /db/execute?timeout=soon", f"[{HARM}]")),
    # Keys and their conditions.
    (400, request("PUT /v1/kv/bad", "no key")),
    (400, request("PUT /v1/kv/bad/", "an empty key")),
    (400, request("PUT /v1/kv//key", "an empty namespace")),
    (400, request("PUT /v1/kv/a%20b/key", "a namespace with a blank")),
    (400, request("PUT /v1/kv/bad/%zz", "a broken escape")),
    (400, request("PUT /v1/kv/bad/key", "a version without quotes", "If-Match: 7")),
    (400, request("PUT /v1/kv/bad/key", "a condition that is none of a write", 'If-None-Match: "7"')),
    (400, request("PUT /v1/kv/bad/key", "two conditions", "If-Match: *", "If-None-Match: *")),
    (400, request("GET /v1/kv/bad/key?level=certain")),
    (400, request("GET /v1/kv/bad?limit=0")),
    (400, request("GET /v1/kv/bad?limit=many")),
    (400, request("GET /v1/kv/bad?after=a&after_base64=YQ==")),
    # Paths and methods.
    (404, request("GET /no/such/path")),
    (404, request("GET /v1/kv")),
    (405, request("POST /v1/kv/bad/key", "x")),
    (405, request("DELETE /status")),
    (405, request("GET /db/execute")),
    (501, request("FROB /status")),
    # Other protocols, and broken HTTP.
    (400, b"\x16\x03\x01\x02\x01\x01\xfc\x03\x03 a TLS hello\r\n\r\n"),
    (400, b"*1\r\n$4\r\nPING\r\n\r\n"),
    (505, b"GET /status HTTP/2.0\r\nHost: q\r\n\r\n"),
    (400, request(EXECUTE, None, "Content-Length: -1")),
    (400, request(EXECUTE, None, "Content-Length: 3", CHUNKED) + b"0\r\n\r\n"),
    (400, request(EXECUTE, None, CHUNKED) + b"xyz\r\n"),
    # More than the limit.
    (413, request(EXECUTE, None, "Content-Length: 1048577")),
    (413, request(EXECUTE, None, "Content-Length: 9000000000000000000")),
]


def opened(node, data):
    connection = node.connect()
    assert connection.send_bytes(data), f"{node} takes no connections"
    return connection


def status_of(node, data):
    connection = opened(node, data)
    answer = connection.receive()
    connection.close()
    return answer and answer.status


def check_no_harm(nodes):
    assert nodes[0].must("GET", "/v1/kv/bad?level=linearizable").json == {"keys": [], "more": False}
    assert nodes[0].query("SELECT name FROM sqlite_master WHERE name = 'harm'") == []


@scene
def bad_input_on_the_http_port_gets_a_status_and_harms_nobody(nodes):
    nodes.start(LIMIT)
    load = Load(nodes)

    for status, data in BAD:
        statuses = [status_of(node, data) for node in nodes]
        assert statuses == [status] * 3

    check_no_harm(nodes)
    load.wait()
    load.check()


@scene
def heads_keys_and_bodies_beyond_the_limits_are_refused(nodes):
    nodes.start(LIMIT)
    node = nodes[0]

    assert status_of(node, request("GET /v1/kv/bad/" + "k" * 1100000)) == 414
    assert status_of(node, request("PUT /v1/kv/bad/" + "k" * 4097, "x")) == 400
    assert status_of(node, request("GET /status", None, *(f"X-Header-{i}: value" for i in range(5000)))) == 431
    assert status_of(node, request(EXECUTE, "[" * 600000)) == 400
    assert status_of(node, request("PUT /v1/kv/bad/key", None, CHUNKED) + b"%x\r\n%s\r\n0\r\n\r\n" % (MB + 1, bytes(MB + 1))) == 413

    check_no_harm(nodes)
    node.put("good/key", "value")
    nodes.settle()


@scene
def garbage_on_the_http_port_harms_nobody(nodes):
    nodes.start(LIMIT)
    load = Load(nodes)
    chance = random.Random(1)

    for i in range(2000):  # noise, and bad requests with changed bytes; all are cut off somewhere
        _, data = chance.choice(BAD)
        data = bytearray(chance.randbytes(len(data)) if i % 4 == 0 else data)
        for _ in range(chance.randint(1, 8)):
            data[chance.randrange(len(data))] = chance.randrange(256)
        opened(nodes[i % 3], data[:chance.randint(1, len(data))]).close()

    load.wait()
    load.check()


@scene
def clients_that_never_speak_and_never_read_cost_little_and_harm_nobody(nodes):
    half = request("PUT /v1/kv/bad/key", None, "Content-Length: 100") + b"half"
    for node in nodes:
        node.environment["ASAN_OPTIONS"] = "quarantine_size_mb=8"  # freed memory that the sanitizer keeps is not the product's
    nodes.start(LIMIT)
    node = nodes[0]
    node.put("good/big", "v" * 256 * 1024)
    nodes.settle()
    load = Load(nodes)
    load.wait()
    before = node.memory()

    idle = [opened(node, half[:i % (len(half) + 1)]) for i in range(200)]
    deaf = [opened(node, request("GET /v1/kv/good/big?level=none") * 20) for _ in range(4)]

    load.wait(written=300, read=300)
    growth = node.memory() - before
    assert growth <= 64 * MB  # the deaf ones have asked for 20 MB
    for connection in idle + deaf:
        connection.close()
    check_no_harm(nodes)
    load.check()
