"""Transactions that wait for the turn together, so that each may get it while the COMMIT before it is on its way.

Those that commit must have the answers of plain SQLite, in the order of their rows in `journal`. The rows and errors of each other one must be those of a
committed state. Its counts may reflect a COMMIT that was lost."""

from __future__ import annotations

import contextlib
import itertools
from concurrent.futures import ThreadPoolExecutor

from kit import Answer, Node
from kit.process import WAIT_SECONDS, within
from script import Step

from .cluster import LIVE, Request, is_settled
from .concurrent import SERIAL, difference, note_commit
from .judge import require
from .plain import Plain, Result
from .streams import ABORT, end_turn, executes, pipeline, results
from .world import Seen, World, verb

NOTHING_LOST = "no row or error depends on a COMMIT that is lost"
MARK = "INSERT INTO journal VALUES ('chain', 0)"
QUEUE_SECONDS, PENDING_SECONDS = 2, 0.1  # These decide only whether the transactions meet.


class Client:
    """One transaction on a stream of its own."""

    def __init__(self, world: World, node: Node, opening: str, lines: tuple[str, ...]) -> None:
        self.world, self.node, self.trail = world, node, list[Seen]()
        self.first, self.rest = (opening, lines[0]), (*lines[1:], MARK, "COMMIT")
        self.baton = world.cluster.insist(pipeline(None, executes(("PRAGMA transactions = deferred",))), world.nodes.other()).json["baton"]

    def insist(self, request: Request) -> Answer:
        """As Cluster.insist(), but at another node if its own is down, and on a connection that no other thread uses."""
        answers: list[Answer | None] = []

        def settled() -> bool:
            self.node = next((node for node in [self.node, *self.world.nodes] if node in self.world.nodes.answering()), self.node)
            with contextlib.closing(self.node.connect()) as connection:
                answers[:] = [connection.ask(request.method, request.target, request.body, request.headers)]
            return is_settled(answers[0])

        require(within(WAIT_SECONDS, settled), LIVE, answers)
        assert answers[0]
        return answers[0]

    def take(self, lines: tuple[str, ...], answer: Answer) -> None:
        came, self.baton = results(lines, answer), answer.json["baton"]
        rowids = [int(part.get("response", {}).get("result", {}).get("last_insert_rowid") or 0) for part in answer.json["results"]]
        self.trail += [Seen(sql, result or Result(), rowid, may_leave_gap=False) for sql, result, rowid in zip(lines, came, rowids, strict=True)]

    def send(self, lines: tuple[str, ...]) -> None:
        self.take(lines, self.insist(pipeline(self.baton, executes(lines))))

    def close(self) -> None:
        self.insist(pipeline(self.baton, [{"type": "close"}]))

    def play(self) -> None:
        self.send(self.first)
        self.send(self.rest)
        self.close()

    @property
    def statements(self) -> list[Seen]:
        return self.trail[1:-1]

    @property
    def has_committed(self) -> bool:
        return not self.trail[-1].result.error


def shows_only(state: Plain, statements: list[Seen]) -> bool:
    with state.connected() as plain:
        plain.execute("BEGIN")
        for seen in itertools.takewhile(lambda seen: seen.result.error != ABORT, statements):
            right = plain.run_as_client(seen.sql)
            if (seen.result.rows or seen.result.error) and (seen.result.rows, seen.result.error) != (right.rows, right.error):
                return False
    return True


def judge(world: World, clients: list[Client], term: int) -> None:
    states = [world.plain.copy(world.new_file("state.db"))]
    for client in sorted((client for client in clients if client.has_committed), key=lambda client: client.statements[-1].rowid):
        differs = difference(world.plain, client.statements, commits=True)
        require(not differs, SERIAL, differs)
        note_commit(world, client.statements)
        states.append(world.plain.copy(world.new_file("state.db")))
    for client in (client for client in clients if not client.has_committed):
        require(any(shows_only(state, client.statements) for state in states), NOTHING_LOST, client.trail)
        if (error := client.trail[-1].result.error) == ABORT:
            require(world.may_have_lost_transactions(term), "a transaction is ended for a stated cause", client.trail)
        else:
            trials = (state.copy(world.new_file("trial.db")) for state in states)
            require(any(difference(trial, client.statements, commits=True) == error for trial in trials), SERIAL, client.trail)


def lose_commit(world: World, request: Request) -> None:
    """The leader gets the request while its followers stand still. Then all die, and the followers elect a leader that lacks the entry."""
    leader = world.nodes.leader()
    followers = [node for node in world.nodes if node is not leader]
    world.cluster.read(leader, ["SELECT 1"])  # This confirms the leader for the transactions that wait.
    for node in followers:
        node.pause()
    with contextlib.closing(leader.connect()) as connection:
        connection.send(request.method, request.target, request.body, request.headers)
        within(PENDING_SECONDS, connection.readable)
        for node in leader, *followers:
            node.kill()
    for node in followers:
        node.start()
    world.nodes.leader()


@verb
def chain(world: World, step: Step) -> None:
    """Each two lines are a transaction. The first has the turn, and commits when the others wait. With `deferred`, those begin with a plain BEGIN.

    With `lost`, that COMMIT reaches no follower."""
    if len(step.lines) < 4 or not world.plain.keeper.definition("journal"):
        return
    end_turn(world)
    if (is_lost := "lost" in step.words) or step.option("kill"):
        world.nodes.start()
    node = world.nodes.leader() if is_lost else world.cluster.at(step)
    term, opening = world.cluster.term(), "BEGIN" if "deferred" in step.words else "BEGIN IMMEDIATE"
    holder = Client(world, node, "BEGIN IMMEDIATE", step.lines[:2])
    others = [Client(world, node, opening, step.lines[at:at + 2]) for at in range(2, len(step.lines), 2)]
    holder.send(holder.first)
    with ThreadPoolExecutor(len(others)) as pool:
        played = [pool.submit(client.play) for client in others]
        within(QUEUE_SECONDS, lambda: world.nodes.leader().try_status().get("transaction", {}).get("waiting") == len(others))
        commit = pipeline(holder.baton, executes(holder.rest))
        if is_lost:
            lose_commit(world, commit)
        holder.take(holder.rest, world.cluster.deliver(commit, step))
        holder.close()
    for future in played:
        future.result()
    judge(world, [holder, *others], term)
