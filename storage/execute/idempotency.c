#include "storage/execute/idempotency.h"

#include <assert.h>
#include <string.h>

#include "storage/command/result.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/sql_text.h"

enum { ROW_BYTES = 96 /* without the answer */, DROPPED_AT_ONCE = 256 };

static const char create_sql[] =
    "CREATE TABLE quorate_answers (number INTEGER PRIMARY KEY, key BLOB NOT NULL UNIQUE,"
    " request BLOB NOT NULL, made INTEGER NOT NULL, clock INTEGER NOT NULL, log_index INTEGER NOT NULL,"
    " total INTEGER NOT NULL, answer BLOB)";

enum { FIND, FIRST, LAST, DROP, KEEP, STATEMENTS };
static const char *const sql[STATEMENTS] = {
    [FIND] = "SELECT request, made, clock, log_index, answer FROM quorate_answers WHERE key = ?1",
    [FIRST] = "SELECT number, total, made, clock FROM quorate_answers ORDER BY number LIMIT 1",
    [LAST] = "SELECT number, total, made, clock FROM quorate_answers ORDER BY number DESC LIMIT 1",
    [DROP] = "DELETE FROM quorate_answers WHERE number = ?1",
    [KEEP] = ("REPLACE INTO quorate_answers (number, key, request, made, log_index, total, clock, answer)"
              " VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)"),
};

bool idempotency_can_keep(const struct command *command)
{
    struct cursor next = command->statement;

    for (uint32_t i = 0; i < command->statements; i++) {
        struct cursor text = command_statement(&next).sql;
        struct sql_text script = sql_text_in(text), statement;

        for (bool may_explain = text_holds(text, "explain");
             may_explain && sql_text_next(&script, &statement);) {
            if (sql_text_is(statement, VERB_EXPLAIN)) {
                return false;
            }
        }
    }
    return true;
}

void idempotency_close(struct idempotency *i)
{
    for (unsigned k = 0; k < STATEMENTS; k++) {
        sqlite3_finalize(i->statement[k]);
    }
    memset(i, 0, sizeof *i);
}

static int idempotency_failed(struct idempotency *i, int rc, struct error *e)
{
    return sql_error(i->w->db, rc, "idempotency keys", e);
}

/* Not cached: the first key creates the table, and a trial of that write is rolled back. */
static int find_table(struct idempotency *i, bool *ret_exists, struct error *e)
{
    int rc = sqlite3_table_column_metadata(i->w->db, "main", "quorate_answers", NULL, NULL, NULL, NULL, NULL,
                                           NULL);

    *ret_exists = rc == SQLITE_OK;
    return rc == SQLITE_OK || rc == SQLITE_ERROR ? 0 : idempotency_failed(i, rc, e);
}

static int idempotency_prepare(struct idempotency *i, struct error *e)
{
    for (unsigned k = 0; k < STATEMENTS; k++) {
        TRY(statement_keep(i->w->db, sql[k], &i->statement[k], e));
    }
    return 0;
}

/* The first or the last row. */
struct end {
    sqlite3_int64 number, total, made, clock;
    bool found;
};

static int read_end(sqlite3_stmt *statement, struct end *ret_end, struct error *e)
{
    int rv = 0;

    *ret_end = (struct end){.found = statement_next(statement, "idempotency keys", &rv, e)};
    if (ret_end->found) {
        ret_end->number = sqlite3_column_int64(statement, 0);
        ret_end->total = sqlite3_column_int64(statement, 1);
        ret_end->made = sqlite3_column_int64(statement, 2);
        ret_end->clock = sqlite3_column_int64(statement, 3);
    }
    statement_end(statement);
    return rv;
}

static bool is_tick(const struct idempotency *i, const struct command_key *key)
{
    static const uint8_t zeros[COMMAND_HASH_BYTES];

    return sql_can(i->w, ABILITY_KEY_AGE) && memcmp(key->name, zeros, sizeof zeros) == 0;
}

/* Returns the CLOCK of a new row that follows the row LAST. */
static sqlite3_int64 clock_of(const struct idempotency *i, const struct end *last)
{
    sqlite3_int64 step = (sqlite3_int64)i->w->time_ms - last->made;

    if (sql_can(i->w, ABILITY_KEY_AGE)) {
        return last->clock + (step > IDEMPOTENCY_STEP_MS || step < -IDEMPOTENCY_STEP_MS ? 0 : step);
    }
    if (step > IDEMPOTENCY_STEP_MS) {
        step = IDEMPOTENCY_STEP_MS;
    }
    return last->clock + (step > 0 ? step : 0);
}

