"""A history as text. A step is a line of words, and the indented lines behind it. README.md has the verbs."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Step:
    head: str
    lines: tuple[str, ...] = ()

    @property
    def verb(self) -> str:
        return self.head.split()[0]

    @property
    def words(self) -> list[str]:
        """The words behind the verb, without the options."""
        return [word for word in self.head.split()[1:] if "=" not in word]

    def option(self, name: str, default: str = "") -> str:
        return next((word.partition("=")[2] for word in self.head.split() if word.startswith(name + "=")), default)

    def __str__(self) -> str:
        return "\n    ".join((self.head, *self.lines))


def parse(text: str) -> list[Step]:
    steps: list[Step] = []
    for line in text.splitlines():
        if not line.strip() or line.startswith("#"):
            continue
        if line[0].isspace() and steps:
            steps[-1] = Step(steps[-1].head, (*steps[-1].lines, line.strip()))
        else:
            steps.append(Step(line.strip()))
    return steps


def show(steps: list[Step]) -> str:
    return "".join(f"{step}\n" for step in steps)
