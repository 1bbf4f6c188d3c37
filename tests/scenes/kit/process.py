"""A child process that is started, killed, paused and started again. Main thread only: a child ends with the thread that started it."""

from __future__ import annotations

import ctypes
import os
import re
import resource
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

LIBC = ctypes.CDLL(None, use_errno=True)
PR_SET_PDEATHSIG = 1
WAIT_SECONDS = 60  # for what takes less than a second on an idle machine
CRASH = re.compile(r"^.*(?:Sanitizer|runtime error:|Assertion .* failed).*(?:\n.*){0,30}", re.MULTILINE)


class Skipped(Exception):
    """This machine cannot play the scene."""


def within(seconds: float, condition: Callable[[], object]) -> bool:
    """Waits for the condition. False if it does not hold after SECONDS."""
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            return False
        time.sleep(0.01)
    return True


def end_with_parent(parent: int) -> None:
    """For a new process: the kernel kills it when PARENT ends, however that happens."""
    if LIBC.prctl(PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL)) != 0 or os.getppid() != parent:
        os._exit(126)


def clean_environment() -> dict[str, str]:
    """Ours without the variables that the product reads, but with the mutant that a scene may have to find."""
    return {name: value for name, value in os.environ.items() if not name.startswith(("QUORATE_", "NOTIFY_SOCKET")) or name == "QUORATE_MUTANT"}


class Process:
    """Changes of program, arguments, environment, memory_max and cgroup count from the next start on. The log has the output of all starts."""

    def __init__(self, program: Path, log: Path) -> None:
        self.program, self.log = program, log
        self.arguments: list[str] = []
        self.environment = clean_environment()
        self.memory_max: int | None = None  # RLIMIT_DATA in bytes. A program with AddressSanitizer cannot start under it.
        self.cgroup: Path | None = None
        self.child: subprocess.Popen[bytes] | None = None
        self.paused = False

    @property
    def up(self) -> bool:
        """It was started, and the scene has not seen its end."""
        return self.child is not None

    @property
    def runs(self) -> bool:
        return self.child is not None and self.child.poll() is None

    @property
    def pid(self) -> int:
        assert self.child, f"{self} was not started"
        return self.child.pid

    def start(self, *arguments: str) -> None:
        """Adds the arguments for good, and starts it without waiting."""
        assert not self.runs, f"{self} runs already"
        self.arguments += arguments
        parent = os.getpid()

        def prepare() -> None:
            end_with_parent(parent)
            if self.memory_max:
                resource.setrlimit(resource.RLIMIT_DATA, (self.memory_max, self.memory_max))
            if self.cgroup:
                (self.cgroup / "cgroup.procs").write_text(str(os.getpid()))

        with self.log.open("ab") as log:
            self.child = subprocess.Popen([self.program, *self.arguments], env=self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                          process_group=0, preexec_fn=prepare)
        self.paused = False

    def check_alive(self) -> None:
        assert not self.child or self.runs, f"{self} has ended by itself with status {self.child.returncode}"

    def signal(self, number: int) -> None:
        self.check_alive()
        os.kill(self.pid, number)

    def wait_exit(self) -> int:
        """Its exit status, or minus the signal that ended it."""
        assert self.child and within(WAIT_SECONDS, lambda: not self.runs), f"{self} does not end"
        status, self.child = self.child.returncode, None
        return status

    def run(self, *arguments: str) -> int:
        """Starts it, and waits for its exit status."""
        self.start(*arguments)
        return self.wait_exit()

    def kill(self, checked: bool = True) -> None:
        """SIGKILL. It has ended when this returns. CHECKED: it must not have ended before."""
        if checked:
            self.check_alive()
        if self.child:
            self.child.kill()
            self.child.wait()
            self.child = None

    def pause(self) -> None:
        """SIGSTOP. It is stopped when this returns."""
        self.signal(signal.SIGSTOP)
        assert os.WIFSTOPPED(os.waitpid(self.pid, os.WUNTRACED)[1])
        self.paused = True

    def resume(self) -> None:
        self.signal(signal.SIGCONT)
        self.paused = False

    def output(self) -> str:
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    def said(self, text: str) -> bool:
        return text in self.output()

    def crash_report(self) -> str:
        """The first report of a sanitizer or of a failed assertion in its log."""
        output = self.output()
        found = CRASH.search(output) if re.search("Sanitizer|runtime error:|Assertion ", output) else None
        return found[0] if found else ""

    def memory(self) -> int:
        """Resident bytes."""
        return int(Path(f"/proc/{self.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")

    def peak_memory(self) -> int:
        """The maximum of resident bytes since its start."""
        return 1024 * int(Path(f"/proc/{self.pid}/status").read_text().partition("VmHWM:")[2].split()[0])

    def cpu_seconds(self) -> float:
        """User and system time of all threads since its start."""
        user, system = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")
