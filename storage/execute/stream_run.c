#include "storage/execute/stream_run.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/shorten.h"
#include "storage/command/follow_rights.h"
#include "storage/command/statement_rights.h"
#include "storage/functions/functions.h"
#include "storage/sqlite/sql_error.h"
#include "storage/statement/sql_values.h"

enum { SPARE_SHARE = 16 }; /* this fraction of the outcomes' bytes is reserved for errors */

void stream_run_init(struct stream_run *run, const struct stream *stream, struct cursor steps,
                     const struct rights *rights, enum foreign_keys_default keys, size_t max)
{
    *run = (struct stream_run){
        .stream = *stream, .rights = rights, .keys = keys, .unused_from = UINT32_MAX, .left = steps};
    if ((stream->settings.flags & STREAM_FOREIGN_KEYS_ON) != 0) {
        run->stream.settings.flags |= STREAM_FOREIGN_KEYS_UNASKED; /* see change_foreign_keys() */
    }
    buf_init(&run->ends, STEPS_MAX);
    buf_init(&run->outcomes, max);
}

void stream_run_close(struct stream_run *run)
{
    buf_close(&run->ends);
    buf_close(&run->outcomes);
}

int stream_run_check(const struct stream_run *run, struct error *e)
{
    TRY(buf_check(&run->ends, "the answer", e));
    return buf_check(&run->outcomes, "the answer", e);
}

bool stream_run_may_write(const struct stream_run *run)
{
    return (run->stream.settings.flags & STREAM_QUERY_ONLY) == 0 &&
           (run->rights == NULL || rights_have(run->rights, RIGHT_EXECUTE));
}

bool stream_run_may_call(const struct stream_run *run, struct cursor steps, uint32_t count)
{
    /* Other settings would change what a procedure does. */
    unsigned flags = run->stream.settings.flags & ~(unsigned)STREAM_EXPECTS_FOREIGN_KEYS;
    bool allowed = run->rights != NULL && cursor_left(&run->rights->calls) > 0 &&
                   (flags == 0 || flags == STREAM_FOREIGN_KEYS_UNASKED);
    struct step step;

    for (uint32_t i = 0; allowed && i < count && steps_next(&steps, &step); i++) {
        allowed = statement_rights_suffice(run->rights, statement_rights_needed(step.statement.sql));
    }
    return allowed;
}

bool stream_run_only_calls(const struct stream_run *run)
{
    return stream_run_may_call(run, run->left, 0) && !rights_have(run->rights, RIGHT_EXECUTE) &&
           follow_rights_has_others(run->rights);
}

struct command_stream stream_run_settings(const struct stream_run *run, const struct step *step)
{
    struct command_stream settings = run->stream.settings;

    settings.flags |= (step->options & STEP_DESCRIBES) != 0 ? STREAM_DESCRIBES : 0;
    return settings;
}

static enum stream_begins choose_begins(const struct stream_run *run, enum stream_begins requested)
{
    enum stream_begins begins = requested != STREAM_BEGINS_AS_CLUSTER ? requested : run->stream.begins;

    begins = begins != STREAM_BEGINS_AS_CLUSTER ? begins : run->begins;
    return begins != STREAM_BEGINS_AS_CLUSTER ? begins : STREAM_BEGINS_EXCLUSIVE;
}

enum stream_begins stream_run_begins(const struct stream_run *run, const struct step *step)
{
    return choose_begins(run, step_begins(step->statement.sql));
}

size_t stream_run_room(const struct stream_run *run)
{
    size_t max = run->outcomes.max - run->outcomes.max / SPARE_SHARE;

    return run->outcomes.len < max ? max - run->outcomes.len : 0;
}

struct stream_run_mark stream_run_mark(const struct stream_run *run)
{
    return (struct stream_run_mark){run->stream, run->left, run->number, run->outcomes.len};
}

enum stream_run_shown stream_run_shown(const struct stream_run *run, const struct stream_run_mark *mark)
{
    enum stream_run_shown shown = STREAM_SHOWS_COUNTS;
    struct outcome outcome;

