#include <inttypes.h>

#include "storage/command/member_change.h"
#include "storage/engine/readers.h"
#include "tests/unit/storage/kit.h"

static struct member_change change_of(enum member_change_kind kind, uint64_t id, uint64_t incarnation,
                                      enum member_state state, const char *address)
{
    return (struct member_change){kind, id, incarnation, state, kit_cursor(address)};
}

static struct buf command_of(const struct member_change *changes, unsigned count)
{
    struct buf b;

    buf_init(&b, SIZE_MAX);
    command_put_member(&b, changes, count);
    return b;
}

static struct buf change(enum member_change_kind kind, uint64_t id, uint64_t incarnation,
                         enum member_state state, const char *address)
{
    struct member_change one = change_of(kind, id, incarnation, state, address);

    return command_of(&one, 1);
}

static struct buf admission(uint64_t id, uint64_t incarnation, const char *address)
{
    return change(MEMBER_ADMIT, id, incarnation, MEMBER_AUTO, address);
}

static struct buf new_state(uint64_t id, enum member_state state)
{
    return change(MEMBER_STATE, id, 0, state, "unused:1");
}

static struct buf move(uint64_t id, uint64_t incarnation, const char *address)
{
    return change(MEMBER_MOVE, id, incarnation, MEMBER_AUTO, address);
}

/* The rows: ID/INCARNATION ADDRESS STATE @CHANGED; ... */
static const char *rows(struct kit *k)
{
    static const char *const names[] = {"?", "auto", "voter", "standby", "leaving", "removed"};
    struct member members[8];
    struct error e;
    unsigned count;
    size_t n = 0;

    must(readers_members(store_readers(k->s), members, 8, &count, &e), &e);
    k->shown[0] = '\0';
    for (unsigned i = 0; i < count; i++) {
        n += (size_t)snprintf(k->shown + n, sizeof k->shown - n, "%s%" PRIu64 "/%" PRIu64 " %s %s @%" PRIu64,
                              i > 0 ? "; " : "", members[i].id, members[i].incarnation, members[i].address,
                              names[members[i].state], members[i].changed);
    }
    return k->shown;
}

KIT_TEST(a_member_is_admitted_and_asking_again_changes_nothing, kit_open_file)
{
    assert_string_equal(rows(k), "");
    uint64_t version = store_shared(k->s)->members_version;

    expect_answer(k, admission(4, 77, "d:1"), "member changed");
    assert_true(store_shared(k->s)->members_version > version);
    version = store_shared(k->s)->members_version;
    expect_answer(k, admission(4, 77, "d:1"), "member as it was");

    assert_true(store_shared(k->s)->members_version == version);
    assert_string_equal(rows(k), "4/77 d:1 auto @1");
}

KIT_TEST(the_node_that_joins_under_an_id_that_waits_for_it_makes_the_id_its_own, kit_open_file)
{
    kit_answer(k, admission(4, 0, "d:1"));

    expect_answer(k, admission(4, 77, "d:1"), "member changed");
    expect_answer(k, admission(4, 77, "d:2"), "member changed"); /* asks again from elsewhere */

    expect_answer(k, admission(4, 78, "d:2"),
                  "failed conflict: id 4 belongs to another node, which joined with entry 3: give this one "
                  "an id of its own");
    expect_answer(k, admission(4, 0, "e:1"), "failed conflict: id 4 is that of the member at d:2");
    assert_string_equal(rows(k), "4/77 d:2 auto @3");
}

KIT_TEST(an_id_is_used_once, kit_open_file)
{
    kit_answer(k, admission(4, 77, "d:1"));

    expect_answer(k, new_state(4, MEMBER_REMOVED), "failed conflict: node 4 is not leaving");
    expect_answer(k, new_state(4, MEMBER_LEAVING), "member changed");
    expect_answer(k, new_state(4, MEMBER_LEAVING), "member as it was");
    expect_answer(k, admission(4, 77, "d:1"),
                  "failed conflict: node 4 is leaving since entry 3: wait until it is removed, and join with "
                  "a new id and an empty directory");
    expect_answer(k, new_state(4, MEMBER_REMOVED), "member changed");
    expect_answer(k, new_state(4, MEMBER_REMOVED), "member as it was");

    static const char used_up[] =
        "failed conflict: node 4 was removed with entry 6: an id is not used again, "
        "give the node a new one and an empty directory";
    expect_answer(k, admission(4, 77, "d:1"), used_up);
    expect_answer(k, admission(4, 99, "f:1"),
                  "failed conflict: id 4 belongs to another node, which joined "
                  "with entry 6: give this one an id of its own");
    expect_answer(k, new_state(4, MEMBER_VOTER), used_up);
    expect_answer(k, move(4, 0, "g:1"), used_up);
    assert_string_equal(rows(k), "4/77 d:1 removed @6");
}

