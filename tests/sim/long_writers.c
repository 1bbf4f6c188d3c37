#include "tests/sim/long_writers.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster/streams/streams.h"
#include "tests/sim/slow_statements.h"

enum {
    FIRST_US = 2000000,
    THINK_US = 6000000, /* between two writes, at most */
    PAUSE_US = 20000,   /* between two requests of a transaction, at most */
    AGAIN_US = 300000,
    LEAVES_IN = 8,
    LEAVES_WITHIN_US = 3000000,
    COMMAND_BYTES = 4096,
    STATEMENTS_MAX = 8,
};

/* In these statements, # stands for the number of the write, and ~ for the comment that makes one slow. */
#define NOTE   "INSERT INTO heavy_log VALUES (#)"
#define UPDATE "UPDATE ~ heavy SET times = times + 1"
#define INDEX  "CREATE ~ INDEX heavy_index_# ON heavy (name)"

struct long_kind {
    bool is_on_stream; /* each statement is a request, and the last one commits */
    unsigned flags;    /* else: of the command */
    const char *sql[STATEMENTS_MAX];
};

static const struct long_kind kinds[] = {
    {.flags = COMMAND_TRANSACTION, .sql = {NOTE, UPDATE}},
    {.flags = COMMAND_TRANSACTION, .sql = {UPDATE, NOTE}},
    {.flags = COMMAND_TRANSACTION | COMMAND_DRY, .sql = {NOTE, UPDATE}},
    {.sql = {INDEX}},
    {.flags = COMMAND_TRANSACTION,
     .sql = {"DROP INDEX IF EXISTS heavy_spare", "CREATE INDEX heavy_spare ON heavy (times)", INDEX}},
    {.is_on_stream = true, .sql = {INDEX}},
    {.is_on_stream = true, .sql = {"BEGIN IMMEDIATE", INDEX, "COMMIT"}},
    {.is_on_stream = true,
     .sql = {"BEGIN CONCURRENT", NOTE, "UPDATE heavy SET times = times + 1",
             "CALL queue.put('heavy', (SELECT ~ sum(times) FROM heavy))", "COMMIT"}},
    {.is_on_stream = true,
     .sql = {"BEGIN IMMEDIATE", "CREATE TABLE heavy_new (id INTEGER PRIMARY KEY, name)",
             "INSERT ~ INTO heavy_new SELECT id, name FROM heavy", "DROP TABLE heavy_copy",
             "ALTER TABLE heavy_new RENAME TO heavy_copy", NOTE, "UPDATE heavy SET times = times + 1",
             "COMMIT"}},
};

static const struct long_kind setup = {
    .flags = COMMAND_TRANSACTION,
    .sql = {"CREATE TABLE IF NOT EXISTS heavy (id INTEGER PRIMARY KEY, times, name)",
            "CREATE TABLE IF NOT EXISTS heavy_copy (id INTEGER PRIMARY KEY, name)",
            "CREATE TABLE IF NOT EXISTS heavy_log (number)",
            "WITH RECURSIVE s (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM s LIMIT 100)"
            " INSERT OR IGNORE INTO heavy SELECT i, 0, i * 37 % 101 FROM s"}};

static uint64_t now_of(const struct long_writer *w)
{
    return sim_now_us(w->all->judge->group->sim);
}

static void act(void *ctx);

/* Replaces the act that was due. */
static void act_within(struct long_writer *w, uint64_t most_us)
{
    w->due_us = now_of(w) + rng_between(&w->rng, 1, most_us);
    sim_call(w->all->judge->group->sim, w->due_us, act, w);
}

static unsigned count_statements(const struct long_kind *kind)
{
    unsigned count = 0;

    while (count < STATEMENTS_MAX && kind->sql[count] != NULL) {
        count++;
    }
    return count;
}

static bool may_commit(const struct long_writer *w)
{
    return !w->kind->is_on_stream || w->step == count_statements(w->kind) - 1;
}

static bool is_migration(const struct long_writer *w)
{
    return w->kind->is_on_stream && count_statements(w->kind) > 1 &&
           strcmp(w->kind->sql[0], "BEGIN IMMEDIATE") == 0;
}

/* ---- answers ---- */

static void count_paths(const struct long_writer *w, enum long_fate fate)
{
    struct long_judge *j = w->all->judge;
    uint64_t *paths = j->coverage->paths, ms = (now_of(w) - w->began_us) / 1000;

    if (fate == LONG_FATE_DONE && is_migration(w)) {
        paths[PATH_LONG_MIGRATED]++;
        paths[PATH_LONG_KEPT_LOCK] += j->swarm->has_default_lock_limit &&
                                      w->takes_ms > j->swarm->lock_limit_ms && ms > j->swarm->lock_limit_ms;
    } else if (fate == LONG_FATE_DONE) {
        paths[PATH_LONG_DONE]++;
        paths[PATH_LONG_FORWARDED] += w->call.node != group_leader(j->group);
        paths[PATH_LONG_PATIENT] += w->is_patient && ms > w->timeout_ms + 1000;
    } else {
        paths[PATH_LONG_REFUSED] += fate == LONG_FATE_NOTHING;
        paths[PATH_LONG_LEFT] += now_of(w) >= w->leaves_us;
    }
}

