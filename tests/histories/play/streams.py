"""Streams of Hrana, with open transactions and batches. Each statement must give what it gives on the stream's connection to plain SQLite."""

from __future__ import annotations

import base64
import copy
from typing import Any

from kit import Answer
from script import Step

from .cluster import Request, db_results, may_be_dropped
from .judge import require, require_equal
from .plain import Result, changes_rows, is_read
from .world import VERBS, Sent, Stream, Transaction, World, verb

SAME = "a statement gives what plain SQLite gives"
ABORT, BUSY, CONFLICT = "SQLITE_ABORT", "SQLITE_BUSY", "SQLITE_BUSY_SNAPSHOT"
PADDING = 70_000
COUNT = {"queue": "SELECT count(*) FROM queue_messages", "keys": "SELECT count(*) FROM quorate_kv"}


def value(typed: dict[str, Any]) -> object:
    if typed["type"] == "blob":
        return base64.b64decode(typed["base64"] + "==")
    return int(typed["value"]) if typed["type"] == "integer" else typed.get("value")


def result(sql: str, done: dict[str, Any] | None, error: dict[str, Any] | None) -> Result | None:
    if error:
        return Result(error.get("extended_code") or error["code"])
    return done and Result("", [list(map(value, row)) for row in done["rows"]], done["affected_row_count"] if changes_rows(sql) else None) or None


def results(lines: tuple[str, ...], answer: Answer) -> list[Result | None]:
    """One for each line, of a pipeline or of a batch."""
    require(answer.status == 200, "a request is served", answer)
    parts = answer.json["results"]
    if parts[0].get("response", {}).get("type") == "batch":
        steps = parts[0]["response"]["result"]
        return list(map(result, lines, steps["step_results"], steps["step_errors"]))
    return [result(sql, part.get("response", {}).get("result"), part.get("error")) for sql, part in zip(lines, parts, strict=True)]


def pipeline(baton: str | None, requests: list[dict[str, Any]]) -> Request:
    return Request("POST", "/v3/pipeline", {"baton": baton, "requests": requests})


def executes(lines: tuple[str, ...]) -> list[dict[str, Any]]:
    return [{"type": "execute", "stmt": {"sql": sql}} for sql in lines]


def stream_of(world: World, step: Step) -> Stream:
    if (name := step.words[0]) not in world.streams:
        baton = world.cluster.insist(pipeline(None, [{"type": "get_autocommit"}]), world.cluster.at(step)).json["baton"]
        world.streams[name] = Stream(baton, world.plain.connect())
    elif not (stream := world.streams[name]).transaction:
        stream.plain = world.plain.renew(stream.plain)
    return world.streams[name]


def take_answer(world: World, stream: Stream, lines: tuple[str, ...], request: Request, answer: Answer) -> Sent:
    sent = Sent(request, answer, stream, lines, results(lines, answer), world.term)
    stream.baton = answer.json["baton"]
    world.sent.append(sent)
    return sent


def exchange(world: World, step: Step, stream: Stream, lines: tuple[str, ...], request: Request) -> Sent:
    return take_answer(world, stream, lines, request, world.cluster.deliver(request, step))


def writer(world: World) -> str | None:
    """The name of the stream that has the turn."""
    return next((name for name, stream in world.streams.items() if stream.transaction and not stream.transaction.read_only), None)


def end_exclusive(world: World, unless: str = "") -> None:
    for end in "COMMIT", "ROLLBACK":
        if (name := writer(world)) and name != unless:
            stream = world.streams[name]
            judge(world, stream, exchange(world, Step("send"), stream, (end,), pipeline(stream.baton, executes((end,)))))


def end_turn(world: World, unless: str = "") -> None:
    """Commits the open transaction that a write would wait for, and those whose reserved ids would give its rows other ids than SQLite's."""
    end_exclusive(world, unless)
    for name, transaction in list(world.concurrent.items()):
        if transaction.has_inserted or transaction.is_exclusive or transaction.has_turn:
            VERBS["beside"](world, Step(f"beside {name}", ("ROLLBACK" if writer(world) else "COMMIT",)))


def may_abort(world: World, transaction: Transaction | None) -> bool:
    """The manual lets the server end a transaction after an election, after a change of the stores that it has read, or as a reader in the way."""
    return transaction is not None and (world.may_have_lost_transactions(transaction.term)
                                        or (bool(transaction.seen) and len(transaction.stores) > 1)
                                        or (transaction.read_only and world.may_have_ended_readers(transaction.leader)))