    if (stream_run_check(run, NULL) != 0) {
        return STREAM_SHOWS_ERROR;
    }
    struct cursor left = cursor_of(run->outcomes.data, run->outcomes.len);
    cursor_bytes(&left, mark->bytes);
    while (cursor_left(&left) > 0 && outcome_next(&left, &outcome)) {
        if (outcome.end == OUTCOME_FAILED) {
            return STREAM_SHOWS_ERROR;
        }
        shown = outcome.end == OUTCOME_DONE && cursor_left(&outcome.items) > 0 ? STREAM_SHOWS_ROWS : shown;
    }
    return shown;
}

void stream_run_rewind(struct stream_run *run, const struct stream_run_mark *mark)
{
    if (stream_run_check(run, NULL) == 0) {
        run->stream = mark->stream;
        run->left = mark->left;
        run->ends.len = run->number = mark->number;
        run->outcomes.len = mark->bytes;
        run->next_commits = false;
    }
}

void stream_run_take_over(struct stream_run *run, struct stream_run *from)
{
    struct step step;

    assert(run->number == 0);
    while (run->number < from->number && steps_next(&run->left, &step)) {
        run->number++;
    }
    stream_run_close(run);
    run->stream = from->stream;
    run->next_commits = from->next_commits;
    run->ends = from->ends;
    run->outcomes = from->outcomes;
    buf_init(&from->ends, 0);
    buf_init(&from->outcomes, 0);
}

void stream_run_note_commit(struct stream_run *run)
{
    run->next_commits = true;
}

/* ---- a transaction that has not begun ---- */

/* Such a stream stores this value in place of its transaction's number. */
static uint64_t savepoint_number(const struct step *step)
{
    return step_savepoint_of(step->statement.sql).hash | 1;
}

static bool has_not_begun(const struct stream *stream)
{
    return stream->phase == STREAM_FAILED && stream->failure == STREAM_NOT_BEGUN;
}

/* True if STEP, of this KIND, names the savepoint that was to open the transaction. */
static bool names_opening(const struct stream *stream, const struct step *step, enum step_kind kind)
{
    return step->kind == kind && has_not_begun(stream) && stream->transaction == savepoint_number(step);
}

void stream_run_fail_begin(struct stream *stream, const struct step *step)
{
    stream_fail(stream, STREAM_NOT_BEGUN);
    stream->transaction = step->kind == STEP_SAVEPOINT ? savepoint_number(step) : 0;
}

bool stream_run_begins_again(const struct stream *stream, const struct step *step)
{
    return has_not_begun(stream) && (step->options & STEP_DESCRIBES) == 0 &&
           (step->kind == STEP_BEGIN || step->kind == STEP_BEGIN_READONLY ||
            names_opening(stream, step, STEP_SAVEPOINT));
}

/* ---- completing a step ---- */

void stream_run_put(struct stream_run *run, const struct outcome *outcome)
{
    struct step step;

    if (steps_next(&run->left, &step)) {
        run->number++;
        run->next_commits = false;
        buf_put_u8(&run->ends, outcome->end);
        outcome_put(&run->outcomes, outcome);
    }
}

/* As in SQLite, a write that fails has changed 0 rows, unless it could not be compiled. */
static void count_failure(struct stream_run *run, const struct outcome *outcome)
{
    struct cursor left = run->left;
    struct step step;

    if ((outcome->writes || outcome->code != SQLITE_ERROR) && steps_next(&left, &step) &&
        step_may_write(&step) && step_counts_changes(step.kind, step.statement.sql)) {
        run->stream.settings.counters.changes = 0;
    }
}

static void end_step(struct stream_run *run, struct outcome outcome)
{
    if (outcome.end == OUTCOME_FAILED) {
        count_failure(run, &outcome);
    }
    outcome.autocommit = run->stream.phase == STREAM_AUTOCOMMIT;
    outcome.last_rowid = run->stream.settings.counters.last_rowid;
    stream_run_put(run, &outcome);
}

void stream_run_succeed(struct stream_run *run)
{
    end_step(run, (struct outcome){.end = OUTCOME_DONE});
}

void stream_run_fail(struct stream_run *run, int code, const char *format, ...)
{
    char text[ERROR_TEXT_MAX];
    va_list values;

    va_start(values, format);
    shorten_vprintf(text, sizeof text, format, values);
    va_end(values);
    end_step(run, (struct outcome){
                      .end = OUTCOME_FAILED, .code = (uint32_t)code, .text = cursor_of(text, strlen(text))});
}

