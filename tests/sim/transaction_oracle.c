#include "tests/sim/transaction_oracle.h"

#include <inttypes.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"

struct oracle {
    const struct transaction_list *all;
    sqlite3 *db;
    int64_t position;     /* of the next transaction */
    uint64_t index;       /* of the entry of the transaction before that position */
    int64_t seen;         /* the first value that the running statement gave its client */
    uint64_t *last_entry; /* of each concurrent transaction, by its number: the earlier ones were refused */
    const struct transaction **order; /* the concurrent transactions that have committed */
    size_t orders;
    bool looks_ahead; /* for LAST_ENTRY */
    bool lost_track;  /* the log has a transaction that came late: its replies are not known */
};

static void return_seen(sqlite3_context *context, UNUSED int count, UNUSED sqlite3_value **arguments)
{
    const struct oracle *o = sqlite3_user_data(context);

    sqlite3_result_int64(context, o->seen);
}

static int take_rows(sqlite3_stmt *stmt, struct reply *r)
{
    unsigned at = 0;
    int rc;

    while ((rc = sqlite3_step(stmt)) == SQLITE_ROW) {
        for (int i = 0; i < sqlite3_column_count(stmt); i++) {
            int type = sqlite3_column_type(stmt, i);
            struct value value = {.type = VALUE_NULL};

            if (type == SQLITE_INTEGER) {
                value = (struct value){.type = VALUE_INTEGER, .integer = sqlite3_column_int64(stmt, i)};
            } else if (type == SQLITE_TEXT) {
                const char *text = (const char *)sqlite3_column_text(stmt, i);
                value = (struct value){.type = VALUE_TEXT, .bytes = cursor_of(text, strlen(text))};
            }
            reply_add(r, at++, &value);
        }
    }
    return rc;
}

static const char *plain_sql(const char *sql)
{
    return strcmp(sql, "BEGIN READONLY") == 0 || strcmp(sql, "BEGIN CONCURRENT") == 0 ? "BEGIN" : sql;
}

static struct reply run(struct oracle *o, const struct statement *s)
{
    bool readonly = strcmp(s->sql, "BEGIN READONLY") == 0;
    struct reply r = {.end = OUTCOME_DONE};
    int64_t rowid_before = sqlite3_last_insert_rowid(o->db);
    sqlite3_stmt *stmt;

    o->seen = s->reply.first;
    if (readonly) {
        sqlite3_exec(o->db, "PRAGMA query_only = ON", NULL, NULL, NULL);
    }
    int rc = sqlite3_prepare_v2(o->db, plain_sql(s->sql), -1, &stmt, NULL);
    if (rc == SQLITE_OK) {
        for (unsigned p = 0; p < TRANSACTION_PARAMETERS; p++) {
            int at = sqlite3_bind_parameter_index(stmt, transaction_parameters[p]);
            sqlite3_bind_int64(stmt, at, s->argument[p]); /* does nothing at 0 */
        }
        rc = take_rows(stmt, &r);
        sqlite3_finalize(stmt);
    }
    r.last_rowid = sqlite3_last_insert_rowid(o->db);
    r.rows_affected = (uint64_t)sqlite3_changes(o->db);
    if (rc != SQLITE_DONE) {
        r = (struct reply){.end = OUTCOME_FAILED, .code = (uint32_t)rc};
        sqlite3_set_last_insert_rowid(o->db, rowid_before); /* SQLite keeps that of a row that it took back */
    }
    r.autocommit = sqlite3_get_autocommit(o->db);
    return r;
}

/* NULL: there is none. */
static const char *difference(const struct statement *s, const struct reply *expected)
{
    const struct reply *r = &s->reply;
    bool changes = strncmp(s->sql, "INSERT", 6) == 0 || strncmp(s->sql, "UPDATE", 6) == 0;

    return r->end != expected->end || r->code != expected->code     ? "result code"
           : r->rows != expected->rows                              ? "rows"
           : r->last_rowid != expected->last_rowid                  ? "last_insert_rowid()"
           : changes && r->rows_affected != expected->rows_affected ? "number of changed rows"
           : r->autocommit != expected->autocommit                  ? "autocommit"
                                                                    : NULL;
}

