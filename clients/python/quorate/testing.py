"""Starts a node for tests, with the programs of Quorate's archive or of its packages."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator


@contextlib.contextmanager
def temporary_node(*flags: str, archive: str | os.PathLike[str] | None = None) -> Iterator[str]:
    """Gives the URL of a new node with an empty database, on a free port. At the end, stops the node and deletes its files.

    The flags are those of quorated. The programs come from the folder of the unpacked archive, or else from the PATH.
    Raises FileNotFoundError if they are not there, and RuntimeError if the node does not start.
    """
    program = shutil.which("quorate" if archive is None else os.path.abspath(os.path.join(archive, "bin", "quorate")))
    if not program:
        raise FileNotFoundError("the program quorate is not on the PATH: add the folder bin of Quorate's archive, or pass archive=FOLDER"
                                if archive is None else f"{os.fspath(archive)} has no program bin/quorate: name the folder of the unpacked archive")
    owner, directory = os.getpid(), tempfile.mkdtemp(prefix="quorate-test.")
    command, place = [os.path.abspath(program), "local"], ["--dir", f"{directory}/cluster"]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")} | {"QUORATE_BALLAST_BYTES": "0"}
    try:
        started = subprocess.run([*command, "start", *place, "--json", "--nodes", "1", "--http-port", "0", "--", *flags],
                                 env=environment, capture_output=True, text=True)
        if started.returncode != 0:
            raise RuntimeError(f"cannot start a node for the tests: {started.stderr.strip() or started.stdout.strip()}")
        yield json.loads(started.stdout)["endpoints"][0]
    finally:
        if owner == os.getpid():  # not in a forked child
            subprocess.run([*command, "stop", *place], env=environment, capture_output=True)
            shutil.rmtree(directory)
