"""The scheduler of examples/scheduler, in C."""
from kit import scene
from kit.scheduler import survive_leader_changes, wait_without_writes


@scene
def no_write_of_a_deposed_leader_commits_and_each_job_runs_once(nodes):
    survive_leader_changes(nodes, nodes.programs / "scheduler", 8)


@scene
def an_idle_scheduler_writes_nothing_and_notices_a_new_job(nodes):
    wait_without_writes(nodes, nodes.programs / "scheduler")
