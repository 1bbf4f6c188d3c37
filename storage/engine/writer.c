#include "storage/engine/writer.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/object.h"
#include "base/shorten.h"
#include "storage/command/instruction_limit.h"
#include "storage/execute/member_table.h"
#include "storage/integrity/computed_indexes.h"
#include "storage/integrity/trigram_indexes.h"
#include "storage/older/added_defaults.h"
#include "storage/sqlite/foreign_keys.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/statement.h"
#include "storage/transfer/computed_rows.h"

enum {
    SHARED_BUDGET_MAX = 20,   /* largest estimate that shares a transaction: about 10 ms a command */
    SHARED_NS_MAX = 10000000, /* a shared transaction takes no further entry after this time */
    ALONE_FACTOR = 8,         /* of the time that a failed shared transaction has wasted */
};

/* ---- one entry ---- */

/* The result of an interrupted command is not that of the other nodes. */
static int check_interrupt(struct executor *x, UNUSED struct entry_run *entry, UNUSED uint32_t position,
                           struct error *e)
{
    return atomic_load(&x->conn.shared->interrupts) ? error_set(e, Q_CLOSED, "it was interrupted") : 0;
}

static int run_command(struct executor *x, UNUSED struct entry_run *entry, const struct cursor *command,
                       struct error *e)
{
    return write_connection_run(&x->conn, command, e);
}

static const struct entry_hooks hooks = {.next = check_interrupt, .run = run_command};

static int apply_entry(struct executor *x, struct entry_run *entry, struct error *e)
{
    int rv;

    do {
        store_note_entry(x->conn.sql.config, entry->state.index);
        rv = executor_attempt(x, entry, e);
        if (rv == 0 && entry->is_complete) {
            rv = transaction_commit(&x->conn.transaction, e);
        } else if (rv != 0 && entry->position != SPECULATIVE_NO_COMMAND) {
            error_wrap(e, "command %u", entry->position);
        }
        rv = executor_end_attempt(x, entry, rv, e);
    } while (rv == 0 && !entry->is_complete);
    executor_end_entry(x, entry, rv == 0);
    return rv;
}

static void note_applied(const struct executor *x, const struct entry_run *entry, struct store_entry *applied)
{
    applied->results = entry->results_at;
    applied->results_len = entry->results->len - entry->results_at;
    applied->after = entry->state;
    digest_value(x->conn.digest, applied->after.digest);
}

static int apply_alone(struct writer *w, struct store_entry *from, struct buf *results, struct error *e)
{
    struct executor *x = &w->executor;
    struct entry_run entry = {.hooks = &hooks, .results = results};
    uint64_t began_ns = store_now_ns(x->conn.sql.config);

    if (executor_read_entry(x, &x->conn.state, from, &entry, e) || apply_entry(x, &entry, e)) {
        return error_wrap(e, "entry %" PRIu64, from->index);
    }
    note_applied(x, &entry, from);
    uint64_t elapsed_ns = store_now_ns(x->conn.sql.config) - began_ns;
    w->alone_ns -= elapsed_ns < w->alone_ns ? elapsed_ns : w->alone_ns;
    return 0;
}

/* ---- entries that share a transaction ---- */

/* True if ENTRY may share a transaction with the previous entry: its commands are cheap, and only write keys
 * or rows. *RET_SQL is true if it contains SQL, which may read quorate_state. */
static bool can_share_transaction(const struct executor *x, const struct entry_run *entry, bool *ret_sql)
{
    struct cursor commands = entry->batch.command;

    *ret_sql = false;
    if (entry->batch.commands == 0 || entry->batch.is_long || !executor_has_plain_header(x, entry)) {
        return false;
    }
    for (uint32_t i = 0; i < entry->batch.commands; i++) {
        uint8_t op = command_op_of(cursor_blob(&commands));

        if (!command_is_sql(op) && op != COMMAND_KV_PUT && op != COMMAND_KV_DELETE) {
            return false;
        }
        *ret_sql = *ret_sql || command_is_sql(op);
    }
    /* A header with a limit says whether the entry is long. Of other entries, only the estimate tells. */
    return !*ret_sql || (entry->batch.budget > 0 && entry->batch.budget < BATCH_SAVES &&
                         (entry->batch.instructions_max > 0 || entry->batch.budget <= SHARED_BUDGET_MAX));
}

