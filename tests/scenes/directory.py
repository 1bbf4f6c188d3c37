"""Other programs use the database of a node, or delete its files. nightly/directory.py plays all cases of kit/directory.py."""
import fnmatch
import re
from pathlib import Path

from kit import damage_text, scene
from kit.directory import FOREIGN, LARGE, PATTERNS, STATEMENTS, Cluster, Moment, Scope, case, delete, open_sqlite3, run_sqlite3

PAGE_BYTES = 4096

for play in [
    case("reads", Moment.KILLED, Scope.ALL),
    case("reads", Moment.KILLED, Scope.SOLE, encrypted=True),
    case("reads", Moment.INSTALLS, Scope.ONE),
    case("writes", Moment.VACUUMS, Scope.SOLE),
    case("the files without data", Moment.RUNS, Scope.ALL, encrypted=True),
    case("the staged snapshot", Moment.INSTALLS, Scope.ONE),
    case("the temporary files", Moment.VACUUMS, Scope.SOLE),
    case("an applied segment", Moment.RUNS, Scope.ALL),
    case("a prepared segment", Moment.RUNS, Scope.SOLE),
    case("all segments", Moment.RUNS, Scope.ALL),
    case("the WAL", Moment.RUNS, Scope.ONE),
    case("the WAL", Moment.RUNS, Scope.ALL),
    case("the database", Moment.RUNS, Scope.ONE),
    case("the file meta", Moment.KILLED, Scope.SOLE),
]:
    scene(play)


@scene
def each_file_in_the_list_of_formats_has_a_case(nodes):
    page = (Path(__file__).parents[2] / "docs/internals/formats.md").read_text()
    items = re.findall(r"^- (`.*?`): ", page[page.index("## On disk"):page.index("What `quorate setup` writes")], re.MULTILINE)
    names = [re.sub("^-", "db.sqlite-", name).rstrip("/") for item in items for name in re.findall("`(.*?)`", item)]

    assert len(names) > 25
    assert not [name for name in names if not any(fnmatch.fnmatch(name, pattern) or name.startswith(f"{pattern}/<") for pattern in PATTERNS)]


def use_without_index(nodes, act):
    """The nodes are paused, so that sqlite3 is faster than they are. A write then meets what it has left."""
    cluster = Cluster(nodes, Scope.ALL, encrypted=False)
    connection = nodes.leader().connect()
    for node in nodes:
        node.pause()
    for node in nodes:
        delete([node.dir / "db.sqlite-shm"])
        run_sqlite3(node, STATEMENTS[act])
    assert connection.send("POST", "/db/execute?timeout=10s", ["INSERT INTO filler VALUES (1)"])

    for node in nodes:
        node.resume()

    for node in nodes:
        node.wait_said("db.sqlite-shm")
    answer = connection.receive()
    cluster.check()
    assert answer.status != 200 or b'"error"' in answer.body or nodes[0].query("SELECT count(*) FROM filler") == [[1]]
    assert not any(node.said(" rebuilt ") for node in nodes)


@scene
def a_checkpoint_right_after_the_wal_index_was_deleted_loses_nothing(nodes):
    use_without_index(nodes, "checkpoints")


@scene
def a_write_right_after_the_wal_index_was_deleted_is_dropped(nodes):
    use_without_index(nodes, "writes")


def deleted_files(node):
    """The databases and WAL indexes that it keeps open, though they have no name."""
    return re.findall(r"/(db\.sqlite(?:-shm)?) \(deleted\)", node.nodes.shell(f"ls -l /proc/{node.pid}/fd 2>/dev/null || true"))


@scene
def a_connection_that_outlasts_the_files_that_it_has_opened_stays_harmless(nodes):
    cluster = Cluster(nodes, Scope.SOLE, encrypted=False)
    node = nodes[0]
    with open_sqlite3(node) as ask:
        assert ask("SELECT is_set FROM flag;") == "1\n"
        delete([node.dir / "db.sqlite-shm"])
        node.wait_said("db.sqlite-shm")
        cluster.write(3, LARGE)
        assert "database is locked" in ask(f"INSERT INTO ledger VALUES ({FOREIGN}, 0, '') RETURNING 'written';")
        assert run_sqlite3(node, ["SELECT count(*) FROM ledger;"]) == f"{len(cluster.acknowledged)}\n"
        assert cluster.vacuum() == ["done"]
        nodes.wait(lambda: deleted_files(node).count("db.sqlite-shm") <= 1)  # it has closed the one that sqlite3 never had
        assert "database is locked" in ask(f"INSERT INTO ledger VALUES ({FOREIGN}, 0, '') RETURNING 'written';")
        assert "database is locked" in ask("PRAGMA journal_mode = DELETE;")

    nodes.wait(lambda: not deleted_files(node), "the old files stay open")
    assert not node.said(" files_missing ")
    cluster.check()


@scene
def a_bit_that_has_flipped_is_repaired_also_after_sqlite3_has_read_the_file(nodes):
    cluster = Cluster(nodes, Scope.ONE, encrypted=False)
    (node,) = cluster.victims
    node.execute("INSERT INTO filler VALUES ('the right text')")
    nodes.settle()
    node.kill()
    run_sqlite3(node, STATEMENTS["reads"])

    damage_text(node.dir / "db.sqlite", "the right text")
    node.start()

    node.wait_said(" rebuilt ")
    cluster.check()
    assert node.query("SELECT bytes FROM filler", "none") == [["the right text"]]


@scene
def a_file_whose_wal_was_deleted_in_the_middle_of_a_checkpoint_is_not_served(nodes):
    cluster = Cluster(nodes, Scope.ONE, encrypted=False)
    (node,) = cluster.victims
    cluster.compact()
    before = (node.dir / "db.sqlite").read_bytes()
    ((page,),) = node.query("SELECT rootpage FROM sqlite_schema WHERE name = 'flag'")
    node.execute("INSERT INTO flag VALUES (2)", "DELETE FROM flag WHERE is_set = 1")
    cluster.compact()
    node.kill()
    with (node.dir / "db.sqlite").open("r+b") as file:  # the checkpoint has not reached this page
        file.seek((page - 1) * PAGE_BYTES)
        file.write(before[(page - 1) * PAGE_BYTES:page * PAGE_BYTES])

    delete([node.dir / "db.sqlite-wal"])
    node.start()

    node.wait_said(" rebuilt ")
    nodes.settle()
    assert node.query("SELECT is_set FROM flag", "none") == [[2]]


@scene
def a_node_begins_beside_the_empty_file_that_a_read_of_sqlite3_has_created(nodes):
    for node in [*nodes, joining := nodes.add()]:
        node.dir.mkdir()
        run_sqlite3(node, STATEMENTS["reads"])
        assert (node.dir / "db.sqlite").exists()

    nodes.start()
    joining.join()

    joining.put("n/key", "value")
    nodes.settle()


@scene
def a_second_process_is_refused_after_the_lock_was_deleted(nodes):
    Cluster(nodes, Scope.SOLE, encrypted=False)
    delete([nodes[0].dir / "lock"])
    nodes[0].wait_said(" file_recreated ")
    second = nodes.add(f"--dir={nodes[0].dir}")

    assert second.run() != 0

    assert second.said("in use by another process")


@scene
def a_node_that_has_joined_starts_without_its_list_of_members(nodes):
    cluster = Cluster(nodes, Scope.ONE, encrypted=False)
    cluster.replace(nodes[2])
    nodes.settle()
    nodes[3].kill()

    delete([nodes[3].dir / "members"])
    nodes.start()

    cluster.check()
    assert (nodes[3].dir / "members").exists()
