"""Other people's programs, which scripts/applications installs into the folders of $APPLICATIONS."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from .connection import Connection
from .nodes import Nodes
from .process import Process, Skipped, clean_environment, end_with_parent

SOURCE = Path(__file__).resolve().parents[3]
RUN_SECONDS = 3600
SILENT = {"DO_NOT_TRACK": "1", "MLFLOW_DISABLE_TELEMETRY": "true", "BETTER_AUTH_TELEMETRY": "0", "no_proxy": "*"}


class Application:
    """One installation. Its commands run in the scene's directory, and have the URLs of all nodes in $NODES."""

    def __init__(self, nodes: Nodes, name: str) -> None:
        self.nodes, self.place = nodes, Path(os.environ.get("APPLICATIONS", "/nonexistent"), name)
        if not self.place.is_dir():
            raise Skipped(f"needs the installation {name}: run scripts/applications")
        self.environment = clean_environment() | SILENT | {
            "PATH": f"{self.place}/bin:{self.place}/node_modules/.bin:{os.environ['PATH']}", "HOME": str(nodes.directory),
            "PROGRAMS": str(SOURCE / "tests/applications/programs"), "NODES": ",".join(f"http://{node.http}" for node in nodes)}

    def url(self, scheme: str) -> str:
        """For SQLAlchemy."""
        first, *others = self.nodes
        return f"{scheme}://{first.http}?" + "&".join(f"host={node.http}" for node in others)

    def run(self, line: str) -> str:
        """A line of bash, which must succeed. Returns its output and error output."""
        parent = os.getpid()
        done = subprocess.run(["bash", "-c", line], cwd=self.nodes.directory, env=self.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, errors="replace", timeout=RUN_SECONDS, preexec_fn=lambda: end_with_parent(parent))
        assert done.returncode == 0, f"{line}: exit status {done.returncode}\n{done.stdout[-6000:]}"
        return done.stdout

    @contextlib.contextmanager
    def serve(self, line: str, path: str = "/") -> Iterator[int]:
        """Runs a server on the port $PORT until the end of the block, which begins when PATH answers with 200. Its output is in server.log."""
        port = self.nodes.port()
        server = Process(Path("bash"), self.nodes.directory / "server.log")
        server.environment = self.environment | {"PORT": str(port)}
        server.start("-c", f"cd ~ && exec {line}")
        group = server.pid

        def answers() -> bool:
            assert server.runs, server.output()[-6000:]
            answer = Connection(port).ask("GET", path)
            return answer is not None and answer.status == 200

        try:
            self.nodes.wait(answers, f"{line} does not answer", seconds=300)
            yield port
            server.signal(signal.SIGTERM)
            server.wait_exit()
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, signal.SIGKILL)

    def transactions(self, end: str) -> int:
        """How many have ended so since the nodes started."""
        pages = "".join(node.ask("GET", "/metrics").text for node in self.nodes)
        return sum(int(count) for count in re.findall(rf'^quorate_transactions_total{{end="{end}"}} (\d+)', pages, re.MULTILINE))
