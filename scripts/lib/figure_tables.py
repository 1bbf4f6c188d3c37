"""Turns the results of scripts/figures into the tables of the README and of docs/performance.md.

Each figure is the median of the rounds. Each ratio is one of two such medians, so that a reader can check it. Its range is that of the ratios of
the single rounds, so both systems of a ratio come from one file of results.
"""

from __future__ import annotations

import json
import re
from pathlib import Path
from statistics import geometric_mean, median

RATE, P50, P99, CPU, CLIENT_CPU, ERRORS = range(6)  # the figures in a line of results (measurements.sh)
DEFERRED, CONCURRENT = "quorate-plain", "quorate"  # Quorate's name in the results, by transaction mode
OTHERS = {"postgresql": "PostgreSQL", "etcd": "etcd", "dqlite": "dqlite"}
CLIENTS = (16, 64)
WORKS = [work + pause for work in ("tpcb", "update", "reading", "compute") for pause in ("", "_paused")]
DELAY_MS = 1
TITLES = {"put": "put of a key", "get": "get of a key", "queue": "message through a queue", "single": "single `INSERT`", "tpcb": "TPC-B",
          "reading": "mostly reading"}
README_CLIENTS, README_DELAYED_CLIENTS = 64, 16


class Results:
    """The rounds of each work, number of clients and system in one file, and the name of Quorate there."""

    def __init__(self, file: Path, ours: str) -> None:
        self.ours = ours
        self.rounds: dict[tuple[str, int, str], list[list[float]]] = {}
        for line in file.read_text().splitlines():
            work, clients, _, system, *figures = line.split()
            if len(figures) != ERRORS + 1:
                raise ValueError(f"{file} has an incomplete line: {line}")
            self.rounds.setdefault((work, int(clients), system), []).append([float(figure) for figure in figures])

    def works(self) -> list[tuple[str, int]]:
        return [(work, clients) for work, clients, system in self.rounds if system == self.ours]

    def cell(self, work: str, clients: int, system: str, which: int = RATE) -> str:
        rounds = self.rounds.get((work, clients, system))
        return f"{median(one[which] for one in rounds):,.{1 if which == P99 else 0}f}" if rounds else ""

    def ratio(self, works: list[str], clients: int, other: str) -> str:
        """Quorate's rate divided by the other system's, with its range. For several works, it is the geometric mean."""
        if any((work, clients, other) not in self.rounds for work in works):
            return ""
        ours, theirs = ([[one[RATE] for one in self.rounds[work, clients, system]] for work in works] for system in (self.ours, other))

        def divided(these: list[float], those: list[float]) -> float:
            return geometric_mean(these) / geometric_mean(those)

        each = [divided([rates[i] for rates in ours], [rates[i] for rates in theirs]) for i in range(len(ours[0]))]
        middle = divided([median(rates) for rates in ours], [median(rates) for rates in theirs])
        return f"{middle:.2f} ({min(each):.2f}–{max(each):.2f})"


def errors(results: list[Results]) -> str:
    counts: dict[str, float] = {}
    for r in results:
        for (_, _, system), rounds in r.rounds.items():
            name = OTHERS.get(system, "Quorate")
            counts[name] = counts.get(name, 0) + sum(one[ERRORS] for one in rounds)
    return ", ".join(f"{name} {count:,.0f}" for name, count in sorted(counts.items()))


def table(head: list[str], rows: list[list[str]]) -> str:
    first, *others = ("| " + " | ".join(row) + " |" for row in (head, *rows))
    return "\n".join([first, "|" + "---|" * len(head), *others])


