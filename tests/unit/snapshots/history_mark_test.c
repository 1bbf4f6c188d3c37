/* Which backups are those of a cluster, with and without ids. */
#include "snapshots/chunks/history_mark.h"

#include "tests/unit/test.h"

static struct history_mark without_id(uint64_t index, uint64_t time_ms)
{
    return (struct history_mark){.index = index, .time_ms = time_ms, .past_version_0 = time_ms != 0};
}

/* Of a cluster whose first write, entry 2, drew the id. */
static struct history_mark begun(uint8_t id, uint64_t index, uint64_t time_ms)
{
    struct history_mark mark = without_id(index, time_ms);

    mark.id = (struct history_id){.bytes = {id}, .since = 2, .began = true};
    return mark;
}

/* Of a cluster that got its id with entry 100, after a write at 5000 ms. */
static struct history_mark upgraded(uint64_t index, uint64_t time_ms)
{
    struct history_mark mark = without_id(index, time_ms);

    mark.id = (struct history_id){
        .bytes = {9}, .since = 100, .before_ms = 5000, .before_version = COMMAND_VERSION_2};
    return mark;
}

static enum history_verdict judge(struct history_mark owner, struct history_mark found)
{
    return history_mark_judge(&owner, &found);
}

TEST_CASE(ids_decide_whatever_the_indexes_are)
{
    assert_int_equal(judge(begun(1, 50, 9000), begun(1, 40, 8000)), HISTORY_SAME);
    assert_int_equal(judge(begun(1, 50, 9000), begun(1, 60, 9500)), HISTORY_SAME);
    assert_int_equal(judge(begun(1, 50, 9000), begun(2, 40, 8000)), HISTORY_OTHER);
    assert_int_equal(judge(begun(1, 50, 9000), begun(2, 60, 9500)), HISTORY_OTHER);
}

TEST_CASE(another_cluster_has_another_history)
{
    struct history_mark found = without_id(40, 8000);

    found.cluster_id[0] = 1;
    assert_int_equal(judge(without_id(50, 9000), found), HISTORY_OTHER);
}

TEST_CASE(a_new_cluster_keeps_only_its_empty_backups)
{
    assert_int_equal(judge(begun(1, 50, 9000), without_id(1, 0)), HISTORY_SAME);
    assert_int_equal(judge(begun(1, 50, 9000), without_id(3, 1000)), HISTORY_OTHER);
}

TEST_CASE(elections_before_the_first_write_do_not_let_it_adopt_backups)
{
    struct history_mark owner = begun(1, 50, 9000), found = without_id(3, 1000);

    owner.id.since = 10;
    found.past_version_0 = false;
    assert_int_equal(judge(owner, found), HISTORY_OTHER);
    assert_int_equal(judge(without_id(9, 0), found), HISTORY_OTHER);
}

TEST_CASE(writes_by_rules_0_do_not_let_it_adopt_backups)
{
    struct history_mark owner = begun(1, 50, 9000), own = without_id(20, 8000);

    owner.id.since = 30;
    owner.id.before_ms = 8500;
    own.past_version_0 = false;
    assert_int_equal(judge(owner, own), HISTORY_SAME);
    assert_int_equal(judge(owner, without_id(20, 1000)), HISTORY_OTHER);
}

TEST_CASE(an_upgraded_cluster_keeps_the_backups_from_before_its_id)
{
    assert_int_equal(judge(upgraded(120, 9000), without_id(99, 5000)), HISTORY_SAME);
    assert_int_equal(judge(upgraded(120, 9000), without_id(90, 6000)), HISTORY_SAME); /* a clock went back */
    assert_int_equal(judge(upgraded(120, 9000), without_id(100, 5000)), HISTORY_OTHER);
}

TEST_CASE(without_an_id_later_backups_are_neither_own_nor_other)
{
    assert_int_equal(judge(without_id(1, 0), begun(1, 40, 8000)), HISTORY_AHEAD);
    assert_int_equal(judge(without_id(30, 7000), without_id(40, 8000)), HISTORY_AHEAD);
    assert_int_equal(judge(without_id(99, 5000), upgraded(120, 9000)), HISTORY_AHEAD);
}

TEST_CASE(without_an_id_times_show_another_history)
{
    struct history_mark owner = without_id(50, 9000);

    assert_int_equal(judge(owner, without_id(60, 1000)), HISTORY_OTHER);
    assert_int_equal(judge(owner, begun(1, 40, 1000)), HISTORY_OTHER);
    assert_int_equal(judge(owner, without_id(40, 1000)), HISTORY_SAME);
    owner.first_ms = 8000;
    assert_int_equal(judge(owner, without_id(40, 1000)), HISTORY_OTHER);
    assert_int_equal(judge(owner, without_id(40, 8000)), HISTORY_SAME);
}

TEST_CASE(nodes_that_went_back_to_older_copies_have_another_history)
{
    assert_int_equal(judge(begun(1, 30, 9000), begun(1, 40, 8000)), HISTORY_OTHER);
}
