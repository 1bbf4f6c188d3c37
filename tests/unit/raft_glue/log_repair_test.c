/* What a log that is being repaired takes from others and what it refuses; then a member's life of many
 * terms, and damage at random places of its log. */
#include "raft_glue/repair/log_repair.h"

#include "base/rng.h"
#include "raft_glue/repair/log_swap.h"
#include "tests/unit/raft_glue/log_rig.h"

static struct log_repair *repair; /* of the test's log */

static void on_changed(void *ctx)
{
}

static void on_failed(void *ctx, const struct error *why)
{
    fail_msg("%s", why->text);
}

static void begin_repair(struct rig *r)
{
    struct log_config config = r->config;
    config.failed = on_failed;
    config.ctx = r;
    assert_int_equal(log_repair_new(&config, r->log, on_changed, &repair, &r->error), 0);
}

static bool nothing_new(void *ctx)
{
    return log_repair_want(repair) == NULL && !log_repair_done(repair);
}

static void wait_for_news(struct rig *r)
{
    assert_true(sim_run_while(r->sim, nothing_new, NULL, sim_now_us(r->sim) + 60000000));
}

/* The repaired log takes its place and is opened. */
static void adopt(struct rig *r)
{
    wait_for_news(r);
    assert_true(log_repair_done(repair));
    log_repair_free(repair);
    rig_stop(r);
    assert_int_equal(log_swap_finish(r->env, "data", &r->error), 0);
    assert_int_equal(log_swap_recover(r->env, "data", &r->error), 0);
    rig_open_ok(r);
    assert_false(r->report.damaged);
}

/* What it takes. */

enum { LEN = 100, HOLE = 8, LAST = 10 };

/* Entries 1 to 5 are of term 1, 6 to 10 of term 2, each in a block of its own; the payload of 8 is damaged.
 */
static void begin(struct rig *r)
{
    rig_init(r, 51);
    rig_open_ok(r);
    for (unsigned i = 1; i <= LAST; i++) {
        rig_append_durable(r, i <= 5 ? 1 : 2, 1, LEN);
    }
    rig_settle(r);
    rig_crash(r);
    rig_flip(r, "segment-0000000000000001", HOLE * ENV_BLOCK + 72 + 40 + LEN / 2, 1);
    rig_open_ok(r);
    begin_repair(r);
    wait_for_news(r);
    const struct log_want *want = log_repair_want(repair);
    assert_non_null(want);
    assert_int_equal(want->from, HOLE);
    assert_int_equal(want->to, HOLE);
    assert_int_equal(want->term, 2);
}

static int give(struct rig *r, enum log_proof proof, uint64_t before_term, uint64_t index, uint64_t term)
{
    static uint8_t payload[LEN];
    uint32_t taken;
    rig_payload(index, term, payload, LEN);
    struct log_entry entry = {
        .index = index, .term = term, .type = LOG_COMMANDS, .data = payload, .len = LEN};
    return log_repair_add(repair, proof, before_term, &entry, 1, &taken, &r->error);
}

static void give_up(struct rig *r)
{
    log_repair_free(repair);
    rig_settle(r);
}

#define REPAIR_TEST(name) TEST_CASE_OPENED(name, struct rig, r, begin(r), rig_close(r))

REPAIR_TEST(an_entry_of_another_term_is_no_proof)
{
    assert_int_equal(give(r, LOG_PROOF_MATCH, 2, HOLE, 3), Q_CORRUPT);
    assert_says(r->error.text, "entry 8 is of term 3, but what was lost ended with term 2");
    assert_int_equal(give(r, LOG_PROOF_MATCH, 2, HOLE + 1, 2), Q_CORRUPT);
    assert_int_equal(give(r, LOG_PROOF_COMMITTED, 2, HOLE, 1), Q_CORRUPT); /* terms never fall */
    assert_int_equal(log_repair_want(repair)->from, HOLE);
    assert_int_equal(give(r, LOG_PROOF_MATCH, 2, HOLE, 2), 0);

    adopt(r);
    assert_int_equal(log_last(r->log), LAST);
    for (unsigned i = 1; i <= LAST; i++) {
        rig_expect_entry(r, i, i <= 5 ? 1 : 2, LEN);
    }
}

