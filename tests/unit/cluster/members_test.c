#include "cluster/directory/members.h"

#include "base/whole_file.h"
#include "tests/lib/sim.h"
#include "tests/unit/test.h"

static const struct peers_member first[] = {{1, "a:7001"}, {2, "b:7001"}, {3, "c:7001"}};

static struct rig {
    struct sim *sim;
    struct sim_node *machine;
    struct env *env;
    struct members *members;
    struct error error;
} rig;

static int set_up(void **state)
{
    rig = (struct rig){.sim = sim_new(7)};
    rig.machine = sim_node_new(rig.sim, "n");
    rig.env = sim_node_boot(rig.machine);
    assert_int_equal(env_make_dir(rig.env, "data", NULL), 0);
    assert_int_equal(env_sync_dir(rig.env, "/", NULL), 0);
    return 0;
}

static int tear_down(void **state)
{
    members_free(rig.members);
    if (sim_node_env(rig.machine) != NULL) {
        sim_node_kill(rig.machine);
    }
    sim_free(rig.sim);
    return 0;
}

static int open_with(const struct peers_member *list, unsigned count)
{
    members_free(rig.members);
    rig.members = NULL;
    return members_open(rig.env, "data", list, count, &rig.members, &rig.error);
}

static void open_first(void)
{
    assert_int_equal(open_with(first, 3), 0);
    assert_int_equal(members_save(rig.members, &rig.error), 0);
}

/* Whatever was not durable is gone. */
static void lose_power(void)
{
    if (sim_node_env(rig.machine) != NULL) {
        sim_node_crash(rig.machine);
    }
    rig.env = sim_node_boot(rig.machine);
}

static struct member row(uint64_t id, const char *address, enum member_state state, uint64_t changed)
{
    struct member m = {.id = id, .incarnation = id * 10, .state = state, .changed = changed};
    snprintf(m.address, sizeof m.address, "%s", address);
    return m;
}

static int set(uint64_t id, const char *address, enum member_state state, uint64_t changed)
{
    struct member m = row(id, address, state, changed);
    return members_set(rig.members, &m, 1, &rig.error);
}

static void expect_in(const char *text)
{
    char is[512] = "";
    for (unsigned i = 0; i < members_count(rig.members); i++) {
        const struct member *m = members_at(rig.members, i);
        size_t n = strlen(is);
        snprintf(is + n, sizeof is - n, "%s%d=%s", i > 0 ? " " : "", (int)m->id, m->address);
    }
    assert_string_equal(is, text);
}

TEST_CASE_WITH(the_first_list_is_remembered_once_it_is_saved, set_up, tear_down)
{
    open_first();
    expect_in("1=a:7001 2=b:7001 3=c:7001");

    lose_power();
    assert_int_equal(open_with(NULL, 0), 0);
    expect_in("1=a:7001 2=b:7001 3=c:7001");
    assert_int_equal(members_at(rig.members, 0)->state, MEMBER_AUTO);
    assert_string_equal(members_damage(rig.members), "");
}

TEST_CASE_WITH(nothing_is_written_before_it_is_saved, set_up, tear_down)
{
    assert_int_equal(open_with(first, 3), 0);

    assert_int_equal(open_with(NULL, 0), Q_NOT_FOUND);
    assert_says(rig.error.text, "data/members");
}

TEST_CASE_WITH(what_the_file_says_counts_more_than_the_first_list, set_up, tear_down)
{
    open_first();
    assert_int_equal(set(3, "moved:1", MEMBER_AUTO, 9), 0);
    assert_int_equal(set(4, "d:7001", MEMBER_STANDBY, 10), 0);

    lose_power();
    assert_int_equal(open_with(first, 3), 0);

    expect_in("1=a:7001 2=b:7001 3=moved:1 4=d:7001");
    assert_int_equal(members_find(rig.members, 4)->incarnation, 40);
    assert_int_equal(members_find(rig.members, 4)->changed, 10);
    assert_int_equal(members_find(rig.members, 4)->state, MEMBER_STANDBY);
}

