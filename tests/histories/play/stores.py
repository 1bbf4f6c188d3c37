"""Keys and a queue. They go on while a transaction is open."""

from __future__ import annotations

import time
from typing import Any

from script import Step

from .judge import require, require_equal
from .world import World, verb

STORES = "a store gives what was put"
TIME = "one wrong clock does not change the time of a write"
LIFE_SECONDS = 1800  # No history takes so long, and each clock that is ahead is further ahead.


def lasts(world: World, step: Step) -> bool:
    """With `timed`, a key expires, and a message is delayed or stays leased. That is never over, unless several clocks may be wrong."""
    return "timed" in step.words and world.cluster.has_one_clock


@verb
def put(world: World, step: Step) -> None:
    key, value = step.words[:2]
    answer = world.write(step, "PUT", f"/v1/kv/app/{key}" + f"?ttl={LIFE_SECONDS}s" * lasts(world, step), value)
    require(answer.status in (200, 201), STORES, answer)
    world.plain.stores.keys[key] = value
    world.plain.stores.key_writes += 1


@verb
def renew(world: World, step: Step) -> None:
    """Gives some keys a new time to live."""
    for key in sorted(world.plain.stores.keys)[:4] if world.cluster.has_one_clock else ():
        answer = world.write(step, "PATCH", f"/v1/kv/app/{key}?ttl={LIFE_SECONDS}s")
        require(answer.status == 200 and 0 < answer.json["expires"] / 1000 - time.time() < LIFE_SECONDS + 60, TIME, answer)
        world.plain.stores.key_writes += 1


@verb
def delete(world: World, step: Step) -> None:
    if world.plain.stores.keys.pop(step.words[0], None) is not None:
        answer = world.write(step, "DELETE", f"/v1/kv/app/{step.words[0]}")
        require(answer.status == 200, STORES, answer)


@verb
def enqueue(world: World, step: Step) -> None:
    delay = {"delay": f"{LIFE_SECONDS}s"} if lasts(world, step) else {}
    answer = world.write(step, "POST", "/v1/call/queue.put", {"queue": "mail", "body": step.words[0]} | delay)
    require(answer.status == 200, STORES, answer)
    if delay:
        world.plain.stores.held += 1
    else:
        world.plain.stores.queue.append(step.words[0])


@verb
def dequeue(world: World, step: Step) -> None:
    """Takes a message and acknowledges it. After one wrong clock, the oldest one may be due a moment later; after several, much later."""
    stores, taken = world.plain.stores, list[Any]()
    queue = stores.queue

    def take(step: Step) -> bool:
        answer = world.write(step, "POST", "/v1/call/queue.take", {"queue": "mail", "visible": f"{LIFE_SECONDS}s" if world.cluster.has_one_clock else "3000d"})
        require(answer.status == 200, STORES, answer)
        taken.extend(answer.json["rows"])
        if not taken:
            world.sent.pop()  # The cluster need not remember a call that has found nothing.
        return bool(taken)

    if not stores.count("queue"):
        return
    if not take(step) and queue and world.cluster.has_one_clock:
        world.nodes.wait(lambda: take(Step("dequeue")), f"{STORES}: {queue[0]} is not due")
    if not world.wrong_times and not any(world.cluster.clocks.values()):
        require_equal(STORES, "the oldest message", [message["body"] for message in taken], queue[:1])
    for message in taken:
        require(message["body"] in queue, STORES, message)
        queue.remove(message["body"])
        if lasts(world, step):
            stores.held += 1
            continue
        answer = world.write(Step("dequeue"), "POST", "/v1/call/queue.ack", {"id": message["id"], "lease": message["lease"]})
        require(answer.status == 200, STORES, answer)
