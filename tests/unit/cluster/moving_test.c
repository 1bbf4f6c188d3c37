/* Members that are somewhere else than the others think, or have not heard of them for long, or have an older
 * disk than they should. */
#include "tests/unit/cluster/newcomers.h"

#include "cluster/replica/replica_status.h"

/* Node 1 as it was when it alone voted; since then 3 has come, and all three vote. */
static struct group_node *old_disk_of_the_only_voter(uint64_t seed)
{
    newcomers_start(seed, 1);
    struct group_node *first = machine(1);
    machine_join(machine(2), first, 0, 0);
    expect_members("1V 2S");
    struct sim_disk_copy *copy = sim_disk_copy(first->machine);
    machine_join(machine(3), first, 0, 0);
    expect_members("1V 2V 3V");
    for (unsigned i = 0; i < 3; i++) {
        put_key(first);
        CLUSTER_UNTIL(members_settled());
    }
    machine_kill(first);
    sim_disk_restore(first->machine, copy);
    sim_disk_copy_free(copy);
    cluster_forget_said();
    newcomers.may_break = true;
    return first;
}

/* It needs nobody's vote, so nobody would ever be heard. */
NEWCOMERS_TEST(an_old_disk_of_the_only_voter_does_not_lead)
{
    struct group_node *first = old_disk_of_the_only_voter(17);

    machine_restart(first);

    CLUSTER_UNTIL(first->broken);
    assert_int_equal(cluster_said(first, "role state=leader", NULL), 0);
}

NEWCOMERS_TEST(an_old_disk_is_known_to_members_that_it_has_never_heard_of)
{
    struct group_node *first = old_disk_of_the_only_voter(19);
    machine_kill(machine(2));
    machine_kill(machine(3));
    machine_restart(first);
    CLUSTER_UNTIL(cluster_said(first, "role state=leader", NULL) > 0); /* nobody could object */

    machine_restart(machine(3));

    CLUSTER_UNTIL(first->broken);
}

NEWCOMERS_TEST(the_only_voter_leads_though_nobody_else_is_there)
{
    newcomers_start(18, 1);
    machine_join(machine(2), machine(1), 0, 0);
    expect_members("1V 2S");
    machine_kill(machine(2));
    machine_kill(machine(1));

    machine_restart(machine(1));

    CLUSTER_UNTIL(cluster_leader() != NULL);
    put_key(cluster_leader());
}

/* Node 3 sleeps, and meanwhile 1 and 2 go, 4 and 5, of whom it has heard, move, and 6 comes. */
static void replace_all_but_the_sleeper(uint64_t seed)
{
    newcomers_start(seed, 3);
    assert_string_equal(members_change(machine(1), REPLICA_DEMOTE, 3), "done");
    machine_joins(4, 1);
    machine_joins(5, 1);
    expect_members("1V 2V 3S 4V 5S");
    machine_kill(machine(3));
    for (unsigned i = 1; i <= 2; i++) {
        assert_string_equal(members_change(machine(4), REPLICA_REMOVE, i), "done");
        CLUSTER_UNTIL(status_of(machine(i)).removed);
        machine_kill(machine(i));
    }
    machine_joins(6, 4);
    expect_members("3S- 4V 5V 6V");
    for (unsigned i = 4; i <= 5; i++) {
        machine_kill(machine(i));
        snprintf(machine(i)->address, sizeof machine(i)->address, "node%u:7777", i);
        machine_restart(machine(i));
        CLUSTER_UNTIL(cluster_leader() != NULL && members_settled() &&
                      strcmp(status_of(cluster_leader()).members[i - 3].address, machine(i)->address) == 0);
    }
}

static void expect_the_sleeper_back(void)
{
    expect_members("3S 4V 5V 6V");
    assert_true(cluster_said(machine(3), "member_introduced id=6", NULL) > 0);
    put_key(machine(3));
}

NEWCOMERS_TEST(a_member_that_knows_none_of_the_others_any_more_is_brought_up_to_date)
{
    replace_all_but_the_sleeper(16);
    machine_kill(machine(4)); /* else one of these may be the first to reach it */
    machine_kill(machine(5));

    machine_restart(machine(3));
    CLUSTER_UNTIL(cluster_said(machine(3), "member_introduced", NULL) > 0);
    machine_restart(machine(4));
    machine_restart(machine(5));

    expect_the_sleeper_back();
}

