"""cpython_suite.py FOLDER [link]: runs CPython's test_sqlite3 of FOLDER with a new file in place of each ":memory:". Prints each verdict.
With "link" these files are links."""

import itertools
import pathlib
import sqlite3
import subprocess
import sys
import unittest

import test

test.__path__ = [sys.argv[1]]
numbers, connect = itertools.count(), sqlite3.connect


def connect_to_file(database, *args, **options):
    if database == ":memory:":
        database = f"{len(sys.argv)}-{next(numbers)}"
        if len(sys.argv) > 2:
            subprocess.run(["quorate", "file", "link", "--quiet", database, database], check=True)
    return connect(database, *args, **options)


sqlite3.connect = sqlite3.dbapi2.connect = connect_to_file
names = sorted(f"test.test_sqlite3.{path.stem}" for path in pathlib.Path(sys.argv[1], "test_sqlite3").glob("test_*.py"))
result = unittest.TextTestRunner().run(unittest.defaultTestLoader.loadTestsFromNames(names))
print(f"ran {result.testsRun}, skipped {len(result.skipped)}, files {next(numbers)}")
print(*sorted(case.id() for case, _ in result.failures + result.errors), sep="\n")
