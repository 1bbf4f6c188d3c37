"""The command line of a generator of histories: it plays seeds or files, and shrinks the first history that fails. Other generators use it, too."""

from __future__ import annotations

import argparse
import contextlib
import itertools
import os
import random
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Generator, Iterator, Mapping
from concurrent.futures import Future, ProcessPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path

from kit.process import end_with_parent
from script import Step, parse, show
from shrink import shrink


@dataclass
class Failure:
    steps: int  # that were begun
    promise: str
    text: str


Verdict = Failure | Counter[str]  # A history that passes gives figures for the summary.
Player = Callable[[list[Step], Path, Path], Verdict]  # gets the steps, the folder of the programs, and an empty directory


def add_figures(total: Counter[str], more: Mapping[str, int]) -> None:
    """Figures are summed, except for maxima, whose names end with "at most"."""
    for name, count in more.items():
        total[name] = max(total.get(name, count), count) if name.endswith("at most") else total[name] + count


def attempt(play: Player, steps: list[Step], programs: Path, keep: bool) -> Verdict:
    """KEEP: the files of a failure stay."""
    directory = Path(tempfile.mkdtemp(prefix="quorate-history."))
    verdict: Verdict = Counter()
    try:
        verdict = play(steps, programs, directory)
    finally:
        if isinstance(verdict, Failure) and keep:
            (directory / "history").write_text(show(steps[:verdict.steps]))
            verdict.text += f"\nthe history, the logs and the data are in {directory}"
        else:
            shutil.rmtree(directory)
    return verdict


def attempts(play: Player, histories: Iterator[tuple[str, list[Step]]], arguments: argparse.Namespace) -> Generator[tuple[str, list[Step], Verdict], None, None]:
    """Plays several at a time, because each one mostly waits for its nodes."""
    with ProcessPoolExecutor(arguments.jobs, initializer=end_with_parent, initargs=(os.getpid(),)) as pool:
        running: dict[Future[Verdict], tuple[str, list[Step]]] = {}
        while True:
            for name, steps in itertools.islice(histories, arguments.jobs - len(running)):
                running[pool.submit(attempt, play, steps, arguments.programs, True)] = name, steps
            if not running:
                return
            done = next(as_completed(running))
            yield *running.pop(done), done.result()


def print_shortest(play: Player, steps: list[Step], failure: Failure, arguments: argparse.Namespace) -> None:
    end, failures = time.monotonic() + arguments.shrink, [failure]

    def fails(shorter: list[Step]) -> bool:
        again = attempt(play, shorter, arguments.programs, keep=False) if time.monotonic() < end else None
        if not isinstance(again, Failure) or again.promise != failure.promise:
            return False
        failures.append(again)
        print(f"    it also fails with {len(shorter)} steps and {sum(len(step.lines) for step in shorter)} lines", flush=True)
        return True

    shortest = shrink(steps[:failure.steps], fails)
    print("".join(f"# {line}\n" for line in failures[-1].text.splitlines()) + show(shortest), end="")


def store(name: str, steps: list[Step], failure: Failure, programs: Path) -> None:
    """The seed alone does not repeat a failure: four generators have it, and what they draw changes with the commit."""
    generator = Path(sys.argv[0]).resolve().parent
    commit = subprocess.getoutput(f"git -C {shlex.quote(str(generator))} describe --always --abbrev=12 --exclude='*' --dirty=+changes 2>/dev/null")
    folder = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state") / "quorate" / "history-failures"
    path = folder / f"{generator.name}-{Path(name).stem.removeprefix('seed ')}-{os.getpid()}.history"
    repeat = f"to repeat it at commit {commit or 'unknown'}: tests/{generator.name}/run {programs} {path}"
    try:
        folder.mkdir(parents=True, exist_ok=True)
        path.write_text("".join(f"# {line}\n" for line in [repeat, f"{name}, step {failure.steps}", *failure.text.splitlines()]) + show(steps))
    except OSError as error:
        print(f"the failure of tests/{generator.name} at commit {commit or 'unknown'} cannot be stored: {error}", flush=True)
    else:
        print(repeat, flush=True)


def new_parser(description: str | None, programs: str) -> argparse.ArgumentParser:
    """PROGRAMS: those that the histories need."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("programs", type=lambda path: Path(path).resolve(), help=f"the folder with {programs}")
    parser.add_argument("files", nargs="*", type=Path, help="play these histories, and draw none")
    parser.add_argument("--first", type=int, default=random.randrange(10**9), help="the first seed (default: a random one)")
    parser.add_argument("--seeds", type=int, help="play at most so many")
    parser.add_argument("--minutes", type=float, default=1, help="begin no history after this time (default: 1)")
    parser.add_argument("--jobs", type=int, default=2 * len(os.sched_getaffinity(0)), help="play so many at a time (default: two for each core)")
    parser.add_argument("--shrink", type=float, default=300, metavar="SECONDS", help="shrink a failure for at most so long (default: 300)")
    parser.add_argument("--show", action="store_true", help="print the history of the first seed, and play nothing")
    return parser


def search(arguments: argparse.Namespace, draw: Callable[[int], list[Step]], play: Player) -> int:
    """Returns the exit status."""
    if arguments.show:
        print(show(draw(arguments.first)), end="")
        return 0
    began, figures = time.monotonic(), Counter({"histories": 0})
    seeds = itertools.takewhile(lambda seed: time.monotonic() < began + 60 * arguments.minutes, itertools.count(arguments.first))
    drawn = ((f"seed {seed}", draw(seed)) for seed in itertools.islice(seeds, arguments.seeds))
    given = [(str(path), parse(path.read_text())) for path in arguments.files]
    with contextlib.closing(attempts(play, iter(given or drawn), arguments)) as verdicts:
        for name, steps, verdict in verdicts:
            if isinstance(verdict, Failure):
                print(f"VIOLATION {name}, step {verdict.steps} ({steps[verdict.steps - 1].head}): {verdict.text}", flush=True)
                store(name, steps, verdict, arguments.programs)
                break
            add_figures(figures, dict(verdict, histories=1, steps=len(steps)))
            print(f"passed {time.monotonic() - began:6.1f} s  {name}", flush=True)
        else:
            print("".join(f"{count} {name}, " for name, count in figures.items()) + "no violation")
            return 0
    if arguments.shrink:
        print_shortest(play, steps, verdict, arguments)
    return 1
