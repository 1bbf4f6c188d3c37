"""The package waits for a long statement, and ends it when it is interrupted. Needs a node, a statement without an end in ENDLESS, and in FAKE a node
that closes its first call after 4 s."""

import asyncio
import concurrent.futures
import os
import signal
import sqlite3
import threading
import time
import unittest
import unittest.mock

import quorate
from quorate import aio

ENDLESS = os.environ["ENDLESS"]
SHORT_DEFAULT = unittest.mock.patch("quorate.transport._DEFAULT_SECONDS", 2.0)


class Patience(unittest.TestCase):
    def setUp(self):
        self.operator = quorate.Client()
        self.operator.execute("CREATE TABLE IF NOT EXISTS t (x)")
        self.threads = concurrent.futures.ThreadPoolExecutor()
        self.addCleanup(self.threads.shutdown)

    def connect(self, **options):
        db = quorate.connect(isolation_level=None, check_same_thread=False, **options)
        self.addCleanup(db.close)
        return db

    def await_long_writes(self, fit):
        deadline = time.monotonic() + 60
        while not fit(writes := self.operator.request("GET", "/status")["quorate"]["long_writes"]):
            self.assertLess(time.monotonic(), deadline, writes)
            time.sleep(0.05)
        return writes

    def await_long_write(self, age_ms=0):
        return self.await_long_writes(lambda writes: writes and writes[0]["age_ms"] >= age_ms)[0]

    def assert_turn_is_free(self):
        """A leader that is not told ends the statement only after 3 s."""
        self.connect(timeout=2).execute("INSERT INTO t VALUES (1)")

    def test_a_migration_outlasts_the_default_timeout_and_other_writers_get_sqlite_busy(self):
        with SHORT_DEFAULT:
            db, other, client = self.connect(), self.connect(), quorate.Client()
        db.execute("BEGIN")
        migration = self.threads.submit(db.execute, ENDLESS)
        self.await_long_write()

        of_client = self.threads.submit(client.execute, "INSERT INTO t VALUES (1)")
        with self.assertRaisesRegex(sqlite3.OperationalError, "^database is locked.*CREATE TABLE never") as refused:
            other.execute("INSERT INTO t VALUES (1)")
        self.assertEqual(refused.exception.sqlite_errorname, "SQLITE_BUSY")
        self.assertEqual(of_client.exception().reason, "busy")
        self.operator.request("DELETE", f"/v1/writes/{self.await_long_write(3500)['id']}")

        self.assertRegex(str(migration.exception()), "operator")

    def test_a_timeout_of_the_program_ends_a_long_write(self):
        self.assertRaisesRegex(sqlite3.OperationalError, "nothing was done", self.connect(timeout=2).execute, ENDLESS)

    def test_a_request_that_fails_after_a_long_wait_is_repeated(self):
        with SHORT_DEFAULT:
            client = quorate.Client(os.environ["FAKE"])

        self.assertEqual(client.call("slow"), [{"n": 7}])

    def interrupt(self, db):
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        self.threads.submit(lambda: self.await_long_write() and signal.pthread_kill(threading.main_thread().ident, signal.SIGINT))
        with self.assertRaises(KeyboardInterrupt) as interrupted:
            db.execute(ENDLESS)
        return interrupted.exception.__notes__[0]

    def test_ctrl_c_ends_the_first_statement_of_a_migration(self):
        db = self.connect()
        db.execute("BEGIN")

        self.assertIn("rolled back", self.interrupt(db))
        self.assert_turn_is_free()

    def test_ctrl_c_ends_a_later_statement_of_a_migration(self):
        db = self.connect()
        db.execute("BEGIN IMMEDIATE")

        self.assertIn("rolled back", self.interrupt(db))
        self.assert_turn_is_free()

    def test_ctrl_c_ends_a_write_outside_of_a_transaction(self):
        self.assertIn("unknown", self.interrupt(self.connect()))
        self.await_long_writes(lambda writes: not writes)

    def test_a_cancelled_task_ends_its_migration(self):
        async def cancel():
            async with aio.connect(isolation_level=None) as db:
                await db.execute("BEGIN IMMEDIATE")
                task = asyncio.ensure_future(db.execute(ENDLESS))
                await asyncio.to_thread(self.await_long_write)
                task.cancel()
                await asyncio.wait([task])
                await db.rollback()

        asyncio.run(cancel())

        self.assert_turn_is_free()


if __name__ == "__main__":
    unittest.main()