void stream_run_refuse(struct stream_run *run, const struct error *why)
{
    stream_run_fail(run, sql_error_code(why->code), "%s", why->text);
}

/* Takes ownership of ITEMS. */
static void succeed_with(struct stream_run *run, struct buf *items)
{
    run->outcomes.failed = items->failed != Q_OK ? items->failed : run->outcomes.failed;
    end_step(run, (struct outcome){.end = OUTCOME_DONE, .items = cursor_of(items->data, items->len)});
    buf_close(items);
}

bool stream_result_next(struct cursor *body, struct stream_result *ret_result)
{
    struct outcome outcome = {.end = OUTCOME_DONE, .items = cursor_of(body->p, 0)};
    struct result_sql item;

    while (result_next_item(body, &item)) {
        result_skip_rows(body, &item);
        if (item.item == RESULT_ROWS) {
            outcome.items.end = body->p;
        } else if (item.item == RESULT_STATEMENT_ERROR) {
            outcome.end = OUTCOME_FAILED;
            outcome.text = item.text;
        } else if (item.item == RESULT_STATUS) {
            outcome.code = item.status.code;
            outcome.writes = item.status.writes;
            outcome.elapsed_ns = item.elapsed_ns;
            outcome.rows_affected = item.status.rows_affected;
            *ret_result = (struct stream_result){outcome, item.status};
            return true;
        }
    }
    return false;
}

/* Copies the ROWS item in ITEMS to COLUMNS, without its rows. */
static void keep_columns(struct cursor items, struct buf *columns)
{
    const uint8_t *from = items.p;
    struct result_sql item;

    if (result_next_item(&items, &item)) {
        buf_put_bytes(columns, from, (size_t)(items.p - from));
        buf_put_u8(columns, 0);
    }
}

void stream_run_take(struct stream_run *run, const struct stream_result *result)
{
    struct outcome outcome = result->outcome;
    struct buf columns = {.max = SIZE_MAX};
    struct cursor left = run->left;
    struct step step = {.options = 0};

    steps_next(&left, &step);
    if (step.options == STEP_DROPS_ROWS) {
        keep_columns(outcome.items, &columns);
        outcome.items = cursor_of(columns.data, columns.failed == Q_OK ? columns.len : 0);
    }
    if (outcome.end == OUTCOME_DONE) {
        run->stream.settings.counters = result->status.counters;
    } else if (outcome.writes && outcome.code != SQLITE_RANGE &&
               step_counts_changes(STEP_WRITE, step.statement.sql)) {
        run->stream.settings.counters.changes = 0; /* it has run, and none of its rows is left */
    }
    if (run->stream.phase == STREAM_AUTOCOMMIT) {
        stream_run_end_transaction(run);
    }
    if (!outcome.writes && cursor_left(&outcome.items) > stream_run_room(run)) {
        stream_run_fail(run, SQLITE_TOOBIG, "the answer is larger than %zu bytes: read less in one request",
                        run->outcomes.max);
    } else {
        end_step(run, outcome);
    }
    buf_close(&columns);
}

void stream_run_end_transaction(struct stream_run *run)
{
    run->stream.phase = STREAM_AUTOCOMMIT;
    run->stream.failure = STREAM_LOST;
    run->stream.term = run->stream.transaction = 0;
    run->stream.settings.flags &= (uint16_t)~STREAM_DEFER_FOREIGN_KEYS;
}

/* ---- steps that need no database ---- */

static void put_column(struct buf *items, const char *name)
{
    buf_put_blob(items, name, strlen(name));
    buf_put_blob(items, "", 0);
}

static void put_parameters(struct buf *items, struct cursor sql, size_t count)
{
    struct cursor *names = calloc(count + 1, sizeof *names);

    if (names == NULL) {
        items->failed = Q_NOMEM;
        return;
    }
    sql_values_names(sql, names, count);
    result_put_rows(items, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        buf_put_blob(items, names[i].p, cursor_left(&names[i]));
        buf_put_blob(items, "", 0);
    }
    buf_put_u8(items, 0);
    free(names);
}

