"""Concurrent transactions, through the Python package."""

import json
import sqlite3
import sys
from pathlib import Path

from kit import scene

sys.path.append(str(Path(__file__).resolve().parents[2] / "clients" / "python"))
import quorate  # noqa: E402

PATIENT = ("--transaction-turn", "1h", "--transaction-timeout", "1h")


def connect(nodes, **options):
    return quorate.connect([f"http://{node.http}" for node in nodes], isolation_level=None, check_same_thread=False, timeout=300, **options)


def start(nodes, *options):
    """Returns three connections to a cluster with two accounts."""
    nodes.start_steady(*PATIENT, *options)
    a, b, single = (connect(nodes) for _ in range(3))
    single.executescript("""CREATE TABLE account (id INTEGER PRIMARY KEY, balance);
                            CREATE TABLE item (id INTEGER PRIMARY KEY, name UNIQUE);
                            INSERT INTO account VALUES (1, 100), (2, 100)""")
    return a, b, single


def begin(db, *statements):
    db.execute("BEGIN CONCURRENT")
    return [db.execute(sql).fetchall() for sql in statements]


def outcome(db, sql="COMMIT"):
    try:
        db.execute(sql)
    except sqlite3.Error as error:
        return error.sqlite_errorname
    return "done"


def rows(db, sql):
    return db.execute(sql).fetchall()


@scene
def writes_commit_side_by_side_unless_an_answer_has_changed(nodes):
    a, b, single = start(nodes)
    single.execute("CREATE VIRTUAL TABLE notes USING fts5 (body)")
    add, read, note = "UPDATE account SET balance = balance + 1 WHERE id = 1", "SELECT sum(balance) FROM account", "INSERT INTO notes VALUES ('tea')"
    for first, second, expected in [
        ([add], [add], "done"),
        ([note], [note], "done"),
        ([add], [read, "UPDATE account SET balance = 0 WHERE id = 1"], "SQLITE_BUSY_SNAPSHOT"),  # a lost update
        ([read, add], [read, "UPDATE account SET balance = 0 WHERE id = 2"], "SQLITE_BUSY_SNAPSHOT"),  # write skew
        ([note], ["SELECT count(*) FROM notes WHERE notes MATCH 'tea'", add], "SQLITE_BUSY_SNAPSHOT"),  # a phantom
        (["INSERT INTO account VALUES (3, 0)"], ["UPDATE account SET balance = 0"], "SQLITE_BUSY_SNAPSHOT"),  # another count of rows
        (["INSERT INTO item (name) VALUES ('x')"], ["INSERT INTO item (name) VALUES ('x')"], "SQLITE_BUSY_SNAPSHOT"),
        (["INSERT INTO item (name) VALUES ('y')"], ["INSERT OR ROLLBACK INTO item (name) VALUES ('y')"], "SQLITE_BUSY_SNAPSHOT"),
        ([add], ["UPDATE account SET balance = random() % 1 + unixepoch() * 0 WHERE id = 3 RETURNING random(), datetime()"], "done"),
        ([add], [read], "done"),
    ]:
        begin(a, *first)
        begin(b, *second)
        assert (outcome(a), outcome(b)) == ("done", expected), second
    assert rows(single, "SELECT balance FROM account") == [(106,), (100,), (0,)]
    conflicts = {each["sql"]: each["count"] for each in nodes.leader().status()["conflicts"]}
    assert conflicts["SELECT sum(balance) FROM account"] == 2, conflicts
    assert 'quorate_statement_conflicts_total{statement="SELECT sum(balance) FROM account"} 2' in nodes.leader().must("GET", "/metrics").text


@scene
def a_failed_statement_and_one_that_a_savepoint_took_back_count_as_read(nodes):
    a, _, single = start(nodes)
    add, undone = "UPDATE account SET balance = balance + 1 WHERE id = 2", ["SAVEPOINT s", "DELETE FROM account WHERE id = 1", "ROLLBACK TO s"]
    begin(a, *undone, "UPDATE account SET balance = 7 WHERE id = 1")
    single.execute(add)
    assert outcome(a) == "done"
    begin(a, *undone, add)
    single.execute("DELETE FROM account WHERE id = 1")
    assert outcome(a) == "SQLITE_BUSY_SNAPSHOT"
    begin(a, "INSERT INTO item (name) VALUES ('two exists')")
    assert outcome(a, "INSERT INTO account VALUES (2, 0)") == "SQLITE_CONSTRAINT_PRIMARYKEY"
    single.execute("DELETE FROM account")
    assert outcome(a) == "SQLITE_BUSY_SNAPSHOT"


