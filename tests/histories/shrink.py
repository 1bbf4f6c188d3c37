"""Makes a history that fails shorter: it leaves out steps, lines and options while the history still fails."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TypeVar

from draw.limits import LIMITS
from script import Step

T = TypeVar("T")
OPTIONAL = ("at=", "kill=", "padded", "encrypted", "foreign_keys", "compacting", "bad_disks", "links", "dies=", "backups=", "fault=", "skip=", "careless",
            *LIMITS)


def fewest(items: list[T], fails: Callable[[list[T]], bool]) -> list[T]:
    """Leaves out halves, then quarters, and at last single items."""
    size = max(len(items) // 2, 1)
    while size > 0:
        end = len(items)
        while end > 0:
            begin = max(end - size, 0)
            if fails(rest := items[:begin] + items[end:]):
                items = rest
            end = begin
        size //= 2
    return items


def simpler_heads(step: Step) -> Iterator[Step]:
    words = step.head.split()
    for word in words[1:]:
        if word.startswith(OPTIONAL):
            yield Step(" ".join(other for other in words if other != word), step.lines)


def simplest(step: Step, fails: Callable[[Step], bool]) -> Step:
    head = step.head
    step = Step(head, tuple(fewest(list(step.lines), lambda lines: bool(lines) and fails(Step(head, tuple(lines))))))
    while simpler := next(filter(fails, simpler_heads(step)), None):
        step = simpler
    return step


def shrink(steps: list[Step], fails: Callable[[list[Step]], bool]) -> list[Step]:
    """The first step, which starts the cluster, stays."""
    while True:
        before = steps
        steps = steps[:1] + fewest(steps[1:], lambda rest: fails(before[:1] + rest))
        for i in range(len(steps)):
            steps[i] = simplest(steps[i], lambda step: fails([*steps[:i], step, *steps[i + 1:]]))
        if steps == before:
            return steps