static void end_write(struct long_writer *w, enum long_fate fate, struct cursor why)
{
    static const char *const words[] = {"unknown", "done", "not done"};
    struct long_judge *j = w->all->judge;

    group_say(j->group, "long writer: write %u is %s %.*s", w->number, words[fate], (int)cursor_left(&why),
              cursor_left(&why) > 0 ? (const char *)why.p : "");
    if (w->kind == &setup) {
        j->ready_us = fate == LONG_FATE_DONE ? now_of(w) : 0;
    } else if ((w->kind->flags & COMMAND_DRY) == 0) {
        long_judge_tell(j, w->number, fate);
        count_paths(w, fate);
    }
    sim_note(j->group->sim, fate);
    w->call.node = NULL;
    w->kind = NULL;
    j->writing--;
    act_within(w, j->ready_us != 0 ? THINK_US : AGAIN_US);
}

static void end_with_error(struct long_writer *w, const struct error *why)
{
    end_write(w, why->code == Q_UNKNOWN && may_commit(w) ? LONG_FATE_UNKNOWN : LONG_FATE_NOTHING,
              cursor_of(why->text, strlen(why->text)));
}

static void on_answer(struct replica_request *request, const struct replica_answer *answer)
{
    struct long_writer *w = CONTAINER_OF(request, struct long_writer, request);
    struct error e = answer->error;
    struct result_sql item;
    struct cursor body;

    if (e.code != Q_OK || result_open(answer->result, answer->len, RESULT_SQL, &body, &e) != 0) {
        end_with_error(w, &e);
        return;
    }
    while (result_next_item(&body, &item)) {
        if (item.item == RESULT_STATEMENT_ERROR) {
            end_write(w, LONG_FATE_NOTHING, item.text);
            return;
        }
    }
    end_write(w, LONG_FATE_DONE, cursor_of(NULL, 0));
}

static void judge_failure(const struct long_writer *w, const struct stream *stream)
{
    struct long_judge *j = w->all->judge;

    if (stream->phase == STREAM_FAILED && stream->failure == STREAM_LOCK_OVERDUE && w->is_patient &&
        j->swarm->has_default_lock_limit && long_judge_is_calm(j)) {
        group_fail(j->group, "migration %u loses the write lock in a calm cluster", w->number);
    }
}

static void on_stream_answer(struct stream_request *request, const struct stream_answer *answer)
{
    struct long_writer *w = CONTAINER_OF(request, struct long_writer, on_stream);
    struct cursor outcomes = answer->outcomes;
    struct outcome outcome = {.end = OUTCOME_SKIPPED};

    if (answer->error.code != Q_OK) {
        end_with_error(w, &answer->error);
    } else if (!outcome_next(&outcomes, &outcome) || outcome.end != OUTCOME_DONE) {
        judge_failure(w, &answer->stream);
        end_write(w, LONG_FATE_NOTHING, outcome.text);
    } else if (may_commit(w)) {
        end_write(w, LONG_FATE_DONE, cursor_of(NULL, 0));
    } else {
        w->stream = answer->stream;
        w->step++;
        w->call.node = NULL;
        act_within(w, PAUSE_US);
    }
}

/* ---- requests ---- */

static bool has_left(const struct replica_request *request)
{
    const struct long_writer *w = CONTAINER_OF(request, const struct long_writer, request);

    return now_of(w) >= w->leaves_us;
}

static bool has_left_stream(const struct stream_request *request)
{
    return has_left(&CONTAINER_OF(request, const struct long_writer, on_stream)->request);
}

static struct cursor statement_of(const struct long_writer *w, unsigned i, struct buf *text)
{
    buf_clear(text);
    for (const char *p = w->kind->sql[i]; *p != '\0'; p++) {
        if (*p == '#') {
            buf_printf(text, "%u", w->number);
        } else if (*p == '~') {
            buf_printf(text, "/* " SLOW_MARK "%u */", w->takes_ms);
        } else {
            buf_put_bytes(text, p, 1);
        }
    }
    return cursor_of(text->data, text->len);
}

static struct requester requester_of(const struct long_writer *w)
{
    return (struct requester){.account = cursor_of(w->account, strlen(w->account)),
                              .is_patient = w->is_patient};
}

static void send_command(struct long_writer *w, struct buf *text)
{
    buf_clear(&w->command);
    command_put_sql(&w->command, COMMAND_SQL_EXECUTE, (uint8_t)w->kind->flags, count_statements(w->kind));
    for (unsigned i = 0; i < count_statements(w->kind); i++) {
        struct cursor sql = statement_of(w, i, text);

        command_put_statement(&w->command, (const char *)sql.p, cursor_left(&sql), 0);
    }
    w->request = (struct replica_request){.command = w->command.data,
                                          .len = w->command.len,
                                          .timeout_ms = w->timeout_ms,
                                          .requester = requester_of(w),
                                          .abandoned = has_left,
                                          .done = on_answer};
    replica_submit(w->call.node->replica, &w->request);
}