/* Runs ENTRY in the shared transaction, which the first entry begins. STATE is the position before ENTRY. */
static int run_shared_entry(struct executor *x, struct entry_run *entry, const struct store_position *state,
                            bool is_first, bool has_sql, struct error *e)
{
    if (is_first) {
        TRY(executor_begin(x, state->command_version, false, e));
    } else if (has_sql) {
        TRY(executor_save_state(x, state, e));
    }
    store_note_entry(x->conn.sql.config, entry->state.index);
    return executor_run_commands(x, entry, e);
}

/* True if the connection may keep defer_foreign_keys, or a count of deferred violations, until the
 * transaction ends. */
static bool may_have_left_deferral(const struct write_connection *c)
{
    return c->kept.suspended || (digest_status(c->digest)->may_defer_keys && !foreign_keys_can_reset_count());
}

/* A transaction of several entries. */
struct group {
    struct store_position state; /* after the entries that have run */
    uint64_t began_ns;
    unsigned begun; /* the number of entries, also one that has failed */
};

/* Begins a transaction, and runs the leading ENTRIES that can share it. Stops after an entry that may have
 * changed how the next one must be executed. Returns false after any failure. */
static bool run_together(struct executor *x, struct store_entry *entries, unsigned count, struct group *group,
                         struct buf *results, struct error *e)
{
    struct entry_run entry = {.hooks = &hooks, .results = results};
    int64_t schema = digest_status(x->conn.digest)->schema_version;
    bool sql = false, is_over = false;

    for (unsigned i = 0;
         i < count && !is_over && executor_read_entry(x, &group->state, &entries[i], &entry, e) == 0 &&
         can_share_transaction(x, &entry, &sql);
         i++) {
        group->begun++;
        if (run_shared_entry(x, &entry, &group->state, i == 0, sql, e) != 0 ||
            transaction_lost(&x->conn.transaction)) {
            return false;
        }
        group->state = entry.state;
        note_applied(x, &entry, &entries[i]);
        is_over = write_connection_needs_schema(&x->conn, group->state.command_version) ||
                  digest_status(x->conn.digest)->schema_version != schema ||
                  (sql && may_have_left_deferral(&x->conn)) ||
                  store_now_ns(x->conn.sql.config) - group->began_ns > SHARED_NS_MAX;
    }
    return true;
}

/* Applies several entries in one transaction; *RET_APPLIED is their number. After any failure it is 0, and
 * the caller applies each entry alone. Errors: only Q_IO, because a failed disk operation is not retried. */
static int apply_together(struct writer *w, struct store_entry *entries, unsigned count, struct buf *results,
                          unsigned *ret_applied, struct error *e)
{
    struct executor *x = &w->executor;
    struct group group = {.state = x->conn.state, .began_ns = store_now_ns(x->conn.sql.config)};
    size_t at = results->len;

    e->code = Q_OK;
    write_connection_begin_short_journal(&x->conn);
    bool has_run = run_together(x, entries, count, &group, results, e) && group.begun > 0;
    if (write_connection_end_short_journal(&x->conn)) {
        has_run = false;
        e->code = Q_OK;
    }
    if (has_run && executor_save_state(x, &group.state, e) == 0 &&
        transaction_commit(&x->conn.transaction, e) == 0) {
        executor_adopt_commit(x, &group.state);
        *ret_applied = group.begun;
        return 0;
    }
    struct error left = {.code = Q_OK};
    if (x->conn.transaction.depth > 0 && executor_abandon(x, &left) != 0) {
        *e = left;
    }
    if (group.begun > 0) {
        w->alone_until_index = x->conn.state.index + group.begun;
        w->alone_ns = ALONE_FACTOR * (store_now_ns(x->conn.sql.config) - group.began_ns);
    }
    results->len = at;
    *ret_applied = 0;
    return e->code == Q_IO ? Q_IO : 0;
}

