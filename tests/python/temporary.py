"""python -m temporary ARCHIVE: the node that quorate.testing starts."""

import os
import socket
import sys
import unittest
import urllib.parse
from unittest import mock

import quorate
from quorate.testing import temporary_node

ARCHIVE = sys.argv.pop()


class TemporaryNode(unittest.TestCase):
    def test_each_node_has_its_own_database_and_flags(self):
        with temporary_node(archive=ARCHIVE) as one, temporary_node("--foreign-keys", archive=ARCHIVE) as other:
            quorate.connect(one).execute("CREATE TABLE t (x)")

            self.assertEqual(quorate.connect(other).execute("SELECT name FROM sqlite_schema WHERE name = 't'").fetchall(), [])
            self.assertEqual(quorate.connect(other).execute("PRAGMA foreign_keys").fetchall(), [(1,)])

    def test_the_node_stops_when_the_test_fails(self):
        with self.assertRaises(ZeroDivisionError), temporary_node(archive=ARCHIVE) as url:
            address = urllib.parse.urlsplit(url)
            client = socket.create_connection((address.hostname, address.port), timeout=1)
            raise ZeroDivisionError

        with client:
            self.assertEqual(client.recv(1), b"")

    def test_a_wrong_flag_is_named(self):
        with self.assertRaisesRegex(RuntimeError, "nonsense"), temporary_node("--nonsense", archive=ARCHIVE):
            pass

    def test_missing_programs_are_named(self):
        with self.assertRaisesRegex(FileNotFoundError, "nowhere has no"), temporary_node(archive="nowhere"):
            pass
        with mock.patch.dict(os.environ, PATH="nowhere"), self.assertRaisesRegex(FileNotFoundError, "PATH"), temporary_node():
            pass


if __name__ == "__main__":
    unittest.main()
