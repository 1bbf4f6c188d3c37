/* Whom a node with a damaged log asks next. Log and members are played by the test. */
#include "cluster/integrity/repair.h"

#include "base/buf.h"
#include "tests/lib/sim.h"
#include "tests/unit/test.h"

enum { TERM = 3 };

struct consensus {
    struct log_want want;
};

struct members {
    struct member of[3];
};

static struct scene {
    struct sim *sim;
    struct consensus consensus;
    struct members members;
    struct context context;
    struct repair repair;
    uint64_t session, number; /* of the last question */
    uint64_t asked[10];
    unsigned questions;
} scene;

/* ---- the log ---- */

const struct log_want *consensus_wanted(const struct consensus *c)
{
    return &c->want;
}

int consensus_add_missing(struct consensus *c, enum log_proof proof, uint64_t before_term,
                          const struct log_entry *entries, uint32_t n, uint32_t *ret_taken, struct error *e)
{
    if (n > 0 && entries[0].term != TERM) {
        return error_set(e, Q_CORRUPT, "another term");
    }
    c->want.from += n;
    *ret_taken = n;
    return 0;
}

uint64_t consensus_lost(const struct consensus *c)
{
    return c->want.to - c->want.from + 1;
}

uint64_t consensus_first(const struct consensus *c)
{
    return 1;
}

uint64_t consensus_last(const struct consensus *c)
{
    return c->want.to;
}

uint64_t consensus_commit(const struct consensus *c)
{
    return c->want.to;
}

uint64_t consensus_compacted_index(const struct consensus *c)
{
    return 0;
}

uint64_t consensus_term_at(const struct consensus *c, uint64_t index)
{
    return 0;
}

bool consensus_linked(const struct consensus *c, uint64_t first, uint64_t last)
{
    return false;
}

int consensus_entry(struct consensus *c, uint64_t index, struct log_entry *ret_entry, struct error *e)
{
    return error_set(e, Q_NOT_FOUND, "lost");
}

int consensus_compaction(struct consensus *c, struct consensus_snapshot *ret_snapshot, struct error *e)
{
    return error_set(e, Q_NOT_FOUND, "none");
}

int consensus_compaction_alone(struct consensus *c, uint64_t index, struct consensus_snapshot *ret_snapshot,
                               struct error *e)
{
    return error_set(e, Q_NOT_FOUND, "none");
}

int consensus_finish_repair(struct consensus *c, struct log_report *ret_report, uint64_t *ret_given,
                            struct error *e)
{
    return 0;
}

int consensus_skip(struct consensus *c, const struct consensus_snapshot *snapshot, struct error *e)
{
    return 0;
}

int consensus_recover(struct consensus *c, struct error *e)
{
    return 0;
}

bool consensus_repaired(const struct consensus *c)
{
    return false;
}

bool consensus_installing(const struct consensus *c)
{
    return false;
}

const struct store_position *applier_position(const struct applier *a)
{
    static const struct store_position at;

    return &at;
}

unsigned members_count(const struct members *m)
{
    return sizeof m->of / sizeof m->of[0];
}

const struct member *members_at(const struct members *m, unsigned i)
{
    return &m->of[i];
}

/* ---- the scene ---- */

bool peers_send(struct peers *p, uint64_t to, enum peers_queue queue, uint8_t type, const void *body,
                size_t n)
{
    struct cursor c = cursor_of(body, n);

    assert_int_equal(type, FRAME_REPAIR_QUESTION);
    assert_in_range(scene.questions, 0, 9); /* it does not ask for ever */
    scene.session = cursor_u64(&c);
    scene.number = cursor_u64(&c);
    scene.asked[scene.questions++] = to;
    return true;
}

static int set_up(void **state)
{
    scene = (struct scene){.sim = sim_new(3)};
    scene.consensus.want = (struct log_want){.from = 10, .to = 20, .term = TERM};
    for (unsigned i = 0; i < members_count(&scene.members); i++) {
        scene.members.of[i].id = i + 1;
    }
    scene.context = (struct context){.env = sim_node_boot(sim_node_new(scene.sim, "n")),
                                     .id = 1,
                                     .consensus = &scene.consensus,
                                     .members = &scene.members};
    scene.repair = (struct repair){.context = &scene.context};
    repair_init(&scene.repair);
    repair_poll(&scene.repair);
    return 0;
}

static int tear_down(void **state)
{
    buf_close(&scene.repair.body);
    sim_free(scene.sim);
    return 0;
}

/* Whoever was asked last gives N entries of TERM. */
static int answer(uint32_t n, uint64_t term)
{
    struct buf body;
    struct error e;

    buf_init(&body, 1000);
    buf_put_u64(&body, scene.session);
    buf_put_u64(&body, scene.number);
    buf_put_u8(&body, REPAIR_COMMITTED);
    buf_put_u64(&body, 1);
    buf_put_u64(&body, TERM);
    buf_put_u32(&body, n);
    for (uint32_t i = 0; i < n; i++) {
        buf_put_u64(&body, term);
        buf_put_u8(&body, 1);
        buf_put_blob(&body, "", 0);
    }
    int rv = repair_received(&scene.repair, scene.asked[scene.questions - 1], FRAME_REPAIR_ANSWER, body.data,
                             body.len, &e);
    buf_close(&body);
    return rv;
}

TEST_CASE_WITH(who_helps_is_asked_again, set_up, tear_down)
{
    assert_int_equal(answer(3, TERM), 0);
    assert_int_equal(scene.questions, 2);
    assert_int_equal(scene.asked[1], scene.asked[0]);
}

TEST_CASE_WITH(who_gives_nothing_has_declined, set_up, tear_down)
{
    assert_int_equal(answer(0, TERM), 0);
    assert_int_equal(scene.questions, 2);
    assert_int_not_equal(scene.asked[1], scene.asked[0]);
    assert_int_equal(answer(0, TERM), 0);
    assert_int_equal(scene.questions, 2); /* all were asked: again in a while */
}

TEST_CASE_WITH(who_gives_what_is_wrong_has_declined, set_up, tear_down)
{
    assert_int_equal(answer(3, TERM + 1), Q_CORRUPT);
    assert_int_equal(scene.questions, 2);
    assert_int_not_equal(scene.asked[1], scene.asked[0]);
}
