"""Client.follow(). Needs one node in QUORATE_ENDPOINT."""

import itertools
import threading
import unittest

import quorate

db = quorate.Client(timeout=100)


class Following(unittest.TestCase):
    def test_keys_come_with_their_bytes_from_the_call_on(self):
        first = db.changes.enable_keys(ns="settings")[0]["position"]
        db.kv.put("settings", "flags/old", "x")
        flags = db.follow(keys="settings", prefix="flags/", from_="latest")

        db.kv.put("settings", "flags/\udcff", b"\0")
        db.kv.put("settings", "other", "x")
        db.kv.delete("settings", "flags/old")

        self.assertEqual([(c["op"], c["key"], c.get("value")) for c in flags.read()], [("put", "flags/\udcff", b"\0"), ("delete", "flags/old", None)])
        self.assertEqual((flags.read(), flags.read(wait="1ms"), flags.position), ([], [], first + 5))

    def test_a_loop_waits_and_another_goes_on_at_its_position(self):
        records = db.follow(log="orders")
        writer = threading.Thread(target=db.transaction, args=[("CALL log.append('orders', ?)", n) for n in range(3)])
        writer.start()

        self.assertEqual([record["body"] for record in itertools.islice(records, 2)], [0, 1])
        self.assertEqual(next(db.follow(log="orders", from_=records.position))["body"], 2)
        writer.join()

    def test_a_group_goes_on_behind_what_it_has_committed(self):
        db.changes.enable_keys(ns="grouped")
        db.kv.put("grouped", "old", "x")
        db.changes.commit(ns="grouped", group="g", position=db.follow(keys="grouped", group="g").read()[-1]["position"])
        db.kv.put("grouped", "new", "x")

        self.assertEqual([change["key"] for change in db.follow(keys="grouped", group="g").read()], ["new"])

    def test_a_table_and_a_queue(self):
        db.transaction("CREATE TABLE followed(a)", "CALL changes.enable('followed')")
        db.transaction("INSERT INTO followed VALUES (7)", "CALL queue.put('followed', 'x')")

        self.assertEqual([change.get("row") for change in db.follow(table="followed").read()], [None, {"a": 7}])
        self.assertEqual(next(db.follow(queue="followed")), {"op": "ready"})

    def test_a_text_that_is_not_utf8_stops_the_subscription_until_it_is_skipped(self):
        db.transaction(r"CALL log.append('latin', char(65533) || '\ufffd')", "CALL log.append('latin', CAST(x'5c5ceb' AS TEXT))", "CALL log.append('latin', 'Ada')")
        records = db.follow(log="latin")

        self.assertEqual([record["body"] for record in records.read()], ["\ufffd\\ufffd"])
        for _ in range(2):
            with self.assertRaisesRegex(quorate.ClientError, "change 2 has a text that is not UTF-8.*from_=3$"):
                records.read()
        self.assertEqual(next(db.follow(log="latin", from_=3))["body"], "Ada")

    def test_wrong_arguments_are_refused(self):
        for reason, arguments in [("invalid", {}), ("invalid", {"log": "a", "table": "a"}), ("invalid", {"log": "a", "from_": -1}),
                                  ("invalid", {"log": "a", "prefix": "a"}), ("not_found", {"keys": "unknown"})]:
            with self.assertRaises(quorate.ClientError) as caught:
                db.follow(**arguments).read()
            self.assertEqual(caught.exception.reason, reason)


if __name__ == "__main__":
    unittest.main()
