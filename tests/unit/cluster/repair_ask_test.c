/* Whom a node with a damaged log asks next. Log and members are played by the test. */
#include "cluster/integrity/repair.h"

#include "base/buf.h"
#include "tests/lib/sim.h"
#include "tests/unit/test.h"

enum { TERM = 3 };

struct log {
    struct log_want want;
};

struct members {
    struct member of[3];
};

static struct scene {
    struct sim *sim;
    struct log log;
    struct member_files files;
    struct members members;
    struct context context;
    struct repair repair;
    uint64_t session, number; /* of the last question */
    uint64_t asked[10];
    unsigned questions;
} scene;

/* ---- the log ---- */

const struct log_want *log_recovery_wanted(const struct log_recovery *r)
{
    return &scene.log.want;
}

int log_recovery_add(struct log_recovery *r, enum log_proof proof, uint64_t before_term,
                     const struct log_entry *entries, uint32_t n, uint32_t *ret_taken, struct error *e)
{
    if (n > 0 && entries[0].term != TERM) {
        return error_set(e, Q_CORRUPT, "another term");
    }
    scene.log.want.from += n;
    *ret_taken = n;
    return 0;
}

uint64_t log_lost(const struct log *l)
{
    return scene.log.want.to - scene.log.want.from + 1;
}

uint64_t log_first(const struct log *l)
{
    return 1;
}

uint64_t log_last(const struct log *l)
{
    return scene.log.want.to;
}

uint64_t log_term(const struct log *l, uint64_t index)
{
    return 0;
}

bool log_linked(const struct log *l, uint64_t first, uint64_t last)
{
    return false;
}

int log_get(struct log *l, uint64_t index, struct log_entry *ret_entry, struct error *e)
{
    return error_set(e, Q_NOT_FOUND, "lost");
}

int compaction_last(struct compaction *c, struct consensus_snapshot *ret_snapshot, struct error *e)
{
    return error_set(e, Q_NOT_FOUND, "none");
}

int compaction_alone(struct compaction *c, uint64_t index, struct consensus_snapshot *ret_snapshot,
                     struct error *e)
{
    return error_set(e, Q_NOT_FOUND, "none");
}

int log_recovery_adopt(struct log_recovery *r, struct log_report *ret_report, uint64_t *ret_given,
                       struct error *e)
{
    return 0;
}

int log_recovery_skip(struct log_recovery *r, const struct consensus_snapshot *snapshot, struct error *e)
{
    return 0;
}

int log_recovery_begin(struct log_recovery *r, struct error *e)
{
    return 0;
}

bool log_recovery_is_done(const struct log_recovery *r)
{
    return false;
}

bool member_files_installing(const struct member_files *f)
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
    scene.files.log = &scene.log;
    scene.log.want = (struct log_want){.from = 10, .to = 20, .term = TERM};
    for (unsigned i = 0; i < members_count(&scene.members); i++) {
        scene.members.of[i].id = i + 1;
    }
    scene.context = (struct context){.env = sim_node_boot(sim_node_new(scene.sim, "n")),
                                     .id = 1,
                                     .files = &scene.files,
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
