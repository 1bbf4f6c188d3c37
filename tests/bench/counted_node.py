"""One node under callgrind, for tests/bench/instructions. Its clocks move only by step() (stepped_clock.c)."""

from __future__ import annotations

import http.client
import json
import os
import re
import socket
import subprocess
import sys
import time
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import nodes

LIMIT_S = 300  # of each wait


@dataclass
class Profile:
    """By the name of a function: its own instructions, and how often it was called."""

    instructions: Counter[str] = field(default_factory=Counter)
    calls: Counter[str] = field(default_factory=Counter)


def read_profile(path: Path) -> Profile:
    """Leaves out one function: libuv 1.44 spins in it while another thread wakes the loop, for as long as the scheduler decides."""
    profile, library, function, called, spinning = Profile(), "", "", "", ""
    lines = iter(path.read_text().splitlines())
    for line in lines:
        key, _, value = line.partition("=")
        if key == "ob":
            library = Path(value).name
        elif key == "fn":
            function = f"{library}:{int(value, 16):x}" if re.fullmatch("0x[0-9a-f]+", value) else value
        elif key == "cfn":
            called = value
            if called == "sched_yield" and library.startswith("libuv"):
                spinning = function
        elif key == "calls":
            profile.calls[called] += int(value.split()[0])
            next(lines)  # the cost of these calls
        elif line[:1].isdigit():
            profile.instructions[function] += int(line.split()[1])
    del profile.instructions[spinning]
    return profile


class CountedNode:
    """It runs until stop(). DIRECTORY is new, and gets all files."""

    def __init__(self, programs: Path, directory: Path, mutant: str | None) -> None:
        peer_port, self.port = nodes.free_ports(2)
        self.url = f"http://127.0.0.1:{self.port}"
        self.directory, self.dumps = directory, 0
        self.stepped_ms = 0
        steps_in_node, self.steps = os.pipe()
        self.connection: socket.socket | None = None
        directory.mkdir()
        subprocess.run(["cc", "-O2", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", directory / "clock.so", Path(__file__).with_name("stepped_clock.c")], check=True)
        variables = {"QUORATE_SECRET": os.urandom(16).hex(), "LD_PRELOAD": str(directory / "clock.so"), "STEPPED_CLOCK": str(steps_in_node),
                     **({"QUORATE_MUTANT": mutant} if mutant else {})}
        callgrind = ["valgrind", "-q", "--tool=callgrind", "--instr-atstart=no", "--separate-recs=1", "--compress-strings=no", "--compress-pos=no",
                     f"--callgrind-out-file={directory}/profile", f"--vgdb-prefix={directory}/vgdb"]
        # All other options have their defaults.
        options = ["--id", "1", "--dir", f"{directory}/data", "--members", f"1=127.0.0.1:{peer_port}", "--http", f"127.0.0.1:{self.port}",
                   "--io-uring", "false", "--ballast-bytes", "0"]
        with (directory / "log").open("wb") as log:
            self.process = subprocess.Popen([*callgrind, programs / "quorated", *options], stderr=log, env={**os.environ, **variables}, pass_fds=[steps_in_node])
        os.close(steps_in_node)

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self.steps)

    def log(self) -> str:
        return (self.directory / "log").read_text()

    def wait_until_idle(self) -> None:
        """Until all threads sleep, and none has run between two looks. The node goes on working after an answer."""
        deadline, before = time.monotonic() + LIMIT_S, None
        threads = list(Path(f"/proc/{self.process.pid}/task").iterdir())
        while time.monotonic() < deadline:
            now = [re.findall(rb"^(?:State|voluntary_ctxt_switches):\s+(\w+)", (thread / "status").read_bytes(), re.M) for thread in threads]
            if any(state not in (b"S", b"Z") for state, _ in now):
                time.sleep(0.002)
            elif now == before:
                return
            before = now
        raise RuntimeError("the node did not become idle")

    def step(self, ms: int) -> None:
        """Waits for the work of the timers. Beside it, a request would take another reader by chance, which first reads the schema."""
        self.wait_until_idle()
        os.write(self.steps, ms.to_bytes(8, sys.byteorder))
        self.stepped_ms += ms
        self.wait_until_idle()

    def exchange(self, method: str, path: str, body: bytes = b"") -> tuple[int, bytes]:
        """Sends the request in one piece: the node would need one read or two for two pieces, by chance."""
        self.connection = self.connection or socket.create_connection(("127.0.0.1", self.port), LIMIT_S)
        self.connection.sendall(f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
        with http.client.HTTPResponse(self.connection) as answer:
            answer.begin()
            return answer.status, answer.read()

    def request(self, method: str, path: str, body: bytes = b"") -> bytes:
        """It must succeed."""
        status, answer = self.exchange(method, path, body)
        if status >= 300 or b'"error"' in answer:
            raise RuntimeError(f"{method} {path} failed with status {status}: {answer!r}")
        return answer

    def post(self, path: str, value: object) -> Any:
        return json.loads(self.request("POST", path, json.dumps(value).encode()))

    def wait_until_ready(self) -> None:
        """Then the clock shows a multiple of 10 s, however long the start took. So each run has the periodic work at the same places."""
        deadline, is_ready = time.monotonic() + LIMIT_S, False
        while not is_ready or self.stepped_ms % 10000 != 0:
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError("the node did not become ready")
            time.sleep(0 if is_ready else 0.2)
            try:
                is_ready = self.exchange("GET", "/readyz")[0] == 200
                self.step(50)
            except ConnectionRefusedError:
                pass

    def tell_callgrind(self, *words: str) -> None:
        subprocess.run(["vgdb", f"--vgdb-prefix={self.directory}/vgdb", f"--pid={self.process.pid}", *words], check=True, capture_output=True, timeout=LIMIT_S)

    def zero(self) -> None:
        self.wait_until_idle()
        self.tell_callgrind("zero")

    def dump(self) -> Path:
        """A file with the profile since zero()."""
        self.wait_until_idle()
        self.tell_callgrind("dump")
        self.dumps += 1
        return self.directory / f"profile.{self.dumps}"
