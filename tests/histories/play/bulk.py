"""Imports, loads, jobs and retention rules. Each must do what the manual's SQL does in plain SQLite. A step that fails there is left out."""

from __future__ import annotations

import csv
import json
import time
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

from draw.sql import RECENT
from script import Step

from .cluster import Request
from .judge import require
from .plain import Connection
from .streams import end_turn
from .world import World, verb

RUNS = "a job runs to its end"
RULE_BATCH_ROWS = 1000
WHOLE_SCRIPT_BYTES = 16 * 2**20  # A smaller script is one request.


def done_in_plain(world: World, work: Callable[[Connection], bool]) -> bool:
    end_turn(world)
    with world.plain.connected() as connection:
        connection.execute("BEGIN")
        return work(connection) and not connection.run("COMMIT").error


def imported(value: Any) -> Any:
    """A date of MongoDB becomes text in UTC, with three decimals."""
    if not isinstance(value, dict):
        return value
    return datetime.fromisoformat(value["$date"]).astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def insert_records(connection: Connection, table: str, records: list[dict[str, Any]], key: str) -> bool:
    """A field that only some records lack is NULL in those, unless its column has a default."""
    defaults = connection.column("SELECT name FROM pragma_table_info(?) WHERE dflt_value IS NOT NULL", table)
    for record in records:
        row = {field: None for other in records for field in other if field not in defaults} | {field: imported(v) for field, v in record.items()}
        update = f" ON CONFLICT ({key}) DO UPDATE SET " + ", ".join(f"{field} = excluded.{field}" for field in row if field != key)
        if connection.run(f"INSERT INTO {table} ({', '.join(row)}) VALUES ({', '.join('?' * len(row))}){update * bool(key)}", tuple(row.values())).error:
            return False
    return True


@verb
def import_(world: World, step: Step) -> None:
    (table, form), key = step.words, step.option("key")
    records = [json.loads(line) for line in step.lines]
    path = world.new_file(f"import.{form}")
    if form == "csv":
        fields = list(records[0])
        records = [{field: imported(record[field]) for field in fields} for record in records if set(fields) <= set(record)]
        with path.open("w", newline="") as file:
            csv.writer(file).writerows([fields, *(record.values() for record in records)])
    else:
        path.write_text("\n".join(step.lines))
    if done_in_plain(world, lambda connection: insert_records(connection, table, records, key)):
        world.cluster.command("import", path, "--table", table, *(["--key", key] if key else ["--append"]))


@verb
def load(world: World, step: Step) -> None:
    """Its lines are a dump. Blanks make it so large that the node sends its tables in pieces."""
    if done_in_plain(world, lambda connection: not any(connection.run(sql).error for sql in step.lines)):
        path = world.new_file("dump.sql")
        path.write_text("".join(f"{sql};\n" for sql in ("BEGIN", *step.lines)) + " " * WHOLE_SCRIPT_BYTES + "COMMIT;\n")
        first_term = term = world.cluster.term()
        while (done := world.cluster.try_command("load", path)).returncode != 0 and (now := world.cluster.term()) != term:
            term = now  # The outcome is unknown. If the table is there, the next attempt is refused.
        require(done.returncode == 0 or term != first_term, "a command succeeds", f"quorate load {path}\n{done.stderr}")
        path.unlink()


def wait_for_call(world: World, name: str) -> None:
    rows: list[Any] = []

    def ran() -> bool:
        rows[:] = world.cluster.read(world.nodes.other(), [f"SELECT ran_at, error FROM stored_jobs WHERE name = '{name}'"])[0].rows
        return bool(rows and rows[0][0])

    world.nodes.wait(ran, f"{RUNS}: {rows}")
    require(rows[0][1] is None, RUNS, rows)


def deploy(world: World, sql: str) -> str:
    """Makes a daily job, and waits for its first call. Returns its route."""
    name = f"job{next(world.numbers)}"
    answer = world.cluster.insist(Request("PUT", f"/v1/procedures/{name}?every=1d", sql), world.nodes.other())
    require(answer.status in (200, 201), RUNS, answer)
    wait_for_call(world, name)
    return f"/v1/procedures/{name}"


