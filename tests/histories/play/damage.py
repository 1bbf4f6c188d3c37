"""A page of a stopped node's database is damaged. The node then answers rightly or not at all, and ends up with the same content as the others."""

from __future__ import annotations

from pathlib import Path

from kit import Node
from script import Step

from .cluster import Request, db_results
from .judge import compare, require_same_rows
from .plain import Result
from .streams import end_turn
from .world import World, verb

PAGE = 4096
RIGHT = "a damaged node serves no wrong data"
STATE = "SELECT key, quote(value) FROM quorate_state"


def last_overflow_page(pages: list[bytes]) -> int:
    """One that ends a long value: SQLite does not look at its content. The last page if there is none."""
    return next((number for number, page in enumerate(pages, 1) if page.startswith(bytes(4) + b"zzzz")), len(pages))


def spoil(path: Path, header_pages: int, name: str, step: Step) -> None:
    """Zeroes a page, or flips two bits in one of its bytes that are not 0."""
    data = path.read_bytes()
    pages = [data[at:at + PAGE] for at in range(header_pages * PAGE, len(data), PAGE)]
    number = {"overflow": last_overflow_page(pages), "last": len(pages)}.get(name) or (int(name) - 1) % len(pages) + 1
    page = bytearray(pages[number - 1])
    if "zeros" in step.words:
        page = bytearray(PAGE)
    else:
        used = [at for at, byte in enumerate(page) if byte] or [0]
        page[used[int(step.option("bits")) % len(used)]] ^= 0x21
    with path.open("r+b") as file:
        file.seek((header_pages + number - 1) * PAGE)
        file.write(page)


class Refused(Exception):
    """The node has not answered a read, as it may."""


def read_or_refuse(world: World, node: Node, reads: list[str]) -> list[Result]:
    answer = world.cluster.try_once(Request("POST", "/db/query?timeout=2s", reads), node)
    if not answer or answer.status != 200 or "malformed" in answer.text or "results" not in answer.json:
        raise Refused
    return db_results(answer)


@verb
def damage(world: World, step: Step) -> None:
    """The page is `state`, `root:TABLE`, `overflow`, `last` or a number."""
    end_turn(world)
    world.nodes.start()
    world.nodes.settle()
    node, name = world.cluster.node(step.words[0]), step.option("page")
    if name == "state" or name.startswith("root:"):
        table = "quorate_state" if name == "state" else name.removeprefix("root:")
        (found,) = world.cluster.read(node, [f"SELECT rootpage FROM sqlite_schema WHERE name = '{table}' COLLATE NOCASE"], "none")
        name = str(found.rows[0][0]) if found.rows else "last"
    node.stop()
    spoil(node.dir / "db.sqlite", 2 * world.cluster.encrypted, name, step)
    node.start()
    node.wait_ready()
    try:
        compare(RIGHT, world.plain, lambda reads: read_or_refuse(world, node, reads))
    except Refused:
        pass
    world.nodes.wait(lambda: world.cluster.try_command("verify").returncode == 0, "a damaged node is repaired")
    world.nodes.settle()
    states = [world.cluster.read(member, [STATE], "none")[0].rows for member in (node, world.nodes.other(node))]
    require_same_rows(RIGHT, STATE, *states)
    world.log_judged[node] = len(node.output())