/* Describes a step that SQLite does not compile. The columns of a CALL are not known before it runs. */
static void describe(struct stream_run *run, const struct step *step)
{
    const struct cursor *sql = &step->statement.sql;
    size_t parameters =
        step->kind == STEP_CALL ? sql_values_count((const char *)sql->p, cursor_left(sql)) : 0;
    struct step_setting setting;
    bool has_column = step->kind == STEP_SETTING && step_setting_of(*sql, &setting) && !setting.sets &&
                      setting.flag != STREAM_CASE_SENSITIVE_LIKE;
    struct buf items = {.max = SIZE_MAX};

    parameters = parameters < COMMAND_PARAMETERS_MAX ? parameters : COMMAND_PARAMETERS_MAX;
    result_put_rows(&items, has_column);
    if (has_column) {
        put_column(&items, setting.name);
    }
    buf_put_u8(&items, 0);
    put_parameters(&items, *sql, parameters);
    succeed_with(run, &items);
}

static bool is_on(const struct stream_run *run, enum stream_flags flag)
{
    unsigned flags = run->stream.settings.flags;

    return flag == STREAM_FOREIGN_KEYS_ON ? foreign_keys_default_enforces(run->keys, flags)
                                          : (flags & flag) != 0;
}

/* As in SQLite, case_sensitive_like cannot be read. */
static void read_setting(struct stream_run *run, const struct step_setting *setting)
{
    if (setting->flag == STREAM_CASE_SENSITIVE_LIKE) {
        stream_run_succeed(run);
        return;
    }
    const char *word = stream_begins_names[choose_begins(run, STREAM_BEGINS_AS_CLUSTER)];
    const struct value number = {.type = VALUE_INTEGER, .integer = is_on(run, setting->flag)},
                       text = {.type = VALUE_TEXT, .bytes = cursor_of(word, strlen(word))};
    struct buf items = {.max = SIZE_MAX};

    result_put_rows(&items, 1);
    put_column(&items, setting->name);
    buf_put_u8(&items, 1);
    value_put(&items, setting->flag != 0 ? &number : &text);
    buf_put_u8(&items, 0);
    succeed_with(run, &items);
}

static void change_begins(struct stream_run *run, enum stream_begins begins)
{
    if (begins == STREAM_BEGINS) {
        stream_run_fail(run, SQLITE_ERROR,
                        "PRAGMA transactions must be deferred, concurrent, exclusive or default");
    } else if (run->stream.phase != STREAM_AUTOCOMMIT) {
        stream_run_fail(run, SQLITE_ERROR, "PRAGMA transactions cannot be set inside a transaction");
    } else {
        run->stream.begins = begins;
        stream_run_succeed(run);
    }
}

static bool has_keys_by_default(const struct stream_run *run)
{
    return foreign_keys_default_enforces(run->keys, run->stream.settings.flags & STREAM_EXPECTS_FOREIGN_KEYS);
}

/* True if only the stream's close follows the next step. A client that opens a stream for each statement
 * would continue as if the step's effect held. */
static bool is_lone(const struct stream_run *run)
{
    return run->number >= run->unused_from && run->stream.phase == STREAM_AUTOCOMMIT;
}

static bool has_set_keys(const struct stream_run *run)
{
    return (run->stream.settings.flags & (STREAM_FOREIGN_KEYS_ON | STREAM_FOREIGN_KEYS_OFF)) != 0;
}

/* True if the log must record SETTING as a lone OFF (run_children.h), or as the ON that ends one. An ON after
 * the stream's own PRAGMA only ends that. */
static bool needs_log(const struct stream_run *run, const struct step *step,
                      const struct step_setting *setting)
{
    if (!setting->sets || setting->flag != STREAM_FOREIGN_KEYS_ON || !run->logs_lone_keys ||
        (run->stream.settings.flags & STREAM_EXPECTS_FOREIGN_KEYS) == 0 || !stream_run_may_write(run)) {
        return false;
    }
    if ((step->options & STEP_MAY_BE_LOST) != 0) {
        return run->stream.phase == STREAM_AUTOCOMMIT && (!setting->on || run->has_lone_off);
    }
    return is_lone(run) && (setting->on ? run->has_lone_off && !has_set_keys(run)
                                        : !has_set_keys(run) || is_on(run, STREAM_FOREIGN_KEYS_ON));
}

/* True if SETTING would change the stream just before the stream ends. A client that only restores the
 * initial value loses nothing. An ON that may follow an OFF ends a migration, and its refusal would stop that
 * half-way. */
