/* A transaction that many commits have overtaken loses its row ids only if it depends on one of them. */
#include "storage/row_ids/row_ids.h"

#include "tests/unit/test.h"

static void change_and_insert(struct rw_set *set, int64_t account, int64_t id)
{
    assert_true(rw_set_add(set, rw_set_table("accounts", 8), ACCESS_READS, account, account));
    assert_true(rw_set_add(set, rw_set_table("accounts", 8), ACCESS_CHANGES, account, account));
    assert_true(rw_set_add(set, rw_set_table("history", 7), ACCESS_INSERTS, id, id));
}

/* The commits change the accounts 10, 20, 30 and so on. */
static bool loses_its_ids(int64_t account, int64_t commits)
{
    struct row_ids ids = {.ranks = 0};
    struct row_ids_holder holder = {.seen = 0};

    row_ids_init(&ids);
    row_ids_watch(&ids, true);
    int64_t id = row_ids_reserve(&ids, &holder, "history", 0, 1);
    change_and_insert(&holder.rw_set, account, id);
    for (int64_t i = 1; i <= commits; i++) {
        struct rw_set commit = {.count = 0};

        change_and_insert(&commit, 10 * i, id + 2 * i);
        row_ids_note_command(&ids, &commit);
        rw_set_close(&commit);
    }
    bool loses = row_ids_are_lost(&ids, &holder);
    row_ids_release(&ids, &holder);
    rw_set_close(&holder.rw_set);
    row_ids_close(&ids);
    return loses;
}

TEST_CASE(commits_of_255_clients_to_other_rows_cause_no_conflict)
{
    assert_false(loses_its_ids(2545, 255));
}

TEST_CASE(a_commit_to_the_same_row_causes_a_conflict_among_any_number_of_others)
{
    assert_true(loses_its_ids(2540, 255));
    assert_true(loses_its_ids(10, 1000));
    assert_true(loses_its_ids(9990, 1000));
}