static int play(struct oracle *o, const struct transaction *t, struct error *e)
{
    if (t->kind != TRANSACTION_CONCURRENT && t->known_at < o->index) {
        return error_set(e, Q_CORRUPT,
                         "transaction %" PRIu64 " has shown entry %" PRIu64 " before that was committed",
                         t->number, o->index);
    }
    sqlite3_set_last_insert_rowid(o->db, t->last_rowid);
    for (unsigned i = 0; i < t->cut && t->statement[i].reply.end != OUTCOME_SKIPPED; i++) {
        const struct statement *s = &t->statement[i];
        struct reply expected = run(o, s);

        /* A batch reports its transaction as open until its ROLLBACK, also after OR ROLLBACK. */
        if (t->kind == TRANSACTION_BATCH && expected.end == OUTCOME_FAILED && expected.autocommit &&
            !s->reply.autocommit) {
            expected.autocommit = sqlite3_exec(o->db, "BEGIN", NULL, NULL, NULL) != SQLITE_OK;
        }
        const char *what = difference(s, &expected);
        if (what != NULL) {
            return error_set(e, Q_CORRUPT,
                             "statement %u of transaction %" PRIu64 " at position %" PRId64
                             " differs from SQLite in its %s (code %u, first value %" PRId64
                             "; expected %u, %" PRId64 "): %.60s",
                             i, t->number, o->position, what, s->reply.code, s->reply.first, expected.code,
                             expected.first, s->sql);
        }
    }
    sqlite3_exec(o->db, "PRAGMA query_only = OFF; ROLLBACK", NULL, NULL, NULL); /* if one is open */
    return 0;
}

static int play_uncommitted(struct oracle *o, struct error *e)
{
    int rc = 0;

    for (size_t i = 0; i < o->all->count && rc == 0; i++) {
        const struct transaction *t = o->all->at[i];

        if (transaction_position(t) == o->position && !transaction_is_committed(t)) {
            rc = play(o, t, e);
        }
    }
    return rc;
}

/* The log also has transactions that were refused, and repeats. */
static int play_command(struct oracle *o, struct cursor bytes, uint64_t index, struct error *e)
{
    struct command command;

    if (command_decode(bytes.p, cursor_left(&bytes), &command, e) != 0 || !command_is_sql(command.op)) {
        return 0;
    }
    for (uint32_t i = 0; i < command.statements; i++) {
        uint64_t number = transaction_number_in(command_statement(&command.statement));
        const struct transaction *t = number != 0 ? o->all->at[number - 1] : NULL;

        if (o->looks_ahead) {
            o->last_entry[number] = index;
            continue;
        }
        o->lost_track = o->lost_track || (t != NULL && t->may_come_late && !transaction_is_committed(t));
        if (t != NULL && t->kind == TRANSACTION_CONCURRENT) {
            if (!o->lost_track && transaction_is_committed(t) && o->last_entry[number] == index) {
                o->order[o->orders++] = t;
            }
            return 0;
        }
        if (t != NULL && !o->lost_track && transaction_is_committed(t) &&
            transaction_position(t) == o->position && index <= t->index) {
            int rc = play(o, t, e);

            o->position++;
            o->index = index;
            return rc != 0 ? rc : play_uncommitted(o, e);
        }
    }
    return 0;
}

/* A command in parts takes effect at the step that runs it. */
static int play_whole(struct oracle *o, const struct ledger *ledger, struct cursor bytes, uint64_t index,
                      struct error *e)
{
    struct buf whole = {.max = SIZE_MAX};
    struct command step;

    if (command_decode(bytes.p, cursor_left(&bytes), &step, NULL) == 0 && step.op == COMMAND_LOAD &&
        step.load.step == LOAD_RUN && ledger_assemble(ledger, index, &step.load, &whole)) {
        bytes = cursor_of(whole.data, whole.len);
    }
    int rc = play_command(o, bytes, index, e);
    buf_close(&whole);
    return rc;
}