def wait_for_batches(world: World, sql: str) -> None:
    """Waits for each batch by itself: the pause after a batch is nine times as long as the batch, which is long on a busy machine.

    A new leader may leave the rest to the next day. Then a client does it."""
    count = f"SELECT count(*) FROM {sql.split()[2]}"
    rows: list[Any] = []

    def has_changed() -> bool:
        if world.cluster.term() != world.term:
            world.cluster.insist(world.keyed("POST", "/db/execute", [sql]), world.nodes.other())
        before, rows[:] = rows[:], world.cluster.read(world.nodes.other(), [count])[0].rows
        return rows != before

    while rows != world.plain.keeper.run(count).rows:
        world.nodes.wait(has_changed, RUNS)


@verb
def job(world: World, step: Step) -> None:
    """A daily job. It is called once. With `batches` it is a DELETE, and is called until it changes fewer than 1,000 rows."""
    def work(connection: Connection) -> bool:
        result = connection.run(step.lines[0])
        return work(connection) if "batches" in step.words and result.changed == 1000 else not result.error

    if done_in_plain(world, work):
        routes = [deploy(world, step.lines[0])]
        if "batches" in step.words:
            wait_for_batches(world, step.lines[0])
        routes.append(deploy(world, "SELECT 1"))  # Jobs take turns, so a call too many has had its chance.
        for route in routes:
            world.cluster.insist(Request("DELETE", route), world.nodes.other())


def batch_may_orphan_a_row(connection: Connection, table: str, condition: str = "true") -> bool:
    """Whether a batch of the rows with CONDITION may delete the parent of another of them, directly or by a cascade."""
    keys = connection.column("""SELECT k."from" FROM pragma_foreign_key_list(?) AS k, pragma_foreign_keys
                                WHERE foreign_keys AND k.on_delete = 'NO ACTION' AND (k."table" = ? COLLATE NOCASE
                                    OR 'CASCADE' IN (SELECT on_delete FROM pragma_foreign_key_list(k."table")))""", table, table)
    return any(connection.value(f"SELECT count(*) > {RULE_BATCH_ROWS} AND count({key}) FROM {table} WHERE {condition}") for key in keys)


@verb
def rule(world: World, step: Step) -> None:
    """Deletes the old rows of a table. The cluster refuses a rule that would break a constraint when other rows are old.

    It tries one batch of its choice, so it may also refuse a rule for rows that refer to each other. Then no row may change.
    The rows of the time RECENT are young by half an hour, or by two years if most clocks may be wrong."""
    table, name, is_old = step.words[0], f"rule{next(world.numbers)}", f"at < {RECENT}"
    end_turn(world)
    with world.plain.copy(world.new_file("trial.db")).connected() as trial:
        if not trial.has_rowids(table) or trial.run(f"SELECT at FROM {table} LIMIT 0").error:
            return
        may_be_refused = batch_may_orphan_a_row(trial, table)
        if batch_may_orphan_a_row(trial, table, is_old) or trial.run(f"DELETE FROM {table}").error:
            return
    age = int(time.time()) - RECENT + (1800 if world.cluster.has_one_clock else 2 * 365 * 86400)
    add = ("rule", "add", table, "--name", name, "--time", "at:s", "--after", f"{age}s", "--delete")
    if may_be_refused:
        if not world.cluster.command(*add, refusal="FOREIGN KEY"):
            return
        world.cluster.command("rule", "delete", name)
    if done_in_plain(world, lambda plain: not plain.run(f"DELETE FROM {table} WHERE {is_old}").error):
        world.cluster.command(*add, "--confirm")
        world.nodes.wait(lambda: world.cluster.insist(Request("GET", "/v1/rules"), world.nodes.other()).json["rows"][0]["runs"], RUNS)
        world.cluster.command("rule", "delete", name)
