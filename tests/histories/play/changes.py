"""Readers of changes. A copy that is fed only by them, and is read again at a `reset`, equals its table. The name `keys` stands for the keys."""

from __future__ import annotations

import base64
import json
from typing import Any

from script import Step

from .cluster import Request
from .judge import require, require_same_rows
from .plain import Plain
from .requests import as_json
from .streams import end_turn
from .world import Copy, World, verb

EQUAL = "a copy that is fed by the changes equals its table"


def identity(key: object) -> str:
    return json.dumps(key, sort_keys=True)


def content(plain: Plain, name: str) -> dict[str, dict[str, Any]]:
    """The rows by their keys, as changes show them."""
    if name == "keys":
        return {identity(key): {"value": base64.b64encode(value.encode()).decode()} for key, value in plain.stores.keys.items()}
    with plain.connected() as connection:
        primary = connection.column("SELECT name FROM pragma_table_info(?) WHERE pk", name)
        cursor = connection.execute(f"SELECT _rowid_, * FROM {name}")
        columns = [description[0] for description in cursor.description[1:]]
        rows = {rowid: dict(zip(columns, map(as_json, values))) for rowid, *values in cursor}
    return {identity({column: row[column] for column in primary} or {"rowid": rowid}): row for rowid, row in rows.items()}


def comparable(rows: dict[str, dict[str, Any]]) -> list[list[object]]:
    """JSON does not tell 2.0 from 2."""
    return [[key, [(column, float(v) if isinstance(v, int) else v) for column, v in row.items()]] for key, row in rows.items()]


def exists(plain: Plain, name: str) -> bool:
    return name == "keys" or plain.keeper.has_rowids(name)


@verb
def follow(world: World, step: Step) -> None:
    end_turn(world)
    if exists(world.plain, name := step.words[0]):
        procedure, arguments = ("enable_keys", {"ns": "app"}) if name == "keys" else ("enable", {"table": name})
        answer = world.write(step, "POST", f"/v1/call/changes.{procedure}", arguments)
        require(answer.status == 200, EQUAL, answer)
        world.plain.stores.followed.add(name.lower())
        catch_up(world, step)


@verb
def catch_up(world: World, step: Step) -> None:
    name = step.words[0]
    if name.lower() not in world.plain.stores.followed or not exists(world.plain, name):
        return
    copy, right = world.copies.setdefault(name.lower(), Copy()), content(world.plain, name)
    changes, more = [], True
    while more:
        source = "keys/app" if name == "keys" else f"tables/{name}"
        answer = world.cluster.insist(Request("GET", f"/v1/follow/{source}?from={copy.position}&max=1000"), world.cluster.at(step))
        require(answer.status == 200, EQUAL, answer)
        page = answer.json
        changes += page["changes"]
        copy.position, more = page["next"], page["more"]
    for change in changes:
        if change["op"] == "reset":
            copy.rows = dict(right)
        elif change["op"] == "delete":
            copy.rows.pop(identity(change["key"]), None)
        else:
            copy.rows[identity(change["key"])] = change.get("row") or {"value": change["value"]}
    require_same_rows(EQUAL, name, comparable(copy.rows), comparable(right))
