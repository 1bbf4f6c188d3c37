"""The drivers: what the manual says of each, and the command that starts its interpreter."""

from __future__ import annotations

import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
SOURCE = HERE.parent.parent
NODE_MODULES = SOURCE / "build/clients/javascript/node_modules"

LOSSES = ("lose_request", "lose_answer", "kill_running", "kill_answered")  # The driver repeats the request.
OUTAGES = ("no_requests", "no_answers")  # The call ends at its timeout.


@dataclass(frozen=True)
class Driver:
    interpreter: str
    verbs: tuple[str, ...]  # besides execute, script, begin, commit and rollback
    faults: tuple[str, ...]
    has_connection: bool = True  # PRAGMAs and counters last from one call to the next, and SQL may begin and end a transaction.
    keeps_failures: bool = True  # A failed transaction refuses all statements, also a repeated COMMIT.
    survives_elections: bool = False  # An open transaction continues at the next leader.
    needs_reconnect: bool = False  # After an error in a transaction, the program must open a new connection.

    def command(self) -> list[str]:
        path = str(HERE / "interpreters" / self.interpreter)
        return ["node", path, str(NODE_MODULES)] if path.endswith(".mjs") else [sys.executable, "-B", path]


DRIVERS = {
    "python": Driver("dbapi.py", ("many", "batch", "other"), (*LOSSES, *OUTAGES, "cancel"), survives_elections=True),
    "asyncio": Driver("awaited.py", ("many", "batch", "other"), (*LOSSES, *OUTAGES, "cancel", "cancel_early"), survives_elections=True),
    "libsql": Driver("libsql.mjs", ("batch",), (*LOSSES, *OUTAGES, "cancel"), has_connection=False),
    "c": Driver("c_library.py", ("many", "other"), ("kill_running", "no_majority", "cancel_waiting", "cancel_early")),
    "embedded": Driver("dbapi.py", ("many", "batch", "other"), ("kill_running", "no_majority"), survives_elections=True),
    "run": Driver("dbapi.py", ("many", "tune"), (*LOSSES, *OUTAGES), keeps_failures=False, survives_elections=True, needs_reconnect=True),
}


def missing_part(name: str) -> str | None:
    """Says what to install before the driver can run."""
    if name == "libsql" and not (shutil.which("node") and (NODE_MODULES / "@libsql/client").exists()):
        return "run scripts/install-clients javascript"
    return None
