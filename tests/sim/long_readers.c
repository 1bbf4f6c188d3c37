#include "tests/sim/long_readers.h"

#include <inttypes.h>
#include <string.h>

#include "cluster/streams/streams.h"
#include "tests/sim/peek.h"

enum {
    REQUEST_MS = 2000,
    BUSY_THINK_US = 120000, /* at most, while a node has a long entry */
    THINK_US = 500000,
    SETTLE_US = 500000, /* after the tables were made */
    COMMAND_BYTES = 4096,
};

static const char *const kind_names[] = {
    [LONG_READ_NONE] = "read at level none",        [LONG_READ_WEAK] = "weak read",
    [LONG_READ_LINEARIZABLE] = "linearizable read", [LONG_READ_TRANSACTION] = "read-only transaction",
    [LONG_READ_INDEX] = "request for the index",
};

static bool has_long_entry(const struct long_judge *j)
{
    for (unsigned i = 0; i < j->group->count; i++) {
        if (j->nodes[i].is_applying) {
            return true;
        }
    }
    return false;
}

/* A feed or a dump reads at its own node, so it waits while that node applies a long entry. */
static void judge_time(const struct long_reader *r, const struct group_node *node)
{
    struct long_judge *j = r->judge;
    uint64_t ms = (sim_now_us(j->group->sim) - r->call.began_us) / 1000;

    if (!long_judge_is_calm(j) || r->kind == LONG_READ_INDEX) {
        return;
    }
    j->coverage->paths[PATH_LONG_READ_CALM] += has_long_entry(j);
    if (ms > LONG_JUDGE_READ_MS) {
        group_fail(j->group, "a %s at node %" PRIu64 " of a calm cluster takes %" PRIu64 " ms",
                   kind_names[r->kind], node->id, ms);
    }
}

static void count_paths(const struct long_reader *r, const struct group_node *node, uint64_t index)
{
    uint64_t *paths = r->judge->coverage->paths;
    struct peek_long at = peek_long(node->replica);

    paths[PATH_LONG_READ_BEFORE] += r->kind == LONG_READ_LINEARIZABLE && index < r->committed_long;
    paths[PATH_LONG_BEGUN_BEFORE] += r->kind == LONG_READ_TRANSACTION && index < r->committed_long;
    paths[PATH_LONG_READ_EARLY] += r->kind == LONG_READ_NONE && at.is_applying && index > at.applied;
    paths[PATH_LONG_READ_ELSEWHERE] +=
        r->kind == LONG_READ_LINEARIZABLE && at.is_applying && index > at.applied;
}

/* FAILED is NULL if the read has an answer. */
static void end_read(struct long_reader *r, const char *failed, uint64_t index, struct cursor items)
{
    const struct group_node *node = r->call.node;
    struct group *g = r->judge->group;

    r->call.node = NULL;
    group_say(g, "long reader: %s at node %" PRIu64 ", begun at %" PRIu64 " ms, has index %" PRIu64 " %s",
              kind_names[r->kind], node->id, r->call.began_us / 1000, index, failed != NULL ? failed : "");
    judge_time(r, node);
    if (failed == NULL) {
        count_paths(r, node, index);
        long_judge_read(r->judge, r->kind >= LONG_READ_LINEARIZABLE ? &r->before : NULL, index, items);
        r->is_done = r->is_last;
        sim_note(g->sim, index);
    }
}

static void on_answer(struct replica_request *request, const struct replica_answer *answer)
{
    struct long_reader *r = CONTAINER_OF(request, struct long_reader, request);
    struct error e = answer->error;
    struct cursor items = cursor_of(NULL, 0);
    bool has_failed =
        e.code != Q_OK ||
        (r->kind != LONG_READ_INDEX && result_open(answer->result, answer->len, RESULT_SQL, &items, &e) != 0);

    end_read(r, has_failed ? e.text : NULL, answer->index, items);
}

static void on_stream_answer(struct stream_request *request, const struct stream_answer *answer)
{
    struct long_reader *r = CONTAINER_OF(request, struct long_reader, on_stream);
    struct cursor outcomes = answer->outcomes;
    struct outcome begin, read;

    if (answer->error.code != Q_OK) {
        end_read(r, answer->error.text, 0, cursor_of(NULL, 0));
    } else if (outcome_next(&outcomes, &begin) && outcome_next(&outcomes, &read) &&
               read.end == OUTCOME_DONE) {
        end_read(r, NULL, answer->index, read.items);
    } else {
        end_read(r, "a statement has failed", 0, cursor_of(NULL, 0));
    }
}

