"""The scheduler of examples/scheduler, in Go. Run it under with_go."""
from kit import scene
from kit.scheduler import build_in_go, wait_without_writes


@scene
def an_idle_scheduler_writes_nothing_and_notices_a_new_job(nodes):
    wait_without_writes(nodes, build_in_go(nodes))
