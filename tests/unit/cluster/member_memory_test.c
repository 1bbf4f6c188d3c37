/* Each leader limits the memory of a write to what the smallest voter or standby has. */
#include "cluster/context/write_memory.h"
#include "tests/unit/cluster/newcomers.h"

#define MIB (UINT64_C(1) << 20)

static void start_with_small_third(uint64_t seed)
{
    newcomers.memory_bytes[2] = 300 * MIB;
    newcomers_start(seed, 3);
}

static uint64_t limit_of(unsigned number)
{
    return write_memory_max(&machine(number)->replica->context, true) / MIB;
}

static void restart(unsigned number)
{
    machine_kill(machine(number));
    machine_restart(machine(number));
}

NEWCOMERS_TEST(the_limit_of_a_small_voter_outlasts_a_restart_of_the_others_while_it_is_down)
{
    start_with_small_third(1);
    machine_kill(machine(3));

    machine_kill(machine(1));
    restart(2);

    assert_int_equal(limit_of(2), 100);
}

NEWCOMERS_TEST(a_node_that_was_down_learns_that_a_voter_has_shrunk_meanwhile)
{
    start_with_small_third(3);
    machine_kill(machine(1));
    newcomers.memory_bytes[2] = 150 * MIB;
    restart(3);
    CLUSTER_UNTIL(limit_of(2) == 50);
    machine_kill(machine(3));

    machine_restart(machine(1));

    CLUSTER_UNTIL(limit_of(1) == 50);
    assert_int_equal(limit_of(2), 50);
}

NEWCOMERS_TEST(a_voter_that_gets_more_memory_raises_the_limit_for_good)
{
    start_with_small_third(4);

    newcomers.memory_bytes[2] = 4096 * MIB;
    restart(3);

    CLUSTER_UNTIL(limit_of(1) == 512 && limit_of(2) == 512);
    machine_kill(machine(3));
    restart(1);
    CLUSTER_UNTIL(cluster_leader() != NULL);
    assert_int_equal(limit_of(1), 512);
}

static bool third_votes_at(unsigned number)
{
    return consensus_is_voter(machine(number)->replica->context.consensus, 3);
}

NEWCOMERS_TEST(a_small_standby_limits_writes_too)
{
    start_with_small_third(6);

    assert_string_equal(members_change(machine(1), REPLICA_DEMOTE, 3), "done");

    CLUSTER_UNTIL(!third_votes_at(1) && !third_votes_at(2));
    assert_int_equal(limit_of(1), 100);
    assert_int_equal(limit_of(2), 100);
}

NEWCOMERS_TEST(a_small_member_that_is_removed_limits_no_write)
{
    start_with_small_third(5);

    assert_string_equal(members_change(machine(1), REPLICA_REMOVE, 3), "done");

    CLUSTER_UNTIL(limit_of(1) == 512 && limit_of(2) == 512);
}
