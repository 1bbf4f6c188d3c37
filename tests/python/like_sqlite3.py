"""Each test runs with the module sqlite3 and with quorate, so what it expects is what sqlite3 does. The last class has what differs."""

import collections
import datetime
import enum
import gc
import os
import pickle
import sqlite3
import threading
import unittest
from unittest import mock

import quorate

SCHEMA = """
    DROP TABLE IF EXISTS child; DROP TABLE IF EXISTS t;
    CREATE TABLE t (id INTEGER PRIMARY KEY, x UNIQUE, day date, p "point"(2));
    CREATE TABLE child (parent REFERENCES t DEFERRABLE INITIALLY DEFERRED);
"""


class Base(unittest.TestCase):
    def setUp(self):
        self.db = self.connect()
        self.db.executescript(SCHEMA)

    def connect(self, **options):
        db = self.open(**options)
        self.addCleanup(db.close)
        return db

    def committed(self):
        return [x for x, in self.connect().execute("SELECT x FROM t ORDER BY id")]

    def fails(self, kind, name, call, *arguments):
        with self.assertRaises(kind) as caught:
            call(*arguments)
        self.assertIs(type(caught.exception), kind)
        if name:
            self.assertEqual((caught.exception.sqlite_errorname, caught.exception.sqlite_errorcode), (name, getattr(sqlite3, name)))
        return str(caught.exception)


