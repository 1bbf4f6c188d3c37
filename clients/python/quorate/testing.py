"""Starts clusters for tests, and injects faults into them. It runs `quorate local` of Quorate's archive or of its packages."""

from __future__ import annotations

import contextlib
import json
import os
import secrets
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from . import forks

_QUICK_START = ("--ballast-bytes=0", "--segment-bytes=1M")  # a new node otherwise writes 80 MB


class Cluster:
    """A new cluster on free ports. Its processes and files are gone after close(), and when this process dies, also by SIGKILL.

    The flags are those of quorated. EXEC and BESIDE are shell commands, as for `quorate local start`. TIMEOUT limits each wait, in seconds.
    The programs come from the folder of the unpacked ARCHIVE, or else from the PATH; FileNotFoundError if they are not there.

    A node is named by its number, which never changes, or as "leader", "follower" or "all". A call returns when it has taken effect,
    and raises RuntimeError if it fails.
    """

    def __init__(self, *flags: str, nodes: int = 3, exec: str | None = None, beside: str | None = None, faults: bool = True, timeout: float = 30,
                 archive: str | os.PathLike[str] | None = None) -> None:
        program = shutil.which("quorate" if archive is None else os.path.abspath(os.path.join(archive, "bin", "quorate")))
        if not program:
            raise FileNotFoundError("the program quorate is not on the PATH: add the folder bin of Quorate's archive, or pass archive=FOLDER"
                                    if archive is None else f"{os.fspath(archive)} has no program bin/quorate: name the folder of the unpacked archive")
        # The launcher creates the directory, so that it never exists without a process that will delete it.
        self.directory = Path(tempfile.gettempdir(), f"quorate-test.{secrets.token_hex(8)}")
        self._command = [os.path.abspath(program), "local"]
        self._options = [f"--dir={self.directory}", f"--timeout={round(timeout * 1000)}ms", "--json"]
        self._environment = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}
        chosen = [f"--{name}={value}" for name, value in {"nodes": nodes, "exec": exec, "beside": beside}.items() if value is not None]
        self._launcher: subprocess.Popen[str] | None = subprocess.Popen(
            [*self._command, "start", *self._options, *chosen, *["--test-faults"] * faults, "--http-port=0", "--until-eof", "--", *_QUICK_START, *flags],
            env=self._environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, errors="replace", start_new_session=True)
        forks.renew_in_child(self)
        try:
            assert self._launcher.stdout is not None
            line = self._launcher.stdout.readline()
            self.urls: list[str] = json.loads(line or "{}").get("endpoints", [])
            if not self.urls:
                raise RuntimeError(f"cannot start a cluster for the tests: {self._end() or line.strip()}")
        except BaseException:
            self._end()
            raise

    def url(self, node: int) -> str:
        """Returns the URL of the node with this number. `urls` has all."""
        if not 1 <= node <= len(self.urls):
            raise ValueError(f"there is no node {node}: the nodes are 1 to {len(self.urls)}")
        return self.urls[node - 1]

    def leader(self) -> int:
        """Waits for a leader that is neither paused nor cut from a majority, and returns its number."""
        return int(self._run("leader")["node"])

    def kill(self, node: int | str) -> None:
        self._run("kill", node)

    def pause(self, node: int | str) -> None:
        self._run("pause", node)

    def resume(self, node: int | str) -> None:
        self._run("resume", node)

    def restart(self, node: int | str) -> None:
        """Stops the node if it runs, starts it, and waits until it is ready. If a majority is down, restart "all"."""
        self._run("restart", node)

    def cut(self, node: int | str, peer: int | str = "all", *, one_way: bool = False) -> None:
        """Cuts the node from its peers until heal(), also across restarts. Clients still reach it. With ONE_WAY, only what it sends is lost."""
        self._run("cut", node, peer, options=["--one-way"] * one_way)

    def heal(self, node: int | str = "all") -> None:
        """Ends the faults of the node. It neither starts nor resumes one."""
        self._run("heal", node)

    def wipe(self, node: int | str) -> None:
        """Kills the node, deletes its data, and waits until it has rejoined."""
        self._run("wipe", node)

    def power_cut(self, node: int | str, *others: int | str) -> None:
        """Kills the nodes, and drops what they have not synced. They stay down until restart()."""
        self._run("power-cut", node, *others)

    def fault(self, node: int | str, text: str) -> None:
        """Injects a fault of docs/reference/faults.md, such as "lose-response"."""
        self._run("fault", node, text)

    def close(self) -> None:
        if complaint := self._end():
            raise RuntimeError(f"cannot remove the cluster in {self.directory}: {complaint}")

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    def _run(self, verb: str, *words: int | str, options: list[str] | None = None) -> Any:
        done = subprocess.run([*self._command, verb, *self._options, *(options or []), "--", *map(str, words)],
                              env=self._environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
        if done.returncode != 0:
            raise RuntimeError(done.stderr.strip() or done.stdout.strip())
        return json.loads(done.stdout)

    def _end(self) -> str:
        """Closes the launcher's input, and waits until it has removed the cluster. Returns what it said if it has failed."""
        launcher, self._launcher = self._launcher, None
        if launcher is None:
            return ""
        out, err = launcher.communicate()
        return err.strip() or out.strip() if launcher.returncode != 0 else ""

    def _renew(self) -> None:
        """A forked child must neither stop the cluster nor keep it alive."""
        launcher, self._launcher = self._launcher, None
        if launcher is not None and launcher.stdin is not None:
            launcher.stdin.close()
            launcher.poll()  # it is no child of this process, so Popen forgets it without a warning


@contextlib.contextmanager
def temporary_node(*flags: str, archive: str | os.PathLike[str] | None = None) -> Iterator[str]:
    """Gives the URL of a Cluster of one node, which accepts no faults."""
    with Cluster(*flags, nodes=1, faults=False, archive=archive) as cluster:
        yield cluster.url(1)