int writer_apply_some(struct writer *w, struct store_entry *entries, unsigned count, struct buf *results,
                      unsigned *ret_applied, struct error *e)
{
    struct write_connection *c = &w->executor.conn;
    WITH_SQLITE(c->sqlite);
    WITH_LOCAL_TIME(&c->zone.local);
    bool shares = count > 1 && entries->index > w->alone_until_index && w->alone_ns == 0;

    assert(c->transaction.depth == 0);
    assert(c->sql.noted == NULL && !c->noted_ids.is_muted);
    *ret_applied = 0;
    if (shares && apply_together(w, entries, count, results, ret_applied, e)) {
        return error_wrap(e, "entries from %" PRIu64, entries->index);
    }
    if (*ret_applied == 0) {
        TRY(apply_alone(w, entries, results, e));
        *ret_applied = 1;
    }
    return 0;
}

/* ---- outside of entries ---- */

static int commit_edit(struct executor *x, enum store_edit edit, struct error *e)
{
    static const char *const sql[] = {
        [EDIT_LEAVE_CLUSTER] = "DROP TABLE IF EXISTS " MEMBER_TABLE ";" STATE_END_HISTORY_SQL,
        [EDIT_FORGET_KEYS] = STATE_FORGET_KEYS_SQL,
        [EDIT_FORGET_INSTRUCTIONS] = STATE_FORGET_INSTRUCTIONS_SQL,
    };
    struct write_connection *c = &x->conn;

    TRY(transaction_begin(&c->transaction, e));
    if (edit != EDIT_RECOUNT) {
        TRY(statement_once(c->db, sql[edit], e));
        TRY(digest_follow(c->digest, e));
    } else {
        TRY(digest_recount(c->digest, NULL, 0, &c->recounted, e));
    }
    TRY(buf_check(&c->recounted, "the names of tables", e));
    TRY(executor_save_state(x, &c->state, e));
    return transaction_commit(&c->transaction, e);
}

int writer_edit(struct writer *w, enum store_edit edit, struct error *e)
{
    struct executor *x = &w->executor;
    WITH_SQLITE(x->conn.sqlite);
    struct store_position after = x->conn.state;

    assert(x->conn.transaction.depth == 0);
    buf_clear(&x->conn.recounted);
    x->state_sum.known = false;
    int rv = commit_edit(x, edit, e);
    if (rv != 0) {
        executor_abandon(x, NULL);
        return rv;
    }
    switch (edit) {
    case EDIT_RECOUNT: break;
    case EDIT_LEAVE_CLUSTER: after.history = (struct history_id){.began = true}; break;
    case EDIT_FORGET_KEYS: after.keys = KEYS_AS_OPTION; break;
    case EDIT_FORGET_INSTRUCTIONS: after.instructions = INSTRUCTIONS_AS_OPTION; break;
    }
    x->conn.has_recounted = edit == EDIT_RECOUNT;
    executor_adopt_commit(x, &after);
    return 0;
}

/* ---- opening, and taking over from another SQLite ---- */

/* Frees W after the error E. */
static int give_up(struct writer *w, const struct error *e)
{
    write_connection_keep_wal(&w->executor.conn);
    writer_free(w);
    return (int)e->code;
}

int writer_new(const struct store_config *config, const struct connection_place *place,
               struct store_shared *shared, enum state_other_sqlite other, struct writer **ret_writer,
               struct error *e)
{
    struct writer *w = calloc(1, sizeof *w);
    int64_t pages;

    if (w == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    /* The index of the WAL knows the size only after a commit. */
    if (executor_open(&w->executor, config, place, shared, CONNECTION_WRITE, other, e) ||
        statement_ask(w->executor.conn.db, "PRAGMA page_count", NULL, &pages, e)) {
        return give_up(w, e);
    }
    atomic_store(&shared->database_bytes, (uint64_t)pages * PAGE_BYTES);
    *ret_writer = w;
    return 0;
}

void writer_free(struct writer *w)
{
    if (w != NULL) {
        executor_close(&w->executor);
        free(w);
    }
}

/* Only a scan shows whether a table has rows that are older than such a column. */
static int check_defaults(struct write_connection *c, struct error *e)
{
    struct buf columns = {.max = SIZE_MAX};
    int rv = added_defaults_find(c->db, NULL, &columns, e);

    if (rv == 0 && columns.len > 0 && (rv = digest_verify(c->digest, c->db, e)) == Q_CORRUPT &&
        e->reason != REASON_BAD_PAGE) {
        struct buf guilty = {.max = SIZE_MAX};
        struct error ignored;

        if (added_defaults_find(c->db, e->text, &guilty, &ignored) == 0 && guilty.len > 0) {
            buf_clear(&columns);
            buf_put_bytes(&columns, guilty.data, guilty.len);
        }
        buf_close(&guilty);
        rv = error_set(e, Q_SQL,
                       "SQLite %s would read another default in old rows of %s: store it in them, with "
                       "UPDATE table SET column = column",
                       sqlite3_libversion(), SHORTENED_N(columns.data, columns.len, 200));
    }
    buf_close(&columns);
    return rv;
}

static int renew_rows(struct write_connection *c, enum sqlite_takeover takeover, struct buf *renewed,
                      struct error *e)
{
    int rv = computed_rows_renew(c->db, renewed, e);