TEST_CASE_WITH(a_removed_member_is_known_but_not_in, set_up, tear_down)
{
    open_first();

    assert_int_equal(set(2, "b:7001", MEMBER_LEAVING, 5), 0);
    expect_in("1=a:7001 2=b:7001 3=c:7001");
    assert_int_equal(set(2, "b:7001", MEMBER_REMOVED, 6), 0);

    expect_in("1=a:7001 3=c:7001");
    assert_null(members_find_active(rig.members, 2));
    assert_non_null(members_find_active(rig.members, 3));
    assert_int_equal(members_find(rig.members, 2)->state, MEMBER_REMOVED);
    assert_int_equal(members_known(rig.members), 3);
    assert_int_equal(members_known_at(rig.members, 1)->id, 2);
    assert_null(members_find(rig.members, 9));
}

TEST_CASE_WITH(old_news_change_nothing, set_up, tear_down)
{
    open_first();
    assert_int_equal(set(3, "new:1", MEMBER_AUTO, 9), 0);

    assert_int_equal(set(3, "old:1", MEMBER_AUTO, 8), 0);
    expect_in("1=a:7001 2=b:7001 3=new:1");
    assert_int_equal(set(3, "new:1", MEMBER_AUTO, 9), 0);
    expect_in("1=a:7001 2=b:7001 3=new:1");

    assert_int_equal(set(3, "newer:1", MEMBER_AUTO, 10), 0);
    expect_in("1=a:7001 2=b:7001 3=newer:1");
}

TEST_CASE_WITH(nonsense_is_refused_and_changes_nothing, set_up, tear_down)
{
    static struct member many[MEMBERS_KNOWN_MAX + 1];
    open_first();

    assert_int_equal(set(0, "x:1", MEMBER_AUTO, 9), Q_INVALID);
    assert_int_equal(set(4, "", MEMBER_AUTO, 9), Q_INVALID);
    assert_int_equal(set(4, "x y:1", MEMBER_AUTO, 9), Q_INVALID);
    assert_int_equal(set(4, "x:1", (enum member_state)0, 9), Q_INVALID);
    assert_int_equal(set(4, "x:1", (enum member_state)6, 9), Q_INVALID);
    for (unsigned i = 0; i <= MEMBERS_KNOWN_MAX; i++) {
        many[i] = row(i + 1, "x:1", MEMBER_REMOVED, 9);
    }
    assert_int_equal(members_set(rig.members, many, MEMBERS_KNOWN_MAX + 1, &rig.error), Q_TOO_BIG);
    for (unsigned i = 0; i <= PEERS_MAX; i++) {
        many[i].state = MEMBER_AUTO;
    }
    assert_int_equal(members_set(rig.members, many, PEERS_MAX + 1, &rig.error), Q_TOO_BIG);

    expect_in("1=a:7001 2=b:7001 3=c:7001");
    assert_int_equal(members_set(rig.members, many, PEERS_MAX, &rig.error), 0);
    assert_int_equal(members_count(rig.members), PEERS_MAX);
}

TEST_CASE_WITH(a_first_list_with_a_member_twice_is_refused, set_up, tear_down)
{
    const struct peers_member id_twice[] = {{1, "a:1"}, {1, "b:1"}};
    const struct peers_member address_twice[] = {{1, "a:1"}, {2, "a:1"}};
    const struct peers_member nobody[] = {{0, "a:1"}};

    assert_int_equal(open_with(id_twice, 2), Q_INVALID);
    assert_int_equal(open_with(address_twice, 2), Q_INVALID);
    assert_says(rig.error.text, "members 1 and 2 have the same id or address");
    assert_int_equal(open_with(nobody, 1), Q_INVALID);
}

static uint64_t file_bytes(void)
{
    struct env_file *f;
    uint64_t n;
    assert_int_equal(env_open(rig.env, "data/members", 0, &f, NULL), 0);
    assert_int_equal(env_size(rig.env, f, &n, NULL), 0);
    env_close(rig.env, f);
    return n;
}

static void flip(uint64_t offset)
{
    assert_int_equal(sim_disk_flip(sim_node_disk(rig.machine), "data/members", offset, offset % 8, NULL), 0);
}

TEST_CASE_WITH(a_flipped_bit_is_found_and_does_no_harm, set_up, tear_down)
{
    open_first();
    assert_int_equal(set(4, "d:7001", MEMBER_VOTER, 10), 0);

    assert_int_equal(file_bytes(), 2 * ENV_BLOCK); /* no block holds something of both copies */
    for (uint64_t at = 0; at < 2 * ENV_BLOCK; at += at % ENV_BLOCK < 256 ? 1 : 97) {
        flip(at);
        assert_int_equal(open_with(NULL, 0), 0);
        expect_in("1=a:7001 2=b:7001 3=c:7001 4=d:7001");
        assert_string_not_equal(members_damage(rig.members), "");

        assert_int_equal(members_save(rig.members, &rig.error), 0);
        assert_int_equal(open_with(NULL, 0), 0);
        assert_string_equal(members_damage(rig.members), "");
    }
}