NEWCOMERS_TEST(a_member_that_moves_after_a_long_sleep_is_found_by_way_of_any_other)
{
    replace_all_but_the_sleeper(15);

    snprintf(machine(3)->address, sizeof machine(3)->address, "node3:7777");
    snprintf(newcomers.elsewhere[0], sizeof newcomers.elsewhere[0], "%s", machine(6)->address);
    newcomers.elsewhere_count = 1;
    machine_restart(machine(3));

    expect_the_sleeper_back();
}

NEWCOMERS_TEST(who_was_removed_starts_again_wherever_it_is)
{
    newcomers_start(40, 3);
    struct group_node *gone = cluster_follower(0);

    assert_string_equal(members_change(cluster_leader(), REPLICA_REMOVE, machine_id(gone)), "done");
    CLUSTER_UNTIL(status_of(gone).removed);
    machine_kill(gone);
    newcomers.quiet = true;
    machine_restart(gone);
    assert_true(status_of(gone).removed);
}

NEWCOMERS_TEST(a_node_that_starts_somewhere_else_is_found_by_all)
{
    newcomers_start(12, 3);
    struct group_node *moved = cluster_follower(0);
    uint64_t id = machine_id(moved);

    machine_kill(moved);
    snprintf(moved->address, sizeof moved->address, "node%d:7777", (int)id);
    machine_restart(moved);
    CLUSTER_UNTIL(strcmp(status_of(cluster_leader()).members[id - 1].address, moved->address) == 0);
    CLUSTER_UNTIL(members_settled());

    put_key(moved);
    assert_string_equal(members_shown(), "1V 2V 3V");
    for (unsigned i = 1; i <= 3; i++) { /* everybody finds it there again, without being told */
        machine_kill(machine(i));
        machine_restart(machine(i));
    }
    CLUSTER_UNTIL(cluster_leader() != NULL && members_settled());
    for (unsigned i = 1; i <= 3; i++) {
        assert_string_equal(status_of(machine(i)).members[id - 1].address, moved->address);
    }
    expect_all_keys();
}

NEWCOMERS_TEST(two_of_three_move_at_once_and_find_each_other_by_way_of_the_third)
{
    for (uint64_t seed = 200; seed < 208; seed++) { /* the third leads, or one of those that moved */
        newcomers_start(seed, 3);
        for (unsigned i = 1; i <= 3; i++) {
            machine_kill(machine(i));
        }
        for (unsigned i = 1; i <= 2; i++) {
            snprintf(machine(i)->address, sizeof machine(i)->address, "node%u:7777", i);
        }
        for (unsigned i = 1; i <= 3; i++) {
            machine_restart(machine(i));
        }
        CLUSTER_UNTIL(cluster_leader() != NULL && members_settled() &&
                      strcmp(status_of(cluster_leader()).members[0].address, "node1:7777") == 0 &&
                      strcmp(status_of(cluster_leader()).members[1].address, "node2:7777") == 0);
        put_key(cluster_leader());
        newcomers_tear_down(state);
    }
}

NEWCOMERS_TEST(all_move_at_once_and_meet_where_they_are_told_to_look)
{
    newcomers_start(210, 3);
    for (unsigned i = 1; i <= 3; i++) {
        machine_kill(machine(i));
        snprintf(machine(i)->address, sizeof machine(i)->address, "node%u:7777", i);
        snprintf(newcomers.elsewhere[i - 1], sizeof newcomers.elsewhere[i - 1], "node%u:7777", i);
    }
    newcomers.elsewhere_count = 3;
    for (unsigned i = 1; i <= 3; i++) {
        machine_restart(machine(i));
    }

    CLUSTER_UNTIL(cluster_leader() != NULL && members_settled());
    put_key(cluster_leader());
    for (unsigned i = 0; i < 3; i++) {
        CLUSTER_UNTIL(strcmp(status_of(cluster_leader()).members[i].address, newcomers.elsewhere[i]) == 0);
    }
}