@scene
def a_change_from_an_integer_to_a_real_number_and_a_lost_parent_are_conflicts(nodes):
    a, _, single = start(nodes, "--foreign-keys")
    begin(a, "SELECT balance / 3 FROM account WHERE id = 1", "INSERT INTO item (name) VALUES (33)")
    single.execute("UPDATE account SET balance = 100.0 WHERE id = 1")
    assert outcome(a) == "SQLITE_BUSY_SNAPSHOT"
    single.execute("CREATE TABLE child (parent REFERENCES account DEFERRABLE INITIALLY DEFERRED)")
    begin(a, "INSERT INTO child VALUES (9)")
    assert (outcome(a), a.in_transaction) == ("SQLITE_CONSTRAINT_FOREIGNKEY", True)
    a.execute("UPDATE child SET parent = 1")
    assert outcome(a) == "done"  # on a busy machine, the failed COMMIT has made it exclusive
    begin(a, "INSERT INTO child VALUES (2)")
    single.execute("DELETE FROM account WHERE id = 2")
    assert outcome(a) == "SQLITE_BUSY_SNAPSHOT"


@scene
def each_form_of_insert_keeps_its_ids_beside_a_single_write_and_in_reverse_order(nodes):
    a, b, single = start(nodes)
    for number, key in enumerate(["INTEGER PRIMARY KEY", "INTEGER PRIMARY KEY AUTOINCREMENT", "TEXT PRIMARY KEY"]):
        table = f"t{number}"
        single.execute(f"CREATE TABLE {table} (id {key}, name UNIQUE, size AS (length(name)))")
        for form in ["(name) VALUES (?1)", "VALUES (NULL, ?1)", "(name, id) VALUES (?1, nullif(1, 1))", "(name, id) VALUES (?1, NULL), (?1 || '+', NULL)",
                     "DEFAULT VALUES -- ?", "(name) VALUES (?1) ON CONFLICT (name) DO UPDATE SET name = 0", "(name) SELECT ?1 UNION ALL SELECT NULL"]:
            def insert(db, name, sql=f'INSERT INTO "{table.upper()}" {form}\nRETURNING rowid, name'):
                return db.execute(sql, [f"{sql} {name}"] * ("?1" in sql)).fetchall()

            begin(a)
            begin(b)
            seen = insert(a, "a") + insert(b, "b") + insert(single, "single")
            assert (outcome(b), outcome(a)) == ("done", "done"), form
            assert rows(single, f"SELECT rowid, name FROM {table} WHERE rowid >= {seen[0][0]} ORDER BY rowid") == seen, form


@scene
def a_client_that_is_alone_gets_the_ids_of_sqlite(nodes):
    a, _, _ = start(nodes, "--transactions", "concurrent")
    plain = sqlite3.connect(":memory:", isolation_level=None)
    plain.execute("CREATE TABLE item (id INTEGER PRIMARY KEY, name UNIQUE)")
    add = "INSERT INTO item (name) VALUES (random()) RETURNING id"
    for sql in ["BEGIN", add, "SAVEPOINT s", add, "ROLLBACK TO s", add, "ROLLBACK", "BEGIN", add, "INSERT INTO item VALUES (7, 'a'), (NULL, 'b') RETURNING id",
                add, "COMMIT", add, "DELETE FROM item", add, "DELETE FROM item", "BEGIN", add, "SELECT last_insert_rowid()", "COMMIT"]:
        assert rows(a, sql) == rows(plain, sql), sql


@scene
def an_insert_with_null_and_given_ids_loses_no_row(nodes):
    a, _, _ = start(nodes)
    begin(a, "INSERT OR IGNORE INTO item VALUES (NULL, 'a'), (NULL, 'a'), (NULL, 'b'), (3, 'c')")
    assert (outcome(a), rows(a, "SELECT * FROM item ORDER BY id")) == ("done", [(1, "a"), (2, "b"), (3, "c")])


@scene
def an_insert_that_fails_leaves_no_reserved_id_behind(nodes):
    a, b, _ = start(nodes)
    begin(a, "INSERT INTO item (name) VALUES ('a')")
    begin(b, "INSERT INTO item (name) VALUES ('b')")
    assert outcome(a, "INSERT INTO item (name) VALUES ('a')") == "SQLITE_CONSTRAINT_UNIQUE"
    a.execute("INSERT INTO account (balance) VALUES (last_insert_rowid())")
    assert (outcome(b), outcome(a), rows(a, "SELECT balance FROM account WHERE id = 3")) == ("done", "done", [(1,)])


