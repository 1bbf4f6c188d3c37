"""Runs each call through the driver and then on the file, and judges the answers and the rows."""

from __future__ import annotations

import contextlib
import time
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

from calls import RECONNECT, ROLLBACK, Answer, Call, atomic_parts, call_of, is_commit, may_end_transaction, texts
from counters import Counters
from drivers import LOSSES
from interpreter import Interpreter
from kit.process import clean_environment
from play.judge import Violation, compare, require, require_equal, require_same_rows
from play.plain import Plain, Result
from play.trial import Trial
from script import Step
from search import Verdict
from subject import Subject, new_subject

SAME_ANSWER = "a call has the answer that it has on a file"
SAME_ROWS = "the cluster has the rows of the file"
HAS_CAUSE = "a call fails only for a cause that the manual names"
FEW_ERRORS = "few calls fail"
ERRORS_MAX = 0.2  # as a share of the calls, or of CALLS_MIN
CALLS_MIN = 50
SEQUENCES = "SELECT name, seq FROM sqlite_sequence"


@dataclass
class Transaction:
    """What has happened since the file was last outside of a transaction."""
    term: int  # at that time
    has_failed: bool = False  # A call had an error, and the program has not rolled back.
    has_fault: bool = False  # It has met a fault that the driver need not survive.
    may_rerun: bool = True  # It has no script and no failed COMMIT.
    writes_of_others: list[str] = field(default_factory=list)  # They have ended it on the cluster. The file is still locked for them.