static int play_log(struct oracle *o, const struct ledger *ledger, struct error *e)
{
    int rc = o->looks_ahead ? 0 : play_uncommitted(o, e);

    for (uint64_t index = 1; index <= ledger->commit && rc == 0; index++) {
        const struct ledger_entry *entry = ledger_committed(ledger, index);
        struct batch batch = {.commands = 0};

        if (entry != NULL && entry->has_content && entry->type == LOG_COMMANDS) {
            rc = batch_decode(entry->data, entry->len, &batch, e);
        }
        for (uint32_t i = 0; i < batch.commands && rc == 0; i++) {
            rc = play_whole(o, ledger, cursor_blob(&batch.command), index, e);
        }
    }
    return rc;
}

static int64_t order_id(const struct transaction *t)
{
    return t->statement[t->first].reply.first;
}

static int by_order_id(const void *a, const void *b)
{
    int64_t first = order_id(*(const struct transaction *const *)a),
            second = order_id(*(const struct transaction *const *)b);

    return (first > second) - (first < second);
}

/* Each concurrent transaction inserts one order, so they must be serial in the order of these ids, whatever
 * that of the log is. SQLite chooses each id. A row without an item stands for a gap before it. */
static int play_orders(struct oracle *o, struct error *e)
{
    qsort((void *)o->order, o->orders, sizeof(const struct transaction *), by_order_id);
    for (size_t i = 0; i < o->orders; i++) {
        char gap[80];

        snprintf(gap, sizeof gap, "INSERT OR IGNORE INTO shop_order (id) VALUES (%" PRId64 ")",
                 order_id(o->order[i]) - 1);
        sqlite3_exec(o->db, gap, NULL, NULL, NULL);
        TRY(play(o, o->order[i], e));
    }
    return 0;
}

static int check_positions(const struct oracle *o, struct error *e)
{
    int64_t committed = 0;

    for (size_t i = 0; i < o->all->count; i++) {
        const struct transaction *t = o->all->at[i];

        if (t->kind == TRANSACTION_CONCURRENT && transaction_is_committed(t) &&
            o->last_entry[t->number] == 0) {
            return error_set(e, Q_CORRUPT,
                             "LOST: transaction %" PRIu64 " was acknowledged, and is not in the log",
                             t->number);
        }
        committed += t->kind != TRANSACTION_CONCURRENT && transaction_is_committed(t);
        if (transaction_position(t) + transaction_is_committed(t) > o->position) {
            return error_set(e, Q_CORRUPT,
                             "transaction %" PRIu64 " has position %" PRId64
                             ", but the log has no acknowledged transaction at position %" PRId64,
                             t->number, transaction_position(t), o->position);
        }
    }
    if (committed != o->position - 1) {
        return error_set(e, Q_CORRUPT,
                         "LOST: %" PRId64 " transactions were acknowledged, %" PRId64 " are kept", committed,
                         o->position - 1);
    }
    return 0;
}

int transaction_oracle_check(const struct transaction_list *all, const struct ledger *ledger, struct error *e)
{
    struct oracle o = {.all = all,
                       .position = 1,
                       .last_entry = calloc(all->count + 1, sizeof(uint64_t)),
                       .order = (const struct transaction **)calloc(all->count + 1, sizeof(void *)),
                       .looks_ahead = true};

    if (o.last_entry == NULL || o.order == NULL || sqlite3_open(":memory:", &o.db) != SQLITE_OK ||
        sqlite3_create_function(o.db, "random", 0, SQLITE_UTF8, &o, return_seen, NULL, NULL) != SQLITE_OK ||
        sqlite3_create_function(o.db, "now_ms", 0, SQLITE_UTF8, &o, return_seen, NULL, NULL) != SQLITE_OK ||
        sqlite3_exec(o.db, transaction_setup, NULL, NULL, NULL) != SQLITE_OK) {
        abort();
    }
    sqlite3_extended_result_codes(o.db, 1);
    int rc = play_log(&o, ledger, e);
    o.looks_ahead = false;
    rc = rc == 0 ? play_log(&o, ledger, e) : rc;
    rc = rc == 0 ? play_orders(&o, e) : rc;
    rc = rc != 0 || o.lost_track ? rc : check_positions(&o, e);
    sqlite3_close(o.db);
    free(o.last_entry);
    free((void *)o.order);
    return rc;
}