NEWCOMERS_TEST(all_are_copied_to_new_addresses_at_once_and_find_each_other)
{
    for (uint64_t seed = 220; seed < 226; seed++) {
        newcomers_start(seed, 3);
        for (unsigned i = 1; i <= 3; i++) {
            machine_kill(machine(i));
            machine(i)->is_copy = true;
            snprintf(machine(i)->address, sizeof machine(i)->address, "node%u:7777", i);
            snprintf(newcomers.elsewhere[i - 1], sizeof newcomers.elsewhere[i - 1], "node%u:7777", i);
        }
        newcomers.elsewhere_count = 3;

        for (unsigned i = 1; i <= 3; i++) {
            machine_restart(machine(i));
        }

        CLUSTER_UNTIL(cluster_leader() != NULL && members_settled());
        expect_all_keys();
        newcomers_tear_down(state);
    }
}

/* Node 1 starts with an empty disk, and with the list of members that it began with. */
static void begin_again(struct group_node *first)
{
    sim_disk_wipe(sim_node_disk(first->machine));
    first->founder = true;
    group_boot(first);
}

NEWCOMERS_TEST(the_first_node_of_a_grown_cluster_does_not_lead_with_a_new_disk)
{
    struct group_node *first = old_disk_of_the_only_voter(31);
    cluster_run_ms(20000); /* the others dial it rarely by now */

    newcomers.redial_wait_ms = 2000;
    begin_again(first);

    CLUSTER_UNTIL(first->broken);
    assert_true(first->replica->context.raft->meta->superseded);
    assert_int_equal(first->replica->context.raft->meta->vote, 0);
    assert_int_equal(log_last(first->replica->context.files->log), 1);
}

NEWCOMERS_TEST(a_cluster_does_not_grow_while_its_first_node_would_bootstrap_again)
{
    for (unsigned founders = 1; founders <= 3; founders += 2) {
        newcomers_start(33, founders);
        machine(1)->lacks_join = true;
        (void)cluster_transfer(machine(1), 2); /* with three, the leader knows it only by announcement */
        cluster_run_ms(1000);

        machine_join(machine(4), machine(1), 0, 0);
        expect_refused(machine(4), Q_CONFLICT, "add the option join = node4:7000");

        machine(1)->lacks_join = false;
        cluster_run_ms(1000);
        machine_joins(5, 1);
        newcomers_tear_down(state);
    }
}

NEWCOMERS_TEST(a_dead_member_is_replaced_although_the_cluster_may_not_grow)
{
    newcomers_start(34, 3);
    machine(1)->lacks_join = true;
    machine_kill(machine(3));

    machine_join(machine(4), machine(1), 0, 3);

    expect_members("1V 2V 4V");
}

NEWCOMERS_TEST(the_first_node_of_a_grown_cluster_starts_only_with_join)
{
    newcomers_start(35, 1);
    machine_joins(2, 1);
    machine_joins(3, 1);
    expect_members("1V 2V 3V");
    machine_kill(machine(1));

    machine(1)->founder = machine(1)->lacks_join = true;
    group_boot(machine(1));

    assert_says(cluster.failure, "add the option join = node2:7000");
    cluster.failure[0] = '\0';
    sim_node_kill(machine(1)->machine);
    machine(1)->lacks_join = false;
    group_boot(machine(1));
    expect_members("1V 2V 3V");
}

NEWCOMERS_TEST(a_cluster_that_shrank_to_its_first_node_ignores_who_knows_another_directory)
{
    const struct meta_peer seen = {.id = 1, .incarnation = 77};
    struct error e;

    newcomers_start(32, 1);
    machine_join(machine(2), machine(1), 0, 0);
    expect_members("1V 2S");
    assert_string_equal(members_change(machine(1), REPLICA_REMOVE, 2), "done");
    expect_members("1V");

    assert_int_equal(admission_check_own_disk(machine(1)->replica->context.admission, 3, &seen, &e),
                     Q_CONFLICT);

    assert_says(e.text, "is taken");
    put_key(machine(1));
}
