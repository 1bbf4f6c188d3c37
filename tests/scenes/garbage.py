"""The peer port is for the other members, but anything may arrive there."""
import random

from kit import Connection, Load, scene


def opened(node, data):
    connection = Connection(node.peer_port)
    assert connection.send_bytes(data), f"{node} takes no connections"
    return connection


@scene
def garbage_on_the_peer_port_harms_nobody(nodes):
    nodes.start()
    load = Load(nodes)
    chance = random.Random(7)

    for i in range(300):
        noise = chance.randbytes(chance.randint(4, 4096))
        kinds = [
            noise,
            chance.randint(0, 8192).to_bytes(4, "little") + noise[4:],  # a likely length
            (b"\xff" if i % 8 == 2 else b"\0") * len(noise),
            b"GET /status HTTP/1.1\r\nHost: q\r\n\r\n",
            bytes([0x16, 3, 1, chance.randint(0, 16)]) + noise[4:],  # the beginning of a TLS handshake
        ]
        opened(nodes[i % 3], kinds[i % 5]).close()

    load.wait()
    load.check()


@scene
def strangers_that_say_nothing_on_the_peer_port_keep_no_member_out(nodes):
    for node in nodes:
        node.environment["ASAN_OPTIONS"] = "quarantine_size_mb=8"  # freed memory that the sanitizer keeps is not the product's
    nodes.start()
    load = Load(nodes)
    load.wait()
    before = nodes[0].memory()

    # More than a node keeps before their handshake. Some send the first byte of a frame, or of TLS.
    silent = [opened(nodes[0], (b"", b"Q", b"", b"\x16")[i % 4]) for i in range(300)]

    nodes[1].kill()
    load.wait()
    nodes.start()  # it must connect anew, and finds a place among them
    load.wait()
    growth = nodes[0].memory() - before
    assert growth <= 64 << 20
    for connection in silent:
        connection.wait_closed()  # by the deadline of the handshake
    load.check()


@scene
def nodes_encrypt_and_refuse_plain_connections_also_with_peer_security_auto(nodes):
    nodes.start("--peer-security=auto")
    for node in nodes:
        node.wait_said("encryption=tls")

    opened(nodes[0], b"QF\1\1").wait_closed()

    nodes[0].wait_said("is not encrypted")
    nodes.settle()
