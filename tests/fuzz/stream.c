/* stream: what passes between nodes for a request of a stream (storage/command/stream.h). The bytes are read
 * as a stream and its steps, which then run as far as they need no database, and as outcomes. */
#include <string.h>

#include "storage/execute/stream_run.h"
#include "tests/fuzz/target.h"

enum { OUTCOMES_MAX = 1024 * 1024 };

/* Returns how many there are. */
static uint32_t read_outcomes(struct cursor *c)
{
    struct outcome outcome;
    struct result_sql item;
    uint32_t count = 0;

    for (; outcome_next(c, &outcome); count++) {
        FUZZ_CHECK(strncmp(outcome_code_name(outcome.code), "SQLITE_", 7) == 0, "each code has a name");
        while (result_next_item(&outcome.items, &item)) {
            result_skip_rows(&outcome.items, &item);
        }
    }
    return count;
}

static void run_steps(const struct stream *stream, struct cursor steps, uint32_t count)
{
    struct stream_run run;
    struct step step;

    stream_run_init(&run, stream, steps, NULL, KEYS_OFF, OUTCOMES_MAX);
    while (stream_run_next(&run, &step)) {
        FUZZ_CHECK(run.stream.phase != STREAM_FAILED, "no step of a failed transaction reaches the database");
        stream_run_succeed(&run);
        FUZZ_CHECK(steps_batch(run.left, run.number - 1) <= count - run.number, "a batch is among the steps");
    }
    if (stream_run_check(&run, NULL) == 0) {
        struct cursor outcomes = cursor_of(run.outcomes.data, run.outcomes.len);
        FUZZ_CHECK(read_outcomes(&outcomes) == count && !outcomes.bad, "each step has one outcome");
    }
    stream_run_close(&run);
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor c = cursor_of(p, n), outcomes = c;
    struct buf again = {.max = FUZZ_INPUT_MAX};
    struct steps_summary summary;
    struct stream stream;
    struct error e;

    read_outcomes(&outcomes);
    if (!stream_get(&c, &stream)) {
        return;
    }
    stream_put(&again, &stream);
    bool has_ignored_bits = p[0] == 2 && c.p[-1] != stream.begins;
    FUZZ_CHECK(has_ignored_bits ||
                   (again.len == n - cursor_left(&c) && memcmp(again.data, p, again.len) == 0),
               "a stream is encoded in one way only");
    buf_close(&again);
    FUZZ_CHECK(stream_failure_text(stream.failure) != NULL, "each failure has a text");
    if (steps_check(c, &summary, &e) == 0) {
        run_steps(&stream, c, summary.count);
    } else {
        FUZZ_CHECK(e.code == Q_CORRUPT || e.code == Q_TOO_BIG, "a refusal has a code that is promised");
    }
}

static struct cursor text(const char *s)
{
    return cursor_of(s, strlen(s));
}

static void put_request(struct buf *b, enum stream_phase phase, const char *script)
{
    struct steps steps = {.bytes.max = FUZZ_INPUT_MAX};
    struct buf condition = {.max = FUZZ_INPUT_MAX};

    steps_add_script(&steps, 0, text(script));
    condition_put(&condition, CONDITION_DONE, steps.count - 1);
    condition_put(&condition, CONDITION_NOT, 0);
    steps_add(&steps, 0, cursor_of(condition.data, condition.len), text("ROLLBACK"), 0);
    steps_add(&steps, STEP_DESCRIBES, text(""), text("CALL queue.put(?, :body)"), 1);
    command_put_parameter(&steps.bytes, "body", 4, &(struct value){.type = VALUE_TEXT, .bytes = text("a")});
    steps_add_close(&steps);
    stream_put(b, &(struct stream){.request = 3, .phase = phase});
    buf_put_bytes(b, steps.bytes.data, steps.bytes.len);
    buf_close(&steps.bytes);
    buf_close(&condition);
}

static void seeds(struct seeds *s, struct buf *b)
{
    put_request(b, STREAM_AUTOCOMMIT, "BEGIN; INSERT INTO t VALUES (1); SELECT 1; COMMIT");
    seeds_take(s, "batch", b);
    put_request(b, STREAM_AUTOCOMMIT, "PRAGMA foreign_keys = ON; PRAGMA main.query_only; RELEASE \"a\"\"b\"");
    seeds_take(s, "settings", b);
    put_request(b, STREAM_OPEN, "SAVEPOINT a; ROLLBACK TO [a]; PRAGMA defer_foreign_keys(1); BEGIN READONLY");
    seeds_take(s, "open", b);
    put_request(b, STREAM_FAILED, "UPDATE t SET a = 1");
    seeds_take(s, "failed", b);

    outcome_put(b, &(struct outcome){.end = OUTCOME_DONE, .writes = true, .rows_affected = 2});
    outcome_put(b, &(struct outcome){.end = OUTCOME_FAILED, .code = 2067, .text = text("UNIQUE")});
    outcome_put(b, &(struct outcome){.end = OUTCOME_SKIPPED, .autocommit = true});
    seeds_take(s, "outcomes", b);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