    if (rv == 0 && takeover == TAKEOVER_RECOMPUTING) {
        return computed_rows_check(c->db, e); /* also the foreign keys of virtual columns */
    }
    if (rv == Q_SQL && takeover == TAKEOVER_BLIND) {
        error_append(
            e, ": name a folder with the earlier libsqlite3.so.0 in LD_LIBRARY_PATH (docs/run/upgrade.md)");
    }
    return rv;
}

static void say_renewed(const struct write_connection *c, const struct buf *tables)
{
    const struct store_config *config = c->sql.config;
    char line[ERROR_TEXT_MAX];

    if (tables->len > 0 && config->say != NULL) {
        shorten_printf(line, sizeof line,
                       "sqlite_changed version=%s index=%" PRIu64
                       " detail=\"stored generated columns got other values in %.*s\"",
                       sqlite3_libversion(), c->state.index + 1, (int)tables->len,
                       (const char *)tables->data);
        config->say(config->say_ctx, line);
    }
}

static int commit_takeover(struct executor *x, enum sqlite_takeover takeover, struct buf *renewed,
                           struct error *e)
{
    static const uint8_t seed[BATCH_SEED_BYTES];
    struct write_connection *c = &x->conn;

    TRY(write_connection_prepare(c, c->state.command_version, false, e));
    TRY(transaction_begin(&c->transaction, e));
    TRY(state_save_sqlite(c->db, c->state.command_version, e));
    determinism_begin(c->determinism, c->state.time_ms, seed, 0);
    if (takeover == TAKEOVER_EXACT) {
        TRY(check_defaults(c, e));
        TRY(trigram_indexes_check(c->db, e)); /* a rebuild would change the digest of the last entry */
        TRY(computed_indexes_rebuild(c->db, e));
        TRY(computed_rows_check(c->db, e));
        TRY(state_sum_renew(c->db, e));
    } else {
        TRY(computed_indexes_rebuild_all(c->db, e));
        TRY(renew_rows(c, takeover, renewed, e));
        TRY(trigram_indexes_rebuild(c->db, e));
        TRY(digest_settle(c->digest, e));
        TRY(digest_recount(c->digest, NULL, 0, &c->recounted, e));
        TRY(executor_save_state(x, &c->state, e));
    }
    return transaction_commit(&c->transaction, e);
}

int writer_take_over(const struct store_config *config, const struct connection_place *place,
                     struct store_shared *shared, enum sqlite_takeover takeover, struct writer **ret_writer,
                     struct error *e)
{
    struct buf renewed = {.max = SIZE_MAX};
    struct writer *w = NULL;

    if (takeover == TAKEOVER_NONE) {
        return writer_new(config, place, shared, STATE_REFUSES, ret_writer, e);
    }
    TRY(writer_new(config, place, shared, STATE_IGNORES, &w, e));
    assert(w != NULL);
    struct executor *x = &w->executor;
    int rv = commit_takeover(x, takeover, &renewed, e);
    if (rv == 0) {
        say_renewed(&x->conn, &renewed);
        executor_adopt_commit(x, &x->conn.state);
        *ret_writer = w;
    } else if (x->conn.transaction.depth > 0) {
        executor_abandon(x, NULL);
    }
    buf_close(&renewed);
    return rv == 0 ? 0 : give_up(w, e);
}