static bool would_have_no_effect(const struct stream_run *run, const struct step_setting *setting)
{
    bool is_keys = setting->flag == STREAM_FOREIGN_KEYS_ON, initial = is_keys && has_keys_by_default(run);

    if (is_keys && setting->on && (has_set_keys(run) || !run->logs_lone_keys || !stream_run_may_write(run))) {
        return false;
    }
    return is_lone(run) && setting->flag != STREAM_DEFER_FOREIGN_KEYS && setting->on != initial &&
           setting->on != is_on(run, setting->flag);
}

static void refuse_without_effect(struct stream_run *run, const struct step_setting *setting)
{
    const char *more = "";

    if (setting->flag == STREAM_FOREIGN_KEYS_ON && setting->on) {
        more = ", or turn the keys on for all clients with PRAGMA " FOREIGN_KEYS_DEFAULT_PRAGMA " = on";
    } else if (setting->flag == STREAM_FOREIGN_KEYS_ON && !run->logs_lone_keys) {
        more = ", or first finish the upgrade of all nodes";
    }
    stream_run_fail(
        run, SQLITE_ERROR,
        "PRAGMA %s = %s would have no effect, because its connection ends with this request: send "
        "it in one request with the statements that need it%s",
        setting->name, setting->on ? "ON" : "OFF", more);
}

/* As in SQLite, the keys do not change inside a transaction. With the flag ON alone, a DROP TABLE of command
 * version 6 would always cascade. */
static void change_foreign_keys(struct stream_run *run, bool on)
{
    uint16_t *flags = &run->stream.settings.flags;

    if (run->stream.phase == STREAM_AUTOCOMMIT) {
        *flags &= (uint16_t)~STREAM_FOREIGN_KEYS_UNASKED;
        *flags |= on ? STREAM_FOREIGN_KEYS_UNASKED : STREAM_FOREIGN_KEYS_OFF;
    }
}

static void change_setting(struct stream_run *run, const struct step_setting *setting)
{
    uint16_t *flags = &run->stream.settings.flags;

    if (setting->flag == 0) {
        change_begins(run, setting->begins);
        return;
    }
    if (setting->on && setting->flag == STREAM_CASE_SENSITIVE_LIKE && !like_is_replaced()) {
        stream_run_fail(run, SQLITE_ERROR, "PRAGMA %s is not supported with SQLite %s: use GLOB",
                        setting->name, sqlite3_libversion());
        return;
    }
    if (would_have_no_effect(run, setting)) {
        refuse_without_effect(run, setting);
        return;
    }
    if (setting->flag == STREAM_FOREIGN_KEYS_ON) {
        change_foreign_keys(run, setting->on);
    } else {
        *flags = (uint16_t)(setting->on ? *flags | setting->flag : *flags & ~setting->flag);
    }
    stream_run_succeed(run);
}

/* Runs a step of a failed transaction. ROLLBACK ends the transaction. So does COMMIT, which fails, and so
 * does a RELEASE whose commit has failed, or whose SAVEPOINT failed to open the transaction. */
static void run_in_failed_transaction(struct stream_run *run, const struct step *step)
{
    const char *why = stream_failure_text(run->stream.failure);
    int code = stream_failure_code(run->stream.failure);
    bool describes = (step->options & STEP_DESCRIBES) != 0;

    if (!describes && (step->kind == STEP_ROLLBACK || names_opening(&run->stream, step, STEP_RELEASE) ||
                       step->kind == STEP_COMMIT || run->next_commits)) {
        stream_run_end_transaction(run);
    }
    if (!describes && (step->kind == STEP_ROLLBACK || names_opening(&run->stream, step, STEP_ROLLBACK_TO))) {
        stream_run_succeed(run);
    } else {
        stream_run_fail(run, code, "%s", why);
    }
}

/* True if STEP would open a transaction just before the stream ends. A client that opens a stream for each
 * statement would then commit its writes one by one. BEGIN READONLY promises nothing about writes, and the
 * Python package sends it with a close to end an interrupted transaction. */
static bool opens_without_effect(const struct stream_run *run, const struct step *step)
{
    return is_lone(run) && (step->kind == STEP_BEGIN || step->kind == STEP_SAVEPOINT);
}

/* Refuses a transaction control statement that is invalid in the stream's phase, with SQLite's message.
 * Returns false if the step is valid. */