@scene
def a_statement_that_is_kept_follows_rights_settings_and_a_schema_that_was_rolled_back(nodes):
    accounts = nodes.directory / "accounts.json"
    accounts.write_text(json.dumps([{"username": "*", "perms": ["status", "ready", "query", "execute"]},
                                    {"username": "admin", "password": "a long password", "perms": ["all"]}]))
    accounts.chmod(0o600)
    a, _, single = start(nodes, f"--auth={accounts}", "--transactions", "concurrent")
    admin = connect(nodes, user="admin", password="a long password")
    admin.execute("CALL audit.configure('1d')")
    single.execute("CREATE TABLE child (parent REFERENCES account)")

    def outcomes(db, sql, *before):
        """Three times in a transaction that is rolled back, and as often alone."""
        db.execute("BEGIN")
        for each in before:
            db.execute(each)
        inside = {outcome(db, sql) for _ in range(3)}
        db.execute("ROLLBACK")
        return inside, {outcome(db, sql) for _ in range(3)}

    audit, orphan = "INSERT INTO item (name) SELECT NULL FROM quorate_audit LIMIT 1", "INSERT INTO child VALUES (9)"
    assert outcomes(admin, audit) == ({"done"}, {"done"})
    assert outcomes(a, audit) == ({"SQLITE_AUTH"}, {"SQLITE_AUTH"})
    assert outcomes(a, orphan) == ({"done"}, {"done"})
    a.execute("PRAGMA foreign_keys = ON")
    assert outcomes(a, orphan) == ({"SQLITE_CONSTRAINT_FOREIGNKEY"}, {"SQLITE_CONSTRAINT_FOREIGNKEY"})
    assert outcomes(a, orphan, "PRAGMA defer_foreign_keys = ON") == ({"done"}, {"SQLITE_CONSTRAINT_FOREIGNKEY"})
    assert outcomes(a, "INSERT INTO draft VALUES (1)", "CREATE TABLE draft (a)") == ({"done"}, {"SQLITE_ERROR"})
    assert outcomes(a, "INSERT INTO draft VALUES (1)", "CREATE TABLE draft (a CHECK (a > 1))") == ({"SQLITE_CONSTRAINT_CHECK"}, {"SQLITE_ERROR"})


@scene
def a_reserved_id_that_a_trigger_has_used_is_a_conflict_even_if_that_row_is_gone(nodes):
    a, _, single = start(nodes)
    single.execute("CREATE TRIGGER copy AFTER UPDATE ON account BEGIN INSERT INTO item (name) VALUES (random()); END")
    for afterwards, left in ("SELECT 1", 1), ("DELETE FROM item", 0):
        begin(a, "REPLACE INTO item (name) VALUES ('mine')")
        single.execute("UPDATE account SET balance = 1 WHERE id = 1")
        single.execute(afterwards)
        assert (outcome(a), rows(single, "SELECT count(*) FROM item WHERE name != 'mine'")) == ("SQLITE_BUSY_SNAPSHOT", [(left,)])


LOWER = "SELECT count(*) FROM item WHERE id < last_insert_rowid()"


@scene
def two_rows_never_get_the_same_number_from_a_count_of_lower_ids(nodes):
    a, b, single = start(nodes)
    assert [begin(db, "INSERT INTO item DEFAULT VALUES", LOWER)[1] for db in (a, b)] == [[(0,)]] * 2  # B waits for A, and then takes its lock.
    assert (outcome(b), outcome(a)) == ("done", "SQLITE_BUSY_SNAPSHOT")


@scene
def a_transaction_behind_a_higher_id_cannot_read_that_row_with_the_turn_or_in_a_call(nodes):
    a, _, single = start(nodes)
    single.execute("CALL queue.put('mail', 0)")
    newest = "(SELECT max(id) FROM item)"
    for takes_turn, last, expected in [
        (True, "UPDATE account SET balance = 0", "done"),
        (True, f"UPDATE account SET balance = {newest}", "SQLITE_BUSY_SNAPSHOT"),
        (False, "CALL queue.put('mail', last_insert_rowid())", "done"),
        (False, f"CALL queue.put('mail', {newest})", "SQLITE_BUSY_SNAPSHOT"),
    ]:
        begin(a, "INSERT INTO item DEFAULT VALUES")
        single.execute("INSERT INTO item DEFAULT VALUES")
        a.executemany("UPDATE account SET balance = ? WHERE id = 1", [(number,) for number in range(1100 * takes_turn)])
        a.execute(last)
        assert outcome(a) == expected, last


@scene
def a_table_with_higher_ids_that_takes_the_name_of_another_is_a_conflict(nodes):
    a, _, single = start(nodes)
    single.executescript("CREATE TABLE other (id INTEGER PRIMARY KEY, name); INSERT INTO other VALUES (7, 'seven')")
    begin(a, "INSERT INTO item (name) VALUES ((SELECT max(name) FROM item))")
    single.executescript("DROP TABLE item; ALTER TABLE other RENAME TO item")
    assert outcome(a) == "SQLITE_BUSY_SNAPSHOT"


