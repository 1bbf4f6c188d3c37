#include "raft_glue/log/meta.h"

#include "base/buf.h"
#include "base/crc32c.h"
#include "tests/unit/raft_glue/log_rig.h"

static struct meta *meta; /* of the test; NULL: closed */

static void close_meta(void)
{
    meta_close(meta);
    meta = NULL;
}

static void done(struct rig *r)
{
    close_meta();
    rig_close(r);
}

#define META_TEST(name) TEST_CASE_OPENED(name, struct rig, r, rig_init(r, 1), done(r))

static void crash(struct rig *r)
{
    sim_node_crash(r->node);
    close_meta();
    r->env = sim_node_boot(r->node);
}

/* All fields follow from N, so that a mix of two states shows. Bytes between fields are 0. */
static struct meta_state state_of(uint64_t n)
{
    struct meta_state s;
    memset(&s, 0, sizeof s);
    memset(s.cluster_id, 7, sizeof s.cluster_id);
    s.node_id = 3;
    s.incarnation = 99;
    s.term = n;
    s.vote = n % 5;
    s.snapshot_index = n * 10;
    s.snapshot_term = n;
    s.configuration_index = n * 9;
    s.configuration_len = (uint32_t)(n * 37 % (META_CONFIGURATION_MAX + 1));
    memset(s.configuration, (int)(n % 256), s.configuration_len);
    s.peers = (uint32_t)(n % (META_PEERS_MAX + 1));
    for (uint32_t i = 0; i < s.peers; i++) {
        s.peer[i].id = i + 1;
        s.peer[i].incarnation = n + i;
        s.peer[i].boots = n + 2 * i;
        s.peer[i].mark = (uint32_t)(n + 6 * i);
        s.peer[i].term = n + 3 * i;
        s.peer[i].durable_index = n + 4 * i;
        s.peer[i].durable_term = n + 5 * i;
    }
    s.boots = n * 3;
    for (uint32_t i = 0; i < META_MARKS; i++) {
        s.marks[i] = (uint32_t)(n * 11 + i);
    }
    s.retired = n % 2 != 0;
    s.fence = (enum meta_fence)(n % (META_FENCE_PAGE + 1));
    s.fence_index = n * 8;
    s.founder = n % 2 == 0;
    s.begun = n % 3 == 0;
    s.removed = n % 5 == 0;
    memset(s.origin, (int)(n % 200), sizeof s.origin);
    s.log_first = n * 10 - n % 7;
    s.log_before_term = n;
    s.installing = (enum meta_installing)(n % (META_INSTALLING_DATABASE + 1));
    s.installing_index = n * 12;
    s.installing_term = n + 1;
    return s;
}

static void expect_state(uint64_t n)
{
    struct meta_state s = state_of(n);
    assert_memory_equal(meta_state(meta), &s, sizeof s);
}

static int create(struct rig *r, uint64_t n)
{
    struct meta_state s = state_of(n);
    return meta_create(r->env, "data", &s, &meta, &r->error);
}

/* Closes it if it is open. */
static int reopen(struct rig *r)
{
    close_meta();
    return meta_open(r->env, "data", &meta, &r->error);
}

static void reopen_and_expect(struct rig *r, uint64_t n)
{
    if (reopen(r) != 0) {
        fail_msg("meta_open: %s", r->error.text);
    }
    expect_state(n);
}

static int save(struct rig *r, uint64_t n)
{
    struct meta_state s = state_of(n);
    return meta_save(meta, &s, &r->error);
}

static void flip(struct rig *r, unsigned slot, uint64_t at, unsigned bit)
{
    assert_int_equal(
        sim_disk_flip(sim_node_disk(r->node), "data/meta", slot * META_SLOT_BYTES + at, bit, &r->error), 0);
}

META_TEST(what_was_saved_is_there_after_power_loss)
{
    assert_int_equal(create(r, 1), 0);
    for (uint64_t n = 2; n < 200; n++) {
        reopen_and_expect(r, n - 1);
        assert_int_equal(save(r, n), 0);
        expect_state(n);
        crash(r);
    }
}