class Judge:
    """An *error* is an answer that only a cluster can give. A call with such an answer does not run on the file."""

    def __init__(self, subject: Subject, cleanup: contextlib.ExitStack) -> None:
        self.subject, self.driver, directory = subject, subject.driver, subject.nodes.directory
        self.plain = Plain(directory / "file.db", foreign_keys=False)
        cleanup.callback(self.plain.keeper.close)
        settings: dict[str, object] = {"file": str(self.plain.path), "isolation": subject.first.option("isolation")}
        self.file = cleanup.enter_context(contextlib.closing(Interpreter(self.driver.command(), settings, clean_environment(), directory / "file.log")))
        self.counters, self.figures = Counters(), Counter[str]()
        self.in_transaction = False  # on the file
        self.transaction = Transaction(subject.term())

    def play(self, step: Step) -> None:
        is_idle = step.verb in ("commit", "rollback") and not self.in_transaction
        if step.verb == "kill":
            self.subject.kill_leader()
            self.figures["faults"] += 1
        elif step.verb == "lead":
            if not self.in_transaction:
                self.subject.nodes.lead(self.subject.cluster.node(step.words[0]))
        elif step.verb == "tune":
            if not self.in_transaction:
                self.subject.ask(call_of(step) | {"call": "execute"})
        elif step.verb == "other":
            if not self.transaction.may_rerun:
                self.subject.nodes.leader().execute(*step.lines)
                self.transaction.has_fault = True
                self.transaction.writes_of_others += step.lines
        elif self.is_promised(call := call_of(step)):
            self.play_call(call, step)
        if not self.in_transaction:
            self.after_transaction()
            if not is_idle:
                self.compare_rows()

    def after_transaction(self) -> None:
        for sql in self.transaction.writes_of_others:
            self.plain.keeper.execute(sql)
        self.transaction = Transaction(self.subject.term())
        if not self.driver.has_connection:
            self.counters.forget()

    def is_promised(self, call: Call) -> bool:
        """After an error, the rest of a transaction runs outside of it. Without a connection, its savepoints are then refused (docs/use/hrana.md)."""
        is_lone_savepoint = not (self.driver.has_connection or self.in_transaction) and any(sql.startswith("SAVEPOINT") for sql in texts(call))
        return self.counters.allow(call) and not is_lone_savepoint

    def play_call(self, call: Call, step: Step) -> None:
        fault, began = step.option("fault"), time.monotonic()
        answer, has_struck = self.subject.ask(call, fault, int(step.option("skip", "0")))
        seconds = time.monotonic() - began
        self.figures.update(calls=1, faults=has_struck)
        self.transaction.has_fault |= bool(fault) and fault not in LOSSES or seconds >= float(self.subject.first.option("timeout", "inf"))
        # A cancelled call has run: only after a second may the driver end it. But its dropped result may be an error, if its
        # transaction has failed, or if it uses a lost rowid.
        if answer.get("outcome") == "dropped" and seconds < 1 and not (self.transaction.has_failed or self.counters.may_refuse(call)):
            require_equal(SAME_ANSWER, "whether a transaction is open", answer["in_transaction"], self.on_file(call)["in_transaction"])
        elif answer.get("outcome") == "refused":
            require(self.counters.may_be_refused, HAS_CAUSE, answer)
        elif "outcome" in answer:
            self.after_error(call, answer, "careless" in step.words)
        else:
            self.compare_answer(call, answer)
        if has_struck and fault not in LOSSES:
            self.counters.note_failed_request()

    def on_file(self, call: Call) -> Answer:
        answer = self.file.ask(call)
        require("outcome" not in answer, "the file has no errors of a cluster", answer)
        self.in_transaction = answer["in_transaction"]
        self.transaction.may_rerun &= call["call"] != "script" and not (may_end_transaction(call) and "error" in answer)
        self.counters.follow(call, answer)
        return answer

    def compare_answer(self, call: Call, answer: Answer) -> None:
        right = self.on_file(call)
        for name in sorted((answer.keys() | right.keys()) - {"message"} - self.counters.unknown_fields()):
            require_equal(SAME_ANSWER, f"{name} of {texts(call)} {answer.get('message', '')}", answer.get(name), right.get(name))

    def after_error(self, call: Call, answer: Answer, is_careless: bool) -> None:
        """A careless program goes on with its transaction, or repeats its COMMIT. Any other program rolls back."""
        if not self.transaction.has_failed:
            self.figures["errors"] += 1
            may_be_lost = not (self.driver.survives_elections and self.in_transaction and self.transaction.may_rerun)
            require(self.transaction.has_fault or (may_be_lost and self.subject.term() != self.transaction.term), HAS_CAUSE, f"{texts(call)}: {answer}")
        self.transaction.has_failed = True
        self.counters.follow(call, answer)
        is_careless &= self.driver.keeps_failures and self.in_transaction
        if is_careless and len(atomic_parts(call)) == 1 and not may_end_transaction(call):
            return
        may_be_done = answer["outcome"] != "failed"
        if (is_careless and is_commit(call)) or (answer["outcome"] == "repeat" and len(atomic_parts(call)) == 1):
            again, _ = self.subject.ask(call)
            if "outcome" not in again and not (is_commit(call) and "error" in again):
                return self.compare_answer(call, again)
        needs_reconnect = self.driver.needs_reconnect and not self.is_autocommit(call)
        self.roll_back(atomic_parts(call) if may_be_done else atomic_parts(call)[:-1])
        if needs_reconnect:
            self.subject.ask(RECONNECT)
            self.on_file(RECONNECT)
        self.counters.follow(call, answer)

    def is_autocommit(self, call: Call) -> bool:
        """With an isolation level, the module sqlite3 begins transactions by itself."""
        begins = self.subject.first.option("isolation") != "none" or any(sql.startswith(("BEGIN", "SAVEPOINT")) for sql in texts(call))
        return not (self.in_transaction or begins)

    def roll_back(self, parts: list[Call]) -> None:
        """PARTS may have been done, in their order. The file does each until it has the rows of the cluster."""
        answer, _ = self.subject.ask(ROLLBACK)
        require(not answer["in_transaction"], "a rollback ends the transaction", answer)
        self.subject.wait_for_writes()
        for part in [] if self.transaction.writes_of_others else parts:
            if self.has_same_rows() or "error" in self.on_file(part):
                break
        self.on_file(ROLLBACK)

    def compare_rows(self) -> None:
        """Both sides are read on connections of their own, which see only committed rows."""
        compare(SAME_ROWS, self.plain, self.read_with_sequences)

    def read_with_sequences(self, reads: list[str]) -> list[Result]:
        *results, sequences = self.subject.read([*reads, SEQUENCES])
        require_same_rows(SAME_ROWS, SEQUENCES, sequences.rows, self.plain.keeper.run(SEQUENCES).rows)
        return results

    def has_same_rows(self) -> bool:
        with contextlib.suppress(Violation):
            self.compare_rows()
            return True
        return False


def play(steps: list[Step], programs: Path, directory: Path) -> Verdict:
    """The first step is `cluster`."""
    figures = Counter[str]()
    with Trial(programs, directory) as trial, contextlib.ExitStack() as cleanup:
        judge = Judge(new_subject(trial.nodes, steps[0], cleanup), cleanup)
        for trial.begun, step in enumerate(steps[1:], 2):
            judge.play(step)
        judge.compare_rows()
        figures = judge.figures
        require(figures["errors"] <= ERRORS_MAX * max(figures["calls"], CALLS_MIN), FEW_ERRORS, dict(figures))
    return trial.failure or figures
