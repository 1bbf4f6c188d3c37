/* Whose word counts when digests differ: three voters and two standbys, told apart by a fake. */
#include "cluster/integrity/divergence.h"

#include "base/buf.h"
#include "raft_glue/applier.h"
#include "tests/lib/sim.h"
#include "tests/unit/test.h"

enum { INDEX = 40, RIGHT = 1, WRONG = 2, VOTERS = 3, KIND_ASK = 1, KIND_SAY = 2 };

static struct rig {
    struct sim *sim;
    struct sim_node *machine;
    struct env *env;
    struct members *members;
    struct context context;
    struct divergence divergence;
    uint64_t self;
    enum divergence_count counted;
    uint8_t own;        /* the first byte of this node's digest */
    bool has_forgotten; /* true if the digest at INDEX is too old */
    unsigned odd, settled, undecided;
    uint64_t asked; /* a bit for each id */
    uint8_t state;  /* of the last frame */
    struct divergence_verdict verdict;
} rig;

static const struct meta_state meta;
static const struct consensus_status raft = {.meta = &meta};
static struct member_files files;

bool log_damaged(const struct log *l)
{
    return false;
}

bool consensus_is_voter(const struct consensus *c, uint64_t id)
{
    return id <= VOTERS;
}

unsigned consensus_members(const struct consensus *c, struct consensus_member *ret_members, unsigned max)
{
    for (unsigned i = 0; i < VOTERS; i++) {
        ret_members[i] = (struct consensus_member){i + 1, CONSENSUS_VOTER};
    }
    return VOTERS;
}

bool applier_digest(const struct applier *a, uint64_t index, uint8_t ret_digest[DIGEST_BYTES])
{
    if (index != INDEX || rig.has_forgotten) {
        return false;
    }
    memset(ret_digest, 0, DIGEST_BYTES);
    ret_digest[0] = rig.own;
    return true;
}

const struct store_position *applier_position(const struct applier *a)
{
    static const struct store_position at = {.index = INDEX};

    return &at;
}

static enum divergence_count counted(void *ctx, uint64_t index)
{
    return rig.counted;
}

bool peers_send(struct peers *p, uint64_t to, enum peers_queue queue, uint8_t type, const void *body,
                size_t n)
{
    const uint8_t *said = body;

    assert_int_equal(n, DIVERGENCE_FRAME_BYTES);
    rig.asked |= said[1] == KIND_ASK ? UINT64_C(1) << to : 0;
    rig.state = said[2];
    return true;
}

static void on_odd(void *ctx, const struct divergence_verdict *verdict)
{
    rig.odd++;
    rig.verdict = *verdict;
}

static void on_settled(void *ctx, const struct divergence_verdict *verdict)
{
    rig.settled++;
    rig.verdict = *verdict;
}

static void on_undecided(void *ctx, const struct divergence_verdict *verdict)
{
    rig.undecided++;
    rig.verdict = *verdict;
}

static int set_up(void **state)
{
    static const struct peers_member first[] = {{1, "a:1"}, {2, "b:1"}, {3, "c:1"}, {4, "d:1"}, {5, "e:1"}};
    rig = (struct rig){.sim = sim_new(3)};
    rig.machine = sim_node_new(rig.sim, "n");
    rig.env = sim_node_boot(rig.machine);
    assert_int_equal(members_open(rig.env, "data", first, 5, &rig.members, NULL), 0);
    return 0;
}

static int tear_down(void **state)
{
    members_free(rig.members);
    sim_node_kill(rig.machine);
    sim_free(rig.sim);
    return 0;
}

/* Node SELF, whose digest begins with OWN. */
static void begin(uint64_t self, uint8_t own)
{
    rig.context =
        (struct context){.raft = &raft, .files = &files, .env = rig.env, .id = self, .members = rig.members};
    rig.divergence = (struct divergence){
        .context = &rig.context,
        .counted = counted,
        .outvoted = on_odd,
        .settled = on_settled,
        .undecided = on_undecided,
    };
    rig.self = self;
    rig.own = own;
    divergence_init(&rig.divergence);
}