static void send_step(struct long_writer *w, struct buf *text)
{
    buf_clear(&w->steps.bytes);
    w->steps.count = 0;
    steps_add(&w->steps, 0, cursor_of(NULL, 0), statement_of(w, w->step, text), 0);
    w->on_stream =
        (struct stream_request){.body = {.stream = w->stream,
                                         .steps = cursor_of(w->steps.bytes.data, w->steps.bytes.len),
                                         .level = READ_LINEARIZABLE,
                                         .timeout_ms = w->timeout_ms,
                                         .requester = requester_of(w)},
                                .abandoned = has_left_stream,
                                .done = on_stream_answer};
    replica_submit_stream(w->call.node->replica, &w->on_stream);
}

static void send_request(struct long_writer *w, struct group_node *node)
{
    struct buf text = {.max = COMMAND_BYTES};

    w->call = long_call_begin(node);
    group_say(node->group, "long writer: write %u to node %" PRIu64 ", of %u ms, %s %" PRIu64 " ms: %.50s%s",
              w->number, node->id, w->takes_ms, w->is_patient ? "patient with" : "within", w->timeout_ms,
              w->kind->sql[w->step], (w->kind->flags & COMMAND_DRY) != 0 ? " (dry run)" : "");
    (w->kind->is_on_stream ? send_step : send_command)(w, &text);
    buf_close(&text);
}

#define DRAW(rng, table) (table)[rng_between(rng, 0, sizeof(table) / sizeof(table)[0] - 1)]

static void begin_write(struct long_writer *w)
{
    static const unsigned takes_ms[] = {80, 300, 1000, 1000, 2500}, timeouts_ms[] = {1000, 3000, 8000};
    struct long_judge *j = w->all->judge;
    bool is_setup = j->ready_us == 0;

    w->kind = is_setup ? &setup : &DRAW(&w->rng, kinds);
    w->number = is_setup ? 0 : ++w->all->numbers;
    snprintf(w->account, sizeof w->account, "%u", w->number);
    w->takes_ms = DRAW(&w->rng, takes_ms);
    if (is_migration(w) && rng_between(&w->rng, 1, long_judge_is_calm(j) ? 2 : 5) == 1) {
        w->takes_ms = (unsigned)j->swarm->lock_limit_ms * 6 / 5;
    }
    w->timeout_ms = DRAW(&w->rng, timeouts_ms);
    w->is_patient = rng_between(&w->rng, 0, 2) != 0;
    w->began_us = now_of(w);
    w->leaves_us = rng_between(&w->rng, 1, LEAVES_IN) == 1
                       ? now_of(w) + rng_between(&w->rng, 1, LEAVES_WITHIN_US)
                       : UINT64_MAX;
    w->step = 0;
    w->stream = (struct stream){.phase = STREAM_AUTOCOMMIT};
    rng_fill(&w->rng, w->stream.id, sizeof w->stream.id);
    long_judge_tell(j, w->number,
                    (w->kind->flags & COMMAND_DRY) != 0 ? LONG_FATE_NOTHING : LONG_FATE_UNKNOWN);
    j->writing++;
}

static void act(void *ctx)
{
    static const char down[] = "because its node is down";
    struct long_writer *w = ctx;
    struct long_judge *j = w->all->judge;

    if (now_of(w) != w->due_us ||
        (w->kind == NULL && (j->is_stopped || w->all->numbers == LONG_JUDGE_WRITES))) {
        return;
    }
    struct group_node *node = &j->group->nodes[rng_between(&w->rng, 0, j->group->count - 1)];
    act_within(w, AGAIN_US);
    if (w->call.node != NULL) {
        if (!long_call_waits(&w->call)) {
            end_write(w, may_commit(w) ? LONG_FATE_UNKNOWN : LONG_FATE_NOTHING,
                      cursor_of(down, strlen(down)));
        }
    } else if (group_alive(node) && (j->ready_us != 0 || w == w->all->writer)) {
        if (w->kind == NULL) {
            begin_write(w);
        }
        send_request(w, node);
    }
}

void long_writers_start(struct long_writers *writers, struct long_judge *judge)
{
    writers->judge = judge;
    for (unsigned i = 0; i < LONG_WRITERS; i++) {
        struct long_writer *w = &writers->writer[i];

        *w = (struct long_writer){.all = writers};
        rng_init(&w->rng, (judge->swarm->seed ^ UINT64_C(0x5752495445520000)) * LONG_WRITERS + i);
        buf_init(&w->command, COMMAND_BYTES);
        buf_init(&w->steps.bytes, COMMAND_BYTES);
        act_within(w, FIRST_US);
    }
}

bool long_writers_idle(const struct long_writers *writers)
{
    return writers->judge == NULL || writers->judge->writing == 0;
}

void long_writers_close(struct long_writers *writers)
{
    for (unsigned i = 0; i < LONG_WRITERS; i++) {
        buf_close(&writers->writer[i].command);
        buf_close(&writers->writer[i].steps.bytes);
    }
}
