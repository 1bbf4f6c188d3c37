"""local.py LINK: what a program can do with local databases under `quorate run`. LINK has a table t with one row."""

import os
import sqlite3
import subprocess
import sys
import unittest

LINK = sys.argv.pop(1)


def outside(path, *commands):
    """Runs SQLite without `quorate run`, and returns its output."""
    return subprocess.run(["sqlite3", path, *commands], env={"PATH": os.environ["PATH"]}, stdout=subprocess.PIPE, text=True).stdout.strip()


class Local(unittest.TestCase):
    def connect(self, name):
        db = sqlite3.connect(name, uri=True, isolation_level=None)
        self.addCleanup(db.close)
        return db

    def test_no_mode_lets_a_statement_write(self):
        outside("delete.db", "CREATE TABLE l AS SELECT 1")
        outside("wal.db", "PRAGMA journal_mode = WAL; CREATE TABLE l AS SELECT 1")
        for name, first in (("delete.db", ""), ("wal.db", ""), ("file:delete.db?nolock=1", "PRAGMA journal_mode = MEMORY"),
                            ("delete.db", "PRAGMA journal_mode = OFF"), ("wal.db", "PRAGMA locking_mode = EXCLUSIVE"),
                            ("delete.db", "PRAGMA journal_mode = MEMORY; PRAGMA locking_mode = EXCLUSIVE"), (LINK, "ATTACH 'wal.db' AS near")):
            for sql in ("INSERT INTO l VALUES (2)", "BEGIN; DELETE FROM l; COMMIT", "DROP TABLE l"):
                with self.subTest(name=name, first=first, sql=sql):
                    db = self.connect(name)
                    db.executescript(first)

                    self.assertRaises(sqlite3.OperationalError, db.executescript, sql)

                    db.rollback()
                    if "MEMORY; PRAGMA" not in first:  # that connection fails until it is closed
                        self.assertEqual(db.execute("SELECT * FROM l").fetchall(), [(1,)])
                    db.close()
        self.assertEqual([outside(name, "SELECT * FROM l") for name in ("delete.db", "wal.db")], ["1", "1"])

    def test_a_transaction_that_only_reads_an_attached_database_commits(self):
        outside("lookup.db", "CREATE TABLE l AS SELECT 1")

        self.connect(LINK).executescript("ATTACH 'lookup.db' AS near; BEGIN IMMEDIATE; CREATE TABLE copied AS SELECT * FROM l; COMMIT")

        self.assertEqual(self.connect(LINK).execute("SELECT * FROM copied").fetchall(), [(1,)])

    def test_a_reader_recovers_what_a_killed_writer_has_left(self):
        for mode in ("delete", "wal"):
            outside(f"killed-{mode}.db", f"PRAGMA journal_mode = {mode}; PRAGMA cache_size = 2; CREATE TABLE l AS SELECT 1",
                    "BEGIN; INSERT INTO l VALUES (zeroblob(99999))", ".shell kill -9 $PPID")

            self.assertEqual(self.connect(f"killed-{mode}.db").execute("SELECT * FROM l").fetchall(), [(1,)])

    def test_temporary_databases_are_written(self):
        for name in ("", ":memory:", "file:shared?mode=memory&cache=shared"):
            self.connect(name).executescript("PRAGMA cache_size = 2; CREATE TABLE l AS SELECT zeroblob(99999); VACUUM")
        self.connect(LINK).executescript("CREATE TEMP TABLE l AS SELECT * FROM t; VACUUM")

    def test_a_backup_is_written_to_a_new_or_old_database_but_takes_no_statement(self):
        outside("old.db", "CREATE TABLE l(x)")
        outside("old-wal.db", "PRAGMA journal_mode = WAL; CREATE TABLE l(x)")
        self.connect(LINK).execute("VACUUM INTO 'vacuumed.db'")
        for name in ("new.db", "old.db", "old-wal.db", "vacuumed.db"):
            target = self.connect(name)

            self.connect(LINK).backup(target, pages=1)

            self.assertRaises(sqlite3.OperationalError, target.execute, "DELETE FROM t")
            self.assertEqual(outside(name, "SELECT * FROM t"), "7")


unittest.main()