static uint64_t committed_long(struct group *g)
{
    const struct group_node *leader = group_leader(g);
    struct replica_role role;

    if (leader == NULL) {
        return 0;
    }
    replica_role(leader->replica, &role);
    uint64_t index = peek_long(leader->replica).written;
    return index <= role.commit ? index : 0;
}

static enum read_level level_of(enum long_read kind)
{
    if (kind == LONG_READ_NONE) {
        return READ_NONE;
    }
    return kind == LONG_READ_WEAK ? READ_WEAK : READ_LINEARIZABLE;
}

static void ask(struct long_reader *r, struct group_node *node)
{
    r->call = long_call_begin(node);
    r->before = r->judge->known;
    r->committed_long = committed_long(r->judge->group);
    if (r->kind == LONG_READ_TRANSACTION) {
        r->on_stream =
            (struct stream_request){.body = {.steps = cursor_of(r->steps.bytes.data, r->steps.bytes.len),
                                             .level = READ_LINEARIZABLE,
                                             .timeout_ms = REQUEST_MS},
                                    .done = on_stream_answer};
        rng_fill(&r->rng, r->on_stream.body.stream.id, STREAM_ID_BYTES);
        replica_submit_stream(node->replica, &r->on_stream);
        return;
    }
    r->request = (struct replica_request){.command = r->command.data,
                                          .len = r->command.len,
                                          .level = level_of(r->kind),
                                          .timeout_ms = REQUEST_MS,
                                          .only_index = r->kind == LONG_READ_INDEX,
                                          .done = on_answer};
    replica_submit(node->replica, &r->request);
}

static bool is_idle(const struct long_reader *r)
{
    return r->judge == NULL || (r->judge->is_stopped && (r->is_done || r->judge->ready_us == 0));
}

static void act(void *ctx)
{
    static const enum long_read kinds[] = {
        LONG_READ_NONE,         LONG_READ_NONE,         LONG_READ_NONE,         LONG_READ_WEAK,
        LONG_READ_LINEARIZABLE, LONG_READ_LINEARIZABLE, LONG_READ_LINEARIZABLE, LONG_READ_LINEARIZABLE,
        LONG_READ_TRANSACTION,  LONG_READ_TRANSACTION,  LONG_READ_INDEX};
    struct long_reader *r = ctx;
    struct long_judge *j = r->judge;
    struct group_node *node = &j->group->nodes[rng_between(&r->rng, 0, j->group->count - 1)];
    uint64_t now = sim_now_us(j->group->sim);

    if (is_idle(r)) {
        return;
    }
    sim_call(j->group->sim, now + rng_between(&r->rng, 1, has_long_entry(j) ? BUSY_THINK_US : THINK_US), act,
             r);
    if (!long_call_waits(&r->call) && group_alive(node) && j->ready_us != 0 &&
        now > j->ready_us + SETTLE_US) {
        r->is_last = j->is_stopped && j->writing == 0;
        r->kind = kinds[rng_between(&r->rng, 0, sizeof kinds / sizeof kinds[0] - 1)];
        r->kind = r->is_last ? LONG_READ_LINEARIZABLE : r->kind;
        ask(r, node);
    }
}

void long_readers_start(struct long_readers *readers, struct long_judge *judge)
{
    static const char read[] = LONG_JUDGE_READ, script[] = "BEGIN READONLY;" LONG_JUDGE_READ ";COMMIT";

    for (unsigned i = 0; i < LONG_READERS; i++) {
        struct long_reader *r = &readers->reader[i];

        *r = (struct long_reader){.judge = judge};
        rng_init(&r->rng, (judge->swarm->seed ^ UINT64_C(0x5245414445520000)) * LONG_READERS + i);
        buf_init(&r->command, COMMAND_BYTES);
        command_put_sql(&r->command, COMMAND_SQL_QUERY, 0, 1);
        command_put_statement(&r->command, read, strlen(read), 0);
        buf_init(&r->steps.bytes, COMMAND_BYTES);
        steps_add_script(&r->steps, 0, cursor_of(script, strlen(script)));
        sim_call(judge->group->sim, THINK_US, act, r);
    }
}

bool long_readers_idle(const struct long_readers *readers)
{
    for (unsigned i = 0; i < LONG_READERS; i++) {
        if (!is_idle(&readers->reader[i])) {
            return false;
        }
    }
    return true;
}

void long_readers_close(struct long_readers *readers)
{
    for (unsigned i = 0; i < LONG_READERS; i++) {
        buf_close(&readers->reader[i].command);
        buf_close(&readers->reader[i].steps.bytes);
    }
}