class Both:
    def test_values_keep_their_types(self):
        given = [None, 0, -2**63, 2**63 - 1, 1.0, -0.1, 1e300, 5e-324, float("inf"), float("-inf"), "", "x'00'", "é\0\"\\😀", b"", b"\0", b"\xff\1", bytes(range(256))]
        self.db.executemany("INSERT INTO t (x) VALUES (?)", [(x,) for x in given])
        self.db.commit()
        self.assertEqual(repr(self.committed()), repr(given))

    def test_connection_cursor_and_rows_are_instances_of_the_classes_of_sqlite3(self):
        class Named(sqlite3.Row):
            def __getattr__(self, name):
                return self[name]

        self.db.row_factory = sqlite3.Row
        cursor = self.db.execute("SELECT 1 AS a UNION ALL SELECT 2")
        first, second = cursor.fetchall()
        self.assertEqual(list(map(isinstance, (self.db, cursor, first), (sqlite3.Connection, sqlite3.Cursor, sqlite3.Row))), [True] * 3)
        self.assertEqual((first != second, dict(first)), (True, {"a": 1}))
        self.db.row_factory = Named
        self.assertEqual(self.db.execute("""SELECT 1 AS a, 2 AS 'b"'""").fetchone().a, 1)

    def test_a_write_that_does_not_compile_begins_no_transaction(self):
        for self.db.isolation_level in "", "IMMEDIATE":
            for sql in "DELETE FROM absent", "UPDATE t SET absent = 1", "INSERT INTO t VALUES (1)", "INSERT t":
                self.fails(sqlite3.OperationalError, None, self.db.execute, sql)
                self.assertFalse(self.db.in_transaction, sql)
                self.fails(sqlite3.OperationalError, None, self.db.executemany, sql, [(), ()])
                self.assertFalse(self.db.in_transaction, sql)

    def test_an_explicit_begin_or_a_write_that_fails_as_it_runs_leaves_a_transaction(self):
        for first, sql in ("BEGIN", "DELETE FROM absent"), ("", "INSERT INTO t (x) VALUES (json('{'))"):
            self.db.execute(first)
            self.fails(sqlite3.OperationalError, None, self.db.execute, sql)
            self.assertTrue(self.db.in_transaction, sql)
            self.db.rollback()

    def test_a_number_turns_a_setting_on_by_its_lowest_byte(self):
        for value, is_on in ("0x1", 1), ("0x0", 0), ("'0XaF'", 1), ("256", 0), ("007", 1), ("4294967297", 0):
            self.db.execute(f"PRAGMA recursive_triggers = {value}")
            self.assertEqual(self.db.execute("PRAGMA recursive_triggers").fetchone(), (is_on,), value)

    def test_other_values_become_values_of_sqlite(self):
        given = (True, enum.IntEnum("E", "A B").B, enum.Enum("S", {"A": "a"}, type=str).A, float("nan"), bytearray(b"a"), memoryview(b"b"))
        self.assertEqual(repr(self.db.execute("SELECT ?, ?, ?, ?, ?, ?", given).fetchone()), repr((1, 2, "a", None, b"a", b"b")))

    def test_parameters_by_name_ignore_other_keys_and_texts(self):
        sql = "SELECT :a, @b, $c, :a, ':d' AS [:e], 1 AS f$g -- :h\n /* :i */"
        self.assertEqual(self.db.execute(sql, {"a": 1, "b": 2, "c": 3, "unused": object()}).fetchone(), (1, 2, 3, 1, ":d", 1))
        self.assertEqual(self.db.execute("SELECT :a", collections.defaultdict(lambda: 7)).fetchone(), (7,))
        self.assertEqual(self.db.execute("SELECT ?2, ?1", range(2)).fetchone(), (1, 0))

    def test_wrong_calls_are_programming_errors(self):
        for call in [("SELECT ?",), ("SELECT ?", (1, 2)), ("SELECT :a", {}), ("SELECT ?", {"a": 1}), ("SELECT ?", ([],)), ("SELECT ?", 1), ("SELECT 1; SELECT 2",),
                     ("SELECT '\0'",)]:
            with self.subTest(call):
                self.fails(sqlite3.ProgrammingError, None, self.db.execute, *call)
        self.fails(sqlite3.ProgrammingError, None, self.db.executemany, "SELECT ?", [(1,)])
        self.fails(OverflowError, None, self.db.execute, "SELECT ?", (2**63,))
        self.fails(UnicodeEncodeError, None, self.db.execute, "SELECT ?", ("\ud800",))
        self.fails(TypeError, None, self.db.execute, b"SELECT 1")

    def test_errors_have_the_class_and_the_code_of_their_cause(self):
        self.db.execute("INSERT INTO t (x) VALUES (1)")
        self.assertEqual(self.fails(sqlite3.IntegrityError, "SQLITE_CONSTRAINT_UNIQUE", self.db.execute, "INSERT INTO t (x) VALUES (1)"), "UNIQUE constraint failed: t.x")
        self.fails(sqlite3.IntegrityError, "SQLITE_MISMATCH", self.db.execute, "INSERT INTO t (id) VALUES ('a')")
        self.fails(sqlite3.OperationalError, "SQLITE_ERROR", self.db.execute, "SELECT * FROM [UNIQUE constraint failed]")
        self.fails(sqlite3.OperationalError, "SQLITE_ERROR", self.db.execute, "BEGIN")
        self.db.commit()
        self.assertEqual(self.committed(), [1])

    def test_a_cursor_counts_and_fetches_rows(self):
        cursor = self.db.cursor()
        self.assertEqual((cursor.rowcount, cursor.lastrowid, cursor.description, cursor.fetchone()), (-1, None, None, None))
        self.assertEqual(cursor.executemany("INSERT INTO t (x) VALUES (:x)", ({"x": x} for x in range(4))).rowcount, 4)
        self.assertEqual((cursor.execute("/* a */ insert INTO t (x) VALUES (4)").lastrowid, cursor.rowcount, cursor.description), (5, 1, None))
        self.assertEqual((cursor.execute("UPDATE t SET p = 1 WHERE x > 2").rowcount, cursor.lastrowid), (2, 5))
        cursor.execute("SELECT x AS y FROM t ORDER BY id")
        self.assertEqual((cursor.rowcount, cursor.description), (-1, (("y", *[None] * 6),)))
        self.assertEqual([cursor.fetchone(), cursor.fetchmany(), cursor.fetchmany(2), list(cursor), cursor.fetchall()], [(0,), [(1,)], [(2,), (3,)], [(4,)], []])
        self.assertEqual((cursor.execute("DELETE FROM t WHERE x = 0 RETURNING id").fetchall(), cursor.rowcount, self.db.total_changes), ([(1,)], 1, 8))
        self.assertEqual(cursor.execute("-- nothing").fetchall(), [])

    def test_executemany_stops_at_the_row_that_fails(self):
        for level in "", None:
            db = self.connect(isolation_level=level)
            db.execute("DELETE FROM t")
            self.fails(sqlite3.IntegrityError, "SQLITE_CONSTRAINT_UNIQUE", db.executemany, "INSERT INTO t (x) VALUES (?)", [(1,), (2,), (1,), (3,)])
            db.commit()
            self.assertEqual(self.committed(), [1, 2])

    def test_executemany_takes_more_than_fits_into_one_request(self):
        self.assertEqual(self.db.executemany("INSERT INTO t (x) VALUES (length(?))", (("a" * (400_000 + n),) for n in range(4))).rowcount, 4)
        self.db.commit()
        self.assertEqual(self.committed(), [400_000, 400_001, 400_002, 400_003])

    def test_many_rows_keep_their_types_and_stop_at_the_row_that_fails(self):
        kinds = [lambda i: i, lambda i: i + 0.5, lambda i: f"é\0{i}", lambda i: b"\0%d" % i, lambda i: None]
        given = [kinds[i % 5](i) for i in range(3000)]
        cursor = self.db.executemany("INSERT INTO t (x) VALUES (:x)", ({"x": x} for x in given))
        self.assertEqual((cursor.rowcount, self.db.total_changes), (3000, 3000))
        more = [(i,) for i in range(5000, 7000)]
        self.fails(sqlite3.IntegrityError, "SQLITE_CONSTRAINT_UNIQUE", self.db.executemany, "INSERT INTO t (x) VALUES (?)", [*more, (0,), (9000,)])
        self.db.commit()
        self.assertEqual((repr(self.committed()), self.db.total_changes), (repr(given + [x for x, in more]), 5000))

    def test_executemany_stores_what_a_reused_value_held_in_its_row(self):
        class Tally(dict):
            pass

        def rows(count):
            buffer, tally = bytearray(4), Tally()
            for n in range(count):
                buffer[:], tally["n"] = b"%04d" % n, n
                yield buffer, memoryview(buffer), tally

        sqlite3.register_adapter(Tally, lambda tally: tally["n"] or None)
        for count in 3, 1500:
            self.db.executemany("INSERT INTO t (x, day, p) VALUES (?, ?, ?)", rows(count))
            self.assertEqual(self.db.execute("SELECT x, day, p FROM t ORDER BY id").fetchall(), [(b"%04d" % n, b"%04d" % n, n or None) for n in range(count)])
            self.db.rollback()

    def test_executemany_adapts_each_value_of_an_iterator_once(self):
        for kind, adapter in (list, "".join), (str, "<{}>".format):
            sqlite3.register_adapter(kind, adapter)
            self.addCleanup(sqlite3.adapters.pop, (kind, sqlite3.PrepareProtocol))
        self.db.executemany("INSERT INTO t (x, p) VALUES (?, ?)", iter([(["a", "b"], "c")]))
        self.assertEqual(self.db.execute("SELECT x, p FROM t").fetchall(), [("ab", "<c>")])
        self.assertIn("'object'", self.fails(sqlite3.ProgrammingError, None, self.db.executemany, "INSERT INTO t (x) VALUES (?)", iter([(object(),)])))

    def test_numbered_parameters_take_a_mapping(self):
        self.assertEqual(self.db.execute("SELECT ?2, ?1", {"1": 5, "2": 6}).fetchone(), (6, 5))

    def test_two_statements_in_one_text_open_no_transaction(self):
        self.fails(sqlite3.ProgrammingError, None, self.db.execute, "INSERT INTO t (x) VALUES (1); INSERT INTO t (x) VALUES (2)")
        self.assertFalse(self.db.in_transaction)

    def test_like_heeds_the_case_in_the_connection_that_asks(self):
        self.db.execute("PRAGMA case_sensitive_like = true")
        self.assertEqual([db.execute("SELECT 'a' LIKE 'A'").fetchone() for db in (self.db, self.connect(timeout=0))], [(0,), (1,)])

    def test_a_write_begins_a_transaction_that_others_do_not_see(self):
        self.db.execute("SELECT 1")
        self.assertFalse(self.db.in_transaction)
        self.db.execute("INSERT INTO t (x) VALUES (1)")
        self.assertEqual((self.db.in_transaction, self.db.execute("SELECT x FROM t").fetchall(), self.committed()), (True, [(1,)], []))
        self.db.rollback()
        self.db.execute("INSERT INTO t (x) VALUES (2)")
        self.db.isolation_level = None
        self.db.execute("INSERT INTO t (x) VALUES (3)")
        self.assertEqual((self.db.in_transaction, self.committed()), (False, [2, 3]))

    def test_statements_begin_and_end_transactions(self):
        db = self.connect(isolation_level=None)
        for sql, is_open in [("begin;", True), ("END", False), ("BEGIN", True), ("SAVEPOINT a", True), ("INSERT INTO t (x) VALUES (1)", True), ("ROLLBACK TO a", True),
                             ("INSERT INTO t (x) VALUES (2)", True), ("COMMIT", False), ("SAVEPOINT b", True), ("INSERT INTO t (x) VALUES (3)", True),
                             ("RELEASE b", False), ("BEGIN IMMEDIATE", True), ("DELETE FROM t", True), ("ROLLBACK TRANSACTION", False)]:
            db.execute(sql)
            self.assertEqual(db.in_transaction, is_open, sql)
        self.fails(sqlite3.OperationalError, "SQLITE_ERROR", db.execute, "COMMIT")
        db.execute("BEGIN")
        self.fails(sqlite3.IntegrityError, None, db.execute, "INSERT OR ROLLBACK INTO t (x) VALUES (2)")
        self.assertEqual((db.in_transaction, self.committed()), (False, [2, 3]))

    def test_with_commits_or_rolls_back(self):
        self.db.execute("PRAGMA foreign_keys = ON")
        with self.db:
            self.db.execute("INSERT INTO t (x) VALUES (1)")
        with self.assertRaises(ZeroDivisionError), self.db:
            self.db.execute("INSERT INTO t (x) VALUES (2)")
            1 / 0
        with self.assertRaises(sqlite3.IntegrityError), self.db:
            self.db.execute("INSERT INTO t (x) VALUES (3)")
            self.db.execute("INSERT INTO child VALUES (99)")
        self.assertEqual((self.db.in_transaction, self.committed()), (False, [1]))

    def test_a_script_commits_first_and_stops_at_an_error(self):
        self.db.execute("INSERT INTO t (x) VALUES (1)")
        self.fails(sqlite3.OperationalError, "SQLITE_ERROR", self.db.executescript, "INSERT INTO t (x) VALUES (';'); wrong; DELETE FROM t")
        self.db.executescript("BEGIN; DELETE FROM t")
        self.assertEqual((self.db.in_transaction, self.committed()), (True, [1, ";"]))

    def test_a_script_may_have_a_byte_order_mark_before_each_statement(self):
        self.db.executescript("\ufeffCREATE TRIGGER marked AFTER INSERT ON t BEGIN SELECT 1; END;\n\ufeff")
        self.db.executescript("\ufeffBEGIN; INSERT INTO t (x) VALUES (';\ufeff');\n\ufeff-- next file\nCOMMIT")
        self.assertEqual(self.committed(), [";\ufeff"])
        for value in 1, 0:
            self.db.executescript(f"\ufeffPRAGMA foreign_keys = {value};")
            self.assertEqual(self.db.execute("PRAGMA foreign_keys").fetchall(), [(value,)])

    def test_close_rolls_back_and_ends_all_use(self):
        cursor = self.db.execute("INSERT INTO t (x) VALUES (1)")
        self.db.close()
        self.open().execute("INSERT INTO t (x) VALUES (2)")
        gc.collect()
        self.connect(isolation_level=None).execute("INSERT INTO t (x) VALUES (3)")
        self.assertEqual(self.committed(), [3])
        for call in self.db.cursor, self.db.commit, cursor.fetchall:
            self.fails(sqlite3.ProgrammingError, None, call)

    def test_rows_have_names(self):
        self.db.row_factory = sqlite3.Row
        row, same = (self.db.execute("SELECT 1 AS a, 'é' AS B").fetchone() for _ in range(2))
        self.assertEqual((row["A"], row[-1], row[:1], len(row), dict(row), len({row, same})), (1, "é", (1,), 2, {"a": 1, "B": "é"}, 1))
        self.fails(IndexError, None, row.__getitem__, "c")
        self.db.row_factory, self.db.text_factory = lambda cursor, values: (cursor.description[0][0], *values), bytes
        self.assertEqual(self.db.execute("SELECT 'é' AS a").fetchall(), [("a", "é".encode())])

    def test_text_that_is_not_utf8_needs_a_text_factory(self):
        self.fails(sqlite3.OperationalError, None, lambda: self.db.execute("SELECT CAST(x'e9' AS TEXT)").fetchall())
        self.db.text_factory = lambda text: text.decode("latin-1")
        self.assertEqual(self.db.execute("SELECT CAST(x'e9' AS TEXT)").fetchall(), [("é",)])

    def test_adapters_and_converters_apply(self):
        sqlite3.register_adapter(complex, lambda z: f"{z.real};{z.imag}")
        sqlite3.register_adapter(datetime.date, datetime.date.isoformat)
        sqlite3.register_converter("date", lambda text: datetime.date.fromisoformat(text.decode()))
        sqlite3.register_converter("point", lambda text: complex(*map(float, text.split(b";"))))
        sqlite3.register_converter("raw", lambda text: [text])
        db = self.connect(detect_types=sqlite3.PARSE_DECLTYPES | sqlite3.PARSE_COLNAMES)
        db.execute("INSERT INTO t (day, p) VALUES (?, ?)", (datetime.date(2024, 2, 29), 1 + 2j))
        cursor = db.execute('SELECT day, p AS "p [point]", p AS "q [raw]", 1 "[raw]", 2.0 "[raw]", 1e20 "[raw]", NULL "[raw]", max(day) FROM t')
        self.assertEqual(cursor.fetchone(), (datetime.date(2024, 2, 29), 1 + 2j, [b"1.0;2.0"], [b"1"], [b"2.0"], [b"1.0e+20"], None, "2024-02-29"))
        self.assertEqual([column[0] for column in cursor.description[:3]], ["day", "p", "q"])

    def test_another_thread_needs_permission(self):
        shared, seen = self.connect(check_same_thread=False), []
        thread = threading.Thread(target=lambda: seen.extend([shared.execute("SELECT 1").fetchone(), self.fails(sqlite3.ProgrammingError, None, self.db.cursor)]))
        thread.start()
        thread.join()
        self.assertEqual(seen[0], (1,))
        self.assertIn("thread", seen[1])


