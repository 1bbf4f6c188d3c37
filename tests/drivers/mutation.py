"""Switches on a mutant of the clients for Python and JavaScript. Those of C are in tests/mutants, and are compiled into the programs."""

from __future__ import annotations

import os
import re
import shutil
from pathlib import Path

from drivers import HERE, SOURCE

PLACE = re.compile(r"^(\w+) .*\n +clients/(\S+): (.*)$", re.MULTILINE)
ADDITION = re.compile(r"\[\+(.*?)\+\]")


def clients_folder(directory: Path) -> Path:
    """Returns the source's folder clients/, or a copy in DIRECTORY that has the mutant of QUORATE_MUTANT. Fails if any mutant does not fit the source."""
    folder = SOURCE / "clients"
    for name, path, code in PLACE.findall((HERE / "mutants").read_text()):
        if (SOURCE / "clients" / path).read_text().count(right := ADDITION.sub("", code)) != 1:
            raise ValueError(f"the mutant {name} does not fit: clients/{path} must have its code once; correct tests/drivers/mutants")
        if name == os.environ.get("QUORATE_MUTANT"):
            folder = shutil.copytree(folder, directory / "clients")
            (folder / path).write_text((folder / path).read_text().replace(right, ADDITION.sub(r"\1", code)))
    return folder
