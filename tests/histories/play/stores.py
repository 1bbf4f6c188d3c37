"""Keys and a queue. They go on while a transaction is open."""

from __future__ import annotations

from script import Step

from .judge import require, require_equal
from .world import World, verb

STORES = "a store gives what was put"


@verb
def put(world: World, step: Step) -> None:
    key, value = step.words
    answer = world.write(step, "PUT", f"/v1/kv/app/{key}", value)
    require(answer.status in (200, 201), STORES, answer)
    world.plain.stores.keys[key] = value


@verb
def delete(world: World, step: Step) -> None:
    if world.plain.stores.keys.pop(step.words[0], None) is not None:
        answer = world.write(step, "DELETE", f"/v1/kv/app/{step.words[0]}")
        require(answer.status == 200, STORES, answer)


@verb
def enqueue(world: World, step: Step) -> None:
    answer = world.write(step, "POST", "/v1/call/queue.put", {"queue": "mail", "body": step.words[0]})
    require(answer.status == 200, STORES, answer)
    world.plain.stores.queue.append(step.words[0])


@verb
def dequeue(world: World, step: Step) -> None:
    """Takes a message and acknowledges it. After a wrong clock, the oldest one may not be due."""
    if not (queue := world.plain.stores.queue):
        return
    answer = world.write(step, "POST", "/v1/call/queue.take", {"queue": "mail", "visible": "3000d"})
    require(answer.status == 200, STORES, answer)
    taken = answer.json["rows"]
    if not world.wrong_times and not any(world.cluster.clocks.values()):
        require_equal(STORES, "the oldest message", [message["body"] for message in taken], queue[:1])
    for message in taken:
        require(message["body"] in queue, STORES, answer)
        queue.remove(message["body"])
        answer = world.write(Step("dequeue"), "POST", "/v1/call/queue.ack", {"id": message["id"], "lease": message["lease"]})
        require(answer.status == 200, STORES, answer)
