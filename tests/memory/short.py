"""What scripts/test --full plays."""

import resource
import sys
from pathlib import Path

from kit import scene

sys.path.append(str(Path(__file__).parent))
from mix import MIB, by_cgroup, by_ulimit, mix, thousand_transactions  # noqa: E402


@scene
def a_thousand_transactions_on_600_tables_stop_no_write_under_ulimit(nodes):
    thousand_transactions(nodes, by_ulimit)


@scene
def a_mix_stops_no_node_in_a_cgroup(nodes):
    mix(nodes, by_cgroup, seed=2, probes=5, waits_for_idle=False)


def take_memory_from(node):
    """Leaves its process 2 MiB, and sends it writes that need more until it has noticed."""
    data = 1024 * int(Path(f"/proc/{node.pid}/status").read_text().partition("VmData:")[2].split()[0])
    resource.prlimit(node.pid, resource.RLIMIT_DATA, (data + 2 * MIB, node.memory_max))

    def has_noticed():
        node.ask("POST", "/db/execute?redirect", ["INSERT INTO t VALUES (length(randomblob(4000000)))"])
        return node.said("memory_exhausted")

    node.nodes.wait(has_noticed)


@scene
def a_leader_without_memory_hands_over_and_is_not_ready_until_it_has_memory_again(nodes):
    for node in nodes:
        node.memory_max = 512 * MIB
    nodes.start_steady()
    leader = nodes.leader()
    leader.execute("CREATE TABLE t (x)")

    take_memory_from(leader)

    assert "out of memory" in leader.expect(503, "GET", "/readyz").text
    assert nodes.leader() is not leader and leader.said("because=no_memory")
    nodes.leader().execute("INSERT INTO t VALUES (1)")
    resource.prlimit(leader.pid, resource.RLIMIT_DATA, (512 * MIB, 512 * MIB))
    leader.wait_ready()