static bool is_expired(const struct idempotency *i, const struct end *last, sqlite3_int64 made,
                       sqlite3_int64 clock)
{
    sqlite3_int64 age = (sqlite3_int64)i->w->time_ms - made;

    if (sql_can(i->w, ABILITY_KEY_AGE)) { /* a step may have counted for more than it took */
        return clock_of(i, last) - clock >= IDEMPOTENCY_MS + IDEMPOTENCY_STEP_MS;
    }
    return clock_of(i, last) - clock > IDEMPOTENCY_MS || age > IDEMPOTENCY_LONGEST_MS ||
           age < -IDEMPOTENCY_LONGEST_MS;
}

/* Answers a request whose key is known. The first half of the hash covers the command, the second half its
 * rights. A request with another command is refused. */
static void answer_or_refuse(const struct idempotency *i, const struct command_key *key,
                             const struct end *last, struct buf *result, bool *ret_found, bool *ret_changed)
{
    sqlite3_stmt *row = i->statement[FIND];
    struct cursor request = statement_bytes(row, 0), answer = statement_bytes(row, 4);
    uint64_t index = (uint64_t)sqlite3_column_int64(row, 3);
    bool same = cursor_left(&request) == COMMAND_HASH_BYTES &&
                memcmp(request.p, key->request, COMMAND_HASH_BYTES / 2) == 0;

    if (is_tick(i, key) || is_expired(i, last, sqlite3_column_int64(row, 1), sqlite3_column_int64(row, 2))) {
        return;
    }
    *ret_found = true;
    *ret_changed = same && memcmp(request.p, key->request, COMMAND_HASH_BYTES) != 0;
    if (!same) {
        result_put_replay(result, REPLAY_OTHER, index);
    } else if (cursor_left(&answer) == 0) {
        result_put_replay(result, REPLAY_NO_ANSWER, index);
    } else {
        result_put_replay(result, REPLAY_ANSWER, index);
        buf_put_bytes(result, answer.p, cursor_left(&answer));
    }
}

int idempotency_find(struct idempotency *i, const struct command_key *key, struct buf *result,
                     bool *ret_found, bool *ret_changed, struct error *e)
{
    const struct cursor name = cursor_of(key->name, COMMAND_HASH_BYTES);
    struct end last;
    bool has_table;

    *ret_found = *ret_changed = false;
    TRY(find_table(i, &has_table, e));
    if (!has_table) {
        return 0;
    }
    TRY(idempotency_prepare(i, e));
    sqlite3_stmt *find = i->statement[FIND];
    int bound = statement_bind_blob(find, 1, &name);
    int rv = bound == SQLITE_OK ? 0 : idempotency_failed(i, bound, e);
    if (statement_next(find, "idempotency keys", &rv, e) &&
        (rv = read_end(i->statement[LAST], &last, e)) == 0) {
        answer_or_refuse(i, key, &last, result, ret_found, ret_changed);
    }
    statement_end(find);
    return rv;
}

/* ---- storing a result ---- */

/* The numbers of successful statements, failed statements and returned rows in a result. */
struct outcome {
    unsigned done, failed, rows;
};

/* Counts the items at C, which is in RESULT. Sets their elapsed times to 0 in ANSWER, unless that is empty,
 * because those differ between nodes. */
static void count_and_clear_times(const struct buf *result, struct buf *answer, struct cursor c,
                                  struct outcome *o)
{
    const uint8_t *at = c.p;
    struct result_sql item;

    while (result_next_item(&c, &item)) {
        if (answer->len > 0) {
            put_le64(answer->data + (at - result->data) + 1, 0);
        }
        o->failed += item.item == RESULT_STATEMENT_ERROR;
        o->done += item.item != RESULT_STATEMENT_ERROR && item.item != RESULT_STATUS;
        o->rows += result_skip_rows(&c, &item);
        at = c.p;
    }
}

/* True if the answer must be kept: the command has had an effect that must not be repeated, or it is a failed
 * statement of a stream. The second case matters because otherwise:
 * 1. A statement of a stream is sent twice, and the first attempt is delayed.
 * 2. The retry fails. The client sees the failure, and continues.
 * 3. The first attempt reaches the log and succeeds: a write that was reported as failed takes effect. */