REPAIR_TEST(a_committed_entry_of_another_term_ends_the_log)
{
    assert_int_equal(give(r, LOG_PROOF_COMMITTED, 2, HOLE, 3), 0);

    adopt(r);
    assert_int_equal(log_last(r->log), HOLE);
    rig_expect_entry(r, HOLE, 3, LEN);
    rig_expect_entry(r, HOLE - 1, 2, LEN);
}

REPAIR_TEST(a_committed_entry_before_that_is_another_one_makes_the_hole_grow)
{
    assert_int_equal(give(r, LOG_PROOF_MATCH, 3, HOLE, 3), Q_CORRUPT);
    assert_int_equal(give(r, LOG_PROOF_COMMITTED, 3, HOLE, 3), 0);
    wait_for_news(r);
    assert_int_equal(log_repair_want(repair)->from, HOLE - 1);
    assert_int_equal(give(r, LOG_PROOF_COMMITTED, 3, HOLE - 1, 3), 0);
    wait_for_news(r);
    assert_int_equal(log_repair_want(repair)->from, HOLE - 3);
    for (unsigned i = HOLE - 3; i <= HOLE; i++) {
        assert_int_equal(give(r, LOG_PROOF_COMMITTED, i == HOLE - 3 ? 1 : 3, i, 3), 0);
    }

    adopt(r);
    assert_int_equal(log_last(r->log), HOLE);
    for (unsigned i = 1; i <= HOLE; i++) {
        rig_expect_entry(r, i, i < HOLE - 3 ? 1 : 3, LEN);
    }
}

REPAIR_TEST(what_contradicts_the_beginning_of_the_log_is_refused)
{
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(give(r, LOG_PROOF_COMMITTED, 9, log_repair_want(repair)->from, 9), 0);
    }
    assert_int_equal(log_repair_want(repair)->from, 1);
    assert_int_equal(give(r, LOG_PROOF_COMMITTED, 9, 1, 9), Q_CORRUPT);

    give_up(r);
}

/* Whichever slot of the new mark is left. */
TEST_CASE(a_repaired_log_tells_damage_from_a_torn_tail)
{
    for (uint64_t slot = 0; slot < 2; slot++) {
        struct rig r;
        begin(&r);
        assert_int_equal(give(&r, LOG_PROOF_MATCH, 2, HOLE, 2), 0);
        adopt(&r);
        assert_int_equal(log_last(r.log), LAST);

        rig_crash(&r);
        rig_flip(&r, "durable", slot * ENV_BLOCK + 30, 0);
        for (unsigned block = 1; block < 15; block++) {
            rig_flip(&r, "segment-0000000000000001", block * ENV_BLOCK + 3, 1);
        }
        rig_open_ok(&r);

        assert_true(r.report.damaged);
        assert_int_equal(log_last(r.log), LAST);
        assert_int_equal(log_lost(r.log), LAST);
        rig_close(&r);
    }
}

REPAIR_TEST(an_entry_that_is_larger_than_a_segment_is_repaired)
{
    uint32_t n = log_entry_max(r->log) + 1, taken;
    uint8_t *payload = malloc(n);
    struct log_entry entry = {.index = HOLE, .term = 2, .type = LOG_COMMANDS, .data = payload, .len = n};

    rig_payload(HOLE, 2, payload, n);
    assert_int_equal(log_repair_add(repair, LOG_PROOF_MATCH, 2, &entry, 1, &taken, &r->error), 0);
    free(payload);

    adopt(r);
    assert_int_equal(log_last(r->log), LAST);
    rig_expect_entry(r, HOLE, 2, n);
}