class Sqlite3(Both, Base):
    def open(self, **options):
        return sqlite3.connect("reference.sqlite", **options)


class Quorate(Both, Base):
    def open(self, **options):
        return quorate.connect(**options)

    def test_a_batch_with_a_call_is_done_whole_or_not_at_all(self):
        put = ("CALL queue.put(?, ?)", ("q", "first"))
        self.fails(sqlite3.IntegrityError, "SQLITE_CONSTRAINT_UNIQUE", self.db.batch, [put, "INSERT INTO t (x) VALUES (1), (1)"])
        inserted, _, count = self.db.batch([("INSERT INTO t (x) VALUES (:x)", {"x": 1}), put, "SELECT count(*) FROM t"])
        self.assertEqual((inserted.lastrowid, count.fetchone(), self.db.in_transaction, self.committed()), (1, (1,), False, [1]))
        self.db.row_factory = quorate.Row
        self.assertEqual([row["body"] for row in self.db.execute("CALL queue.take('q', max => 5)")], ["first"])

    def test_a_batch_stores_what_a_reused_row_held_for_its_statement(self):
        def statements():
            row = {}
            for n in range(3):
                row["x"] = n
                yield "INSERT INTO t (x) VALUES (:x)", row

        self.db.batch(statements())
        self.assertEqual(self.committed(), [0, 1, 2])

    def test_batch_and_transact_are_refused_after_begin(self):
        insert = "INSERT INTO t (x) VALUES (1)"
        self.db.execute("BEGIN")
        self.fails(sqlite3.ProgrammingError, None, self.db.batch, [insert])
        self.fails(sqlite3.ProgrammingError, None, self.db.transact, lambda db: db.execute(insert))
        self.assertEqual((self.db.in_transaction, self.committed()), (True, []))
        self.connect(autocommit=False).batch([insert])
        self.assertEqual(self.committed(), [1])

    def test_a_batch_says_that_its_pragma_prevents_a_call(self):
        self.assertIn("PRAGMA", self.fails(sqlite3.OperationalError, None, self.db.batch, ["PRAGMA defer_foreign_keys = ON", "CALL queue.take('q')"]))

    def test_the_isolation_level_can_make_a_transaction_exclusive(self):
        for level in "IMMEDIATE", "EXCLUSIVE":
            with self.connect(isolation_level=level, transactions="concurrent") as db:
                db.execute("INSERT INTO t (x) VALUES (?)", [level])
                self.fails(sqlite3.OperationalError, None, self.connect(timeout=1).execute, "BEGIN IMMEDIATE")
        self.assertEqual(self.committed(), ["IMMEDIATE", "EXCLUSIVE"])

    def test_without_autocommit_a_transaction_is_always_open(self):
        db = self.connect(autocommit=False)
        db.execute("DROP TABLE t")
        db.rollback()
        db.executescript("INSERT INTO t (x) VALUES (1)")
        self.assertEqual((db.in_transaction, self.committed()), (True, []))
        db.autocommit = True
        db.execute("INSERT INTO t (x) VALUES (2)")
        self.assertEqual((db.in_transaction, self.committed()), (False, [1, 2]))

    def test_a_child_process_leaves_the_transaction_of_its_parent_alone(self):
        self.db.execute("INSERT INTO t (x) VALUES (1)")
        if (child := os.fork()) == 0:
            try:
                self.db.rollback()
                os._exit(7 + self.db.execute("SELECT count(*) FROM t").fetchone()[0])
            finally:
                os._exit(1)
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), 7)
        self.db.commit()
        self.assertEqual(self.committed(), [1])

    def test_the_package_has_the_constants_of_sqlite3_and_rows_can_be_pickled(self):
        self.assertEqual((quorate.SQLITE_BUSY, quorate.dbapi2.adapters), (5, sqlite3.adapters))
        self.db.row_factory = sqlite3.Row
        self.assertEqual(pickle.loads(pickle.dumps(self.db.execute("SELECT 1 AS a").fetchone()))["a"], 1)

    def test_a_function_of_the_program_is_never_replaced_by_that_of_the_nodes(self):
        self.fails(sqlite3.NotSupportedError, "SQLITE_MISUSE", self.db.create_function, "LOWER", 1, str.lower)
        self.fails(sqlite3.NotSupportedError, "SQLITE_MISUSE", self.db.create_collation, "nocase", min)
        self.db.create_function("regexp", 2, lambda pattern, text: pattern in text.lower())
        self.db.create_function("reverse", 1, sorted)
        self.assertEqual(self.db.execute("SELECT 'regexp' AS reverse").fetchone(), ("regexp",))
        for sql in "SELECT 'B' REGEXP 'b'", 'SELECT "Reverse" /**/ (1)':
            for run in self.db.execute, self.db.executescript, lambda one: self.db.batch([one]):
                self.fails(sqlite3.NotSupportedError, "SQLITE_MISUSE", run, sql)

    def test_sqlalchemy_may_register_the_functions_that_the_nodes_have(self):
        exec("db.create_function('floor', 1, int); db.create_function('regexp', 2, min)", {"__name__": "sqlalchemy.dialects.sqlite.pysqlite", "db": self.db})
        self.assertEqual(self.db.execute("SELECT 'abc' REGEXP 'b', floor(1.5)").fetchone(), (1, 1))

    def test_mlflow_may_register_its_regexp(self):
        exec("db.create_function('regexp', 2, min); db.create_aggregate('percentile', 2, list)", {"__name__": "mlflow.store.db.utils", "db": self.db})
        self.assertEqual(self.db.execute("SELECT 'abc' REGEXP 'b'").fetchone(), (1,))

    def test_a_registration_is_accepted_also_if_the_sqlite_of_this_python_has_optional_functions(self):
        with mock.patch("quorate.look_alike.built_in_names", return_value=frozenset(["regexp", "median"])):
            self.db.create_function("regexp", 2, min)
            self.db.create_aggregate("median", 1, list)
        self.fails(sqlite3.NotSupportedError, "SQLITE_MISUSE", self.db.execute, "SELECT median(1)")

    def test_what_cannot_work_says_what_does(self):
        self.assertIn("quorate dump", self.fails(sqlite3.NotSupportedError, "SQLITE_MISUSE", self.db.iterdump))
        self.db.create_function("Twice", 1, lambda x: 2 * x, deterministic=True)
        self.assertRegex(self.fails(sqlite3.NotSupportedError, "SQLITE_MISUSE", self.db.execute, "SELECT twice(1)"), "twice.*registered")
        for endpoint in "", "db.sqlite3", ":memory:", "ftp://db1:4001", "http://app:secret@db1:port":
            self.assertNotIn("secret", self.fails(sqlite3.ProgrammingError, "SQLITE_MISUSE", quorate.connect, endpoint))
        self.assertIn("no scheme", self.fails(sqlite3.ProgrammingError, "SQLITE_MISUSE", quorate.connect, "app:secret@0.0.0.0:1"))


if __name__ == "__main__":
    unittest.main()
