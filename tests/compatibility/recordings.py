"""The files of calls, answers and corrections, and when two answers count as the same."""
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

HERE = Path(__file__).parent
RELEASES = ["0ca60b5", "fc6d3a2", "5aa4fa1", "4be7cd9", "3b0024c", "d6dd540"]  # the oldest first
ANY_NUMBER = "<number>"
# Numbers that depend on the moment, on chance, or on how many log entries the node has written for itself.
VARYING = {"index", "raft_index", "log_index", "sequence_number", "term", "time", "query_duration_ms", "lease", "token", "duration_ms", "ms"}
BY_THE_CLOCK = r"[1-9]\d{12,15}"  # Unix times in ms, and ids of messages
VARYING_TEXT = re.compile(rf"(?<=index )\d+|(?<=entry )\d+|\d+(?= ms\b)|\b{BY_THE_CLOCK}\b|\b[0-9a-f]{{32}}\b")
OF_THE_MACHINE = {"conditions"}  # lists whose length depends on the machine, such as on its free space
MESSAGES = {"error", "message", "text"}

Answers = dict[str, Any]


@dataclass
class Correction:
    releases: list[str] = field(default_factory=list)
    answer: Any = None


def lines_of(path: Path) -> list[str]:
    return [line for line in path.read_text().split("\n") if line and not line.startswith("# ")] if path.exists() else []


def read_calls(interface: str, release: str) -> list[str]:
    """The calls that RELEASE has, in their order."""
    calls = []
    for line in lines_of(HERE / "calls" / interface):
        if not line.startswith("## since "):
            assert line not in calls, f"a comment must tell the second call from the first: {line}"
            calls.append(line)
        elif RELEASES.index(line.split()[-1]) > RELEASES.index(release):
            break
    return calls


def read_answers(interface: str, release: str) -> Answers:
    lines = lines_of(HERE / "answers" / f"{interface}.{release}")
    return {call: json.loads(answer) for call, answer in zip(lines[::2], lines[1::2], strict=True)}


def write_answers(interface: str, release: str, answers: Answers) -> None:
    if answers:
        (HERE / "answers" / f"{interface}.{release}").write_text("".join(f"{call}\n    {json.dumps(answer)}\n" for call, answer in answers.items()))


def read_corrections(interface: str) -> dict[str, Correction]:
    corrections: dict[str, dict[str, Correction]] = {}
    correction = Correction()
    for line in lines_of(HERE / "corrected"):
        if line.startswith(" "):
            correction.answer = json.loads(line)
            continue
        head, call = line.split(": ", 1)
        its_interface, *releases = head.split()
        correction = corrections.setdefault(its_interface, {})[call] = Correction(releases)
    return corrections.get(interface, {})


def steady(answer: Any, folder: str, port: int, name: str = "") -> Any:
    """ANSWER with a placeholder for all that differs between two runs."""
    if isinstance(answer, dict):
        return {key: steady(value, folder, port, key) for key, value in answer.items()}
    if isinstance(answer, list):
        return [steady(value, folder, port, name) for value in answer]
    if isinstance(answer, str):
        text = answer.replace(folder, "<folder>").replace(f":{port}", ":<port>").replace(f":{port + 1}", ":<port>")
        text = re.sub(r"^( *\d+ +\d+) +\d+(?=  SCAN )", r"\1        0", text)  # the column `notused` of a query plan
        return "<baton>" if name == "baton" else VARYING_TEXT.sub(ANY_NUMBER, text)
    if type(answer) in (int, float) and (name in VARYING or re.fullmatch(BY_THE_CLOCK, str(answer))):
        return ANY_NUMBER
    return answer


def shape(answer: Any) -> Any:
    """The names and types of ANSWER, without its values. Of a list, only the first element counts, and of a metric no version in its labels."""
    if isinstance(answer, dict):
        return {re.sub(r"(?<=build_info){.*", "", key): shape(value if key not in OF_THE_MACHINE else value[:0]) for key, value in answer.items()}
    if isinstance(answer, list):
        return [shape(value) for value in answer[:1]]
    return {str: "<text>", bool: "<boolean>", int: ANY_NUMBER, float: ANY_NUMBER}.get(type(answer))


def without_wording(answer: Any) -> Any:
    """ANSWER, with True for each message of an error."""
    if isinstance(answer, dict):
        return {key: bool(value) if key in MESSAGES and not isinstance(value, dict) else without_wording(value) for key, value in answer.items()}
    return [without_wording(value) for value in answer] if isinstance(answer, list) else answer


def differences(old: Any, new: Any, place: str = "") -> Iterator[str]:
    """The places at which a program that expects OLD finds something else in NEW. An object may have more members."""
    if isinstance(old, dict) and isinstance(new, dict):
        for key, value in old.items():
            yield from differences(value, new[key], f"{place}.{key}") if key in new else [f"{place}.{key} is missing"]
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for i, value in enumerate(old):
            yield from differences(value, new[i], f"{place}[{i}]")
    elif json.dumps(old) != json.dumps(new) and not (old == ANY_NUMBER and type(new) in (int, float)):
        yield f"{place or 'it'} was {json.dumps(old)}, and is {json.dumps(new)}"