static void say(uint64_t from, uint8_t first_byte, uint8_t kind)
{
    uint8_t body[DIVERGENCE_FRAME_BYTES] = {1, kind, 1};
    put_le64(body + 3, INDEX);
    body[11] = first_byte;
    assert_int_equal(divergence_received(&rig.divergence, from, body, sizeof body, NULL), 0);
}

TEST_CASE_WITH(a_standby_that_differs_from_a_majority_of_the_voters_is_odd, set_up, tear_down)
{
    begin(4, WRONG);

    divergence_differs(&rig.divergence, INDEX);
    assert_int_equal(rig.asked, 1 << 1 | 1 << 2 | 1 << 3 | 1 << 5);
    say(5, WRONG, KIND_SAY);
    say(1, RIGHT, KIND_SAY);
    assert_int_equal(rig.odd, 0);
    say(2, RIGHT, KIND_SAY);

    assert_int_equal(rig.odd, 1);
    assert_true(rig.verdict.majority);
    assert_int_equal(rig.verdict.agree, 2);
    assert_int_equal(rig.verdict.differ, 0);
}

TEST_CASE_WITH(two_of_three_voters_are_a_majority_however_many_standbys_differ, set_up, tear_down)
{
    begin(1, RIGHT);

    say(4, WRONG, KIND_ASK);
    say(5, WRONG, KIND_SAY);
    assert_int_equal(rig.settled, 0);
    say(3, RIGHT, KIND_SAY);

    assert_int_equal(rig.settled, 1);
    assert_int_equal(rig.odd, 0);
    assert_true(rig.verdict.majority);
}

TEST_CASE_WITH(standbys_do_not_outvote_a_voter, set_up, tear_down)
{
    begin(2, RIGHT);

    divergence_differs(&rig.divergence, INDEX);
    say(1, WRONG, KIND_SAY);
    say(4, WRONG, KIND_SAY);
    say(5, WRONG, KIND_SAY);
    assert_int_equal(rig.odd + rig.settled, 0);
    say(3, RIGHT, KIND_SAY);

    assert_int_equal(rig.settled, 1);
}

TEST_CASE_WITH(a_member_that_came_in_the_middle_is_heard_the_next_time, set_up, tear_down)
{
    struct member sixth = {.id = 6, .address = "f:1", .state = MEMBER_AUTO, .changed = 50};
    begin(2, RIGHT);

    divergence_differs(&rig.divergence, INDEX);
    assert_int_equal(members_set(rig.members, &sixth, 1, NULL), Q_NOT_FOUND); /* no directory: in memory */
    say(6, WRONG, KIND_SAY);
    say(1, RIGHT, KIND_SAY);

    assert_int_equal(rig.settled, 1);
    assert_int_equal(rig.verdict.differ, 0);
}

TEST_CASE_WITH(a_fenced_node_confirms_an_equal_digest_unless_it_was_outvoted, set_up, tear_down)
{
    begin(1, WRONG);
    divergence_set_fenced(&rig.divergence, true);

    say(2, WRONG, KIND_ASK);
    assert_int_equal(rig.state, KNOWN);

    rig.divergence.is_outvoted = true;
    say(2, WRONG, KIND_ASK);
    assert_int_equal(rig.state, NOT_KNOWN);
}

TEST_CASE_WITH(a_node_whose_digest_gets_too_old_during_an_inquiry_is_not_outvoted, set_up, tear_down)
{
    begin(1, RIGHT);
    assert_true(divergence_compare(&rig.divergence, INDEX));

    rig.has_forgotten = true;
    sim_run_until(rig.sim, sim_now_us(rig.sim) + DIVERGENCE_REPEAT_MS * UINT64_C(1000));
    divergence_tick(&rig.divergence);
    say(2, RIGHT, KIND_SAY);
    say(3, RIGHT, KIND_SAY);

    assert_int_equal(rig.odd, 0);
    assert_int_equal(rig.settled, 1);
}
