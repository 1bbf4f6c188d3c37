"""Concurrent and deferred transactions. Their answers must be those of plain SQLite on one committed state: if they write, that at their COMMIT.

Only a concurrent one may have a gap before the id of a new row. If it has given a lower id than SQLite would give at the COMMIT, another serial order
must give the same answers and rows, and that id but for a gap."""

from __future__ import annotations

import itertools
import re
from typing import Any

from script import Step

from .judge import require
from .plain import QUEUE_PUT, Connection, Plain, Result, is_read
from .streams import ABORT, end_exclusive, executes, pipeline, results
from .world import Concurrent, Seen, Sent, Stream, World, verb

ONE_STATE = "a concurrent transaction sees one committed state"
SERIAL = "a concurrent transaction commits with the answers of a run in the order of the log"
ID_ORDER = "the ids of a concurrent transaction are those of a serial order, but for gaps"
NEEDED = "a conflict has a cause"
AS_A_FILE = "a deferred transaction has no conflict after its first write"
CONFLICT = "SQLITE_BUSY_SNAPSHOT"
INSERT = re.compile(r"((?:INSERT|REPLACE) .*?INTO \w+ )\(([^)]*)\) VALUES \(")
LESSONS = 16  # reading transactions, after which the leader lets their reads run without the turn
REORDERED_MAX = 7  # commits
SCHEMA = ("ALTER", "CREATE", "ANALYZE")


def run_with_id(plain: Connection, seen: Seen, low_ids: list[int]) -> Result:
    """If SQLite gives a new row another id than the leader did, the statement runs again with the leader's. LOW_IDS gets that id unless it only leaves a gap."""
    if QUEUE_PUT.fullmatch(seen.sql):
        return Result()
    if not (insert := INSERT.match(seen.sql)) or not seen.result.changed or not seen.may_leave_gap:
        return plain.run_as_client(seen.sql)
    before = plain.counters()
    plain.execute("SAVEPOINT own_id")
    result = plain.run_as_client(seen.sql)
    if not plain.in_transaction:
        return result
    if (own_id := plain.counters()[1]) != seen.rowid:
        low_ids += [seen.rowid] * (seen.rowid < own_id)
        plain.execute("ROLLBACK TO own_id")
        plain.set_counters(*before)
        result = plain.run_as_client(f"{insert[1]}(_rowid_, {insert[2]}) VALUES ({seen.rowid}, {seen.sql[insert.end():]}")
    plain.run_as_client("RELEASE own_id")
    return result


def has_only_read(transaction: Concurrent) -> bool:
    return all(is_read(each.sql) or each.sql.startswith(("SAVEPOINT", "RELEASE", "ROLLBACK")) for each in transaction.trail)


def difference(state: Plain, trail: list[Seen], commits: bool = False, low_ids: list[int] | None = None) -> str:
    """Runs the trail on a state, and says which answer differs first. With COMMITS, it stays if none does."""
    with state.connected() as plain:
        plain.execute("BEGIN")
        for seen in trail:
            if (right := run_with_id(plain, seen, [] if low_ids is None else low_ids)) != seen.result:
                return f"{seen.sql}\n    came:  {seen.result}\n    right: {right}"
        return plain.run("COMMIT").error if commits and plain.in_transaction else ""


def content(state: Plain) -> dict[str, list[Any]]:
    """Without the hidden rowids, which independent inserts of triggers may have in any order."""
    with state.connected() as plain:
        tables = plain.column("SELECT name FROM pragma_table_list WHERE schema = 'main' AND type IN ('table', 'virtual') AND name != 'sqlite_schema'")
        return {table: sorted(map(repr, plain.run(f'SELECT * FROM "{table}"').rows)) for table in tables}


def gives_the_rows(world: World, start: Plain, trails: list[list[Seen]], in_order: list[Seen] | None) -> bool:
    """True if the TRAILS, one after the other, have their answers and lead to the committed rows. The trail IN_ORDER must have no lower id than SQLite's."""
    state = start.copy(world.new_file("order.db"))
    low_ids: list[int] = []
    is_same = not any(difference(state, trail, True, low_ids if trail is in_order else None) or low_ids for trail in trails)
    return is_same and content(state) == content(world.plain)


