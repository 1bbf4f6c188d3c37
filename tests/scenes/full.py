"""A disk that is full to the last byte. Three nodes share it, and have their logs on it too."""
from kit import Load, SmallDisk, scene, within

MB = 1 << 20


def start(nodes, kind):
    disk = SmallDisk(nodes.directory, kind, megabytes=192)
    nodes.start("--ballast-bytes=4M", "--space-min-bytes=4M", "--segment-bytes=256K", "--compact-bytes=256K", "--request-max=64K", "--log-cache-bytes=64K")
    for node in nodes:
        node.status(lambda status: status["disk"]["ballast_bytes"] >= 4 * MB)
        assert (node.dir / "ballast").stat().st_blocks * 512 >= 4 * MB  # it is no sparse file
    return disk


def fill(nodes, disk):
    """A node gives up its ballast, and another one could use that room: fills until none is left."""
    def full():
        disk.fill()
        return all(d["full"] and not d["ballast_bytes"] for d in (node.status()["disk"] for node in nodes)) and disk.free_bytes() <= MB

    nodes.wait(full)


def wait_room(nodes):
    nodes.wait(lambda: not any(node.status()["disk"]["full"] for node in nodes))


def check_refusals(nodes):
    for node in nodes:
        node.must("PUT", "/v1/kv/n/refused", "value", status=507)
        assert "full" in node.must("POST", "/db/execute", ["CREATE TABLE refused (x)"], status=507).text
        assert node.get("n/key") == "value"
        assert "[-]disk full: writes are refused" in node.must("GET", "/readyz").text


def refuse_writes(nodes, kind):
    disk = start(nodes, kind)
    nodes[0].put("n/key", "value")
    nodes.settle()

    fill(nodes, disk)
    check_refusals(nodes)
    for node in nodes:
        node.kill()
    nodes.start()
    check_refusals(nodes)
    nodes[0].stop()
    nodes.start()
    check_refusals(nodes)

    disk.empty()
    wait_room(nodes)
    nodes.wait(lambda: nodes[1].ask("PUT", "/v1/kv/n/key", "new").status == 200)
    nodes.settle()


def supervise(nodes):
    """Starts the nodes that do not run, and tells whether all answer. A node ends if not even SQLite's WAL index finds room."""
    for node in nodes:
        if not node.runs:
            node.start()
    return all([node.try_status() for node in nodes])


def fill_under_load(nodes, kind):
    """Log, WAL and database meet the end of the disk wherever they are, and a node cannot apply what it has until there is room."""
    disk = start(nodes, kind)
    load = Load(nodes)
    for killed in False, True, False:
        load.wait()
        fill(nodes, disk)
        if killed:
            for node in nodes:
                node.kill()
            within(1, lambda: supervise(nodes))  # they try it on the full disk
        disk.empty()
        assert not killed or within(60, lambda: supervise(nodes))
        wait_room(nodes)
    load.wait()
    load.check()


@scene
def a_full_tmpfs_refuses_writes_and_nothing_else(nodes):
    refuse_writes(nodes, "tmpfs")


@scene
def a_full_ext4_refuses_writes_and_nothing_else(nodes):
    refuse_writes(nodes, "ext4")


@scene
def a_tmpfs_that_fills_under_load_loses_nothing_acknowledged(nodes):
    fill_under_load(nodes, "tmpfs")


@scene
def an_ext4_that_fills_under_load_loses_nothing_acknowledged(nodes):
    fill_under_load(nodes, "ext4")
