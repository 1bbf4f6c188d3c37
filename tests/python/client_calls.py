"""The calls of quorate.Client, their values and their errors. Needs one node in QUORATE_ENDPOINT."""

import concurrent.futures
import datetime
import hashlib
import json
import os
import pickle
import unittest
import unittest.mock

import quorate

db = quorate.Client(timeout=100)


class Case(unittest.TestCase):
    def fails(self, reason, call, *arguments, **options):
        """A refusal is not repeated."""
        send = quorate.http.HttpConnection.request
        with self.assertRaises(quorate.ClientError) as caught, unittest.mock.patch.object(quorate.http.HttpConnection, "request", autospec=True, side_effect=send) as sent:
            call(*arguments, **options)
        self.assertEqual(caught.exception.reason, reason, caught.exception)
        self.assertLessEqual(sent.call_count, 1)
        return caught.exception


class Sql(Case):
    def setUp(self):
        db.transaction("DROP TABLE IF EXISTS t", "CREATE TABLE t (x UNIQUE)")

    def stored(self):
        return [row["x"] for row in db.query("SELECT x FROM t ORDER BY rowid")]

    def test_values_come_back_as_they_were(self):
        given = [None, -2**63, 2.0, float("inf"), "", "x'00'", "zoë\0", b"", b"\0\xff", b"text"]
        db.transaction(*(("INSERT INTO t VALUES (?)", value) for value in given))
        self.assertEqual(list(map(repr, self.stored())), list(map(repr, given)))
        self.assertEqual(db.query("SELECT CAST(x'61ff' AS TEXT) AS x, 1 AS y"), [{"x": "a\udcff", "y": 1}])

    def test_dicts_and_lists_are_json_and_times_are_iso_8601_in_utc(self):
        noon = datetime.datetime(2026, 1, 31, 13, tzinfo=datetime.timezone(datetime.timedelta(hours=1)))
        for value in {"at": noon}, [1, 2], [], noon, noon.date(), datetime.timedelta(seconds=1.5):
            db.execute("INSERT INTO t VALUES (:x)", x=value)
        self.assertEqual(self.stored(), ['{"at":"2026-01-31T12:00:00.000000Z"}', "[1,2]", "[]", "2026-01-31T12:00:00.000000Z", "2026-01-31", "1500ms"])

    def test_a_write_tells_its_rows_changes_and_rowid(self):
        self.assertEqual(db.execute("INSERT INTO t VALUES (?), (?) RETURNING x", "a", "b"), ([{"x": "a"}, {"x": "b"}], 2, 2))
        deleted, counted = db.transaction(("DELETE FROM t WHERE x = ?", "a"), "SELECT count(*) AS n FROM t")
        self.assertEqual((deleted.changed, counted.rows, db.transaction()), (1, [{"n": 1}], []))

    def test_a_transaction_that_fails_changes_nothing(self):
        self.fails("unique", db.transaction, ("INSERT INTO t VALUES (?)", 1), "CALL queue.put('undone', 'x')", "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)")
        self.fails("invalid", db.transaction, "INSERT INTO t VALUES (1)", "COMMIT", "INSERT INTO t VALUES (1)")
        self.assertEqual((self.stored(), db.queue.take(queue="undone")), ([], []))

    def test_a_query_cannot_write(self):
        self.fails("denied", db.query, "INSERT INTO t VALUES (1)")
        self.assertEqual(self.stored(), [])

    def test_a_wrong_parameter_is_refused(self):
        for value in object(), 2**63, {"a": b""}, [float("nan")], "\ud800", datetime.datetime(2026, 1, 1):
            self.fails("invalid", db.execute, "INSERT INTO t VALUES (?)", value)
        self.assertIn(":y", self.fails("invalid", db.query, "SELECT :x", x=1, y=2).message)
        self.fails("invalid", db.query, "SELECT :x, :y", x=1)
        self.fails("invalid", db.query, "SELECT ?, :x", 1, x=1)
        self.fails("invalid", db.query, "SELECT 1; SELECT 2")
        self.fails("invalid", db.execute, "BEGIN")
        self.fails("invalid", db.transaction, ())

    def test_a_statement_has_the_reason_and_number_that_the_node_gives_under_db(self):
        db.transaction("CREATE TABLE strict (id INTEGER PRIMARY KEY, n INTEGER NOT NULL CHECK (n > 0)) STRICT", "INSERT INTO strict VALUES (1, 1)",
                       "CALL kv.put('reasons', 'k', 'v')", "CALL log.append('short', 'a')", "CALL task.claim('held', 'ada', '1h')")
        for reason, sql in [
                ("unique", "INSERT INTO strict VALUES (1, 1)"), ("not_null", "INSERT INTO strict VALUES (2, NULL)"), ("check", "INSERT INTO strict VALUES (2, 0)"),
                ("wrong_type", "INSERT INTO strict VALUES (2, 'a')"), ("wrong_type", "INSERT INTO strict VALUES ('a', 1)"), ("syntax", "SELEC 1"), ("syntax", "SELECT ("),
                ("no_such_table", "SELECT * FROM nope"), ("no_such_column", "SELECT y FROM t"), ("no_such_column", "INSERT INTO t (y) VALUES (1)"),
                ("no_such_object", "SELECT nope()"), ("exists", "CREATE TABLE t (x)"), ("missing_parameter", "SELECT ?"), ("too_big", "SELECT zeroblob(2e9)"),
                ("condition_failed", "CALL kv.put('reasons', 'k', 'v', 0)"), ("conflict", "CALL task.claim('held', 'bob')"), ("gone", "CALL log.read('short', 9)"),
                ("invalid", "CALL queue.put('q')"), ("not_found", "CALL nope()"), ("sql", "SELECT json('{')")]:
            with self.subTest(sql):
                ours, theirs = self.fails(reason, db.execute, sql), self.fails(reason, db.request, "POST", "/db/request", [sql])
                self.assertEqual((ours.number, ours.message[:12]), (theirs.number, theirs.message[:12]))