META_TEST(the_largest_state_fits)
{
    struct meta_state s = state_of(META_PEERS_MAX);

    s.configuration_len = META_CONFIGURATION_MAX;
    memset(s.configuration, 'c', META_CONFIGURATION_MAX);
    assert_int_equal(s.peers, META_PEERS_MAX);
    assert_int_equal(meta_create(r->env, "data", &s, &meta, &r->error), 0);
    assert_int_equal(reopen(r), 0);

    assert_int_equal(meta_state(meta)->configuration_len, META_CONFIGURATION_MAX);
    assert_int_equal(meta_state(meta)->peer[META_PEERS_MAX - 1].incarnation, 2 * META_PEERS_MAX - 1);
}

META_TEST(without_a_file_there_is_nothing_and_create_refuses_to_replace_one)
{
    assert_int_equal(reopen(r), Q_NOT_FOUND);
    assert_int_equal(create(r, 1), 0);
    close_meta();
    assert_int_equal(create(r, 2), Q_CONFLICT);

    reopen_and_expect(r, 1);
}

META_TEST(a_slot_with_a_flip_anywhere_is_healed_from_the_other)
{
    assert_int_equal(create(r, 1), 0);
    assert_int_equal(save(r, 77), 0);
    close_meta();

    for (uint64_t at = 0; at < META_SLOT_BYTES; at++) {
        unsigned slot = at % 2;
        flip(r, slot, at, at % 8);
        reopen_and_expect(r, 77);
        close_meta();
        /* The other one alone must do now. */
        flip(r, !slot, at, 0);
        reopen_and_expect(r, 77);
        close_meta();
    }
}

META_TEST(two_damaged_slots_are_corrupt)
{
    assert_int_equal(create(r, 5), 0);
    close_meta();

    for (uint64_t at = 0; at < META_SLOT_BYTES; at += 13) {
        flip(r, 0, at, 1);
        flip(r, 1, META_SLOT_BYTES - 1 - at, 2);
        assert_int_equal(reopen(r), Q_CORRUPT);
        flip(r, 0, at, 1);
        flip(r, 1, META_SLOT_BYTES - 1 - at, 2);
    }

    reopen_and_expect(r, 5);
}

/* In place of what there is. */
static void write_file(struct rig *r, const void *p, size_t n)
{
    (void)env_unlink(r->env, "data/meta", &r->error);
    rig_put(r, "data/meta", 0, p, n);
}

META_TEST(an_unknown_format_is_refused_and_a_short_file_is_corrupt)
{
    static uint8_t slots[2 * META_SLOT_BYTES] = "QRTMETA4";

    write_file(r, "QRTMETA1", 8);
    assert_int_equal(reopen(r), Q_CORRUPT);
    put_le32(slots + META_SLOT_BYTES - 4, crc32c(0, slots, META_SLOT_BYTES - 4));
    write_file(r, slots, sizeof slots);

    assert_int_equal(reopen(r), Q_MISMATCH);
}

/* A format that ends sooner is read, with what it lacks made up, and the next save writes all of it. */
static void open_older(struct rig *r, const char *format, bool has_life)
{
    enum {
        CONFIGURATION_AT = 88,
        LIFE_AT = CONFIGURATION_AT + 24,
        FENCE_AT = LIFE_AT + 8 + 4 * META_MARKS + 4
    };
    static uint8_t slots[2 * META_SLOT_BYTES];

    memset(slots, 0, sizeof slots);
    memcpy(slots, format, 8);
    put_le64(slots + 8, 5);   /* version */
    put_le64(slots + 32, 3);  /* node id */
    put_le64(slots + 48, 17); /* term */
    put_le64(slots + 64, 40); /* snapshot */
    put_le64(slots + 72, 16);
    put_le32(slots + CONFIGURATION_AT + 4, 1);
    put_le64(slots + CONFIGURATION_AT + 8, 2);
    put_le64(slots + CONFIGURATION_AT + 16, 99);
    put_le64(slots + LIFE_AT, 12);
    put_le32(slots + FENCE_AT, META_FENCE_SCAN);
    put_le32(slots + META_SLOT_BYTES - 4, crc32c(0, slots, META_SLOT_BYTES - 4));
    memcpy(slots + META_SLOT_BYTES, slots, META_SLOT_BYTES);
    write_file(r, slots, sizeof slots);

    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(reopen(r), 0);
        const struct meta_state *found = meta_state(meta);
        assert_int_equal(found->node_id, 3);
        assert_int_equal(found->term, 17);
        assert_int_equal(found->peers, 1);
        assert_int_equal(found->peer[0].id, 2);
        assert_int_equal(found->peer[0].incarnation, 99);
        assert_int_equal(found->peer[0].durable_index, 0);
        assert_int_equal(found->boots, has_life ? 12 : 0);
        assert_int_equal(found->fence, has_life ? META_FENCE_SCAN : META_NO_FENCE);
        assert_true(found->founder);
        assert_false(found->removed);
        assert_int_equal(found->log_first, 41);
        assert_int_equal(found->log_before_term, 16);
        assert_int_equal(found->installing, META_NOT_INSTALLING);
        assert_int_equal(meta_save(meta, found, &r->error), 0);
    }
    close_meta();
}