def readme_summary(keys: Results, sql: Results, delayed: Results, delayed_concurrent: Results, machine: str, commit: str) -> str:
    """The last two rows are Quorate's worst case and its remedy. docs/performance.md names the processor."""
    cases = [("keys written", keys, "put_unshared", README_CLIENTS),
             ("keys read", keys, "get_unshared", README_CLIENTS),
             ("SQL transactions (TPC-B)", sql, "tpcb", README_CLIENTS),
             (f"TPC-B, {DELAY_MS} ms network delay", delayed, "tpcb", README_DELAYED_CLIENTS),
             ("the same, `concurrent`", delayed_concurrent, "tpcb", README_DELAYED_CLIENTS)]
    rows = [[title, r.cell(work, clients, r.ours), r.cell(work, clients, "postgresql"), r.ratio([work], clients, "postgresql")]
            for title, r, work, clients in cases]
    return (f"Three nodes and {README_CLIENTS} clients ({README_DELAYED_CLIENTS} with delay) share one {machine.partition(' of ')[0]} (commit {commit}). "
            "Transactions are `deferred`, as in a new cluster, except in the last row:\n\n"
            + table(["per second", "Quorate", "PostgreSQL", "ratio (range)"], rows))


def comparison(third: str, *parts: tuple[str, Results]) -> str:
    """Quorate, PostgreSQL and a third system. Each part has the beginning of its titles, and the results."""
    others = ("postgresql", third)
    rows = [[beginning + TITLES[work.removesuffix("_unshared")], str(clients), r.cell(work, clients, r.ours), r.cell(work, clients, r.ours, P99),
             *(cell for other in others for cell in (r.cell(work, clients, other), r.ratio([work], clients, other)))]
            for beginning, r in parts for work, clients in sorted(r.works(), key=lambda item: (list(TITLES).index(item[0].removesuffix("_unshared")), item[1]))]
    return table(["per second", "clients", "Quorate", "p99, ms", *(name for other in others for name in (OTHERS[other], "ratio"))], rows)


def concurrent_table(r: Results) -> str:
    def row(work: str) -> list[str]:
        return [work.replace("_", " "), *(cell for n in CLIENTS for cell in (r.cell(work, n, r.ours), r.ratio([work], n, "postgresql")))]

    means = ["geometric mean", *(cell for n in CLIENTS for cell in ("", r.ratio(WORKS, n, "postgresql")))]
    head = ["commits per second", *(name for n in CLIENTS for name in (f"{n} clients", "ratio"))]
    return table(head, [*map(row, WORKS), means, row("tpcb_mixed"), row("single_mixed")])


def rows_table(r: Results) -> str:
    return table(["rows", "updates per second", "p99, ms", "CPU per update, µs"], [
        [work.split("_")[-2].replace("K", ",000").replace("M", " million"), *(r.cell(work, clients, r.ours, which) for which in (RATE, P99, CPU))]
        for work, clients in r.works()])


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
    keys, sql, delayed_keys, delayed_sql = (Results(folder / name, DEFERRED) for name in ("keys", "sql", "delayed-keys", "delayed-sql"))
    concurrent, delayed_concurrent = (Results(folder / name, CONCURRENT) for name in ("concurrent", "delayed-concurrent"))
    rows = Results(folder / "rows", "quorate")
    run = json.loads((folder / "settings.json").read_text())
    conditions = "\n".join([
        f"- Three nodes and their clients share one {run['machine']}: {run['system']}.",
        f"- Commit {run['commit']}: {(folder / 'versions').read_text()}.",
        f"- `scripts/figures --rounds {run['rounds']} --seconds {run['seconds']}`",
        f"- Conflicts and failed requests: {errors([keys, sql, concurrent, rows, delayed_keys, delayed_sql, delayed_concurrent])}."])
    pages = {root / "README.md": {"summary": readme_summary(keys, sql, delayed_sql, delayed_concurrent, run["machine"], run["commit"])},
             root / "docs/performance.md": {
                 "run": conditions, "keys": comparison("etcd", ("", keys)), "sql": comparison("dqlite", ("", sql)), "concurrent": concurrent_table(concurrent),
                 "delayed-keys": comparison("etcd", ("", delayed_keys)),
                 "delayed-sql": comparison("dqlite", ("", delayed_sql), ("concurrent ", delayed_concurrent)), "rows": rows_table(rows)}}
    for page, text in [(page, filled(page, sections)) for page, sections in pages.items()]:
        page.write_text(text)