class Keys(Case):
    def test_a_key_has_a_value_a_version_and_an_expiry(self):
        key = "a/../b c?%é\udcff"
        version = db.kv.put("app", key, {"a": [1]}, ttl=datetime.timedelta(hours=1))
        entry = db.kv.get("app", key)
        self.assertEqual((entry.json(), entry.version, entry.expires > 0, list(db.kv.list("app"))), ({"a": [1]}, version, True, [entry]))
        self.assertTrue(db.kv.touch("app", key, "1d"))
        touched, renewed = db.kv.get("app", key), db.kv.get("app", key, ttl="2d")
        self.assertTrue(entry.expires < touched.expires < renewed.expires and entry[:3] == touched[:3] == renewed[:3])
        self.assertEqual((db.kv.touch("app", "none", "1d"), db.kv.get("app", "none", ttl="1d")), (False, None))
        version = db.kv.put("app", key, "")
        self.assertEqual(db.kv.get("app", key), (key, b"", version, None))
        self.assertEqual((db.kv.delete("app", key), db.kv.delete("app", key), db.kv.get("app", key)), (True, False, None))

    def test_a_write_with_a_condition_that_does_not_hold_tells_the_version(self):
        self.fails("condition_failed", db.kv.put, "if", "k", "a", version="*")
        version = db.kv.put("if", "k", "b", version=0)
        for wrong in 0, version + 1:
            self.assertEqual(self.fails("condition_failed", db.kv.put, "if", "k", "c", version=wrong).number, version)
        self.fails("condition_failed", db.kv.delete, "if", "k", version=version + 1)
        self.assertEqual(db.kv.get("if", "k").value, b"b")
        self.assertTrue(db.kv.delete("if", "k", version=db.kv.put("if", "k", "d", version=version)))

    def test_a_list_has_all_pages(self):
        keys = ["a 1", "a+2", "a3", "a\udcfe", "a\udcff"]
        for key in [*keys, "b"]:
            db.kv.put("pages", key, "v")
        with unittest.mock.patch("quorate.client.pool._PAGE", 2):
            self.assertEqual([entry.key for entry in db.kv.list("pages", "a")], keys)

    def test_a_wait_ends_with_a_change_or_its_time(self):
        self.assertIsNone(db.kv.wait("wait", "k", 0, "1ms"))
        with concurrent.futures.ThreadPoolExecutor() as threads:
            waiting = threads.submit(db.kv.wait, "wait", "k", 0, "1h")
            version = db.kv.put("wait", "k", "a")
            self.assertEqual((waiting.result().value, db.kv.wait("wait", "k", version, "1ms").version), (b"a", version))
            waiting = threads.submit(db.kv.wait, "wait", "k", version, "1h")
            db.kv.delete("wait", "k")
            self.assertIsNone(waiting.result())

    def test_a_wrong_parameter_is_refused(self):
        for options in {"ttl": 30}, {"ttl": "soon"}, {"version": "1\r\nX: y"}, {"version": -1}:
            self.fails("invalid", db.kv.put, "wrong", "k", "v", **options)
        for wait in 30, "soon", "0s", "2h":
            self.fails("invalid", db.kv.wait, "wrong", "k", 0, wait)
        self.fails("invalid", db.kv.list, "")
        self.fails("invalid", db.kv.get, "wrong", 7)
        self.assertIsNone(db.kv.get("wrong", "k"))


