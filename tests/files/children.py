"""children.py LINK: the descendants of a program under `quorate run` inherit its login."""

import ctypes
import os
import subprocess
import sys
import unittest

LINK = sys.argv.pop(1)
READ = ["sqlite3", LINK, "PRAGMA user_version"]
LIBC = ctypes.CDLL(None)


def strings(*words):
    return (ctypes.c_char_p * (len(words) + 1))(*map(str.encode, words))


class Children(unittest.TestCase):
    def test_a_child_that_gets_no_descriptors(self):
        subprocess.run(READ, close_fds=True, check=True)

    def test_a_child_of_a_daemon(self):
        line = f"sqlite3 {LINK} 'PRAGMA user_version'"
        for start in (lambda: os.execvp(READ[0], READ), lambda: os.system(line), lambda: LIBC.execlp(b"sh", b"sh", b"-c", line.encode(), None),
                      lambda: os.waitpid(os.posix_spawnp(READ[0], READ, os.environ), 0)[1]):
            if (pid := os.fork()) == 0:
                os.setsid()
                os.closerange(3, 1 << 16)
                os.dup2(os.open(os.devnull, os.O_RDONLY), 100)
                os._exit(start() != 0)

            self.assertEqual(os.waitpid(pid, 0)[1], 0)

    def test_a_child_whose_descriptors_posix_spawn_closes(self):
        actions, pid = ctypes.create_string_buffer(256), ctypes.c_int()
        LIBC.posix_spawn_file_actions_addclosefrom_np(actions, 3)

        LIBC.posix_spawnp(ctypes.byref(pid), b"sqlite3", actions, None, strings(*READ), strings(*map("=".join, os.environ.items())))

        self.assertEqual(os.waitpid(pid.value, 0)[1], 0)

    def test_a_child_of_another_user(self):
        """The user may be unable to reach the build and the session's folder, so it gets the library as a descriptor, and opens a URI."""
        if os.getuid() != 0:
            return
        with open(os.environ["LIBRARY"], "rb") as library:
            preload = os.environ["LD_PRELOAD"].rpartition(":")[0] + f":/proc/self/fd/{library.fileno()}"
            subprocess.run(["sqlite3", ":memory:", f".load /proc/self/fd/{library.fileno()} sqlite3_extension_init", ".open file:/-?quorate=shop", READ[2]],
                           user=65534, pass_fds=[library.fileno()], env=os.environ | {"LD_PRELOAD": preload}, check=True)


unittest.main()