KIT_TEST(an_address_is_one_members_until_that_one_leaves, kit_open_file)
{
    kit_answer(k, admission(4, 77, "d:1"));
    kit_answer(k, admission(5, 88, "e:1"));

    expect_answer(k, admission(6, 99, "d:1"), "failed conflict: address d:1 is that of member 4");
    expect_answer(k, move(5, 0, "d:1"), "failed conflict: address d:1 is that of member 4");
    expect_answer(k, move(5, 0, "e:2"), "member changed");
    expect_answer(k, move(5, 0, "e:2"), "member as it was");
    kit_answer(k, new_state(4, MEMBER_LEAVING));
    expect_answer(k, admission(6, 99, "d:1"), "member changed");

    assert_string_equal(rows(k), "4/77 d:1 leaving @7; 5/88 e:2 auto @5; 6/99 d:1 auto @8");
}

KIT_TEST(a_member_of_the_first_list_gets_its_row_with_its_first_change, kit_open_file)
{
    expect_answer(k, change(MEMBER_STATE, 2, 0, MEMBER_LEAVING, "b:1"), "member changed");
    expect_answer(k, move(3, 33, "c:2"), "member changed");

    assert_string_equal(rows(k), "2/0 b:1 leaving @1; 3/33 c:2 auto @2");
}

KIT_TEST(both_changes_of_a_command_are_done_or_none, kit_open_file)
{
    struct member_change both[] = {change_of(MEMBER_STATE, 1, 0, MEMBER_LEAVING, "a:1"),
                                   change_of(MEMBER_ADMIT, 4, 99, MEMBER_AUTO, "a:1")};
    kit_answer(k, admission(4, 77, "d:1"));

    expect_answer(k, command_of(both, 2), "failed conflict: id 4 belongs to another node...");
    assert_string_equal(rows(k), "4/77 d:1 auto @1");

    both[1].id = 5;
    expect_answer(k, command_of(both, 2), "member changed");
    assert_string_equal(rows(k), "1/0 a:1 leaving @3; 4/77 d:1 auto @1; 5/99 a:1 auto @3");
}

/* Whoever reads the log again, with whatever tables were there at first, has the same content. */
KIT_TEST(the_table_comes_with_the_first_change_and_is_in_the_digest, kit_open_file)
{
    struct kit other;
    kit_open_file(&other);
    kit_put(k, "ns", "a", "b");
    kit_put(&other, "ns", "a", "b");

    expect_read(k, "SELECT count(*) FROM sqlite_schema WHERE name = 'quorate_members'", "rows count(*) | 0");
    kit_answer(k, admission(4, 77, "d:1"));
    assert_false(kit_equal(k, &other));
    kit_reopen(k);
    assert_string_equal(rows(k), "4/77 d:1 auto @2");
    kit_answer(k, new_state(4, MEMBER_VOTER));
    kit_answer(&other, admission(4, 77, "d:1"));
    kit_answer(&other, new_state(4, MEMBER_VOTER));

    assert_true(kit_equal(k, &other));
    kit_close(&other);
}

KIT_TEST(clients_read_the_table_and_do_not_write_it, kit_open_file)
{
    kit_answer(k, admission(4, 77, "d:1"));

    expect_read(k, "SELECT id, address FROM quorate_members", "rows id:INTEGER,address:TEXT | 4,'d:1'");
    expect_write(k, "DELETE FROM quorate_members", "error ...");
    expect_write(k, "DROP TABLE quorate_members", "error ...");
    assert_string_equal(rows(k), "4/77 d:1 auto @1");
}

KIT_TEST(a_reader_refuses_a_change, kit_open_file)
{
    uint64_t index;

    assert_non_null(strstr(kit_read(k, admission(4, 77, "d:1"), 0, &index), "failed invalid"));
    assert_string_equal(rows(k), "");
}

KIT_TEST(more_rows_than_there_is_room_for_are_an_error, kit_open_file)
{
    struct member one[1];
    struct error e;
    unsigned count = 7;
    kit_answer(k, admission(4, 77, "d:1"));
    kit_answer(k, admission(5, 78, "e:1"));

    assert_int_equal(readers_members(store_readers(k->s), one, 1, &count, &e), Q_TOO_BIG);
    assert_int_equal(count, 7);
}