class Blobs(Case):
    def test_a_blob_of_several_pieces_is_stored_listed_and_deleted(self):
        self.assertIsNone(db.blob.get("r/may.pdf"))
        data = os.urandom(600_000)
        sha256 = db.blob.put("r/may.pdf", data, type="application/pdf", match=0)
        self.assertEqual((sha256, db.blob.get("r/may.pdf")), (hashlib.sha256(data).hexdigest(), data))
        self.assertEqual([(blob["name"], blob["type"]) for blob in db.blob.list("r/")], [("r/may.pdf", "application/pdf")])
        self.fails("condition_failed", db.blob.put, "r/may.pdf", b"", match=0)
        self.fails("invalid", db.blob.put, "r/may.pdf", b"", type="a\r\nb")
        self.assertEqual((db.blob.delete("r/may.pdf", match=sha256), db.blob.delete("r/may.pdf")), (True, False))

    def test_a_blob_that_looks_like_an_error_is_none(self):
        data = b'{"error":"x","outcome":"unknown"}'
        db.blob.put("error", data, type="application/json")
        self.assertEqual(db.blob.get("error"), data)


class Procedures(Case):
    def test_a_consumer_waits_for_a_message(self):
        self.assertEqual(db.queue.take(queue="mail", wait="1ms"), [])
        with concurrent.futures.ThreadPoolExecutor() as threads:
            waiting = threads.submit(db.queue.take, queue="mail", visible=datetime.timedelta(hours=1), wait="1h")
            db.queue.put(queue="mail", body={"to": ["ada"]})
            job, = waiting.result()
        self.assertEqual(json.loads(job["body"]), {"to": ["ada"]})

    def test_an_underscore_makes_a_keyword_a_name(self):
        for body in "ab":
            db.log.append(log="events", body=body)
        self.assertEqual([record["body"] for record in db.log.read(log="events", from_=2)], ["b"])
        db.request("PUT", "/v1/procedures/own", "SELECT :wait + :procedure AS sum")
        self.assertEqual(db.call("own", wait_=1, procedure=2), [{"sum": 3}])

    def test_a_rule_forgets_a_person(self):
        db.transaction("CREATE TABLE visits (at TEXT, person TEXT)", ("INSERT INTO visits VALUES (?, 'ada')", datetime.datetime.now(datetime.timezone.utc)))
        db.rule.add(name="old", source="visits", time="at", unit="iso", after=datetime.timedelta(days=30), subject="person")
        db.rule.confirm(name="old")
        self.assertEqual([db.forget("ada", dry_run=dry)["found"] for dry in (True, False, False)], [True, True, False])

    def test_a_wrong_call_is_refused(self):
        self.assertIn("bdy", self.fails("invalid", db.queue.put, queue="q", bdy="x").message)
        self.fails("invalid", db.queue.put, "q", "x")
        self.fails("invalid", db.queue.put, queue="q", body=b"x")
        self.fails("not_found", db.queue.nope)


class Connections(Case):
    def test_each_form_of_error_has_a_reason_and_a_text(self):
        for reason, word, path, body in [("no_such_table", "nope", "/db/request", ["SELECT 1", "SELECT * FROM nope"]),
                                         ("denied", "pragma", "/db/execute", ["PRAGMA journal_mode = OFF"]),
                                         ("invalid", "JSON", "/db/execute", "[oops"),
                                         ("invalid", "queue", "/v1/call/queue.put", {})]:
            failure = self.fails(reason, db.request, "POST", path, body)
            self.assertIn(word, failure.message)
            self.assertEqual(str(pickle.loads(pickle.dumps(failure))), f"{reason}: {failure.message}")
        self.fails("not_found", db.request, "GET", "/nope")
        self.fails("invalid", db.request, "GET", "/status HTTP/1.0\r\n")
        self.fails("invalid", quorate.Client, "db1")
        self.fails("invalid", quorate.Client, timeout=0)

    def test_a_list_of_endpoints_may_end_with_a_comma(self):
        self.assertEqual(quorate.Client(os.environ["QUORATE_ENDPOINT"] + ",").query("SELECT 1 AS n"), [{"n": 1}])

    def test_threads_and_a_child_process_get_their_own_answers(self):
        def echoes(first):
            return all(db.query("SELECT ? AS n", n) == [{"n": n}] for n in range(first, first + 25))
        self.assertTrue(echoes(0))
        if not (child := os.fork()):
            os._exit(0 if echoes(1000) else 1)
        with concurrent.futures.ThreadPoolExecutor(4) as threads:
            self.assertEqual(list(threads.map(echoes, range(0, 100, 25))), [True] * 4)
        self.assertEqual(os.waitpid(child, 0)[1], 0)

    def test_an_interrupted_call_does_not_leave_its_answer_to_the_next(self):
        with unittest.mock.patch("quorate.http.HttpConnection._read_answer", side_effect=KeyboardInterrupt):
            self.assertRaises(KeyboardInterrupt, db.query, "SELECT 1 AS n")
        self.assertEqual(db.query("SELECT 2 AS n"), [{"n": 2}])


if __name__ == "__main__":
    unittest.main()
