"""For each interface, a function that makes one call of a new node, and returns the answer as a value of JSON."""
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from recordings import HERE, shape

Call = Callable[[str], Any]
HEADERS = ["Content-Type", "ETag", "Allow", "Location", "Content-Range", "X-Quorate-Reason"]
PATIENCE = ["--request-timeout", "2m"]  # a busy machine must not change an answer


@dataclass
class Programs:
    node: Path    # folder bin of the build whose node answers
    client: Path  # the same for the command line, the library and the Python package

    def source(self) -> Path:
        of_release = self.client.parent / "source"
        return of_release if of_release.exists() else HERE.parent.parent


def parsed(text: str) -> Any:
    """JSON as its value, and other text as a list of lines, each of which may be JSON."""
    try:
        return json.loads(text if text[:1] in ("{", "[") else "")
    except ValueError:
        return [json.loads(line) if line[:2] == '{"' else line for line in text.splitlines()]


@contextmanager
def node(programs: Programs, folder: Path, port: int) -> Iterator[dict[str, str]]:
    """Runs one node, and gives the environment of its clients."""
    environment = os.environ | {"QUORATE_ENDPOINT": f"http://127.0.0.1:{port}", "QUORATE_BALLAST_BYTES": "0", "PATH": f"{programs.client}:{os.environ['PATH']}"}

    def quorate(*words: str) -> None:
        subprocess.run([programs.node / "quorate", *words], env=environment, cwd=folder, stdout=subprocess.DEVNULL, check=True)

    try:
        quorate("local", "start", "--dir", "cluster", "--nodes", "1", "--http-port", str(port), "--peer-port", str(port + 1), "--", *PATIENCE)
        quorate("sql", "CREATE TABLE first (x)", "DROP TABLE first")  # the first write brings the newest rules into force
        yield environment
    finally:
        quorate("local", "stop", "--dir", "cluster")


def remember(answer: Any, values: dict[str, Any]) -> None:
    if isinstance(answer, dict):
        values.update(answer)
    for part in answer.values() if isinstance(answer, dict) else answer if isinstance(answer, list) else []:
        remember(part, values)


@contextmanager
def http(programs: Programs, folder: Path, port: int) -> Iterator[Call]:
    values: dict[str, Any] = {}

    def call(line: str) -> Any:
        request, _, comment = line.partition("  # ")
        request, *headers = re.sub(r"@(\w+)@", lambda name: json.dumps(values[name[1]]), request).split("  | ")
        method, path, *body = request.split(" ", 2)
        connection = HTTPConnection("127.0.0.1", port, timeout=180)
        connection.request(method, path, "".join(body).encode(), {"Content-Type": "application/json"} | dict(header.split(": ", 1) for header in headers))
        response = connection.getresponse()
        text = response.read().decode(errors="backslashreplace")
        connection.close()
        content = parsed(text)
        remember(content, values)
        if comment == "shape":
            content = shape(content) if isinstance(content, dict) else dict(re.findall(r"^# TYPE (\S+) (\S+)", text, re.M))
        names = HEADERS[:1] if comment == "shape" else HEADERS
        return {"status": response.status, "headers": {name: response.headers[name] for name in names if name in response.headers}, "body": content}

    with node(programs, folder, port):
        yield call


@contextmanager
def command_line(programs: Programs, folder: Path, port: int) -> Iterator[Call]:
    with node(programs, folder, port) as environment:
        def call(line: str) -> Any:
            done = subprocess.run(["bash", "-o", "pipefail", "-c", line], env=environment, cwd=folder, input="", capture_output=True, errors="backslashreplace")
            if line.endswith("  # options"):
                return {"status": done.returncode, "options": dict.fromkeys(sorted(re.findall(r"--[a-z][a-z0-9-]+", done.stdout)), True)}
            if line.endswith("  # shape"):
                return {"status": done.returncode, "output": shape(parsed(done.stdout))}
            return {"status": done.returncode, "output": parsed(done.stdout), "error": parsed(done.stderr)}

        yield call


@contextmanager
def interpreter(environment: dict[str, str], folder: Path) -> Iterator[Call]:
    """Lines of Python run in a process of their own, which can have other libraries and modules than this one."""
    with subprocess.Popen([sys.executable, "-B", HERE / "evaluate.py"], env=environment, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        def call(line: str) -> Any:
            assert process.stdin and process.stdout
            print(line, file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())

        yield call
    assert process.returncode == 0


@contextmanager
def python(programs: Programs, folder: Path, port: int) -> Iterator[Call]:
    with node(programs, folder, port) as environment, interpreter(environment | {"PYTHONPATH": str(programs.source() / "clients/python")}, folder) as call:
        yield call


def c_library(programs: Programs, folder: Path, port: int) -> AbstractContextManager[Call]:
    library = programs.client.parent / "lib/libquorate.so"
    sanitizers = re.findall(r"lib[at]san\S* => (\S+)", subprocess.check_output(["ldd", library], text=True))
    return interpreter(os.environ | {"LIBRARY": str(library), "HEADER": str(programs.source() / "node/quorate.h"), "PEER": f"127.0.0.1:{port + 1}",
                                     "LD_PRELOAD": " ".join(sanitizers), "ASAN_OPTIONS": "detect_leaks=0"}, folder)


INTERFACES: dict[str, Callable[[Programs, Path, int], AbstractContextManager[Call]]] = {"c": c_library, "cli": command_line, "http": http, "python": python}
