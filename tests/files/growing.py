"""growing.py LINK: what a program reads from LINK if the database grows between its stat() and its open()."""

import concurrent.futures
import ctypes
import io
import os
import pathlib
import sqlite3
import sys
import tarfile
import time
import unittest

LINK = sys.argv.pop(1)
BINDING_SECONDS = 2
OTHER_THREAD = concurrent.futures.ThreadPoolExecutor(1)


def commit(sql="INSERT INTO t VALUES (zeroblob(20000))"):
    sqlite3.connect(LINK, timeout=60).executescript(sql)


def rows(content=None):
    """Returns the number of rows in the intact database CONTENT, or in the cluster."""
    db = sqlite3.connect(LINK if content is None else ":memory:")
    if content is not None:
        db.deserialize(content)
    assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
    return db.execute("SELECT count(*) FROM t").fetchone()[0]


def promptly(attempt):
    """Returns the result of ATTEMPT, and repeats it if a busy machine has let its stat() expire."""
    while True:
        start = time.monotonic()
        try:
            result = attempt()
            if time.monotonic() - start < BINDING_SECONDS:
                return result
        except OSError:
            if time.monotonic() - start < BINDING_SECONDS:
                raise


def archive(meanwhile):
    """Returns the rows before MEANWHILE, and those in an archive that was begun before it."""
    before, out = rows(), io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        member = tar.gettarinfo(LINK)
        meanwhile()
        with open(LINK, "rb") as link:
            tar.addfile(member, link)
    out.seek(0)
    with tarfile.open(fileobj=out) as tar:
        return before, tar.extractfile(LINK).read()


class Growing(unittest.TestCase):
    def check_archive(self, meanwhile):
        before, content = promptly(lambda: archive(meanwhile))
        self.assertEqual(rows(content), before)

    def test_an_archive_has_the_commit_of_its_stat(self):
        self.check_archive(lambda: OTHER_THREAD.submit(commit).result())

    def test_a_database_may_shrink(self):
        def shrink():
            commit("DELETE FROM t; VACUUM")

        def attempt():
            commit()
            return archive(lambda: OTHER_THREAD.submit(shrink).result())

        before, content = promptly(attempt)
        self.assertEqual(rows(content), before)

    def test_the_stat_of_another_thread_changes_nothing(self):
        self.check_archive(lambda: OTHER_THREAD.submit(lambda: (commit(), os.stat(LINK))).result())

    def test_a_second_stat_replaces_the_first(self):
        os.stat(LINK)
        OTHER_THREAD.submit(commit).result()
        os.stat(LINK)

        self.assertEqual(rows(pathlib.Path(LINK).read_bytes()), rows())

    def test_a_thread_reads_its_own_commit(self):
        os.stat(LINK)
        commit()

        self.assertEqual(rows(pathlib.Path(LINK).read_bytes()), rows())

    def test_an_old_stat_does_not_hold_back_a_read(self):
        os.stat(LINK)
        OTHER_THREAD.submit(commit).result()
        time.sleep(BINDING_SECONDS)

        self.assertEqual(rows(pathlib.Path(LINK).read_bytes()), rows())

    def test_a_copy_that_ends_at_an_outdated_size_fails(self):
        self.assertRaises(OSError, archive, commit)

        size = os.stat(LINK).st_size
        commit()
        fd = os.open(LINK, os.O_RDONLY)
        os.pread(fd, size, 0)
        self.assertRaises(OSError, os.close, fd)

    def test_a_walk_of_the_c_library_reports_the_size(self):
        libc, seen = ctypes.CDLL(None), set()
        size_at = 6  # in words of struct stat, on both machines

        @ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_char_p, ctypes.POINTER(ctypes.c_int64))
        def visit(path, st):
            if path == LINK.encode():
                seen.add(st[size_at])
            return 0

        folder, changes_directory = os.path.dirname(LINK).encode(), 4
        libc.ftw(folder, visit, 4)
        libc.nftw(folder, visit, 4, 0)
        libc.nftw(folder, visit, 4, changes_directory)

        self.assertEqual(seen, {os.stat(LINK).st_size})


unittest.main()