/* A life. What a damaged log reads back is right or known to be lost, and with what the leaders of those
 * terms had it is repaired to what it was.
 *
 * The leader of each term has one log: a beginning of an earlier leader's, and entries of its own. The
 * member's log is at any time the beginning of the newest leader's. So the terms obey what Raft promises of
 * them, with truncations at every other election. */
enum { ENTRIES_MAX = 2048, TERMS_MAX = 64, BLOCKS_MAX = 4096 };

struct leader {
    uint64_t last;
    uint64_t term[ENTRIES_MAX];
};

struct life {
    struct rig r;
    struct leader leaders[TERMS_MAX]; /* by term */
    uint64_t term;
    bool settled; /* the mark has followed */
    uint64_t lost, asked, grown, committed, detached;
};

static uint64_t draw(struct life *life, uint64_t low, uint64_t high)
{
    return sim_random(life->r.sim, low, high);
}

/* The bytes of an entry follow from its index and term. */
static uint32_t len_of(uint64_t index, uint64_t term)
{
    struct rng rng;
    rng_init(&rng, index * 7919 + term);
    uint64_t kind = rng_between(&rng, 0, 9);
    return (uint32_t)(kind == 0  ? 0
                      : kind < 3 ? rng_between(&rng, 3000, 9000)
                      : kind < 9 ? rng_between(&rng, 1, 400)
                                 : rng_between(&rng, 9000, 20000));
}

static void append(struct life *life)
{
    struct leader *leader = &life->leaders[life->term];
    uint64_t index = log_last(life->r.log) + 1;
    assert_true(index < ENTRIES_MAX);
    if (index > leader->last) {
        leader->term[index] = life->term;
        leader->last = index;
    }
    rig_append(&life->r, leader->term[index], len_of(index, leader->term[index]));
}

/* A new leader, which has no more than the first K entries of ours. */
static void elect(struct life *life)
{
    struct log *l = life->r.log;
    uint64_t low = log_last(l) > 12 ? log_last(l) - 12 : 0;
    uint64_t k = draw(life, 0, 1) == 0 ? log_last(l) : draw(life, low, log_last(l));
    struct leader *before = &life->leaders[life->term];
    assert_true(life->term + 1 < TERMS_MAX);
    struct leader *leader = &life->leaders[++life->term];
    *leader = *before;
    leader->last = k;
    if (k < log_last(l)) {
        log_truncate(l, k + 1);
    }
}

static void work(struct life *life)
{
    for (uint64_t rounds = draw(life, 3, 25); rounds > 0; rounds--) {
        if (draw(life, 0, 4) == 0) {
            elect(life);
        }
        for (uint64_t n = draw(life, 1, 5); n > 0 && log_last(life->r.log) + 2 < ENTRIES_MAX; n--) {
            append(life);
        }
        log_flush(life->r.log);
        if (draw(life, 0, 2) > 0) {
            rig_wait_durable(&life->r);
        }
        if (draw(life, 0, 3) == 0) {
            rig_settle(&life->r);
        }
    }
}

/* What was not durable may be gone: the next leader has what is left. */
static void crash_and_open(struct life *life)
{
    rig_restart(&life->r);
    assert_false(life->r.report.damaged);
    life->leaders[life->term + 1] = life->leaders[life->term];
    life->term++;
    struct leader *leader = &life->leaders[life->term];
    leader->last = log_last(life->r.log);
    for (uint64_t i = 1; i <= leader->last; i++) {
        leader->term[i] = log_term(life->r.log, i);
    }
}

static void live(struct life *life)
{
    rig_open_ok(&life->r);
    for (uint64_t lives = draw(life, 1, 4); lives > 0; lives--) {
        work(life);
        if (lives > 1) {
            crash_and_open(life);
        }
    }
    life->settled = draw(life, 0, 1) == 0;
    if (life->settled) {
        rig_wait_durable(&life->r);
        rig_settle(&life->r);
    }
    rig_crash(&life->r);
}

