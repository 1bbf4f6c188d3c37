"""The schedulers of examples/scheduler through 100 leader changes. The scene in Go runs under tests/go/with_go."""
from kit import scene
from kit.scheduler import build_in_go, survive_leader_changes


@scene
def no_write_of_a_deposed_leader_commits_in_c(nodes):
    survive_leader_changes(nodes, nodes.programs / "scheduler", 100)


@scene
def no_write_of_a_deposed_leader_commits_in_go(nodes):
    survive_leader_changes(nodes, build_in_go(nodes), 100)
