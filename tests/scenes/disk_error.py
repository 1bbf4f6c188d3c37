"""A disk that fails: the process ends at once, says what failed where, and nothing acknowledged is missing."""
import resource

from kit import Load, scene


def fail_writes(nodes, option, method):
    """METHOD: what the node's log says of how it writes."""
    nodes.start("--segment-bytes=1M", "--request-max=64K", option)
    load = Load(nodes, value_bytes=4000)
    load.wait()
    leader = nodes.leader()
    leader.wait_said(method)

    resource.prlimit(leader.pid, resource.RLIMIT_FSIZE, (256 * 1024, resource.RLIM_INFINITY))  # writes beyond this offset fail

    assert leader.wait_exit() == 1
    for text in 'fatal error="', "write of ", " bytes at offset ", str(leader.dir), ": File too large":
        assert leader.said(text)
    load.wait()
    nodes.start()
    load.check()


@scene
def a_failed_write_ends_the_process_with_a_line_that_names_it(nodes):
    fail_writes(nodes, "--io-uring", ' writes="')


@scene
def a_failed_write_by_the_thread_ends_the_process_as_well(nodes):
    fail_writes(nodes, "--no-io-uring", ' writes="thread (io_uring: switched off)"')