struct victim {
    char path[BLOCKS_MAX][64];
    uint64_t offset[BLOCKS_MAX];
    unsigned n;
};

static void note_blocks(void *ctx, const char *path, uint64_t size)
{
    struct victim *v = ctx;
    if (strncmp(path, "/data/log/segment-", 18) != 0) {
        return;
    }
    for (uint64_t at = 0; at + ENV_BLOCK <= size && v->n < BLOCKS_MAX; at += ENV_BLOCK, v->n++) {
        snprintf(v->path[v->n], sizeof v->path[v->n], "%s", path);
        v->offset[v->n] = at;
    }
}

/* False: it is all zeros. */
static bool block_read(struct life *life, const struct victim *v, unsigned i, uint8_t *block)
{
    static const uint8_t blank[ENV_BLOCK];
    rig_get(&life->r, v->path[i], v->offset[i], block, ENV_BLOCK);
    return memcmp(block, blank, ENV_BLOCK) != 0;
}

static void block_write(struct life *life, const struct victim *v, unsigned i, const uint8_t *block)
{
    rig_put(&life->r, v->path[i], v->offset[i], block, ENV_BLOCK);
}

static void damage(struct life *life)
{
    static struct victim v;
    static uint8_t block[ENV_BLOCK], other[ENV_BLOCK];
    v.n = 0;
    sim_disk_each_file(sim_node_disk(life->r.node), note_blocks, &v);
    for (uint64_t n = draw(life, 1, 4); n > 0;) {
        unsigned i = (unsigned)draw(life, 0, v.n - 1), k = (unsigned)draw(life, 0, v.n - 1);
        if (!block_read(life, &v, i, block)) {
            continue;
        }
        switch (draw(life, 0, 7)) {
        case 0: memset(block, 0, sizeof block); break;
        case 1: /* what was meant for K landed on I */
            block_read(life, &v, k, block);
            block_read(life, &v, i, other);
            block_write(life, &v, k, other);
            break;
        case 2: block_read(life, &v, k, block); break;
        default:
            block[draw(life, 0, draw(life, 0, 1) ? 200 : ENV_BLOCK - 1)] ^= (uint8_t)(1 << draw(life, 0, 7));
        }
        block_write(life, &v, i, block);
        n--;
    }
}

/* The entry is one that a leader made. */
static void expect_authentic(struct life *life, struct log *l, uint64_t index)
{
    uint64_t term = log_term(l, index);
    assert_in_range(term, 1, life->term);
    assert_true(index <= life->leaders[term].last && life->leaders[term].term[index] == term);
    struct log *own = life->r.log;
    life->r.log = l;
    rig_expect_entry(&life->r, index, term, len_of(index, term));
    life->r.log = own;
}

static void expect_right_or_lost(struct life *life)
{
    struct log *l = life->r.log;
    const struct leader *truth = &life->leaders[life->term];
    struct log_hole hole = {0};
    uint64_t certain = 0; /* everything above is as it was */
    for (uint64_t i = 1; log_hole(l, i, &hole); i = hole.last + 1) {
        certain = hole.detached ? hole.first : certain;
        life->detached += hole.detached;
        for (uint64_t k = hole.first; k <= hole.last && life->settled; k++) {
            /* A detached hole inside is seen when one asks from there. */
            struct log_hole inner;
            log_hole(l, k, &inner);
            certain = inner.detached ? k : certain;
        }
    }
    if (life->settled) {
        assert_int_equal(log_last(l), truth->last);
    }
    for (uint64_t i = log_first(l); i <= log_last(l); i++) {
        if (log_type(l, i) == LOG_LOST) {
            assert_true(life->r.report.damaged);
            continue;
        }
        expect_authentic(life, l, i);
        if (life->settled && i >= certain && log_term(l, i) != truth->term[i]) {
            fail_msg("entry %llu has term %llu, it was %llu", (unsigned long long)i,
                     (unsigned long long)log_term(l, i), (unsigned long long)truth->term[i]);
        }
    }
}