@scene
def a_reader_keeps_its_state_and_a_sleeper_its_lock_only_for_a_moment(nodes):
    a, b, single = start(nodes)
    one, two = "SELECT balance FROM account WHERE id = 1", "SELECT balance FROM account WHERE id = 2"
    begin(a, one)
    begin(b, one, two, "UPDATE account SET balance = 0")  # It waits for the lock of A, and then takes it.
    assert (rows(single, one), outcome(b)) == ([(100,)], "done")
    assert (rows(a, two), outcome(a)) == ([(100,)], "done")


@scene
def a_change_of_the_schema_and_many_writes_make_a_transaction_exclusive(nodes):
    a, _, single = start(nodes)
    begin(a, "SELECT balance FROM account WHERE id = 1")
    single.execute("UPDATE account SET balance = 1 WHERE id = 1")
    assert (outcome(a, "CREATE TABLE more (a)"), outcome(a, "ROLLBACK")) == ("SQLITE_BUSY_SNAPSHOT", "done")
    begin(a, "INSERT INTO item (name) VALUES ('first')")
    single.execute("UPDATE account SET balance = 2 WHERE id = 1")
    a.executemany("INSERT INTO item (name) VALUES (?)", [(number,) for number in range(1100)])
    a.execute("CREATE TABLE more (a)")
    assert (outcome(a), rows(single, "SELECT count(*), max(id) FROM item")) == ("done", [(1101, 1101)])


@scene
def a_long_statement_runs_once_and_commits_behind_the_writes_of_others(nodes):
    a, _, single = start(nodes)
    count = "(WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 600000) SELECT count(*) FROM n)"
    for long in f"SELECT {count}", f"INSERT INTO item (name) VALUES ({count})":
        begin(a, "UPDATE account SET balance = balance + 1", long)
        single.execute("UPDATE account SET balance = balance + 10")
        assert outcome(a) == "done"
    assert rows(single, "SELECT balance, name FROM account, item") == [(122, 600000)] * 2


@scene
def transactions_that_only_read_do_not_wait_for_each_other(nodes):
    nodes.start_steady("--transactions=concurrent", "--transaction-turn=1h", "--transaction-timeout=1h")
    nodes.leader().execute("CREATE TABLE t (x)", "INSERT INTO t VALUES (7)")
    first, second = (quorate.connect(f"http://{nodes.leader().http}", autocommit=False) for _ in range(2))
    assert [db.execute("SELECT x FROM t").fetchall() for db in (first, second, first)] == [[(7,)]] * 3
    assert first.in_transaction and second.in_transaction


@scene
def the_setting_of_a_connection_goes_before_that_of_the_cluster(nodes):
    a, b, _ = start(nodes, "--transactions", "concurrent")
    exclusive = connect(nodes, transactions="exclusive")
    assert [rows(db, "PRAGMA transactions") for db in (a, exclusive)] == [[("concurrent",)], [("exclusive",)]]
    assert outcome(a, "PRAGMA transactions = sometimes") == "SQLITE_ERROR"
    for db, opening in (a, "BEGIN"), (b, "SAVEPOINT s"), (exclusive, "BEGIN"):
        db.execute(opening)
        db.execute("UPDATE account SET balance = balance + 1")
    assert nodes.leader().status()["transaction"]["waiting"] == 0  # Only an exclusive one has the turn.
    assert [outcome(db) for db in (exclusive, b, a)] == ["done"] * 3


@scene
def a_call_of_a_store_commits_with_the_rows_or_fails_the_commit(nodes):
    a, _, single = start(nodes)
    for opening in "BEGIN", "BEGIN CONCURRENT":
        for sql in [opening, f"INSERT INTO item (name) VALUES ('{opening}')", "CALL queue.put('mail', last_insert_rowid())", "SAVEPOINT s",
                    "CALL queue.put('mail', 'undone')", "ROLLBACK TO s", "SELECT count(*) FROM item WHERE 0 GROUP BY 1 + id"]:
            assert rows(a, sql) == [], sql
        assert (outcome(a, "CALL queue.take('mail')"), outcome(a)) == ("SQLITE_ERROR", "done")
    assert rows(single, "SELECT count(*) FROM queue_messages") == [(2,)]
    for call, is_done in ("CALL queue.put('mail', 'more')", False), ("CALL queue.take('mail')", True):  # Only the put changes the count.
        begin(a, "SELECT count(*) FROM queue_messages", "DELETE FROM item WHERE id = 1")
        single.execute(call)
        assert (outcome(a) == "done") == is_done
    message, = rows(single, "SELECT min(id) FROM queue_messages")[0]
    begin(a, "DELETE FROM item", f"CALL queue.ack({message}, 0)")
    assert outcome(a) != "done"
    assert (a.in_transaction, rows(single, "SELECT count(*) FROM item")) == (False, [(1,)])
