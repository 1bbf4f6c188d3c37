"""Signals that an operator, a terminal, logrotate or a service manager sends, and what the service manager is told."""
import contextlib
import ctypes
import os
import signal
import socket
from pathlib import Path

from kit import scene
from kit.process import LIBC

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
WALL = 0x40000000  # waitpid() waits for a thread too


def service_manager(nodes, node):
    manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    node.environment["NOTIFY_SOCKET"] = str(nodes.directory / "notify")
    manager.bind(node.environment["NOTIFY_SOCKET"])
    manager.settimeout(60)
    return manager


def messages(manager, seconds, most):
    """Counts messages until there is none for SECONDS, or until there are MOST."""
    count = 0
    manager.settimeout(seconds)
    with contextlib.suppress(TimeoutError, BlockingIOError):
        while count < most and manager.recv(256):
            count += 1
    manager.settimeout(60)
    return count


@contextlib.contextmanager
def loop_thread_held(node):
    (thread,) = (int(task.name) for task in Path(f"/proc/{node.pid}/task").iterdir() if (task / "comm").read_text() == "quorate-loop\n")

    def ptrace(request):
        assert LIBC.ptrace(request, thread, None, None) == 0, os.strerror(ctypes.get_errno())

    ptrace(PTRACE_SEIZE)
    ptrace(PTRACE_INTERRUPT)
    os.waitpid(thread, WALL)
    try:
        yield
    finally:
        ptrace(PTRACE_DETACH)  # a process whose thread is held cannot end


@scene
def sighup_stops_a_node_in_order(nodes):
    nodes.start()

    nodes[0].signal(signal.SIGHUP)

    assert nodes[0].wait_exit() == 0 and nodes[0].said("stopping")
    nodes[0].start()


@scene
def a_node_that_was_started_by_nohup_outlives_its_terminal(nodes):
    signal.signal(signal.SIGHUP, signal.SIG_IGN)  # children inherit it
    nodes.start()

    for node in nodes:
        node.signal(signal.SIGHUP)

    nodes[0].put("n/key", "value")
    assert all(node.runs for node in nodes)


@scene
def sigusr1_and_sigusr2_stop_nobody(nodes):
    nodes.start()

    for node in nodes:
        node.signal(signal.SIGUSR1)
        node.signal(signal.SIGUSR2)

    nodes[0].put("n/key", "value")
    assert all(node.runs for node in nodes)


@scene
def a_service_manager_is_told_when_a_node_is_ready_and_when_it_stops(nodes):
    manager = service_manager(nodes, nodes[0])

    nodes.start()
    assert b"READY=1\nSTATUS=ready" in manager.recv(256)

    nodes[0].stop()
    assert b"STOPPING=1" in manager.recv(256)


@scene
def a_service_manager_is_told_when_a_node_becomes_ready_late_and_its_reload_stops_no_node(nodes):
    manager = service_manager(nodes, nodes[0])
    nodes[0].start()
    assert b"READY=1\nSTATUS=started, not ready yet" in manager.recv(256)

    nodes[0].signal(signal.SIGHUP)
    nodes[1].start()
    nodes[2].start()

    assert manager.recv(256) == b"STATUS=ready"


@scene
def a_watchdog_hears_from_a_node_only_while_its_loop_thread_runs(nodes):
    manager = service_manager(nodes, nodes[0])
    nodes[0].environment["WATCHDOG_USEC"] = "400000"
    nodes.start()
    assert b"READY=1" in manager.recv(256)
    assert b"WATCHDOG=1" in manager.recv(256)

    with loop_thread_held(nodes[0]):
        messages(manager, seconds=0, most=1000)
        assert messages(manager, seconds=2, most=4) < 4  # a few may be for answers from before

    assert b"WATCHDOG=1" in manager.recv(256)