META_TEST(the_formats_before_are_read)
{
    open_older(r, "QRTMETA1", false);
    open_older(r, "QRTMETA2", true);
}

META_TEST(lengths_in_a_slot_are_checked)
{
    enum { CONFIGURATION_AT = 88 };
    static const uint32_t lengths[] = {META_CONFIGURATION_MAX + 1, META_SLOT_BYTES, UINT32_MAX};

    for (unsigned i = 0; i < 6; i++) {
        static uint8_t slots[2 * META_SLOT_BYTES];
        memset(slots, 0, sizeof slots);
        memcpy(slots, "QRTMETA2", 8);
        put_le32(slots + CONFIGURATION_AT + (i < 3 ? 0 : 4), i < 3 ? lengths[i] : lengths[i - 3]);
        put_le32(slots + META_SLOT_BYTES - 4, crc32c(0, slots, META_SLOT_BYTES - 4));
        write_file(r, slots, sizeof slots);
        assert_int_equal(reopen(r), Q_CORRUPT);
    }
}

TEST_CASE(power_loss_in_a_save_leaves_the_old_state_or_the_new_one)
{
    unsigned old = 0, new = 0;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct rig r;
        rig_init(&r, seed);
        assert_int_equal(create(&r, seed), 0);

        sim_node_crash_in(r.node, (unsigned)sim_random(r.sim, 1, 3));
        int rc = save(&r, seed + 1);
        crash(&r);
        assert_int_equal(reopen(&r), 0);

        bool is_new = meta_state(meta)->term == seed + 1;
        expect_state(is_new ? seed + 1 : seed);
        assert_true(is_new || rc != 0);
        old += !is_new;
        new += is_new;
        done(&r);
    }
    assert_in_range(old, 30, 270);
    assert_in_range(new, 30, 270);
}

/* Whichever slot is the damaged one: the good one is not touched before it has been healed. */
TEST_CASE(power_loss_while_a_slot_is_healed_leaves_the_other)
{
    for (unsigned slot = 0; slot < 2; slot++) {
        for (unsigned n = 1; n <= 2; n++) {
            for (uint64_t seed = 1; seed <= 20; seed++) {
                struct rig r;
                rig_init(&r, seed);
                assert_int_equal(create(&r, 1), 0);
                close_meta();
                flip(&r, slot, 100, 1);

                sim_node_crash_in(r.node, n);
                assert_int_not_equal(reopen(&r), 0);
                r.env = sim_node_boot(r.node);

                reopen_and_expect(&r, 1);
                done(&r);
            }
        }
    }
}

TEST_CASE(power_loss_in_create_leaves_all_or_nothing)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct rig r;
        rig_init(&r, seed);

        sim_node_crash_in(r.node, (unsigned)sim_random(r.sim, 1, 6));
        int rc = create(&r, 3);
        crash(&r);

        int opened = reopen(&r);
        assert_true(opened == 0 || (opened == Q_NOT_FOUND && rc != 0));
        assert_true(opened == 0 || create(&r, 3) == 0);
        expect_state(3);
        done(&r);
    }
}

META_TEST(a_save_that_the_disk_put_elsewhere_is_told)
{
    assert_int_equal(create(r, 1), 0);

    sim_node_disk_faults(r->node, &(struct sim_disk_faults){.misdirect = 1000000});
    assert_int_equal(save(r, 2), Q_IO);

    assert_says(r->error.text, "reads back differently");
    expect_state(1);
}

META_TEST(an_error_in_a_save_is_told)
{
    assert_int_equal(create(r, 1), 0);

    sim_node_disk_faults(r->node, &(struct sim_disk_faults){.write_eio = 1000000});
    assert_int_equal(save(r, 2), Q_IO);

    expect_state(1);
}
