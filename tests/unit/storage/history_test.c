/* When a history gets its id, and whether it counts as begun. */
#include <string.h>

#include "tests/unit/storage/behind.h"
#include "tests/unit/storage/kit.h"

static struct history_id put_by_version(struct kit *k, uint8_t command_version)
{
    k->command_version = command_version;
    k->seed++;
    kit_put(k, "a", "b", "c");
    return kit_position(k).history;
}

static void leave_cluster(struct kit *k)
{
    struct error e;

    must(store_edit(k->s, EDIT_LEAVE_CLUSTER, &e), &e);
    assert_int_equal(kit_position(k).history.since, 0);
    kit_reopen(k);
}

KIT_TEST(the_first_batch_draws_an_id_that_stays, kit_open_file)
{
    struct history_id first = put_by_version(k, COMMAND_VERSION_MAX);

    put_by_version(k, COMMAND_VERSION_MAX);
    kit_reopen(k);
    struct history_id later = put_by_version(k, COMMAND_VERSION_MAX);

    assert_true(later.began);
    assert_int_equal(later.since, 1);
    assert_int_equal(later.before_ms, 0);
    assert_memory_equal(later.bytes, first.bytes, sizeof first.bytes);
}

KIT_TEST(a_new_cluster_has_begun_also_after_entries_of_rules_0, kit_open_file)
{
    assert_int_equal(put_by_version(k, COMMAND_VERSION_0).since, 0);

    assert_true(put_by_version(k, COMMAND_VERSION_MAX).began);
}

KIT_TEST(an_upgrade_gives_an_id_and_begins_nothing, kit_open_file)
{
    assert_int_equal(put_by_version(k, COMMAND_VERSION_2).since, 0);
    uint64_t before_ms = kit_position(k).time_ms;

    put_by_version(k, COMMAND_VERSION_3);
    kit_reopen(k);

    struct history_id h = kit_position(k).history;
    assert_false(h.began);
    assert_int_equal(h.since, 2);
    assert_int_equal(h.before_ms, before_ms);
    assert_int_equal(h.before_version, COMMAND_VERSION_2);
}

KIT_TEST(a_restored_database_gets_another_id, kit_open_file)
{
    struct history_id old = put_by_version(k, COMMAND_VERSION_MAX);

    leave_cluster(k);
    struct history_id restored = put_by_version(k, COMMAND_VERSION_MAX);

    assert_true(restored.began);
    assert_int_equal(restored.since, 2);
    assert_memory_not_equal(restored.bytes, old.bytes, sizeof old.bytes);
}

KIT_TEST(a_restore_is_remembered_while_older_rules_are_in_force, kit_open_file)
{
    put_by_version(k, COMMAND_VERSION_2);
    leave_cluster(k);

    assert_int_equal(put_by_version(k, COMMAND_VERSION_2).since, 0);
    assert_true(put_by_version(k, COMMAND_VERSION_3).began);
}

KIT_TEST(an_invalid_history_is_damage, kit_open_file)
{
    put_by_version(k, COMMAND_VERSION_MAX);
    kit_stop(k);

    behind_run(NULL, k->path, "UPDATE quorate_state SET value = substr(value, 2) WHERE key = 'history'");

    kit_fail_to_start(k, Q_CORRUPT, "");
}
