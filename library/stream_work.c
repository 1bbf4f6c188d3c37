#include "library/stream_work.h"

#include <stdlib.h>
#include <xxhash.h>

#include "library/operation_call.h"
#include "storage/command/steps.h"
#include "storage/stores/call_statement.h"
#include "stores/call_sql.h"
#include "stores/work_wait.h"

enum { CODE_ERROR = 1 /* SQLite's result code SQLITE_ERROR */ };

bool stream_work_init(struct stream_work *w, struct stream_idle *idle, const struct steps *steps,
                      uint64_t wait_ms)
{
    struct cursor c = cursor_of(steps->bytes.data, steps->bytes.failed == Q_OK ? steps->bytes.len : 0);
    struct call_statement call;
    struct step step;

    if (!steps_next(&c, &step) || cursor_left(&c) != 0 || !operation_call_read(step.statement.sql, &call)) {
        return false;
    }
    const bool can_idle = work_wait_can_idle(call.name, call.name_len);

    *w = (struct stream_work){.idle = idle,
                              .statement = step.statement,
                              .idle_hash = can_idle ? XXH3_64bits(steps->bytes.data, steps->bytes.len) : 0,
                              .until_ms = clock_ms() + wait_ms};
    return can_idle || wait_ms != 0;
}

/* Returns the slot of the call among the idle ones, or NULL. */
static uint64_t *find_idle(const struct stream_work *w)
{
    for (unsigned i = 0; w->idle_hash != 0 && i < STREAM_WORK_IDLE_MAX; i++) {
        if (w->idle->hash[i] == w->idle_hash) {
            return &w->idle->hash[i];
        }
    }
    return NULL;
}

static void put_command(struct command_sql statement, struct buf *command)
{
    struct cursor name;

    command_put_sql(command, COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, 1);
    command_put_statement(command, statement.sql.p, cursor_left(&statement.sql), statement.parameters);
    for (uint32_t i = 0; i < statement.parameters; i++) {
        const struct value value = command_parameter(&statement.parameter, &name);

        command_put_parameter(command, name.p, cursor_left(&name), &value);
    }
}

/* Converts RAW, the result of a command with one statement, to the outcome of a step. */
static int put_outcome(const struct call_result *raw, struct stream_reply *ret_reply, struct error *e)
{
    struct outcome outcome = {.end = OUTCOME_DONE, .autocommit = true};
    struct buf bytes = {.max = SIZE_MAX};
    struct result_sql item;

    TRY(result_open(raw->bytes, raw->len, RESULT_SQL, &outcome.items, e));
    struct cursor first = outcome.items;
    if (result_next_item(&first, &item) && item.item == RESULT_STATEMENT_ERROR) {
        outcome = (struct outcome){
            .end = OUTCOME_FAILED, .autocommit = true, .code = CODE_ERROR, .text = item.text};
    }
    outcome_put(&bytes, &outcome);
    int rv = buf_check(&bytes, "the result", e);
    if (rv == 0 && !submission_copy_result(&ret_reply->outcomes, bytes.data, bytes.len, raw->index)) {
        rv = error_set(e, Q_NOMEM, "out of memory for the result");
    }
    buf_close(&bytes);
    return rv;
}

int stream_work_await(const struct stream_work *w, struct quorate *node, const struct call_limits *limits,
                      uint64_t index, struct stream_reply *ret_reply, struct error *e)
{
    if (w->calls == 0 && find_idle(w) == NULL) {
        return 0;
    }
    const struct call_limits before = *call_limits();
    const uint64_t now = clock_ms();
    struct call_result raw = {.bytes = NULL};
    struct buf command = {.max = SIZE_MAX};

    *call_limits() = *limits;
    call_limits()->wait_ms = w->until_ms > now ? w->until_ms - now : 0;
    put_command(w->statement, &command);
    int rv = operation_call_await(node, &command, w->calls, index, &raw, e);
    *call_limits() = before;
    if (rv == 0 && raw.bytes != NULL) {
        rv = put_outcome(&raw, ret_reply, e);
    }
    free(raw.bytes);
    buf_close(&command);
    return rv;
}

static bool has_rows(const struct stream_reply *reply)
{
    struct cursor c = cursor_of(reply->outcomes.bytes, reply->outcomes.len);
    struct outcome outcome;
    struct result_sql item;

    return reply->file != NULL || !outcome_next(&c, &outcome) || !result_next_item(&outcome.items, &item) ||
           item.item != RESULT_ROWS || result_next_row(&outcome.items);
}

bool stream_work_continues(struct stream_work *w, const struct stream_reply *reply, const char *failure)
{
    struct error failed = {.code = Q_OK};
    uint64_t *slot = find_idle(w);

    if (failure != NULL) {
        statement_error_of(&failed, failure);
    }
    const bool is_empty = work_wait_is_empty(&failed, failure == NULL && has_rows(reply));

    if (slot != NULL && !is_empty) {
        *slot = 0;
    } else if (slot == NULL && is_empty && w->idle_hash != 0) {
        w->idle->hash[w->idle->next++ % STREAM_WORK_IDLE_MAX] = w->idle_hash;
    }
    w->calls++;
    return is_empty && clock_ms() < w->until_ms;
}
