#include "cluster/attempts/skip_record.h"

#include <xxhash.h>

#include "storage/execute/idempotency.h"

enum { OUTCOMES_MAX = IDEMPOTENCY_ANSWER_MAX - 256 }; /* leaves space for the rest of the result */

static struct cursor outcomes_from(const struct stream_run *run, size_t at)
{
    return at < run->outcomes.len ? cursor_of(run->outcomes.data + at, run->outcomes.len - at)
                                  : cursor_of("", 0);
}

/* Spilled rows cannot be kept, because they are in a file of this node. */
static bool can_keep(struct cursor outcomes)
{
    bool can = cursor_left(&outcomes) <= OUTCOMES_MAX;
    struct result_sql item;
    struct outcome outcome;

    while (can && outcome_next(&outcomes, &outcome)) {
        can = !result_next_item(&outcome.items, &item) || cursor_u8(&outcome.items) != RESULT_SPILLED;
    }
    return can;
}

static uint64_t hash_of_ends(const struct stream_run *run, uint32_t count)
{
    return count > 0 ? XXH3_64bits(run->ends.data, count) : 0;
}

/* The earliest of the start, SINCE and the end of RUN from which the outcomes can be kept. */
static struct stream_run_mark first_kept(const struct stream_run *run, const struct stream_run_mark *since)
{
    if (can_keep(outcomes_from(run, 0))) {
        return (struct stream_run_mark){.number = 0};
    }
    return can_keep(outcomes_from(run, since->bytes)) ? *since : stream_run_mark(run);
}

void skip_record_put(struct buf *command, const struct stream_run *run, const struct stream_run_mark *since)
{
    static const char sql[] = "SELECT ?";
    const struct stream_run_mark from = first_kept(run, since);
    const struct cursor outcomes = outcomes_from(run, from.bytes);
    struct buf record = {.max = SIZE_MAX};

    buf_put_u32(&record, from.number);
    buf_put_u64(&record, hash_of_ends(run, from.number));
    stream_put(&record, &run->stream);
    buf_put_bytes(&record, outcomes.p, cursor_left(&outcomes));
    if (record.failed == Q_OK) {
        command_put_sql(command, COMMAND_SQL_REQUEST, 0, 1);
        command_put_statement(command, sql, sizeof sql - 1, 1);
        command_put_parameter(
            command, "", 0, &(struct value){.type = VALUE_BLOB, .bytes = cursor_of(record.data, record.len)});
    } else {
        command->failed = record.failed;
    }
    buf_close(&record);
}

bool skip_record_find(struct cursor result, struct cursor *ret_record)
{
    struct result_sql item;
    struct cursor body;
    struct error ignored;

    if (result_open(result.p, cursor_left(&result), RESULT_SQL, &body, &ignored) != 0 ||
        !result_next_item(&body, &item) || item.item != RESULT_ROWS || item.columns != 1 ||
        !result_next_row(&body)) {
        return false;
    }
    struct value value = value_get(&body);
    if (value.type != VALUE_BLOB || result_next_row(&body) || body.bad || cursor_left(&body) > 0) {
        return false;
    }
    *ret_record = value.bytes;
    return true;
}

/* The mark of RUN before step NUMBER, without its stream. */
static struct stream_run_mark mark_at(const struct stream_run *run, struct cursor steps, uint32_t number)
{
    struct cursor outcomes = outcomes_from(run, 0);
    struct outcome outcome;
    struct step step;

    for (uint32_t i = 0; i < number; i++) {
        steps_next(&steps, &step);
        outcome_next(&outcomes, &outcome);
    }
    return (struct stream_run_mark){
        .left = steps, .number = number, .bytes = run->outcomes.len - cursor_left(&outcomes)};
}

/* True if each outcome has a step, and a stream that stays open has no further steps. */
static bool fits_steps(struct cursor outcomes, const struct stream_run_mark *mark)
{
    struct cursor steps = mark->left;
    struct outcome outcome;
    struct step step;

    while (outcome_next(&outcomes, &outcome)) {
        if (!steps_next(&steps, &step)) {
            return false;
        }
    }
    return !outcomes.bad && (mark->stream.phase != STREAM_OPEN || cursor_left(&steps) == 0);
}

bool skip_record_take(struct cursor record, struct cursor steps, struct stream_run *run)
{
    uint32_t from = cursor_u32(&record);
    uint64_t ends = cursor_u64(&record);
    struct outcome outcome;

    if (stream_run_check(run, NULL) != 0 || from > run->number || ends != hash_of_ends(run, from)) {
        return false;
    }
    struct stream_run_mark mark = mark_at(run, steps, from);
    if (!stream_get(&record, &mark.stream) || !fits_steps(record, &mark)) {
        return false;
    }
    stream_run_rewind(run, &mark);
    while (outcome_next(&record, &outcome)) {
        stream_run_put(run, &outcome);
    }
    return true;
}
