"""Nodes of tests/scenes/kit for the benchmarks, and the commands that run beside them."""

from __future__ import annotations

import json
import os
import re
import signal
import socket
import ssl
import subprocess
import sys
import urllib.request
from collections.abc import Callable
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1] / "scenes"))
from kit import Nodes as Nodes  # noqa: E402

PROGRAMS = Path(__file__).resolve().parents[2] / "build/release/bin"


def free_ports(count: int) -> list[int]:
    sockets = [socket.socket() for _ in range(count)]
    for one in sockets:
        one.bind(("127.0.0.1", 0))
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports


def make_certificate(directory: Path) -> tuple[Path, Path]:
    certificate, key = directory / "node.pem", directory / "node.key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1", "-subj",
                    "/CN=bench", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate], check=True,
                   capture_output=True)
    key.chmod(0o600)
    return certificate, key


def make_accounts(directory: Path) -> tuple[Path, dict[str, str]]:
    """A file with one account that may read and write, and its login for the command line. The password is a hash."""
    login = {"QUORATE_USER": "bench", "QUORATE_PASSWORD": "a password of the benchmark"}
    done = subprocess.run([PROGRAMS / "quorate", "account", "hash"], input=login["QUORATE_PASSWORD"], check=True, capture_output=True,
                          text=True)
    path = directory / "accounts.json"
    path.write_text(json.dumps([{"username": "*", "perms": ["ready", "status"]},
                                {"username": "bench", "password": done.stdout.strip(), "perms": ["query", "execute"]}]))
    path.chmod(0o600)
    return path, login


def prepare() -> None:
    """The caller's settings do not count, and SIGTERM ends the nodes, too."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    for name in [name for name in os.environ if name.startswith("QUORATE_")]:
        del os.environ[name]


class Cluster:
    """Its nodes run until stop(). They may not answer yet."""

    def __init__(self, directory: Path, scheme: str, options: list[str], login: dict[str, str] | None = None,
                 fill: Callable[[Nodes], None] | None = None, count: int = 3, programs: Path | None = None) -> None:
        """FILL makes the nodes' directories before they start."""
        self.nodes = Nodes(programs or PROGRAMS, directory, count)
        self.login = login or {}  # variables for the command line
        self.ports = [node.http_port for node in self.nodes]
        self.urls = [f"{scheme}://{node.http}" for node in self.nodes]
        self.commands: list[subprocess.Popen[str]] = []
        directory.mkdir()
        if fill:
            fill(self.nodes)
        for node in self.nodes:
            node.start(*options)

    def begin(self, *words: str) -> subprocess.Popen[str]:
        """A command of the command line, which stop() ends."""
        command = subprocess.Popen([self.nodes.programs / "quorate", *words, "--endpoint", ",".join(self.urls)], stdout=subprocess.PIPE, text=True,
                                   env={**os.environ, **self.login})
        self.commands.append(command)
        return command

    def run(self, *words: str) -> str:
        """What it prints. It must succeed."""
        command = self.begin(*words)
        printed, _ = command.communicate()
        if command.returncode != 0:
            raise RuntimeError(f"quorate {words[0]} failed")
        return printed

    def leader(self) -> str:
        """Its URL. Only for HTTP without accounts."""
        return f"http://{self.nodes.leader().http}"

    def pids(self) -> str:
        return ",".join(str(node.pid) for node in self.nodes)

    def metrics(self, i: int, context: ssl.SSLContext) -> dict[str, float]:
        """Those of node I, which must be open to everybody."""
        with urllib.request.urlopen(self.urls[i] + "/metrics", context=context, timeout=60) as answer:
            return {name: float(value) for name, value in re.findall(r"^([a-z_]+(?:\{.*\})?) (\S+)$", answer.read().decode(), re.M)}

    def stop(self) -> None:
        for command in self.commands:
            command.terminate()
            command.wait()
        for node in self.nodes:
            node.kill(checked=False)