static bool is_final(const struct command *command, const struct buf *result, struct buf *answer)
{
    struct cursor c = cursor_of(result->data, result->len);
    struct outcome o = {0};
    enum result_kind kind;
    struct error why, ignored;

    if (result_decode(&c, &kind, &why, &ignored) != 0 || kind == RESULT_ERROR) {
        return false;
    }
    if (kind != RESULT_SQL) {
        return cursor_u8(&c) != 0; /* the condition of a key held */
    }
    count_and_clear_times(result, answer, c, &o);
    if ((command->flags & COMMAND_STREAM) != 0 && answer->len > 0) {
        return true; /* a row without its answer would be replayed as a success */
    }
    bool undone = o.failed > 0 && (command->flags & COMMAND_TRANSACTION) != 0;
    return o.done > 0 && !undone && (o.rows > 0 || !command->key.only_rows);
}

/* Deletes the oldest rows while they have expired or exceed the limits, at most DROPPED_AT_ONCE. */
static int delete_old_rows(struct idempotency *i, const struct end *last, struct error *e)
{
    for (unsigned k = 0; k < DROPPED_AT_ONCE; k++) {
        struct end first;

        TRY(read_end(i->statement[FIRST], &first, e));
        bool fits = last->number - first.number < IDEMPOTENCY_ROWS_MAX &&
                    last->total - first.total < IDEMPOTENCY_BYTES_MAX;
        if (!first.found || (fits && !is_expired(i, last, first.made, first.clock))) {
            return 0;
        }
        TRY(statement_write(i->statement[DROP], "idempotency keys", e, "i", (int64_t)first.number));
    }
    return 0;
}

/* Advances *CLOCK to at least one step after the previous tick, whose key is NAME. */
static int count_tick(struct idempotency *i, const struct cursor *name, int64_t *clock, struct error *e)
{
    sqlite3_stmt *find = i->statement[FIND];
    int bound = statement_bind_blob(find, 1, name),
        rv = bound == SQLITE_OK ? 0 : idempotency_failed(i, bound, e);

    if (statement_next(find, "idempotency keys", &rv, e)) {
        int64_t least = (int64_t)sqlite3_column_int64(find, 2) + IDEMPOTENCY_STEP_MS;

        *clock = *clock > least ? *clock : least;
    }
    statement_end(find);
    return rv;
}

static int write_row(struct idempotency *i, const struct command_key *key, const struct buf *answer,
                     struct error *e)
{
    const struct cursor name = cursor_of(key->name, COMMAND_HASH_BYTES),
                        request = cursor_of(key->request, COMMAND_HASH_BYTES),
                        bytes = cursor_of(answer->data, answer->len);
    bool kept = answer->len > 0;
    struct end last;

    TRY(read_end(i->statement[LAST], &last, e));
    TRY(delete_old_rows(i, &last, e));
    int64_t clock = (int64_t)clock_of(i, &last);
    if (is_tick(i, key)) {
        TRY(count_tick(i, &name, &clock, e));
    }
    int64_t total = (int64_t)last.total + ROW_BYTES + (kept ? (int64_t)answer->len : 0);
    return statement_write(i->statement[KEEP], "idempotency keys", e, kept ? "ibbiiiib" : "ibbiiii",
                           (int64_t)last.number + 1, &name, &request, (int64_t)i->w->time_ms,
                           (int64_t)i->w->index, total, clock, &bytes);
}

/* Writes the row of KEY. The first key creates the table. */
static int keep_answer(struct idempotency *i, const struct command_key *key, const struct buf *answer,
                       struct error *e)
{
    bool has_table = false;

    TRY(find_table(i, &has_table, e));
    if (!has_table) {
        TRY(statement_once(i->w->db, create_sql, e));
    }
    TRY(idempotency_prepare(i, e));
    TRY(write_row(i, key, answer, e));
    return !has_table ? digest_follow(i->w->digest, e) : 0;
}

int idempotency_keep(struct idempotency *i, const struct command *command, const struct buf *result,
                     struct error *e)
{
    struct buf answer = {.max = SIZE_MAX}; /* stays empty if the result is too long to be stored */

    assert((command->flags & COMMAND_KEYED) != 0);
    assert(!transaction_lost(i->w->transaction));
    buf_put_bytes(&answer, result->data, result->len <= IDEMPOTENCY_ANSWER_MAX ? result->len : 0);
    int rv = buf_check(&answer, "the answer", e);
    if (rv == 0 && is_final(command, result, &answer)) {
        rv = keep_answer(i, &command->key, &answer, e);
    }
    buf_close(&answer);
    return rv;
}
