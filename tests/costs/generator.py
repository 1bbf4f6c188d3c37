"""Draws a script from a seed: the nodes' memory limits, and rounds of workloads. Nothing here talks to a node."""

from __future__ import annotations

import itertools
import math
import random

from script import Step

ROUNDS = 5
SMALL_MIB, LARGE_MIB = (256, 384, 512), (512, 1024, 2048, 4096, 8192)


class Generator(random.Random):
    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.limits = [self.choice(SMALL_MIB), *self.sample(LARGE_MIB, 2)]
        self.shuffle(self.limits)

    def size(self, least: int, most: int) -> int:
        """Each order of magnitude is equally likely."""
        return round(math.exp(self.uniform(math.log(least), math.log(most))))

    def flags(self, **chances: float) -> str:
        return "".join(f" {name}" for name, chance in chances.items() if self.random() < chance)

    def clients(self) -> str:
        return f"clients={self.choice((1, 1, self.size(2, 64)))}" + self.flags(keys=0.3, atomic=0.3)

    # ---- workloads; the larger a request is, the fewer are sent

    def results(self) -> str:
        verb, kib = self.choice(("strong_read", "insert_select", "returning", "take")), self.size(512, 8192)
        return f"{verb} kib={kib} requests={self.randint(200_000, 600_000) // kib} {self.clients()}"

    def failing(self) -> str:
        conflict, rows, every = self.choice(("ABORT", "FAIL", "ROLLBACK", "RAISE")), self.size(1000, 50_000), self.size(2, 100)
        return f"failing conflict={conflict} every={every} at={self.randrange(every)} rows={rows} requests={every + 2_000_000 // rows} {self.clients()}"

    def triggers(self) -> str:
        rows = self.size(20, 5000)
        return f"triggers rows={rows} requests={20_000 // rows} {self.clients()}"

    def queue(self) -> str:
        messages = self.size(1, 100)
        return f"queue messages={messages} bytes={self.size(10, 10_000)} requests={10 + 300 // messages} {self.clients()}"

    def transactions(self) -> str:
        mode, statements, rows = self.choice(("IMMEDIATE", "DEFERRED", "CONCURRENT")), self.size(1, 20), self.size(1, 500)
        return f"transactions mode={mode} statements={statements} rows={rows} requests={5 + 1000 // (statements * (5 + rows // 10))} clients={self.choice((1, self.size(2, 8)))}"

    def bulk(self) -> str:
        kib = self.size(64, 16_384)
        return f"bulk kib={kib} requests={20 + 32_768 // kib} {self.clients()}"

    def long(self) -> str:
        return f"{self.choice(('compute', 'index'))} rows={self.size(200_000, 1_000_000)} requests={self.randint(1, 3)} {self.clients()}"

    def memory(self) -> str:
        """From a small part of the smallest node's memory to more than all of it."""
        total = self.size(min(self.limits) // 16, min(self.limits) * 2)
        mib = self.size(2 + total // 100, min(total // 2, 60))  # a function has at most 127 arguments, and a value 64 MiB
        return f"memory values={total // mib} mib={mib} requests={self.randint(1, 2)} {self.clients()}"

    # ---- the script

    def round(self, workloads: list[str]) -> Step:
        down = self.choice((None, 1, 2, 3, 1 + self.limits.index(min(self.limits))))
        leader = self.choice([number for number in (1, 2, 3) if number != down])
        absence = f" down={down}{self.flags(restart=0.5)}" if down else ""
        return Step(f"round leader={leader}{absence}{self.flags(together=0.3)}", tuple(workloads))

    def script(self) -> list[Step]:
        """Has each kind of workload. A round has few, because the leader's cost of one can hide a follower's cost of another."""
        kinds = [self.results, self.failing, self.memory] * 2 + [self.triggers, self.queue, self.transactions, self.bulk, self.long]
        workloads = [kind() for kind in self.sample(kinds, len(kinds))]
        cuts = [0, *sorted(self.sample(range(1, len(workloads)), ROUNDS - 1)), len(workloads)]
        return [Step("cluster mib=" + ",".join(map(str, self.limits))), *(self.round(workloads[begin:end]) for begin, end in itertools.pairwise(cuts))]
