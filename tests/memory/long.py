"""What scripts/nightly plays. Each mix has a new seed, or that of the variable MIX_SEED."""

import os
import random
import sys
from pathlib import Path

from kit import scene

sys.path.append(str(Path(__file__).parent))
from mix import by_cgroup, by_ulimit, mix, thousand_transactions  # noqa: E402


@scene
def a_thousand_transactions_on_600_tables_stop_no_write_in_a_cgroup(nodes):
    thousand_transactions(nodes, by_cgroup)


def add_mix(cap, seed):
    def play(nodes):
        mix(nodes, cap, seed, probes=int(os.environ.get("MIX_PROBES", 200)), waits_for_idle=True)

    play.__name__ = f"the_mix_{seed}_stops_no_node_{cap.__name__}"
    scene(play)


for seed in [int(os.environ["MIX_SEED"])] if "MIX_SEED" in os.environ else random.sample(range(10**9), 5):
    add_mix(by_ulimit, seed)
    add_mix(by_cgroup, seed)
