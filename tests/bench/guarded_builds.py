"""The two builds that a guard of speed compares: tests/bench/instructions and tests/bench/waits."""

from __future__ import annotations

import argparse
import os
import re
import subprocess
import sys
from pathlib import Path

import nodes

CHECKOUT = Path(__file__).resolve().parents[2]
SAME_SETTINGS = ("CMAKE_C_COMPILER", "CMAKE_BUILD_TYPE", "CMAKE_C_FLAGS", "QUORATE_MUTANTS", "QUORATE_SANITIZE", "QUORATE_STATIC_RAFT")


def build_settings(programs: Path) -> dict[str, str]:
    """Those of CMake. Empty if the programs are not in the folder of their build."""
    cache = programs.parent / "CMakeCache.txt"
    text = cache.read_text().replace("-Werror", "") if cache.exists() else ""  # .ci/run sets it, and it changes no code
    return {name: value.strip() for name, value in re.findall(r"^(\w+):\w+=(.*)$", text, re.M)}


def build_guarded_commit(new: Path) -> Path:
    """With the compiler and the libraft of these programs."""
    compiler = build_settings(new).get("CMAKE_C_COMPILER", "cc")
    os.environ["PKG_CONFIG_PATH"] = str(new.parent / "releases")
    commit = (CHECKOUT / "tests/bench/guarded_commit").read_text().strip()
    folder = CHECKOUT / "build/optimized" / commit[:7]
    status = subprocess.run([CHECKOUT / "tests/upgrade/build_release", commit, CHECKOUT, folder, compiler, "optimized"]).returncode
    if status != 0:
        sys.exit(status)
    if not (folder / "bin/quorate").exists():
        subprocess.run(["cmake", "--build", folder.resolve(), "--target", "quorate"], check=True)
    return folder / "bin"


def refuse_different_builds(old: Path, new: Path) -> None:
    old_settings, new_settings = build_settings(old), build_settings(new)
    for name in SAME_SETTINGS:
        of_old, of_new = old_settings.get(name, "OFF"), new_settings.get(name, "OFF")  # a build without tests has no QUORATE_MUTANTS
        if old_settings and new_settings and of_old != of_new:
            sys.exit(f'the builds cannot be compared: {name} is "{of_old}" for {old}, and "{of_new}" for {new}')


def old_and_new(parser: argparse.ArgumentParser, given: list[Path]) -> tuple[Path, Path]:
    """Without OLD it builds the guarded commit, once. Without NEW it takes the release build."""
    if len(given) > 2:
        parser.error("give at most two folders")
    folders = [folder.absolute() for folder in given] or [nodes.PROGRAMS]
    for folder in folders:
        if not (folder / "quorated").exists():
            parser.error(f"{folder} has no quorated")
    new = folders[-1]
    old = folders[0] if len(folders) == 2 else build_guarded_commit(new)
    refuse_different_builds(old, new)
    return old, new
