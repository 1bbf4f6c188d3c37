"""Turns the results of scripts/figures into the tables of the README and of docs/performance.md.

Each figure is the median of the rounds. Each ratio is one of two such medians, so that a reader can check it.
"""

from __future__ import annotations

import json
import re
from pathlib import Path
from statistics import geometric_mean, median

RATE, P50, P99, CPU, CLIENT_CPU, ERRORS = range(6)  # the figures in a line of results (measurements.sh)
CLIENTS = (1, 16, 64)
WORKS = [work + pause for work in ("tpcb", "update", "reading", "compute") for pause in ("", "_paused")]
PAIR = ("quorate", "postgresql")
SUMMARY = [("put of a key", "put_unshared", 64), ("put of a key", "put", 1), ("get of a key", "get_unshared", 64), ("get of a key", "get", 1),
           ("message through a queue", "queue", 64), ("single `INSERT`", "single", 16),
           *(("concurrent TPC-B", "tpcb", clients) for clients in CLIENTS), ("concurrent, mostly reading", "reading", 16)]
OTHERS = ("postgresql", "etcd", "dqlite")
DELAY_MS = 1
DELAYED = [("put of a key", "put_unshared", 64, "quorate"), ("put of a key", "put", 1, "quorate"), ("get of a key", "get", 1, "quorate"),
           ("concurrent TPC-B", "tpcb", 1, "quorate"), ("concurrent TPC-B", "tpcb", 16, "quorate"), ("TPC-B with a plain `BEGIN`", "tpcb", 16, "quorate-plain")]
README_CLIENTS = 64
README_ROWS = [("keys written", "put_unshared", "quorate"), ("keys read", "get_unshared", "quorate"), ("SQL transactions (TPC-B)", "tpcb", "quorate-plain")]


class Results:
    """The rounds of each work, number of clients and system."""

    def __init__(self, folder: Path, *files: str) -> None:
        self.rounds: dict[tuple[str, int, str], list[list[float]]] = {}
        for name in files:
            for line in (folder / name).read_text().splitlines():
                work, clients, _, system, *figures = line.split()
                if len(figures) != ERRORS + 1:
                    raise ValueError(f"{folder / name} has an incomplete line: {line}")
                self.rounds.setdefault((work, int(clients), system), []).append([float(figure) for figure in figures])

    def figure(self, work: str, clients: int, system: str, which: int = RATE) -> float:
        return median(one[which] for one in self.rounds[work, clients, system])

    def cell(self, work: str, clients: int, system: str = "quorate", which: int = RATE) -> str:
        return f"{self.figure(work, clients, system, which):,.{1 if which == P99 else 0}f}" if (work, clients, system) in self.rounds else ""

    def mean_ratio(self, clients: int) -> str:
        ours, theirs = (geometric_mean(self.figure(work, clients, system) for work in WORKS) for system in PAIR)
        return f"{ours / theirs:.2f}"

    def updates(self) -> list[tuple[str, str]]:
        """The number of rows in words, and the work, from the smallest table to the largest."""
        return [(work.split("_")[-2].replace("K", ",000").replace("M", " million"), work) for work, _, _ in self.rounds if work.startswith("UPDATE")]

    def errors(self) -> str:
        counts: dict[str, float] = {}
        for (_, _, system), rounds in self.rounds.items():
            counts[system] = counts.get(system, 0) + sum(one[ERRORS] for one in rounds)
        return ", ".join(f"{system} {count:,.0f}" for system, count in counts.items())

    def spread(self) -> float:
        """The median over all figures of the fastest round's rate, divided by the slowest's."""
        return median(max(rounds)[RATE] / max(min(rounds)[RATE], 1) for rounds in self.rounds.values())


def table(head: list[str], rows: list[list[str]]) -> str:
    first, *others = ("| " + " | ".join(row) + " |" for row in (head, *rows))
    return "\n".join([first, "|" + "---|" * len(head), *others])


def readme_summary(r: Results, machine: str, commit: str) -> str:
    """Only figures with the options of a new cluster. docs/performance.md names the processor."""
    rows = [[title, r.cell(work, README_CLIENTS, system), r.cell(work, README_CLIENTS, "postgresql")] for title, work, system in README_ROWS]
    return (f"Three nodes and {README_CLIENTS} clients share one {machine.partition(' of ')[0]} (commit {commit}):\n\n"
            + table(["each second", "Quorate", "PostgreSQL"], rows))


def all_systems(r: Results, rows: list[tuple[str, str, int, str]]) -> str:
    """A row has its title, the work, the clients, and the name of Quorate in the results."""
    return table(["operations a second", "clients", "Quorate", "PostgreSQL", "etcd", "dqlite", "Quorate's p99, ms"], [
        [title, str(clients), *(r.cell(work, clients, system) for system in (ours, *OTHERS)), r.cell(work, clients, ours, P99)] for title, work, clients, ours in rows])


def page_tables(r: Results) -> dict[str, str]:
    columns = ["1 client", *(f"{clients} clients" for clients in CLIENTS[1:])]
    return {
        "summary": all_systems(r, [(*row, "quorate") for row in SUMMARY]),
        "transactions": table(["commits a second", *(name for column in columns for name in (f"{column}: Quorate", "PostgreSQL"))], [
            [work.replace("_", " "), *(r.cell(work, clients, system) for clients in CLIENTS for system in PAIR)]
            for work in (*WORKS, "tpcb_mixed", "single_mixed")]),
        "means": table(["Quorate ÷ PostgreSQL", *columns], [["rate", *(r.mean_ratio(clients) for clients in CLIENTS)]]),
        "plain": table(["commits a second", *columns], [[work, *(r.cell(work, clients, "quorate-plain") for clients in CLIENTS)] for work in ("tpcb", "reading")]),
        "rows": table(["rows", "updates a second", "p99, ms", "CPU time of each, µs"], [
            [rows, *(r.cell(work, 64, which=which) for which in (RATE, P99, CPU))] for rows, work in r.updates()]),
    }


def filled(page: Path, sections: dict[str, str]) -> str:
    """The text of PAGE, with each section between its marks."""
    text = page.read_text()
    for name, content in sections.items():
        found = re.search(rf"<!--figures:{name}-->(.*?)<!--end-->", text, re.DOTALL)
        if not found:
            raise ValueError(f"{page} lacks the marks <!--figures:{name}--> and <!--end-->")
        text = f"{text[:found.start(1)]}\n\n{content}\n\n{text[found.end(1):]}"
    return text


def write_pages(folder: Path, root: Path) -> None:
    """Changes no page if results or marks are missing."""
    r = Results(folder, "transactions", "plain", "dqlite", "keys", "rows")
    delayed = Results(folder, "delayed-transactions", "delayed-plain", "delayed-keys")
    run = json.loads((folder / "settings.json").read_text())
    conditions = "\n".join([
        f"- Three nodes and their clients share one {run['machine']}: {run['system']}.",
        f"- Commit {run['commit']}: {(folder / 'versions').read_text()}.",
        f"- `scripts/figures --rounds {run['rounds']} --seconds {run['seconds']}`; updates take {run['update_seconds']} seconds. "
        f"The fastest round typically had {r.spread():.2f} times the rate of the slowest.",
        f"- Conflicts and failed requests: {r.errors()}. With the delay: {delayed.errors()}."])
    pages = {root / "README.md": {"summary": readme_summary(r, run["machine"], run["commit"])},
             root / "docs/performance.md": {**page_tables(r), "delayed": all_systems(delayed, DELAYED), "run": conditions}}
    for page, text in [(page, filled(page, sections)) for page, sections in pages.items()]:
        page.write_text(text)