/* Gives what was asked for, as the leader of the term of its last entry had it; if that is lost, what the
 * newest has. */
static void give_from_leader(struct life *life, const struct log_want *want)
{
    static uint8_t payloads[16][20000];
    struct log_entry entries[16];
    const struct leader *leader = &life->leaders[want->term != 0 ? want->term : life->term];
    enum log_proof proof = want->term != 0 ? LOG_PROOF_MATCH : LOG_PROOF_COMMITTED;
    uint64_t before = want->from, before_term = want->from > 1 ? leader->term[want->from - 1] : 0;
    uint32_t n = 0, taken, most = (uint32_t)draw(life, 1, 16);
    if (want->to > leader->last || (want->term != 0 && leader->term[want->to] != want->term)) {
        fail_msg("entry %llu of term %llu was never anybody's", (unsigned long long)want->to,
                 (unsigned long long)want->term);
    }
    for (uint64_t i = want->from; i <= want->to && n < most; i++, n++) {
        uint32_t len = len_of(i, leader->term[i]);
        rig_payload(i, leader->term[i], payloads[n], len);
        entries[n] = (struct log_entry){
            .index = i, .term = leader->term[i], .type = LOG_COMMANDS, .data = payloads[n], .len = len};
    }
    life->asked++;
    life->committed += proof == LOG_PROOF_COMMITTED;
    if (log_repair_add(repair, proof, before_term, entries, n, &taken, &life->r.error) != 0) {
        fail_msg("%s", life->r.error.text);
    }
    const struct log_want *then = log_repair_want(repair);
    life->grown += taken == 0 && then != NULL && then->from < before;
}

static void repair_all(struct life *life)
{
    begin_repair(&life->r);
    while (!log_repair_done(repair)) {
        const struct log_want *want;
        wait_for_news(&life->r);
        if ((want = log_repair_want(repair)) != NULL) {
            give_from_leader(life, want);
        }
    }
    adopt(&life->r);
}

static void expect_as_it_was(struct life *life)
{
    const struct leader *truth = &life->leaders[life->term];
    struct log *l = life->r.log;
    assert_int_equal(log_first(l), 1);
    if (life->settled) {
        assert_int_equal(log_last(l), truth->last);
    }
    for (uint64_t i = 1; i <= log_last(l); i++) {
        expect_authentic(life, l, i);
        if (life->settled && log_term(l, i) != truth->term[i]) {
            fail_msg("entry %llu has term %llu, it was %llu", (unsigned long long)i,
                     (unsigned long long)log_term(l, i), (unsigned long long)truth->term[i]);
        }
    }
}

static void run_seed(uint64_t seed)
{
    static struct life life;
    memset(&life, 0, sizeof life);
    rig_init(&life.r, seed);
    life.term = 1;
    life.r.config.segment_bytes = draw(&life, 0, 1) ? 32 * 1024 : 128 * 1024;
    life.r.config.cache_bytes = draw(&life, 0, 1) ? 1024 : 1024 * 1024;
    live(&life);
    damage(&life);
    rig_open_ok(&life.r);
    life.lost = life.r.report.lost;
    expect_right_or_lost(&life);
    if (life.r.report.damaged) {
        repair_all(&life);
        expect_as_it_was(&life);
    }
    print_message("seed %llu: lost %llu of %llu, asked %llu, detached %llu, grown %llu, committed %llu\n",
                  (unsigned long long)seed, (unsigned long long)life.lost,
                  (unsigned long long)log_last(life.r.log), (unsigned long long)life.asked,
                  (unsigned long long)life.detached, (unsigned long long)life.grown,
                  (unsigned long long)life.committed);
    rig_close(&life.r);
}

TEST_CASE(a_damaged_log_is_repaired_to_what_it_was)
{
    struct test_seeds seeds = test_seeds(150);
    for (uint64_t seed = seeds.first; seed < seeds.end; seed++) {
        run_seed(seed);
    }
}
