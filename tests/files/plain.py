"""plain.py LINK EXPORT: each way to read LINK as a plain file gives the bytes of EXPORT, or fails."""

import ctypes
import fcntl
import mmap
import os
import pathlib
import shutil
import sqlite3
import sys
import tarfile
import unittest
import zipfile

LINK, CONTENT = sys.argv.pop(1), pathlib.Path(sys.argv.pop(1)).read_bytes()


class Plain(unittest.TestCase):
    def test_copies_have_the_content(self):
        self.assertEqual(pathlib.Path(shutil.copy2(LINK, "copied")).read_bytes(), CONTENT)
        with open(LINK, "rb") as link, open("ranged", "w+b") as copy:
            self.assertEqual(mmap.mmap(link.fileno(), 0, access=mmap.ACCESS_READ)[:], CONTENT)
            os.sendfile(copy.fileno(), link.fileno(), 0, len(CONTENT))
            self.assertEqual(os.pread(copy.fileno(), 1 << 20, 0), CONTENT)

    def test_archives_have_the_content(self):
        with tarfile.open("all.tar", "w") as tar, zipfile.ZipFile("all.zip", "w") as zipped:
            tar.add(LINK)
            zipped.write(LINK)

        with tarfile.open("all.tar") as tar, zipfile.ZipFile("all.zip") as zipped:
            self.assertEqual([tar.extractfile(LINK).read(), zipped.read(LINK)], [CONTENT, CONTENT])

    def test_a_stream_has_the_content_and_a_descriptor(self):
        libc, start = ctypes.CDLL(None), ctypes.create_string_buffer(16)
        libc.fopen.restype = ctypes.c_void_p
        stream = ctypes.c_void_p(libc.fopen(LINK.encode(), b"rb"))

        libc.fread(start, 1, 16, stream)

        self.assertEqual([start.raw, os.pread(libc.fileno(stream), 1 << 20, 0)], [CONTENT[:16], CONTENT])
        libc.fclose(stream)

    def test_what_would_miss_the_cluster_fails(self):
        self.assertRaises(PermissionError, open, LINK, "r+b")
        with open(LINK, "rb") as link:
            self.assertRaises(OSError, fcntl.flock, link, fcntl.LOCK_EX)

    def test_the_time_changes_with_a_commit_and_an_open_copy_does_not(self):
        with open(LINK, "rb") as link:
            before = os.stat(LINK)
            self.assertEqual(os.fstat(link.fileno())[:7], before[:7])
            self.assertEqual(os.stat(LINK).st_mtime_ns, before.st_mtime_ns)

            sqlite3.connect(LINK).executescript("UPDATE t SET rowid = 2")

            self.assertGreater(os.stat(LINK).st_mtime_ns, before.st_mtime_ns)
            self.assertEqual(link.read(), CONTENT)


unittest.main()