def judge_id_order(world: World, transaction: Concurrent) -> None:
    """The transaction has committed behind a higher id. Tries each way to move some of the commits since its BEGIN behind it."""
    start, own, others = transaction.states[0], transaction.trail, transaction.others
    if len(others) > REORDERED_MAX or not gives_the_rows(world, start, [*others, own], None):  # Steps of other kinds have written, too.
        return
    orders = ([*itertools.compress(others, (not late for late in lates)), own, *itertools.compress(others, lates)]
              for lates in itertools.product((True, False), repeat=len(others)))
    require(any(gives_the_rows(world, start, order, own) for order in orders), ID_ORDER, "\n    ".join(seen.sql for trail in [*others, own] for seen in trail))


def note_commit(world: World, trail: list[Seen]) -> None:
    for transaction in world.concurrent.values():
        if transaction.trail is not trail:
            transaction.others.append(trail)


def kept_writes(trail: list[Seen]) -> list[str]:
    """Those that have succeeded, and that no savepoint has taken back."""
    kept: list[str] = []
    savepoints: list[tuple[str, int]] = []
    for sql in (seen.sql for seen in trail if not seen.result.error and not is_read(seen.sql)):
        name = sql.split()[-1].lower()
        if sql.startswith("SAVEPOINT"):
            savepoints.append((name, len(kept)))
        elif sql.startswith(("RELEASE", "ROLLBACK TO")):
            depth = max(i for i, (saved, _) in enumerate(savepoints) if saved == name)
            if sql.startswith("ROLLBACK"):
                del kept[savepoints[depth][1]:]
            del savepoints[depth + sql.startswith("ROLLBACK"):]
        else:
            kept.append(sql)
    return kept


def judge_statement(transaction: Concurrent, seen: Seen) -> None:
    transaction.trail.append(seen)
    differences = [difference(state, transaction.trail) for state in transaction.states]
    require("" in differences, ONE_STATE, differences[-1])


def declared_types(state: Plain) -> dict[tuple[str, str], str]:
    with state.connected() as plain:
        tables = plain.column("SELECT name FROM sqlite_schema WHERE type = 'table'")
        return {(table.lower(), row[1]): row[2] for table in tables for row in plain.run(f'PRAGMA table_info("{table}")').rows}


def has_other_types(world: World, transaction: Concurrent) -> bool:
    """The declared types of its columns are part of an answer, but plain SQLite's results here lack them."""
    now = declared_types(world.plain)
    return any(now.get(column, old) != old for state in transaction.states for column, old in declared_types(state).items())


def judge_conflict(world: World, transaction: Concurrent, sql: str) -> None:
    require(not all(is_read(line) for line in [sql, *(seen.sql for seen in transaction.trail)] if line != "COMMIT"), NEEDED, "it has only read")
    require(not transaction.is_deferred or has_only_read(transaction), AS_A_FILE, sql)
    trial = world.plain.copy(world.new_file("trial.db"))
    has_cause = transaction.has_inserted or difference(trial, transaction.trail, commits=True) or has_other_types(world, transaction)
    require(has_cause, NEEDED, "plain SQLite gives the same answers now")
    require(len(transaction.states) > 1 or transaction.has_company, NEEDED, "nothing has changed since it began")


def judge_commit(world: World, transaction: Concurrent, came: Result) -> None:
    if came.error:
        states = [state.copy(world.new_file("trial.db")) for state in transaction.states]
        require(any(difference(state, transaction.trail, commits=True) == came.error for state in states), ONE_STATE, f"COMMIT: {came}")
    elif kept := kept_writes(transaction.trail):
        low_ids: list[int] = []
        differs = difference(world.plain, transaction.trail, True, low_ids)
        require(not differs, SERIAL, differs)
        if low_ids:
            judge_id_order(world, transaction)
        note_commit(world, transaction.trail)
        world.plain.stores.queue += [put[1] for put in map(QUEUE_PUT.fullmatch, kept) if put]


def judge(world: World, transaction: Concurrent, seen: Seen) -> bool:
    """False: the transaction is over."""
    if seen.result.error == ABORT:
        is_in_the_way = has_only_read(transaction) and world.may_have_ended_readers(transaction.leader)
        require(is_in_the_way or transaction.is_exclusive or world.may_have_lost_transactions(transaction.term), "a transaction is ended for a stated cause", seen)
    elif seen.result.error == CONFLICT:
        judge_conflict(world, transaction, seen.sql)
    elif seen.sql == "COMMIT":
        judge_commit(world, transaction, seen.result)
    elif seen.sql != "ROLLBACK":
        judge_statement(transaction, seen)
        return True
    return False


