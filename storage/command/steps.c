#include "storage/command/steps.h"

#include "storage/command/outcome.h"
#include "storage/statement/sql_text.h"

enum { NUMBERED_BYTES = 5 }; /* of an operation that names a step */

static const uint8_t in_transaction[] = {CONDITION_AUTOCOMMIT, CONDITION_NOT};

void condition_put(struct buf *condition, enum condition_op op, uint32_t step)
{
    buf_put_u8(condition, op);
    if (op == CONDITION_DONE || op == CONDITION_FAILED) {
        buf_put_u32(condition, step);
    }
}

void steps_add(struct steps *steps, unsigned options, struct cursor condition, struct cursor sql,
               uint32_t parameters)
{
    buf_put_u8(&steps->bytes, step_kind_of(sql));
    buf_put_u8(&steps->bytes, (uint8_t)options);
    buf_put_blob(&steps->bytes, condition.p, cursor_left(&condition));
    command_put_statement(&steps->bytes, sql.p, cursor_left(&sql), parameters);
    steps->count++;
}

void steps_mark_lone_setting(struct steps *steps)
{
    if (steps->count == 1 && steps->bytes.failed == Q_OK && steps->bytes.data[0] == STEP_SETTING) {
        steps->bytes.data[1] |= STEP_MAY_BE_LOST;
    }
}

void steps_add_script(struct steps *steps, unsigned options, struct cursor sql)
{
    struct sql_text script = sql_text_in(sql), s;
    uint8_t after[NUMBERED_BYTES] = {CONDITION_DONE};

    for (bool first = true; steps->bytes.failed == Q_OK && sql_text_next(&script, &s); first = false) {
        put_le32(after + 1, steps->count - 1);
        steps_add(steps, options, cursor_of(after, first ? 0 : sizeof after), sql_text_bytes(s), 0);
    }
}

void steps_add_close(struct steps *steps)
{
    static const char sql[] = "ROLLBACK";

    steps_add(steps, 0, cursor_of(in_transaction, sizeof in_transaction), cursor_of(sql, sizeof sql - 1), 0);
}

bool steps_next(struct cursor *steps, struct step *ret_step)
{
    if (cursor_left(steps) == 0) {
        return false;
    }
    ret_step->kind = cursor_u8(steps);
    ret_step->options = cursor_u8(steps);
    ret_step->condition = cursor_blob(steps);
    ret_step->bytes = *steps;
    ret_step->statement = command_statement(steps);
    ret_step->bytes.end = steps->p;
    return true;
}

/* True if CONDITION is CONDITION_DONE of STEP, followed by the N operations of REST. */
static bool is_after(struct cursor condition, uint32_t step, const uint8_t *rest, size_t n)
{
    return cursor_left(&condition) == NUMBERED_BYTES + n && cursor_u8(&condition) == CONDITION_DONE &&
           cursor_u32(&condition) == step && memcmp(condition.p, rest, n) == 0;
}

/* True if it runs if, and only if, step BEFORE of a transaction has succeeded. */
static bool is_chained(const struct step *step, uint32_t before)
{
    static const uint8_t and_in_transaction[] = {CONDITION_AUTOCOMMIT, CONDITION_NOT, CONDITION_AND};

    return (step->options & STEP_DESCRIBES) == 0 &&
           (is_after(step->condition, before, and_in_transaction, 0) ||
            is_after(step->condition, before, and_in_transaction, sizeof and_in_transaction));
}

uint32_t steps_batch(struct cursor rest, uint32_t number)
{
    static const uint8_t negated[] = {CONDITION_NOT};
    bool explains = false, writes = false, calls = false;
    struct step step;

    for (uint32_t last = number; steps_next(&rest, &step) && is_chained(&step, last); last++) {
        if (step.kind == STEP_COMMIT) {
            bool undoes = steps_next(&rest, &step) && step.kind == STEP_ROLLBACK &&
                          step.options < STEP_DESCRIBES &&
                          is_after(step.condition, last + 1, negated, sizeof negated);
            return undoes && (!explains || !writes || calls) ? last - number : 0;
        }
        explains = explains ||
                   (step.kind == STEP_READ && sql_text_is(sql_text_in(step.statement.sql), VERB_EXPLAIN));
        writes = writes || step.kind == STEP_WRITE;
        calls = calls || step.kind == STEP_CALL;
        if (step.kind != STEP_READ && step.kind != STEP_WRITE && step.kind != STEP_CALL) {
            break;
        }
    }
    return 0;
}

static bool names_step(struct cursor condition, uint32_t number)
{
    while (cursor_left(&condition) > 0) {
        uint8_t op = cursor_u8(&condition);

        if ((op == CONDITION_DONE || op == CONDITION_FAILED) && cursor_u32(&condition) == number) {
            return true;
        }
    }
    return false;
}