TEST_CASE_WITH(a_file_beyond_help_is_named_or_made_anew, set_up, tear_down)
{
    open_first();
    uint64_t n = file_bytes();

    flip(3);
    flip(n / 2 + 3);
    assert_int_equal(open_with(NULL, 0), Q_CORRUPT);
    assert_says(rig.error.text, "data/members");

    assert_int_equal(open_with(first, 3), 0);
    assert_string_not_equal(members_damage(rig.members), "");
    assert_int_equal(members_save(rig.members, &rig.error), 0);
    assert_int_equal(open_with(NULL, 0), 0);
    expect_in("1=a:7001 2=b:7001 3=c:7001");
}

TEST_CASE_WITH(power_lost_at_any_point_leaves_the_old_list_or_the_new_one, set_up, tear_down)
{
    bool old_seen = false, new_seen = false;

    for (unsigned op = 1; op < 12; op++) {
        open_first();
        struct member back = row(3, "c:7001", MEMBER_AUTO, 10 * op);
        assert_int_equal(members_set(rig.members, &back, 1, &rig.error), 0);
        sim_node_crash_in(rig.machine, op);
        struct member away = row(3, "new:1", MEMBER_AUTO, 10 * op + 1);
        int rv = members_set(rig.members, &away, 1, &rig.error);
        lose_power();

        assert_int_equal(open_with(NULL, 0), 0);
        assert_string_equal(members_damage(rig.members), "");
        bool is_new = strcmp(members_find(rig.members, 3)->address, "new:1") == 0;
        assert_true(is_new || rv != 0);
        old_seen = old_seen || !is_new;
        new_seen = new_seen || is_new;
        members_free(rig.members);
        rig.members = NULL;
    }
    assert_true(old_seen && new_seen);
}

TEST_CASE_WITH(on_a_full_disk_the_list_changes_and_is_saved_when_there_is_room, set_up, tear_down)
{
    open_first();

    sim_disk_capacity(rig.machine, 1);
    assert_int_equal(set(4, "d:7001", MEMBER_AUTO, 10), Q_NO_SPACE);
    expect_in("1=a:7001 2=b:7001 3=c:7001 4=d:7001");
    assert_int_equal(members_save(rig.members, &rig.error), Q_NO_SPACE);
    sim_disk_capacity(rig.machine, 0);
    assert_int_equal(members_save(rig.members, &rig.error), 0);

    lose_power();
    assert_int_equal(open_with(NULL, 0), 0);
    expect_in("1=a:7001 2=b:7001 3=c:7001 4=d:7001");
}

TEST_CASE_WITH(the_next_id_is_above_all_that_were_used_but_for_huge_ones, set_up, tear_down)
{
    const struct member huge = {.id = INT64_MAX, .address = "d:1", .state = MEMBER_REMOVED, .changed = 1},
                        last = {.id = MEMBER_ID_MAX, .address = "e:1", .state = MEMBER_AUTO, .changed = 2},
                        above = {
                            .id = MEMBER_ID_MAX + UINT64_C(1),
                            .address = "f:1",
                            .state = MEMBER_REMOVED,
                            .changed = 3,
                        };

    open_first();
    assert_int_equal(members_next_id(rig.members), 4);
    assert_int_equal(members_set(rig.members, &huge, 1, &rig.error), 0);
    assert_int_equal(members_next_id(rig.members), 4);
    assert_int_equal(members_set(rig.members, &last, 1, &rig.error), 0);
    assert_int_equal(members_next_id(rig.members), MEMBER_ID_MAX + UINT64_C(1));
    assert_int_equal(members_set(rig.members, &above, 1, &rig.error), 0);
    assert_int_equal(members_next_id(rig.members), MEMBER_ID_MAX + UINT64_C(2));
}

TEST_CASE_WITH(a_path_that_is_too_long_is_not_reported_as_damage, set_up, tear_down)
{
    char dir[WHOLE_FILE_PATH_MAX - 4] = "";
    memset(dir, 'd', sizeof dir - 1);

    assert_int_equal(members_open(rig.env, dir, first, 3, &rig.members, &rig.error), Q_TOO_BIG);
    assert_says(rig.error.text, "too long");
}