def give_up(world: World, stream: Stream) -> None:
    """As a client does whose transaction was ended by the server."""
    world.cluster.insist(pipeline(stream.baton, [{"type": "close"}]), world.nodes.other())
    stream.plain.close()
    world.streams = {name: other for name, other in world.streams.items() if other is not stream}


def judge(world: World, stream: Stream, sent: Sent) -> None:
    """Nodes of 0.6.0 validate no read of a store, and continue after OR ROLLBACK. Their retry of a read can see the writes behind it."""
    may_be_old = bool(world.cluster.first.option("release"))
    may_be_repeated = may_be_old and (sent.request.attempts > 1 or stream.transaction or any(sql.startswith(("BEGIN", "SAVEPOINT")) for sql in sent.lines))
    late_reads: list[tuple[str, Result]] = []
    for sql, came in zip(sent.lines, sent.results, strict=True):
        if came is None:
            continue
        sent.uncommitted = sent.uncommitted or stream.transaction is not None
        if came.error == ABORT and may_abort(world, stream.transaction):
            give_up(world, stream)
            break
        if stream.is_rolled_back and (came.error == ("" if sql == "ROLLBACK" else ABORT) or not may_be_old):
            require_equal("a stream fails until its transaction is ended", sql, came.error, "" if sql == "ROLLBACK" else ABORT)
            stream.is_rolled_back = sql not in ("ROLLBACK", "COMMIT")
            continue
        if (transaction := stream.transaction) and transaction.seen and sql == "COMMIT":
            if came.error == CONFLICT and len(transaction.stores) > 1:
                give_up(world, stream)
                break
            is_current = all(world.plain.stores.count(store) == count for store, count in transaction.seen.items())
            require(is_current or bool(came.error) or not transaction.has_written or may_be_old, "a COMMIT validates reads of the stores", transaction)
        expected = stream.plain.run_as_client(sql)
        stream.is_rolled_back = bool(stream.transaction and came.error) and not stream.plain.in_transaction and sql != "COMMIT"
        if came != expected and is_read(sql) and not stream.transaction and may_be_repeated and world.cluster.term() != world.term:
            late_reads.append((sql, came))
        else:
            require_equal(SAME, sql, came, expected)
        if not stream.plain.in_transaction:
            late_reads = [(read, seen) for read, seen in late_reads if seen != stream.plain.run_as_client(read)]
            if stream.transaction and stream.transaction.has_written and sql == "COMMIT" and not came.error:
                sent.uncommitted = False
            stream.transaction = None
        elif not stream.transaction:
            stream.transaction = Transaction(world.term, world.leader, [copy.deepcopy(world.plain.stores)])
        else:
            stream.transaction.has_written = (stream.transaction.has_written or bool(came.changed)) and not sql.startswith("ROLLBACK")
    require(not late_reads, SAME, late_reads)
    sent.uncommitted = sent.uncommitted or stream.transaction is not None


@verb
def send(world: World, step: Step) -> None:
    """With `padded`, each line gets a long comment, so that its transaction does not fit into one entry of the log."""
    if not all(map(is_read, step.lines)) and step.words[0] != "R":
        end_turn(world, unless=step.words[0])
    stream = stream_of(world, step)
    lines = tuple(f"{sql} /*{' ' * PADDING}*/" if "padded" in step.words and changes_rows(sql) else sql for sql in step.lines)
    request = pipeline(stream.baton, executes(lines))
    answer = world.cluster.deliver(request, step)
    if answer.status == 409 and (request.attempts > 1 or world.cluster.term() != world.term):
        judge_refused_repetition(world, stream, step.lines, answer)
    else:
        judge(world, stream, take_answer(world, stream, step.lines, request, answer))


def change_setting(world: World, step: Step, pragma: str) -> bool:
    """Returns False if the cluster does not have the setting yet."""
    if world.cluster.old:
        return False
    end_turn(world)
    for name in list(world.concurrent):
        VERBS["beside"](world, Step(f"beside {name}", ("COMMIT",)))
    (came,) = db_results(world.write(step, "POST", "/db/execute", [f"PRAGMA {pragma} = {step.words[0]}"]))
    require(not came.error, "a setting of the cluster can be changed", came)
    return True


@verb
def default_keys(world: World, step: Step) -> None:
    """Turns foreign keys on or off for all clients."""
    if change_setting(world, step, "cluster_foreign_keys"):
        world.plain.foreign_keys = step.words[0] == "on"