bool steps_trust_begin(struct cursor steps, uint32_t number)
{
    struct step step;
    bool unchecked = steps_next(&steps, &step) && step_opens_without_lock(step.statement.sql);

    for (bool first = true; steps_next(&steps, &step); first = false) {
        if (step_may_write(&step) && cursor_left(&step.condition) == 0) {
            return true;
        }
        unchecked = unchecked && !(first && names_step(step.condition, number));
    }
    return unchecked;
}

static int count_steps(struct cursor steps, uint32_t *ret_count, struct error *e)
{
    for (*ret_count = 0; cursor_left(&steps) > 0; ++*ret_count) {
        uint8_t kind = cursor_u8(&steps);

        cursor_u8(&steps);
        cursor_blob(&steps);
        if (kind >= STEP_KINDS || !command_check_statement(&steps)) {
            return error_set(e, Q_CORRUPT, "the steps of a request do not follow their format");
        }
        if (*ret_count == STEPS_MAX) {
            return error_set(e, Q_TOO_BIG, "a request has more than %d statements, the limit", STEPS_MAX);
        }
    }
    return 0;
}

/* True if STEP comes from steps_add_close(). */
static bool closes(const struct step *step)
{
    return step->kind == STEP_ROLLBACK && cursor_left(&step->condition) == sizeof in_transaction &&
           memcmp(step->condition.p, in_transaction, sizeof in_transaction) == 0;
}

/* True if STEP only prepares the stream for later statements. */
static bool only_prepares(const struct step *step)
{
    return step->kind == STEP_SETTING || step->kind == STEP_NOTHING || step->kind == STEP_BEGIN ||
           step->kind == STEP_SAVEPOINT || (step->kind == STEP_OTHER && step_only_tunes(step->statement.sql));
}

static bool sets_keys(const struct step *step)
{
    struct step_setting setting;

    return step->kind == STEP_SETTING && step_setting_of(step->statement.sql, &setting) &&
           setting.flag == STREAM_FOREIGN_KEYS_ON && setting.sets;
}

int steps_check(struct cursor steps, struct steps_summary *ret_summary, struct error *e)
{
    struct steps_summary summary = {.unused_from = UINT32_MAX};
    struct step step = {};
    uint32_t settings_from = 0;
    bool ends = false, has_keys = false;

    TRY(count_steps(steps, &summary.count, e));
    for (uint32_t i = 0; steps_next(&steps, &step); i++) {
        bool begins = step.kind == STEP_BEGIN || step.kind == STEP_BEGIN_READONLY;

        summary.opens =
            summary.opens || step.kind == STEP_SAVEPOINT || (begins && steps_batch(steps, i) == 0);
        summary.commits = summary.commits || step.kind == STEP_COMMIT || step.kind == STEP_RELEASE;
        ends = ends || summary.commits || step.kind == STEP_ROLLBACK;
        summary.unused_from = closes(&step) ? settings_from : UINT32_MAX;
        settings_from = only_prepares(&step) ? settings_from : i + 1;
        has_keys = has_keys || sets_keys(&step);
        if (step_may_write(&step)) {
            summary.writes_before = i + 1;
            summary.writes_after_end = ends;
        }
    }
    summary.is_lone_keys = has_keys && (summary.unused_from == 0 || (step.options & STEP_MAY_BE_LOST) != 0);
    *ret_summary = summary;
    return 0;
}

/* The stack is the bits of a number, so that no condition can overflow it. */
bool condition_holds_for(struct cursor condition, const uint8_t *ends, uint32_t count, bool autocommit)
{
    uint64_t stack = 1;

    while (cursor_left(&condition) > 0) {
        uint8_t op = cursor_u8(&condition);
        uint32_t step = op == CONDITION_DONE || op == CONDITION_FAILED ? cursor_u32(&condition) : count;
        uint8_t end = step < count ? ends[step] : OUTCOME_SKIPPED;

        switch (op) {
        case CONDITION_DONE: stack = stack << 1 | (end == OUTCOME_DONE); break;
        case CONDITION_FAILED: stack = stack << 1 | (end == OUTCOME_FAILED); break;
        case CONDITION_AUTOCOMMIT: stack = stack << 1 | autocommit; break;
        case CONDITION_NOT: stack ^= 1; break;
        case CONDITION_AND: stack = (stack >> 1) & (stack | ~UINT64_C(1)); break;
        case CONDITION_OR: stack = (stack >> 1) | (stack & 1); break;
        default: stack = stack << 1 | 1;
        }
    }
    return (stack & 1) != 0;
}