static bool refuse_control(struct stream_run *run, const struct step *step)
{
    bool open = run->stream.phase == STREAM_OPEN;

    if (open && (step->kind == STEP_BEGIN || step->kind == STEP_BEGIN_READONLY)) {
        stream_run_fail(run, SQLITE_ERROR, "cannot start a transaction within a transaction");
    } else if (!open && (step->kind == STEP_COMMIT || step->kind == STEP_ROLLBACK)) {
        stream_run_fail(run, SQLITE_ERROR, "cannot %s - no transaction is active",
                        step->kind == STEP_COMMIT ? "commit" : "rollback");
    } else if (!open && (step->kind == STEP_RELEASE || step->kind == STEP_ROLLBACK_TO)) {
        stream_run_lack_savepoint(run, step);
    } else {
        return false;
    }
    return true;
}

void stream_run_lack_savepoint(struct stream_run *run, const struct step *step)
{
    struct cursor name = step_savepoint_of(step->statement.sql).name;

    stream_run_fail(run, SQLITE_ERROR, "no such savepoint: %.*s", (int)cursor_left(&name),
                    (const char *)name.p);
}

/* Reports the syntax error here, because SQLite would refuse the transaction control statement before it
 * reaches the error. */
static void refuse_syntax(struct stream_run *run, struct cursor near)
{
    if (cursor_left(&near) == 0) {
        stream_run_fail(run, SQLITE_ERROR, "incomplete input");
    } else {
        stream_run_fail(run, SQLITE_ERROR, "near \"%.*s\": syntax error", (int)cursor_left(&near),
                        (const char *)near.p);
    }
}

/* SQLite describes the first statement of a text. MikroORM joins two PRAGMAs between the rebuilds of two
 * tables, and a refusal would stop its migration half-way. */
static bool describes_setting(const struct step *step)
{
    struct step_setting setting;

    return (step->options & STEP_DESCRIBES) != 0 && step_setting_of(step->statement.sql, &setting) &&
           setting.sets;
}

/* Runs STEP if it needs no database, and returns false otherwise. */
static bool run_without_database(struct stream_run *run, const struct step *step)
{
    bool autocommit = run->stream.phase == STREAM_AUTOCOMMIT;
    struct step_setting setting;
    struct cursor near;

    if (!condition_holds_for(step->condition, run->ends.data, run->number, autocommit)) {
        end_step(run, (struct outcome){.end = OUTCOME_SKIPPED});
    } else if (stream_run_begins_again(&run->stream, step)) {
        stream_run_end_transaction(run);
        return false;
    } else if (run->stream.phase == STREAM_FAILED) {
        run_in_failed_transaction(run, step);
    } else if (step->kind == STEP_OTHER && step_is_wrong_control(step->statement.sql, &near)) {
        refuse_syntax(run, near);
    } else if (step->kind == STEP_SEVERAL && !describes_setting(step)) {
        stream_run_fail(run, SQLITE_MISUSE,
                        "the SQL has more than one statement: send one at a time, or all as a script");
    } else if ((step->options & STEP_DESCRIBES) != 0 && step->kind >= STEP_CALL) {
        describe(run, step);
    } else if (step->kind == STEP_SETTING && step_setting_of(step->statement.sql, &setting)) {
        if (needs_log(run, step, &setting)) {
            if ((step->options & STEP_MAY_BE_LOST) != 0) {
                change_foreign_keys(run, setting.on);
            }
            run->has_lone_off = true; /* for an ON in the same request */
            return false;
        }
        (setting.sets ? change_setting : read_setting)(run, &setting);
    } else if (step->kind == STEP_SETTING || step->kind == STEP_NOTHING) {
        stream_run_succeed(run);
    } else if (opens_without_effect(run, step)) {
        stream_run_fail(run, SQLITE_ERROR,
                        "%s would have no effect, because its connection ends with this request: use "
                        "transaction() or batch()",
                        step->kind == STEP_BEGIN ? "BEGIN" : "SAVEPOINT");
    } else {
        return refuse_control(run, step);
    }
    return true;
}

bool stream_run_next(struct stream_run *run, struct step *ret_step)
{
    for (struct cursor left = run->left; stream_run_check(run, NULL) == 0 && steps_next(&left, ret_step);) {
        if (!run_without_database(run, ret_step)) {
            return true;
        }
    }
    return false;
}