def judge_refused_repetition(world: World, stream: Stream, lines: tuple[str, ...], answer: Answer, is_chained: bool = False) -> None:
    """The first attempt must have done all lines, and have large results, or a read before a write. IS_CHAINED: the first error skips the rest."""
    rights: list[Result] = []
    for sql in lines:
        if not (is_chained and rights and rights[-1].error):
            rights.append(stream.plain.run_as_client(sql))
    require(answer.json.get("outcome") == "done" and (may_be_dropped(rights) or any(map(is_read, lines[:-1]))), "a request is served", answer)
    give_up(world, stream)


@verb
def batch(world: World, step: Step) -> None:
    """Each line runs if the one before it has succeeded."""
    end_turn(world)
    stream = stream_of(world, step)
    lines = ("BEGIN", *step.lines, "COMMIT") if "transaction" in step.words else step.lines
    steps: list[dict[str, Any]] = [{"stmt": {"sql": sql}, "condition": {"type": "ok", "step": i - 1} if i else None} for i, sql in enumerate(lines)]
    if "transaction" in step.words:
        steps.append({"stmt": {"sql": "ROLLBACK"}, "condition": {"type": "not", "cond": {"type": "ok", "step": len(lines) - 1}}})
    request = pipeline(stream.baton, [{"type": "batch", "batch": {"steps": steps}}])
    answer = world.cluster.deliver(request, step)
    if answer.status == 409 and (request.attempts > 1 or world.cluster.term() != world.term):
        judge_refused_repetition(world, stream, lines, answer, is_chained=True)
        return
    sent = take_answer(world, stream, tuple(s["stmt"]["sql"] for s in steps), request, answer)
    succeeded = [came is not None and not came.error for came in sent.results]
    ran = [True, *succeeded[:len(lines) - 1]] + [not succeeded[len(lines) - 1]] * (len(steps) - len(lines))
    require_equal(SAME, "the steps that ran", [came is not None for came in sent.results], ran)
    judge(world, stream, sent)


@verb
def blocked(world: World, step: Step) -> None:
    """A write that does not wait for the open transaction of another stream."""
    if not (name := writer(world)):
        return
    end_turn(world, unless=name)
    holder, stream = world.streams[name], stream_of(world, step)
    sent = exchange(world, step, stream, step.lines[:1], pipeline(stream.baton, executes(step.lines[:1])).within("200ms"))
    if sent.results != [Result(BUSY)]:
        if holder.transaction and world.may_have_lost_transactions(holder.transaction.term):
            give_up(world, holder)
        judge(world, stream, sent)


@verb
def read_only(world: World, step: Step) -> None:
    stream = stream_of(world, step)
    if not stream.transaction:
        lines = ("BEGIN READONLY", "SELECT 1 FROM sqlite_schema LIMIT 0")
        sent = exchange(world, step, stream, lines, pipeline(stream.baton, executes(lines)))
        sent.uncommitted = True
        stream.plain.execute("BEGIN")
        stream.plain.value("SELECT count(*) FROM sqlite_schema")
        stream.transaction = Transaction(world.term, world.leader, [copy.deepcopy(world.plain.stores)], read_only=True)


@verb
def peek(world: World, step: Step) -> None:
    """Counts the rows of a store's table in an open transaction. All its counts must fit one state that the stores had since BEGIN."""
    stream, store, into = world.streams.get(step.words[0]), step.words[1], step.option("into")
    if not stream or not (transaction := stream.transaction) or (into and not stream.plain.definition(into)):
        return
    insert = f"INSERT INTO {into} VALUES ('{store}', ({{}})) RETURNING id"
    lines = (insert.format(COUNT[store]) if into else COUNT[store],)
    sent = exchange(world, step, stream, lines, pipeline(stream.baton, executes(lines)))
    sent.uncommitted = True
    (came,) = sent.results
    assert came
    if came.error == ABORT and (may_abort(world, transaction) or len(transaction.stores) > 1):
        give_up(world, stream)
        return
    count = came.rows[0][0] if came.rows else 0  # The tables of a store come with its first write.
    promise = "a transaction reads one state of the stores"
    require_equal(promise, lines[0], count, transaction.seen.setdefault(store, count))
    require(any(all(state.count(s) == n for s, n in transaction.seen.items()) for state in transaction.stores), promise, transaction)
    if into and not came.error:
        require_equal(SAME, lines[0], came, stream.plain.run_as_client(insert.format(count)))