def exchange(world: World, step: Step, transaction: Concurrent) -> list[Seen]:
    request = pipeline(transaction.baton, executes(step.lines))
    answer = world.cluster.deliver(request, step)
    came = results(step.lines, answer)
    transaction.baton = answer.json["baton"]
    transaction.sent.append(Sent(request, answer, Stream("", world.plain.keeper), step.lines))
    rowids = [int(part.get("response", {}).get("result", {}).get("last_insert_rowid") or 0) for part in answer.json["results"]]
    return [Seen(sql, result or Result(), rowid, not transaction.is_deferred) for sql, result, rowid in zip(step.lines, came, rowids, strict=True)]


def new_transaction(world: World, opening: str = "") -> Concurrent:
    baton = world.cluster.insist(pipeline(None, [{"type": "get_autocommit"}]), world.nodes.other()).json["baton"]
    return Concurrent(baton, world.term, world.leader, is_exclusive=opening == "BEGIN")


def new_deferred(world: World, step: Step) -> Concurrent:
    """With `known`, the leader first sees the reads at the beginning of the step in transactions that only read."""
    reads = tuple(itertools.takewhile(is_read, step.lines[1:]))
    lessons = [("BEGIN", *reads), ("ROLLBACK",)] * LESSONS if "known" in step.words and reads else []
    baton = None
    for lines in [("PRAGMA transactions = deferred",), *lessons]:
        baton = world.cluster.insist(pipeline(baton, executes(lines)), world.nodes.other()).json["baton"]
    return Concurrent(str(baton), world.term, world.leader, is_exclusive=False, is_deferred=True)


def make_way(world: World, name: str, lines: tuple[str, ...]) -> None:
    """Ends the transactions that these lines would wait for."""
    mine = world.concurrent.get(name)
    if not name or "COMMIT" in lines or (mine.is_exclusive or mine.is_deferred if mine else lines[0] != "BEGIN CONCURRENT"):
        end_exclusive(world)
    for other, transaction in list(world.concurrent.items()):
        if other != name and (transaction.is_exclusive or transaction.has_turn):
            beside(world, Step(f"beside {other}", ("COMMIT",)))


def write_alone(world: World, step: Step) -> None:
    make_way(world, "", step.lines)
    alone = new_transaction(world)
    (seen,) = exchange(world, Step(step.head, step.lines[:1]), alone)
    low_ids: list[int] = []
    differs = difference(world.plain, [seen], True, low_ids)
    require(not low_ids, ID_ORDER, seen)
    if not seen.result.error:
        note_commit(world, [seen])
    if differs and seen.result.error:  # A deferred foreign key fails the statement itself.
        with world.plain.connected() as plain:
            differs = "" if plain.run(seen.sql) == seen.result else differs
    require(not differs, SERIAL, differs)
    world.sent += alone.sent


@verb
def beside(world: World, step: Step) -> None:
    """Sends its lines in the concurrent transaction that it names, which the first of them begins. Without a name, it is one single write."""
    if not step.lines or (step.words and step.words[0] not in world.concurrent and not step.lines[0].startswith("BEGIN")):
        return
    if not step.words:
        write_alone(world, step)
        return
    name = step.words[0]
    if name in world.concurrent and step.lines[0].startswith("BEGIN"):
        return
    if any(sql.startswith(SCHEMA) for sql in step.lines) and step.lines[-1] != "COMMIT":
        return
    make_way(world, name, step.lines)
    opening = step.lines[0]
    transaction = world.concurrent.get(name) or (new_deferred(world, step) if opening == "BEGIN DEFERRED" else new_transaction(world, opening))
    world.concurrent[name] = transaction
    if (version := world.plain.keeper.value("PRAGMA data_version")) != transaction.version:
        transaction.version = version
        transaction.states.append(world.plain.copy(world.new_file("state.db")))
    for other in world.concurrent.values():
        other.has_company = other.has_company or len(world.concurrent) > 1
    if not all(judge(world, transaction, seen) for seen in exchange(world, step, transaction) if not seen.sql.startswith("BEGIN")):
        world.cluster.insist(pipeline(transaction.baton, [{"type": "close"}]), world.nodes.other())
        del world.concurrent[name]
        world.sent += transaction.sent
    elif transaction.is_deferred:  # This decides only the order of the next steps.
        transaction.has_turn = "transaction" in world.nodes.leader().status()
