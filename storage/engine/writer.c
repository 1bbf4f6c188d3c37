#include "storage/engine/writer.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/object.h"
#include "base/shorten.h"
#include "base/thread_memory.h"
#include "storage/command/instruction_limit.h"
#include "storage/command/parts.h"
#include "storage/command/result.h"
#include "storage/command/stream.h"
#include "storage/engine/write_watch.h"
#include "storage/engine/writer_ids.h"
#include "storage/execute/audit.h"
#include "storage/execute/idempotency.h"
#include "storage/execute/member_table.h"
#include "storage/execute/plain_change.h"
#include "storage/execute/shadow_guard.h"
#include "storage/execute/sql_inspect.h"
#include "storage/execute/stream_settings.h"
#include "storage/functions/functions.h"
#include "storage/integrity/computed_indexes.h"
#include "storage/integrity/state_sum.h"
#include "storage/integrity/trigram_indexes.h"
#include "storage/older/added_defaults.h"
#include "storage/sqlite/foreign_keys.h"
#include "storage/sqlite/journal_vfs.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/wal_chain.h"
#include "storage/sqlite/wal_index.h"
#include "storage/stores/due_times.h"
#include "storage/stores/kv.h"
#include "storage/transfer/computed_rows.h"
#include "storage/transfer/load.h"
#include "storage/transfer/script_parts.h"

enum { WRITER_MAGIC = 0x51575254 };

struct writer {
    OBJECT_MAGIC;
    struct store_shared *shared;
    enum which_sqlite sqlite;
    enum writer_role role;
    bool saving_room;
    bool is_long;       /* true while the only command of a long entry runs, or a trial */
    bool takes_back;    /* true while a write runs that is rolled back in any case */
    bool is_before_log; /* true while a write runs at the head, or in a trial */
    bool is_spoiled;
    bool lacks_zone; /* true if such a write must not use local time (ZONE_MISSING) */
    struct determinism *determinism;
    struct journal_vfs *journal;   /* below the VFS of DETERMINISM */
    struct authorizer *authorizer; /* owned by DETERMINISM */
    sqlite3 *db;
    struct digest *digest;
    struct transaction transaction;
    struct changes changes;
    struct budget budget;
    uint64_t instructions_max; /* limit of a command whose entry carries none */
    struct sql sql;
    struct procedures procedures; /* used by SQL */
    struct cluster_zone zone;     /* used by SQL */
    struct kept_statements kept;
    struct shadow_guard shadows;
    struct given_ids ids;
    struct writer_ids noted_ids;
    struct kv kv;
    struct idempotency idempotency;
    struct audit audit;
    sqlite3_stmt *save, *read_base, *save_base;
    struct store_position state;
    struct state_sum state_sum;
    struct buf result;  /* of one command */
    struct buf sums;    /* output of digest_save() */
    struct buf refused; /* of one entry: see apply_command() */
    struct buf
        undone; /* of one long entry: the result of its command if that was taken back; see run_or_recall() */
    struct refusals_writer noted;  /* of the entry that the leader runs */
    struct refusals_reader copied; /* of the entry that is applied */
    struct buf recounted;          /* of one entry: tables whose kept sum was wrong */
    bool has_recounted, asked;     /* tables were recounted; a command asked for that */
    struct commit_news news;
    int64_t schema_of_news; /* digest_schema_version() when the news were collected */
    struct clients_mark clients_of_news;
    uint64_t covered_rows; /* the digest_clients_rows() that the base accounts for */
    /* After a shared transaction has failed, entries are applied alone: those up to this index, and then more
     * until they have taken this time. */
    uint64_t alone_until_index, alone_ns;
};

enum {
    STATEMENTS_KEPT_BYTES = 4 * 1024 * 1024,
    RESULT_KEPT_BYTES = 1024 * 1024, /* memory of one result that is kept for the next */
    SHARED_BUDGET_MAX = 20,          /* largest estimate that shares a transaction: about 10 ms a command */
    SHARED_NS_MAX = 10000000,        /* a shared transaction takes no further entry after this time */
    ALONE_FACTOR = 8,                /* of the time that a failed shared transaction has wasted */
};

/* The index of the WAL knows the size only after a commit. */
static int publish_first_size(struct writer *w, struct error *e)
{
    int64_t pages;

    if (w->role != WRITER_APPLIES) {
        return 0;
    }
    TRY(statement_ask(w->db, "PRAGMA page_count", NULL, &pages, e));
    atomic_store(&w->shared->database_bytes, (uint64_t)pages * PAGE_BYTES);
    return 0;
}

/* One statement saves all four values, because it runs for every entry. */
static const char save_sql[] =
    "REPLACE INTO quorate_state VALUES ('index', ?1), ('term', ?2), ('time_ms', ?3), ('digest', ?4)";

/* The digest installs its hook before the first kept statement is compiled, because the hook changes the code
 * that SQLite generates. */
static int open_writer(struct writer *w, const struct store_config *config, const struct connection_place *at,
                       enum state_other_sqlite other, struct error *e)
{
    struct connection_place place = *at;

    TRY(journal_vfs_new(place.vfs, &w->journal, e));
    TRY(determinism_new(journal_vfs_name(w->journal), &w->determinism, e));
    w->authorizer = determinism_authorizer(w->determinism);
    place.vfs = determinism_vfs(w->determinism);
    TRY(connection_open(&place, w->role == WRITER_APPLIES ? CONNECTION_WRITE : CONNECTION_ASIDE, &w->db, e));
    TRY(extensions_load(w->db, config->extensions, e));
    TRY(determinism_attach(w->determinism, w->db, e));
    journal_vfs_attach(w->journal, w->db);
    /* Some builds of SQLite leave deleted content in the file. */
    TRY(statement_once(w->db, "PRAGMA secure_delete = ON", e));
    if (w->role == WRITER_APPLIES) {
        commit_news_watch_sizes(w->db, w->shared);
    } else {
        sqlite3_wal_autocheckpoint(w->db, 0);
    }
    TRY(state_open(w->db, other, &w->state, &w->sums, e));
    TRY(publish_first_size(w, e));
    /* The digest reads generated columns, which may call the functions of this command version. */
    if (command_version_has(w->state.command_version, ABILITY_NEWER_FUNCTIONS)) {
        TRY(determinism_set_version(w->determinism, w->state.command_version, e));
    }
    TRY(digest_new(w->db, w->sums.len > 0 ? w->sums.data : NULL, w->sums.len, &w->digest, e));
    TRY(digest_use_version(w->digest, w->state.command_version, NULL, e));
    TRY(transaction_init(&w->transaction, w->db, w->digest, &w->changes, e));
    TRY(budget_attach(&w->budget, w->db, w->instructions_max, e));
    TRY(kv_init(&w->kv, w->db, true, e));
    TRY(statement_new(w->db, save_sql, &w->save, e));
    TRY(statement_new(w->db, STATE_BASE_SQL, &w->read_base, e));
    TRY(statement_new(w->db, "REPLACE INTO quorate_state VALUES ('base', ?1)", &w->save_base, e));
    changes_init(&w->changes, w->db, w->digest);
    writer_ids_init(&w->noted_ids, w->shared->row_ids, w->digest, &w->takes_back);
    w->kept.bytes_max = STATEMENTS_KEPT_BYTES;
    w->sql = (struct sql){
        .db = w->db,
        .transaction = &w->transaction,
        .authorizer = w->authorizer,
        .determinism = w->determinism,
        .digest = w->digest,
        .budget = &w->budget,
        .kept = &w->kept,
        .procedures = &w->procedures,
        .changes = &w->changes,
        .zone = &w->zone,
        .config = config,
    };
    stream_settings_init(&w->sql.settings, w->db, w->digest,
                         foreign_keys_default_or(w->state.keys, config->foreign_keys));
    procedures_init(&w->procedures, w->db);
    w->idempotency.w = w->audit.w = &w->sql;
    return audit_refresh(&w->audit, e);
}

static void on_changed_table(void *ctx, const char *table, bool differs)
{
    struct commit_news *news = ctx;

    touched_slots_add(differs ? &news->touched : &news->rewritten, table);
    news->changes_members = news->changes_members || strcmp(table, MEMBER_TABLE) == 0;
}

static void note_recount(struct writer *w)
{
    struct store_recount *last = &w->news.recount;

    last->index = w->state.index;
    last->asked = w->asked;
    last->wrong = w->recounted.len > 0;
    last->miscounted_index = last->asked && last->wrong ? last->index : last->miscounted_index;
    shorten_printf(last->tables, sizeof last->tables, "%.*s", (int)w->recounted.len,
                   last->wrong ? (const char *)w->recounted.data : "");
}

/* Collects what has changed since the last call. */
static void collect_news(struct writer *w)
{
    struct commit_news *news = &w->news;
    int64_t schema = digest_schema_version(w->digest);

    news->position = w->state;
    digest_value(w->digest, news->position.digest);
    if (w->has_recounted) {
        note_recount(w);
    }
    news->audits = audit_is_on(&w->audit);
    news->schema = (uint32_t)schema + (uint32_t)digest_table_version(w->digest, PROCEDURES_TABLE);
    news->changes_schema = schema != w->schema_of_news;
    news->writes_clients_tables = digest_clients_changed(w->digest, &w->clients_of_news);
    news->changes_members = false;
    news->touched = news->rewritten = (struct touched_slots){{0}};
    digest_report_changed(w->digest, on_changed_table, news);
    w->schema_of_news = schema;
    w->clients_of_news = digest_mark_clients(w->digest);
}

static int take_database(struct writer *w, enum writer_takeover takeover, struct error *e);

/* Frees W after the error E. */
static int give_up(struct writer *w, const struct error *e)
{
    if (w->db != NULL) {
        writer_keep_wal(w);
    }
    writer_free(w);
    return (int)e->code;
}

static int new_writer(const struct store_config *config, const struct connection_place *place,
                      struct store_shared *shared, enum writer_role role, enum state_other_sqlite other,
                      struct writer **ret_writer, struct error *e)
{
    struct writer *w = calloc(1, sizeof *w);

    if (w == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    w->magic = WRITER_MAGIC;
    w->shared = shared;
    w->role = role;
    w->takes_back = w->is_before_log = role == WRITER_OF_TRIAL;
    w->sqlite = dispatch_current();
    w->instructions_max =
        config->instructions_max != 0 ? config->instructions_max : STORE_INSTRUCTIONS_DEFAULT;
    buf_init(&w->result, config->result_max);
    buf_init(&w->sums, SIZE_MAX);
    buf_init(&w->refused, SIZE_MAX);
    buf_init(&w->undone, SIZE_MAX);
    buf_init(&w->noted.bytes, REFUSALS_BYTES_MAX);
    buf_init(&w->recounted, SIZE_MAX);
    if (open_writer(w, config, place, other, e)) {
        return give_up(w, e);
    }
    collect_news(w);
    *ret_writer = w;
    return 0;
}

int writer_new(const struct store_config *config, const struct connection_place *place,
               struct store_shared *shared, struct writer **ret_writer, struct error *e)
{
    return new_writer(config, place, shared, WRITER_APPLIES, STATE_REFUSES, ret_writer, e);
}

int writer_new_beside(const struct store_config *config, const struct connection_place *place,
                      struct store_shared *shared, enum writer_role role, struct writer **ret_writer,
                      struct error *e)
{
    return new_writer(config, place, shared, role, STATE_IGNORES, ret_writer, e);
}

int writer_take_over(const struct store_config *config, const struct connection_place *place,
                     struct store_shared *shared, enum writer_takeover takeover, struct writer **ret_writer,
                     struct error *e)
{
    struct writer *w = NULL;

    if (takeover == TAKEOVER_NONE) {
        return writer_new(config, place, shared, ret_writer, e);
    }
    TRY(writer_new_beside(config, place, shared, WRITER_APPLIES, &w, e));
    assert(w != NULL);
    if (take_database(w, takeover, e)) {
        return give_up(w, e);
    }
    collect_news(w);
    *ret_writer = w;
    return 0;
}

void writer_free(struct writer *w)
{
    if (w == NULL) {
        return;
    }
    WITH_SQLITE(w->sqlite);
    assert(w->magic == WRITER_MAGIC);
    sqlite3_finalize(w->save);
    sqlite3_finalize(w->read_base);
    sqlite3_finalize(w->save_base);
    kept_statements_clear(&w->kept);
    shadow_guard_close(&w->shadows);
    given_ids_close(&w->ids);
    writer_ids_close(&w->noted_ids);
    state_sum_close(&w->state_sum);
    kv_close(&w->kv);
    idempotency_close(&w->idempotency);
    audit_close(&w->audit);
    procedures_close(&w->procedures);
    changes_close(&w->changes);
    transaction_close(&w->transaction);
    digest_free(w->digest);
    determinism_detach(w->determinism);
    int rc = sqlite3_close(w->db);
    assert(rc == SQLITE_OK);
    determinism_free(w->determinism);
    journal_vfs_free(w->journal);
    buf_close(&w->result);
    buf_close(&w->sums);
    buf_close(&w->refused);
    buf_close(&w->undone);
    buf_close(&w->noted.bytes);
    buf_close(&w->recounted);
    cluster_zone_close(&w->zone);
    w->magic = 0;
    free(w);
}

void writer_keep_wal(struct writer *w)
{
    WITH_SQLITE(w->sqlite);
    connection_keep_wal(w->db);
}

const struct commit_news *writer_news(const struct writer *w)
{
    return &w->news;
}

sqlite3 *writer_connection(const struct writer *w)
{
    return w->db;
}

bool writer_is_spoiled(const struct writer *w)
{
    return w->is_spoiled;
}

int writer_verify(struct writer *w, struct error *e)
{
    WITH_SQLITE(w->sqlite);
    TRY(digest_verify(w->digest, w->db, e));
    return state_sum_check(w->db, NULL, e);
}

/* Called before an entry. Requests a reload of the schema if the previous entry wrote FTS5 settings, because
 * its transaction may have been lost, or had an older command version, which leaves such settings in the
 * connection. */
static void reload_schema_if_needed(struct writer *w, uint8_t command_version)
{
    if ((digest_take_settings(w->digest) || command_version != w->sql.command_version) &&
        command_version_has(command_version, ABILITY_SETTLED_STATEMENTS)) {
        w->authorizer->planner = true;
    }
}

static void use_keys_of(struct writer *w, const struct store_position *state)
{
    stream_settings_use_default(&w->sql.settings,
                                foreign_keys_default_or(state->keys, w->sql.config->foreign_keys));
    w->sql.has_changed_setting = false;
}

static int configure_connection(struct writer *w, uint8_t command_version, bool saves, struct error *e)
{
    saves |= atomic_load(&w->shared->saves_room);

    reload_schema_if_needed(w, command_version);
    w->sql.command_version = command_version;
    procedures_use_version(&w->procedures, command_version);
    changes_use_version(&w->changes, command_version);
    if (saves != w->saving_room) {
        w->saving_room = saves;
        TRY(statement_once(w->db, saves ? "PRAGMA secure_delete = FAST" : "PRAGMA secure_delete = ON", e));
    }
    TRY(stream_settings_use(&w->sql.settings, 0, e)); /* a failure may have left other settings */
    TRY(determinism_set_version(w->determinism, command_version, e));
    return determinism_refresh(w->determinism, digest_schema_version(w->digest), e);
}

/* Prepares the connection for a transaction of entries, or for a trial, under COMMAND_VERSION. SAVES is as in
 * BATCH_SAVES. Errors: failures of this node. */
static int prepare_transaction(struct writer *w, uint8_t command_version, bool saves, struct error *e)
{
    assert(w->transaction.depth == 0);
    assert(command_version >= w->state.command_version);
    int rv = configure_connection(w, command_version, saves, e);

    (void)journal_vfs_take_failure(w->journal, NULL); /* of an earlier transaction */
    w->kept.suspended = false;
    w->sql.ids = command_version_has(command_version, ABILITY_GIVEN_IDS) ? &w->ids : NULL;
    if (rv != 0 || w->sql.ids == NULL) {
        return rv;
    }
    return given_ids_attach(&w->ids, w->db, w->digest, e);
}

/* Under older command versions, a transaction that is rolled back leaves traces in the connection. So a
 * second run could have other results. */
static void begin_short_journal(struct writer *w)
{
    if (command_version_has(w->state.command_version, ABILITY_LONG_WRITES)) {
        journal_vfs_begin_short(w->journal);
    }
}

/* Returns true if the journal was too short. The transaction's results and errors mean nothing then. */
static bool end_short_journal(struct writer *w)
{
    bool was_too_short = journal_vfs_end_short(w->journal);

    if (was_too_short) {
        w->authorizer->planner = true; /* FTS5 adopts a setting before it writes it */
    }
    return was_too_short;
}

/* ---- one command; the transaction is open, and may be lost when a function returns ---- */

/* Ends a command, or a write of the store itself, which may fire a client's trigger. A deferred foreign key
 * that stayed open would fail the COMMIT of the entry on every node. Errors: Q_SQL, and failures of this
 * node. */
static int settle_foreign_keys(struct writer *w, struct error *e)
{
    if (!digest_may_defer_keys(w->digest) || transaction_lost(&w->transaction)) {
        return 0;
    }
    return foreign_keys_are_unresolved(w->db) ? error_set(e, Q_SQL, FOREIGN_KEYS_FAILED)
                                              : foreign_keys_reset_count(w->db, false, e);
}

static int write_step(struct writer *w, const struct load_command *step, bool *ret_changed, struct error *e)
{
    if (step->step == LOAD_PART) {
        TRY(parts_keep(w->db, step, e));
    } else if (step->step == LOAD_DROP || step->step == LOAD_RUN) {
        TRY(parts_drop(w->db, step, e));
    } else {
        TRY(load_run(&w->sql, step, ret_changed, e));
    }
    return digest_settle(w->digest, e);
}

/* One step of a load, or of a command that comes in parts. RESULT may be NULL. */
static int run_step(struct writer *w, const struct load_command *step, struct buf *result, bool *ret_changed,
                    struct error *e)
{
    *ret_changed = true;
    TRY(transaction_save(&w->transaction, e));
    int rv = write_step(w, step, ret_changed, e);
    if (result != NULL && rv == 0) {
        result_put_header(result, RESULT_LOAD);
        buf_put_u8(result, *ret_changed);
    } else if (result != NULL && !sql_error_is_node_failure((enum error_code)rv)) {
        result_put_error(result, e);
    }
    *ret_changed = *ret_changed && rv == 0;
    return transaction_settle(&w->transaction, rv, e);
}

static int dispatch_command(struct writer *w, const struct command *command, struct error *e);

/* Runs the command that was assembled from parts in BYTES. An error of its sender becomes its result. */
static int run_assembled(struct writer *w, const struct buf *bytes, struct error *e)
{
    struct command whole;
    int rv = command_decode(bytes->data, bytes->len, &whole, e);

    if (rv == Q_MISMATCH) {
        return rv;
    }
    if (rv == 0 && !command_version_has(w->sql.command_version, ABILITY_ANY_TEXT)) {
        rv = command_check_texts(&whole, e);
    }
    if (rv == 0 && (whole.op == COMMAND_MEMBER || whole.op == COMMAND_LOAD || whole.op == COMMAND_RECOUNT)) {
        rv = error_set(e, Q_INVALID, "this command does not come in parts");
    }
    if (rv != 0) {
        result_put_error(&w->result, e);
        return 0;
    }
    return dispatch_command(w, &whole, e);
}

/* The parts are deleted only after the command has run, so that SQL functions such as changes() report only
 * the command's own changes. */
static int run_parts(struct writer *w, const struct load_command *step, struct error *e)
{
    struct buf bytes = {.max = SIZE_MAX};
    bool is_script, ignored;
    int rv = script_parts_run(&w->sql, step, &is_script, &w->result, e);

    if (rv == 0 && !is_script) {
        rv = parts_collect(w->db, step, &bytes, e);
    }
    if (rv == 0) {
        if (!is_script) {
            rv = run_assembled(w, &bytes, e);
        }
        if (rv == 0 && !transaction_lost(&w->transaction)) {
            rv = run_step(w, step, NULL, &ignored, e);
        }
    } else if (!sql_error_is_node_failure((enum error_code)rv) && w->transaction.depth == 1) {
        result_put_error(&w->result, e); /* nothing has run; otherwise the caller ends the transaction */
        rv = 0;
    }
    buf_close(&bytes);
    return rv;
}

/* After a load, the tables that had a change feed keep it, if the new content allows that. */
static int carry_over_feeds(struct writer *w, struct error *e)
{
    TRY(transaction_save(&w->transaction, e));
    int rv = changes_carry_over(&w->changes, e);
    if (rv == 0) {
        rv = digest_settle(w->digest, e);
    }
    return transaction_settle(&w->transaction, rv, e);
}

static int run_load(struct writer *w, const struct load_command *step, struct error *e)
{
    bool replaces =
             step->step == LOAD_FINISH && command_version_has(w->sql.command_version, ABILITY_CHANGE_FEED),
         changed;

    if (step->step == LOAD_RUN) {
        return run_parts(w, step, e);
    }
    if (replaces) {
        TRY(changes_keep(&w->changes, e));
    }
    TRY(run_step(w, step, &w->result, &changed, e));
    if (replaces && changed && !transaction_lost(&w->transaction)) {
        return carry_over_feeds(w, e);
    }
    return 0;
}

static int recount(struct writer *w, const struct recount_command *command, struct error *e)
{
    size_t before = w->recounted.len;
    int rv = digest_recount(w->digest, command->table, command->count, &w->recounted, e);

    w->has_recounted = w->asked = true;
    result_put_header(&w->result, RESULT_RECOUNT);
    buf_put_u8(&w->result, w->recounted.len > before);
    return rv;
}

/* The command of a long entry is taken back with the whole transaction. The next attempt gets its result
 * without running it, and goes on as after any failure. */
static int run_or_recall(struct writer *w, const struct command *command, struct error *e)
{
    size_t max = w->result.max;

    if (w->undone.len > 0) {
        w->result.max = SIZE_MAX; /* a call has a higher limit */
        buf_put_bytes(&w->result, w->undone.data, w->undone.len);
        w->result.max = max;
        return buf_check(&w->result, "the result", e);
    }
    w->sql.undoes_by_restart = w->is_long;
    int rv = writer_ids_run(&w->noted_ids, &w->sql, command, &w->result, e);
    w->sql.undoes_by_restart = false;
    w->covered_rows = digest_clients_rows(w->digest); /* see run_keeping_base() */
    TRY(rv);
    w->sql.needs_restart = w->sql.needs_restart && w->result.failed == Q_OK && w->role != WRITER_OF_TRIAL;
    if (w->sql.needs_restart) {
        buf_put_bytes(&w->undone, w->result.data, w->result.len);
    }
    return buf_check(&w->undone, "the result", e);
}

static int run_sql(struct writer *w, const struct command *command, struct error *e)
{
    int64_t base = 0;

    if ((command->flags & COMMAND_RECORDED) != 0) {
        TRY(statement_integer(w->read_base, &base, e));
    }
    /* A trial does not see the COMMITs that are proposed but not yet applied. */
    if (command->recorded.checked ? (uint64_t)base != command->recorded.base && w->role != WRITER_OF_TRIAL
                                  : (uint64_t)base > command->recorded.base) {
        result_refuse(&w->result, Q_CONFLICT, "%s", stream_failure_text(STREAM_CHANGED));
        return 0;
    }
    if ((command->flags & COMMAND_RECORDED) != 0 && !command->recorded.checked &&
        command_version_has(w->sql.command_version, ABILITY_CHECKED_COMMIT)) {
        result_refuse(
            &w->result, Q_CONFLICT,
            "the transaction was rolled back because the cluster was upgraded meanwhile: run it again");
        return 0;
    }
    return run_or_recall(w, command, e);
}

/* In a namespace with a change feed, a write is refused if its change cannot be recorded. */
static int write_key(struct writer *w, const struct command *command, struct error *e)
{
    bool followed = false;

    TRY(changes_has_namespace(&w->changes, &command->kv.ns, &followed, e));
    if (!followed) {
        return kv_run(&w->kv, command, &w->result, e);
    }
    int rv = changes_begin(&w->changes, e);
    if (rv == 0) {
        rv = transaction_save(&w->transaction, e);
    }
    if (rv != 0) {
        changes_forget(&w->changes);
        return rv;
    }
    rv = kv_run(&w->kv, command, &w->result, e);
    changes_forget(&w->changes);
    if (rv == 0) {
        rv = changes_end(&w->changes, e);
    }
    if (rv == 0) {
        rv = digest_settle(w->digest, e);
    }
    if (rv != 0 && !sql_error_is_node_failure((enum error_code)rv)) {
        result_refuse(&w->result, e->code, "%s", e->text);
    }
    return transaction_settle(&w->transaction, rv, e);
}

static int run_op(struct writer *w, const struct command *command, struct error *e)
{
    switch (command->op) {
    case COMMAND_SQL_EXECUTE:
    case COMMAND_SQL_QUERY:
    case COMMAND_SQL_REQUEST: return run_sql(w, command, e);
    case COMMAND_KV_PUT:
    case COMMAND_KV_DELETE: return write_key(w, command, e);
    case COMMAND_KV_GET:
    case COMMAND_KV_LIST: return kv_run(&w->kv, command, &w->result, e);
    case COMMAND_MEMBER: return member_table_run(&w->sql, command, &w->result, e);
    case COMMAND_LOAD: return run_load(w, &command->load, e);
    case COMMAND_RECOUNT: break;
    }
    return recount(w, &command->recount, e);
}

/* Runs a command that has an idempotency key. Its result is saved in the same transaction as its write, so
 * the write happens once even if both the request and its retry reach the log. */
static int run_idempotent(struct writer *w, const struct command *command, struct error *e)
{
    bool found = false, changed = false;

    TRY(idempotency_find(&w->idempotency, &command->key, &w->result, &found, &changed, e));
    if (changed && sql_checks(&w->sql) && !sql_permits(&w->sql, command)) {
        result_refuse(&w->result, Q_DENIED,
                      "this request was done already, and this account may not see its answer");
    }
    if (found) {
        return 0;
    }
    TRY(run_op(w, command, e));
    if (transaction_lost(&w->transaction) || w->result.failed != Q_OK) {
        return 0;
    }
    return idempotency_keep(&w->idempotency, command, &w->result, e);
}

static int dispatch_command(struct writer *w, const struct command *command, struct error *e)
{
    return (command->flags & COMMAND_KEYED) != 0 ? run_idempotent(w, command, e) : run_op(w, command, e);
}

static uint64_t count_failed_reads(const struct writer *w)
{
    struct file_failure failure = {.failed_reads = 0};

    vfs_layer_take_failure(w->db, &failure);
    return failure.failed_reads;
}

/* As dispatch_command(). No result counts after a read has failed, whatever became of that error. Otherwise:
 * 1. A lookup fails on this node's disk, and its caller takes that for "no such table".
 * 2. The command goes on in another way than on the other nodes, and stores other rows. */
static int dispatch_with_sound_reads(struct writer *w, const struct command *command, struct error *e)
{
    uint64_t failed_reads = count_failed_reads(w);
    int rv = dispatch_command(w, command, e);

    if (sql_error_is_node_failure((enum error_code)rv) || count_failed_reads(w) == failed_reads) {
        return rv;
    }
    return error_set(e, Q_IO, "a read of the database or of a temporary file has failed");
}

/* Runs the command in BYTES, and leaves its result in w->result, also after an error of its sender. Errors:
 * failures of this node. */
static int run_command(struct writer *w, const struct cursor *bytes, struct error *e)
{
    struct command command;
    int rv = command_decode(bytes->p, cursor_left(bytes), &command, e);

    if (rv == Q_MISMATCH) {
        return rv; /* newer nodes run it, so this node must not skip it */
    }
    if (rv == 0 && command.statements > COMMAND_STATEMENTS_ENTRY_MAX) {
        rv = error_set(e, Q_CORRUPT, "the command's bytes do not follow its format"); /* as in all releases */
    }
    if (rv == 0 && !command_version_has(w->sql.command_version, ABILITY_ANY_TEXT)) {
        rv = command_check_texts(&command, e);
    }
    if (rv != 0) {
        result_put_error(&w->result, e);
        return 0;
    }
    bool has_sql = command.op != COMMAND_KV_PUT && command.op != COMMAND_KV_DELETE;
    if (has_sql) {
        TRY(determinism_reset_counters(w->determinism, e));
    }
    size_t result_max = w->result.max; /* sql_run() may leave a lower one */
    rv = dispatch_with_sound_reads(w, &command, e);
    int lost = journal_vfs_take_failure(w->journal, e); /* other nodes have not lost their transaction */
    if (rv == 0 && lost == 0) {
        rv = result_finish(&w->result, e);
    }
    w->result.max = result_max;
    TRY(lost);
    if (rv == 0) {
        rv = settle_foreign_keys(w, e);
    }
    if (rv == 0 || sql_error_is_node_failure((enum error_code)rv)) {
        return rv;
    }
    /* The statements succeeded, but their changes cannot be saved: a full-text table is inconsistent, or a
     * foreign key is violated. */
    buf_clear(&w->result);
    result_put_error(&w->result, e);
    transaction_doom(&w->transaction);
    return 0;
}

static uint8_t op_of(struct cursor command)
{
    cursor_u8(&command); /* its version */
    return cursor_u8(&command);
}

static enum stack_rule stack_rule_of(const struct writer *w)
{
    if (w->is_before_log) {
        return STACK_BEFORE_LOG;
    }
    return command_version_has(w->sql.command_version, ABILITY_CHECKED_STACK) ? STACK_IN_LOG : STACK_DECIDES;
}

/* As run_command(), but a lack of stack is an error, not a result: Q_SQL before the log, else Q_NOMEM. */
static int run_within_stack(struct writer *w, const struct cursor *bytes, struct error *e)
{
    authorizer_begin_stack_rule(w->authorizer, stack_rule_of(w));
    int rv = run_command(w, bytes, e);
    const char *refusal = authorizer_end_stack_rule(w->authorizer);

    if (refusal == NULL) {
        return rv;
    }
    return w->is_before_log ? error_set(e, Q_SQL, "%s", refusal)
                            : error_set(e, Q_NOMEM, "the stack is too small for a statement (ulimit -s)");
}

/* As run_command(), with the checks that only keep a command out of the log. A load brings a schema as it was
 * stored. Errors: also Q_INVALID and Q_SQL, before the log. */
static int run_guarded(struct writer *w, const struct cursor *bytes, struct error *e)
{
    if (!w->is_before_log) {
        return run_within_stack(w, bytes, e);
    }
    TRY(shadow_guard_begin(&w->shadows, &w->sql, op_of(*bytes) != COMMAND_LOAD, e));
    w->zone.local.is_missing = w->lacks_zone;
    w->zone.local.was_missed = false;
    int rv = run_within_stack(w, bytes, e);
    w->zone.local.is_missing = false;
    bool is_refused = shadow_guard_end(&w->shadows, &w->sql, rv == 0 ? e : NULL);
    TRY(rv);
    if (w->zone.local.was_missed) { /* a replay would use UTC, and succeed */
        return error_set(e, Q_SQL, CLUSTER_ZONE_MISSING);
    }
    return is_refused ? (int)e->code : 0;
}

/* ---- entries ---- */

/* The run of an entry that is not in the log yet. */
struct early_run {
    const struct speculative_limits *limits;
    struct write_watch watch; /* of one attempt */
    uint32_t position;        /* of the command that runs, or SPECULATIVE_NO_COMMAND */
    bool is_not_alone;        /* as SPECULATIVE_NOT_ALONE */
    bool has_tried_commit;
};

/* An entry that is being applied. */
struct entry {
    struct early_run *early;     /* NULL if the entry is in the log */
    struct batch batch;          /* has 0 commands if the entry carries none */
    struct cursor refused;       /* what is left of w->refused in this attempt */
    struct store_position state; /* after the entry, except for the digest */
    struct buf *results;
    bool is_unawaited;     /* as in struct store_entry */
    uint64_t fell_from_ms; /* the time before the entry, if the entry moves due times; else 0 */
    bool keeps_feeds;      /* a client's trigger on a feed table rolled back an earlier attempt */
    bool is_base;          /* in this attempt, its index is the base (state.h) */
};

/* After a stop any statement may have failed, even one that ends a savepoint. So nothing that the run has
 * left is examined. */
static int check_running(const struct entry *entry, struct error *e)
{
    return entry->early != NULL && write_watch_has_stopped(&entry->early->watch)
               ? error_set(e, Q_TIMEOUT, "the write was stopped")
               : 0;
}

static bool was_refused(struct entry *entry, uint32_t position, struct cursor *ret_result)
{
    struct cursor next = entry->refused;

    if (cursor_left(&next) == 0 || cursor_u32(&next) != position) {
        return false;
    }
    *ret_result = cursor_blob(&next);
    entry->refused = next;
    return true;
}

/* The commands that turn the audit on and off both get an audit row. */
static int audit(struct writer *w, const struct cursor *bytes, const struct cursor *result, struct error *e)
{
    bool on = audit_is_on(&w->audit);

    TRY(audit_refresh(&w->audit, e));
    return on || audit_is_on(&w->audit) ? audit_write(&w->audit, bytes->p, cursor_left(bytes), result, e) : 0;
}

/* Runs a command of ENTRY. If the command changes clients' tables, ENTRY becomes the base (state.h). A
 * recount changes the sums only on some nodes, so it always moves the base. A COMMIT stores its link as the
 * base even if it changes nothing, because the next COMMIT names that link. */
static int run_keeping_base(struct writer *w, struct entry *entry, const struct cursor *bytes,
                            struct error *e)
{
    uint8_t op = op_of(*bytes);

    if (!command_version_has(w->sql.command_version, ABILITY_STREAMS) || op == COMMAND_KV_PUT ||
        op == COMMAND_KV_DELETE) {
        return run_guarded(w, bytes, e);
    }
    const struct clients_mark before = digest_mark_clients(w->digest);
    w->sql.next_base = 0;
    TRY(run_guarded(w, bytes, e));
    if (transaction_lost(&w->transaction) || (entry->is_base && w->sql.next_base == 0)) {
        return 0;
    }
    bool has_changed = command_version_has(w->sql.command_version, ABILITY_CHAIN)
                           ? digest_clients_changed(w->digest, &before)
                           : digest_clients_version(w->digest) != before.version;
    if (w->sql.next_base == 0 && !has_changed && op != COMMAND_RECOUNT) {
        return 0;
    }
    entry->is_base = w->sql.next_base == 0;
    w->state_sum.base = entry->is_base ? entry->state.index : w->sql.next_base;
    return statement_write(w->save_base, "writing quorate_state", e, "i", (int64_t)w->state_sum.base);
}

/* Makes ENTRY the base if the node's own writes have changed clients' rows, through a trigger or a foreign
 * key action: the feed of a key, for example, or a moved due time. */
static int cover_side_effects(struct writer *w, struct entry *entry, struct error *e)
{
    uint64_t covered = w->covered_rows;

    w->covered_rows = digest_clients_rows(w->digest);
    if (w->covered_rows == covered || entry->is_base || transaction_lost(&w->transaction) ||
        !command_version_has(w->sql.command_version, ABILITY_COMPLETE_BASE)) {
        return 0;
    }
    entry->is_base = true;
    w->state_sum.base = entry->state.index;
    return statement_write(w->save_base, "writing quorate_state", e, "i", (int64_t)w->state_sum.base);
}

static void append_result(const struct entry *entry, struct cursor result)
{
    struct buf *results = entry->results;
    size_t at = results->len;

    if (!entry->is_unawaited) {
        const struct thread_memory counted = thread_memory;

        buf_put_blob(results, result.p, cursor_left(&result));
        thread_memory = counted; /* no follower needs this copy, so the limit of memory leaves it out */
        return;
    }
    buf_put_u32(results, 0);
    result_put_summary(results, result);
    if (results->failed == Q_OK) {
        put_le32(results->data + at, (uint32_t)(results->len - at - sizeof(uint32_t)));
    }
}

/* A command that came in parts and does not run still deletes them (parts.h). */
static int drop_parts_of(struct writer *w, const struct cursor *bytes, struct error *e)
{
    struct command command;
    bool ignored;

    return command_decode(bytes->p, cursor_left(bytes), &command, NULL) == 0 && command.op == COMMAND_LOAD &&
                   command.load.step == LOAD_RUN
               ? run_step(w, &command.load, NULL, &ignored, e)
               : 0;
}

static int apply_command(struct writer *w, struct entry *entry, uint32_t position, const struct cursor *bytes,
                         struct error *e)
{
    struct cursor refused;

    assert(w->transaction.depth > 0);
    assert(position < entry->batch.commands);
    if (was_refused(entry, position, &refused) || refusals_get_command(entry->batch.refusals, &refused)) {
        TRY(sql_has_refusals(&w->sql) ? drop_parts_of(w, bytes, e) : 0);
        append_result(entry, refused);
        return audit(w, bytes, &refused, e);
    }
    buf_clear(&w->result);
    budget_begin(&w->budget);
    determinism_begin(w->determinism, entry->state.time_ms, entry->batch.seed, position);
    w->sql.needs_restart = false;
    w->sql.position = position;
    TRY(run_keeping_base(w, entry, bytes, e));
    TRY(check_running(entry, e));
    if (budget_exceeded(&w->budget) && batch_instructions(&entry->batch, w->instructions_max).is_estimate) {
        /* The command exceeded the estimate of a leader of 0.4.0 or earlier, which then tries it again. */
        buf_clear(&w->result);
        result_refuse(&w->result, Q_BUSY,
                      "other writes came before this one and made it larger: nothing was done, try again");
        transaction_doom(&w->transaction);
    } else if (w->sql.needs_restart) {
        return 0;
    }
    if (w->sql.noted != NULL && result_is_error(cursor_of(w->result.data, w->result.len))) {
        refusals_put_command(w->sql.noted, cursor_of(w->result.data, w->result.len));
        transaction_doom(&w->transaction); /* no other node runs it, so it must leave no trace here */
    }
    if (transaction_lost(&w->transaction)) {
        /* The command is recorded as u32 position, blob result. The entry restarts without it, and the
         * command gets this result. So the other commands of the entry are not lost, and every replica does
         * the same. Each attempt records at most one more command, at a later position than all earlier
         * ones. */
        buf_put_u32(&w->refused, position);
        buf_put_blob(&w->refused, w->result.data, w->result.len);
        return buf_check(&w->refused, "the results", e);
    }
    assert(w->transaction.depth == 1);
    const struct cursor result = cursor_of(w->result.data, w->result.len);
    append_result(entry, result);
    TRY(audit(w, bytes, &result, e));
    buf_clear_keeping(&w->result, RESULT_KEPT_BYTES);
    return 0;
}

static int save_state(struct writer *w, const struct store_position *state, struct error *e)
{
    TRY(digest_follow_rows(w->digest, e)); /* a change of the schema has called digest_follow() */
    buf_clear(&w->sums);
    digest_save(w->digest, &w->sums);
    if (command_version_has(state->command_version, ABILITY_STATE_SUM)) {
        TRY(state_sum_append(&w->state_sum, w->db, state, determinism_ids_drawn(w->determinism), &w->sums,
                             e));
    }
    TRY(buf_check(&w->sums, "the digest", e));
    const struct cursor sums = cursor_of(w->sums.data, w->sums.len);
    return statement_write(w->save, "writing quorate_state", e, "iiib", (int64_t)state->index,
                           (int64_t)state->term, (int64_t)state->time_ms, &sums);
}

/* Reads the cluster's settings from the table, because the statement that set one may have been rolled
 * back. */
static int read_settings(struct writer *w, struct entry *entry, struct error *e)
{
    struct store_position saved;

    w->state_sum.known = false;
    TRY(state_read(w->db, &saved, NULL, NULL, e));
    entry->state.keys = saved.keys;
    entry->state.instructions = saved.instructions;
    entry->state.has_lone_off = saved.has_lone_off;
    entry->state.zone = saved.zone;
    return 0;
}

/* True if the command that has just run must not share its entry. NEXT is the position after it.
 *
 * A command that loses the transaction makes all those before it run again, on every node. Many such commands
 * in one entry would take quadratic time. */
static bool needs_own_entry(const struct writer *w, const struct entry *entry, uint32_t next)
{
    return entry->batch.commands > 1 &&
           (transaction_lost(&w->transaction) || w->noted.bytes.failed != Q_OK ||
            (next != SPECULATIVE_NO_COMMAND && entry->results->len > STORE_BUFFERED_RESULTS_MAX));
}

/* Ends the piece of ENTRY that has run, and begins the command at POSITION. Fails if the entry must not go
 * into the log. */
static int watch_next(const struct writer *w, const struct entry *entry, uint32_t position, struct error *e)
{
    struct early_run *early = entry->early;

    if (early == NULL) { /* the result of an interrupted command is not that of the other nodes */
        return atomic_load(&w->shared->interrupts) ? error_set(e, Q_CLOSED, "it was interrupted") : 0;
    }
    TRY(check_running(entry, e));
    if (early->position != SPECULATIVE_NO_COMMAND && needs_own_entry(w, entry, position)) {
        early->is_not_alone = true;
        return error_set(e, Q_CONFLICT, "the write needs an entry of its own");
    }
    if (w->noted.bytes.failed == Q_TOO_BIG) {
        return error_set(e, Q_TOO_BIG, "the messages of the statements that failed have more than %d MiB",
                         REFUSALS_BYTES_MAX >> 20);
    }
    TRY(buf_check(&w->noted.bytes, "the messages of failed statements", e));
    const struct speculative_limits *limits = early->limits;
    bool has_own_time = position != SPECULATIVE_NO_COMMAND && limits->command_ns != NULL;
    write_watch_next(&early->watch, has_own_time ? limits->command_ns[position] : limits->write.elapsed_ns,
                     has_own_time && !entry->batch.is_long);
    early->position = position;
    if (limits->position != NULL) {
        atomic_store_explicit(limits->position, position, memory_order_relaxed);
    }
    return 0;
}

/* Gives the connection the zone that the database has at STATE. */
static int use_zone_of(struct writer *w, const struct store_position *state, struct error *e)
{
    uint64_t in_force = w->is_before_log ? cluster_zone_in_force(w->sql.config, state).hash : ZONE_UNSET;
    bool assumes_own = w->role == WRITER_OF_TRIAL && in_force == ZONE_PENDING;

    w->lacks_zone = in_force == ZONE_MISSING;
    w->zone.is_replay = !w->is_before_log;
    return cluster_zone_use(&w->zone, w->db, w->sql.config, assumes_own ? ZONE_PENDING : state->zone.hash, e);
}

/* Runs the commands of an entry in the transaction that is open, which may then be lost. */
static int run_commands(struct writer *w, struct entry *entry, struct error *e)
{
    WITH_UNMARKED_CUTS(!command_version_has(w->sql.command_version, ABILITY_REFUSALS));
    struct cursor commands = entry->batch.command;

    assert(w->transaction.depth > 0);
    assert(entry->state.index > w->state.index);
    if (entry->early == NULL) {
        store_note_entry(w->sql.config, entry->state.index);
    }
    entry->refused = cursor_of(w->refused.data, w->refused.len);
    entry->is_base = false;
    w->is_long = entry->batch.is_long && entry->batch.commands == 1;
    budget_limit(&w->budget, batch_instructions(&entry->batch, w->instructions_max).max);
    if (batch_instructions(&entry->batch, w->instructions_max).is_estimate) {
        budget_as_estimate(&w->budget);
    }
    w->sql.index = entry->state.index;
    w->sql.time_ms = entry->state.time_ms;
    w->copied = refusals_reader_of(entry->batch.refusals);
    w->sql.copied = entry->batch.has_refusals ? &w->copied : NULL;
    w->authorizer->follows_leader = entry->batch.has_refusals;
    use_keys_of(w, &entry->state);
    w->zone.carried = entry->batch.zones;
    TRY(use_zone_of(w, &entry->state, e));
    TRY(cover_side_effects(w, entry, e));
    for (uint32_t i = 0; i < entry->batch.commands && !transaction_lost(&w->transaction); i++) {
        struct cursor bytes = cursor_blob(&commands);

        TRY(watch_next(w, entry, i, e));
        if (apply_command(w, entry, i, &bytes, e) || cover_side_effects(w, entry, e)) {
            return entry->early != NULL ? (int)e->code : error_wrap(e, "command %u", i);
        }
    }
    TRY(watch_next(w, entry, SPECULATIVE_NO_COMMAND, e));
    if (transaction_lost(&w->transaction)) {
        return 0;
    }
    if (w->sql.has_changed_setting) {
        TRY(read_settings(w, entry, e));
    }
    return buf_check(entry->results, "the results of a batch", e);
}

/* Begins the transaction for entries that run under COMMAND_VERSION. */
static int begin_entries(struct writer *w, uint8_t command_version, bool saves, struct error *e)
{
    w->has_recounted = w->asked = false;
    buf_clear(&w->recounted);
    TRY(prepare_transaction(w, command_version, saves, e));
    TRY(transaction_begin(&w->transaction, e));
    w->covered_rows = digest_clients_rows(w->digest);
    if (command_version > w->state.command_version) {
        w->has_recounted = !command_version_has(w->state.command_version, ABILITY_EXACT_DIGEST);
        w->state_sum.known = false;
        TRY(state_save_command_version(w->db, command_version, e));
        TRY(digest_use_version(w->digest, command_version, w->has_recounted ? &w->recounted : NULL, e));
    }
    return audit_refresh(&w->audit, e);
}

/* True if ENTRY gives the history its id. */
static bool draws_history(const struct entry *entry)
{
    return entry->state.history.since == entry->state.index;
}

/* Runs before the commands of that entry, in each attempt. */
static int record_history(struct writer *w, struct entry *entry, struct error *e)
{
    w->state_sum.known = false;
    TRY(state_save_history(w->db, &entry->state.history, e));
    /* An upgrade from command version 0 also counts as begun, but only once the id is drawn. */
    if (w->state.history.began && history_id_is_restored(&entry->state.history) &&
        command_version_has(entry->state.command_version, ABILITY_WHOLE_LOAD)) {
        TRY(kv_skip_versions(w->db, entry->state.time_ms, e));
        TRY(digest_settle(w->digest, e));
    }
    if (entry->keeps_feeds) {
        return 0;
    }
    determinism_begin(w->determinism, entry->state.time_ms, entry->batch.seed, UINT32_MAX);
    TRY(determinism_reset_counters(w->determinism, e));
    TRY(transaction_save(&w->transaction, e));
    int rv = changes_enter_history(&w->changes, entry->state.history.began, e);
    if (rv == 0) {
        rv = digest_settle(w->digest, e);
    }
    if (rv == 0) {
        rv = settle_foreign_keys(w, e);
    }
    entry->keeps_feeds = transaction_lost(&w->transaction);
    return transaction_settle(&w->transaction, rv, e);
}

/* Runs before the commands of that entry, in each attempt. */
static int move_due_times(struct writer *w, struct entry *entry, struct error *e)
{
    determinism_begin(w->determinism, entry->state.time_ms, entry->batch.seed, UINT32_MAX);
    TRY(transaction_save(&w->transaction, e));
    int rv = due_times_move(w->db, entry->fell_from_ms, entry->state.time_ms, e);
    if (rv == 0) {
        rv = digest_settle(w->digest, e);
    }
    if (rv == 0) {
        rv = settle_foreign_keys(w, e);
    }
    if (transaction_lost(&w->transaction)) {
        entry->fell_from_ms = 0; /* the next attempt would lose it again */
    }
    return transaction_settle(&w->transaction, rv, e);
}

/* Writes the changed pages as a commit would, so that they count for the quota. */
static int flush_pages(struct writer *w, struct error *e)
{
    int rc = sqlite3_db_cacheflush(w->db);

    return rc == SQLITE_OK ? 0 : sql_error(w->db, rc, "writing what it changed", e);
}

static int read_first_zone(struct writer *w, struct entry *entry, struct error *e)
{
    struct store_position saved;

    w->state_sum.known = false;
    TRY(state_read(w->db, &saved, NULL, NULL, e));
    entry->state.zone = saved.zone;
    return 0;
}

/* Makes one attempt at the whole entry. *RET_DONE is true if it is committed, or ready to be taken back. It
 * is false if the transaction was lost. */
static int attempt_entry(struct writer *w, struct entry *entry, bool *ret_done, struct error *e)
{
    TRY(begin_entries(w, entry->state.command_version, entry->batch.budget >= BATCH_SAVES, e));
    if (entry->state.keys != w->state.keys) {
        TRY(state_save_keys(w->db, entry->state.keys, e));
    }
    if (entry->state.lease_ms != w->state.lease_ms) {
        w->state_sum.known = false;
        TRY(state_save_lease(w->db, entry->state.lease_ms, e));
    }
    if (cursor_left(&entry->batch.first_zone) > 0 && w->state.zone.hash == ZONE_UNSET) {
        TRY(state_save_zone(w->db, entry->batch.first_zone, e));
        TRY(read_first_zone(w, entry, e));
    }
    TRY(use_zone_of(w, &entry->state, e)); /* the node's own writes can fire clients' triggers */
    if (draws_history(entry)) {
        TRY(record_history(w, entry, e));
    }
    if (entry->fell_from_ms != 0 && !transaction_lost(&w->transaction)) {
        TRY(move_due_times(w, entry, e));
    }
    TRY(run_commands(w, entry, e));
    if (transaction_lost(&w->transaction)) {
        *ret_done = false;
        return 0;
    }
    TRY(buf_check(&w->recounted, "the names of tables", e));

    /* The index is saved in the same transaction as the rows. Otherwise:
     * 1. The rows of entry 7 are committed, and the node crashes before it saves index 7.
     * 2. It restarts at index 6, and applies entry 7 a second time.
     * 3. Its content now differs from that of the other nodes. */
    TRY(save_state(w, &entry->state, e));
    if (entry->early != NULL) {
        entry->early->has_tried_commit = !w->takes_back;
    }
    TRY(w->takes_back ? flush_pages(w, e) : transaction_commit(&w->transaction, e));
    *ret_done = true;
    return 0;
}

/* Adopts STATE, the position after the last commit. */
static void adopt_commit(struct writer *w, const struct store_position *state)
{
    assert(w->transaction.depth == 0);
    assert(state->index > w->state.index);
    w->state = *state;
    collect_news(w);
}

/* Rolls back a transaction that may have written quorate_state. */
static int abandon_state(struct writer *w, struct error *e)
{
    w->state_sum.known = false;
    return transaction_abandon(&w->transaction, e);
}

/* As attempt_entry(), within the limits if the entry is not in the log yet. */
static int attempt_watched(struct writer *w, struct entry *entry, bool *ret_done, struct error *e)
{
    struct early_run *early = entry->early;

    if (early == NULL) {
        return attempt_entry(w, entry, ret_done, e);
    }
    early->position = SPECULATIVE_NO_COMMAND;
    early->is_not_alone = false;
    write_watch_begin(&early->watch, &w->sql, &early->limits->write);
    int rv = attempt_entry(w, entry, ret_done, e);
    write_watch_end(&early->watch);
    return rv;
}

/* After an error, and if the writer takes back, the entry is rolled back and has no results. */
static int run_entry(struct writer *w, struct entry *entry, struct error *e)
{
    size_t at = entry->results->len;
    bool done = false, needs_journal = false;
    int rv = 0;

    buf_clear(&w->refused);
    while (rv == 0 && !done) {
        const struct entry before = *entry;
        size_t refused = w->refused.len, undone = w->undone.len;

        entry->results->len = at;
        if (!needs_journal) {
            begin_short_journal(w);
        }
        rv = attempt_watched(w, entry, &done, e);
        if (end_short_journal(w)) { /* this attempt does not count */
            assert(!done);
            needs_journal = true;
            *entry = before;
            w->refused.len = refused;
            w->undone.len = undone;
            if (refused == 0 && undone == 0) { /* otherwise an earlier attempt ran the only command */
                buf_clear(&w->noted.bytes);
            }
            rv = 0;
        }
        if (rv == 0) {
            rv = check_running(entry, e);
        }
        if ((!done || w->takes_back) && abandon_state(w, e) != 0) {
            w->is_spoiled = true;
            rv = (int)e->code;
        }
    }
    buf_close(&w->undone);
    buf_clear_keeping(&w->refused, RESULT_KEPT_BYTES);
    buf_clear_keeping(&w->result, RESULT_KEPT_BYTES);
    if (rv == 0 && !w->takes_back) {
        adopt_commit(w, &entry->state);
    } else {
        entry->results->len = at;
    }
    return rv;
}

static int commit_own_change(struct writer *w, const char *sql, struct error *e)
{
    TRY(transaction_begin(&w->transaction, e));
    if (sql != NULL) {
        TRY(statement_once(w->db, sql, e));
        TRY(digest_follow(w->digest, e));
    } else {
        TRY(digest_recount(w->digest, NULL, 0, &w->recounted, e));
    }
    TRY(buf_check(&w->recounted, "the names of tables", e));
    TRY(save_state(w, &w->state, e));
    return transaction_commit(&w->transaction, e);
}

int writer_change_outside_entry(struct writer *w, const char *sql, struct error *e)
{
    WITH_SQLITE(w->sqlite);
    assert(w->transaction.depth == 0);
    buf_clear(&w->recounted);
    w->state_sum.known = false;
    int rv = commit_own_change(w, sql, e);
    if (rv != 0) {
        abandon_state(w, NULL);
        return rv;
    }
    w->has_recounted = sql == NULL;
    collect_news(w);
    return 0;
}

/* Only a scan shows whether a table has rows that are older than such a column. */
static int check_defaults(struct writer *w, struct error *e)
{
    struct buf columns = {.max = SIZE_MAX};
    int rv = added_defaults_find(w->db, NULL, &columns, e);

    if (rv == 0 && columns.len > 0 && (rv = digest_verify(w->digest, w->db, e)) == Q_CORRUPT &&
        e->reason != REASON_BAD_PAGE) {
        struct buf guilty = {.max = SIZE_MAX};
        struct error ignored;

        if (added_defaults_find(w->db, e->text, &guilty, &ignored) == 0 && guilty.len > 0) {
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

static int renew_rows(struct writer *w, struct buf *renewed, struct error *e)
{
    int rv = computed_rows_renew(w->db, renewed, e);

    if (rv == Q_SQL) {
        error_append(
            e, ": name a folder with the earlier libsqlite3.so.0 in LD_LIBRARY_PATH (docs/run/upgrade.md)");
    }
    return rv;
}

static void say_renewed(const struct writer *w, const struct buf *tables)
{
    const struct store_config *config = w->sql.config;
    char line[ERROR_TEXT_MAX];

    if (tables->len > 0 && config->say != NULL) {
        shorten_printf(line, sizeof line,
                       "sqlite_changed version=%s index=%" PRIu64
                       " detail=\"stored generated columns got other values in %.*s\"",
                       sqlite3_libversion(), w->state.index + 1, (int)tables->len,
                       (const char *)tables->data);
        config->say(config->say_ctx, line);
    }
}

static int commit_takeover(struct writer *w, enum writer_takeover takeover, struct buf *renewed,
                           struct error *e)
{
    static const uint8_t seed[BATCH_SEED_BYTES];

    TRY(prepare_transaction(w, w->state.command_version, false, e));
    TRY(transaction_begin(&w->transaction, e));
    TRY(state_save_sqlite(w->db, w->state.command_version, e));
    determinism_begin(w->determinism, w->state.time_ms, seed, 0);
    if (takeover == TAKEOVER_EXACT) {
        TRY(check_defaults(w, e));
        TRY(trigram_indexes_check(w->db, e)); /* a rebuild would change the digest of the last entry */
        TRY(computed_indexes_rebuild(w->db, e));
        TRY(computed_rows_check(w->db, e));
        TRY(state_sum_renew(w->db, e));
    } else {
        TRY(statement_once(w->db, "REINDEX", e));
        TRY(renew_rows(w, renewed, e));
        TRY(trigram_indexes_rebuild(w->db, e));
        TRY(digest_settle(w->digest, e));
        TRY(digest_recount(w->digest, NULL, 0, &w->recounted, e));
        TRY(save_state(w, &w->state, e));
    }
    return transaction_commit(&w->transaction, e);
}

static int take_database(struct writer *w, enum writer_takeover takeover, struct error *e)
{
    struct buf renewed = {.max = SIZE_MAX};
    int rv = commit_takeover(w, takeover, &renewed, e);

    if (rv == 0) {
        say_renewed(w, &renewed);
    }
    buf_close(&renewed);
    if (rv != 0 && w->transaction.depth > 0) {
        abandon_state(w, NULL);
    }
    return rv;
}

int writer_takeover_bytes(struct writer *w, uint64_t *ret_bytes, struct error *e)
{
    WITH_SQLITE(w->sqlite);
    return computed_indexes_need(w->db, ret_bytes, e);
}

int writer_leave_cluster(struct writer *w, struct error *e)
{
    TRY(writer_change_outside_entry(w, "DROP TABLE IF EXISTS " MEMBER_TABLE ";" STATE_END_HISTORY_SQL, e));
    w->news.position.history = w->state.history = (struct history_id){.began = true};
    return 0;
}

int writer_forget_keys(struct writer *w, struct error *e)
{
    TRY(writer_change_outside_entry(w, STATE_FORGET_KEYS_SQL, e));
    w->news.position.keys = w->state.keys = KEYS_AS_OPTION;
    return 0;
}

int writer_forget_instructions(struct writer *w, struct error *e)
{
    TRY(writer_change_outside_entry(w, STATE_FORGET_INSTRUCTIONS_SQL, e));
    w->news.position.instructions = w->state.instructions = INSTRUCTIONS_AS_OPTION;
    return 0;
}

/* Decodes FROM into ENTRY, which is applied after position BEFORE. */
static int read_entry(const struct store_position *before, const struct store_entry *from,
                      struct entry *entry, struct error *e)
{
    struct batch *batch = &entry->batch;

    assert(from->index == before->index + 1);
    entry->is_unawaited = from->is_unawaited;
    *batch = (struct batch){.commands = 0};
    if (from->n > 0) {
        TRY(batch_decode(from->p, from->n, batch, e));
        if (batch->index != from->index || batch->term != from->term) {
            return error_set(e, Q_CORRUPT, "it has term %llu, and the batch of entry %llu of term %llu",
                             (unsigned long long)from->term, (unsigned long long)batch->index,
                             (unsigned long long)batch->term);
        }
    }
    entry->state = (struct store_position){
        .index = from->index,
        .term = from->term,
        .time_ms = batch->time_ms,
        .command_version = batch->command_version > before->command_version ? batch->command_version
                                                                            : before->command_version,
        .history = before->history,
        .keys = before->keys,
        .instructions = before->instructions,
        .has_lone_off = before->has_lone_off,
        .zone = before->zone,
        .lease_ms = from->n > 0 ? batch->lease_ms : before->lease_ms,
    };
    if (batch->keys_by_client &&
        !command_version_has(before->command_version,
                             ABILITY_STREAMS)) { /* no stream has turned them off yet */
        entry->state.keys = KEYS_BY_CLIENT;
    }
    bool is_time_monotonic = !command_version_has(entry->state.command_version, ABILITY_FALLING_TIME);
    if (from->n == 0 || (is_time_monotonic && batch->time_ms < before->time_ms)) {
        entry->state.time_ms = before->time_ms;
    }
    bool moves = due_times_must_move(entry->state.command_version, before->time_ms, entry->state.time_ms);
    entry->fell_from_ms = moves ? before->time_ms : 0;
    if (!history_id_is_drawn(&before->history) && from->n > 0 &&
        command_version_has(entry->state.command_version, ABILITY_HISTORY)) {
        return history_id_draw(&entry->state.history, batch, before->time_ms, before->command_version, e);
    }
    return 0;
}

static void note_applied(const struct writer *w, const struct store_position *state, size_t results_at,
                         struct store_entry *entry, const struct buf *results)
{
    entry->results = results_at;
    entry->results_len = results->len - results_at;
    entry->after = *state;
    digest_value(w->digest, entry->after.digest);
}

/* True if ENTRY may share a transaction with the previous entry: its commands are cheap, and only write keys
 * or rows. *RET_SQL is true if it contains SQL, which may read quorate_state. */
static bool can_share_transaction(const struct writer *w, const struct entry *entry, bool *ret_sql)
{
    struct cursor commands = entry->batch.command;

    *ret_sql = false;
    if (entry->batch.commands == 0 || entry->batch.is_long ||
        entry->state.command_version != w->state.command_version || draws_history(entry) ||
        cursor_left(&entry->batch.first_zone) > 0 || entry->fell_from_ms != 0 ||
        entry->state.lease_ms != w->state.lease_ms) {
        return false;
    }
    for (uint32_t i = 0; i < entry->batch.commands; i++) {
        uint8_t op = op_of(cursor_blob(&commands));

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
static int run_shared_entry(struct writer *w, struct entry *entry, const struct store_position *state,
                            bool is_first, bool has_sql, struct error *e)
{
    if (is_first) {
        TRY(begin_entries(w, state->command_version, false, e));
    } else if (has_sql) {
        TRY(save_state(w, state, e));
    }
    return run_commands(w, entry, e);
}

/* True if the connection may keep defer_foreign_keys, or a count of deferred violations, until the
 * transaction ends. */
static bool may_have_left_deferral(const struct writer *w)
{
    return w->kept.suspended || (digest_may_defer_keys(w->digest) && !foreign_keys_can_reset_count());
}

/* A transaction of several entries. */
struct group {
    struct store_position state; /* after the entries that have run */
    uint64_t began_ns;
    unsigned begun; /* the number of entries, also one that has failed */
};

/* Begins a transaction, and runs the leading ENTRIES that can share it. Stops after an entry that may have
 * changed how the next one must be executed. Returns false after any failure. */
static bool run_together(struct writer *w, struct store_entry *entries, unsigned count, struct group *group,
                         struct buf *results, struct error *e)
{
    struct entry entry = {.results = results};
    int64_t schema = digest_schema_version(w->digest);
    bool sql = false, is_over = false;

    for (unsigned i = 0; i < count && !is_over && read_entry(&group->state, &entries[i], &entry, e) == 0 &&
                         can_share_transaction(w, &entry, &sql);
         i++) {
        size_t at = results->len;

        group->begun++;
        if (run_shared_entry(w, &entry, &group->state, i == 0, sql, e) != 0 ||
            transaction_lost(&w->transaction)) {
            return false;
        }
        group->state = entry.state;
        note_applied(w, &group->state, at, &entries[i], results);
        reload_schema_if_needed(w, group->state.command_version);
        is_over = w->authorizer->planner || digest_schema_version(w->digest) != schema ||
                  (sql && may_have_left_deferral(w)) ||
                  store_now_ns(w->sql.config) - group->began_ns > SHARED_NS_MAX;
    }
    return true;
}

/* Applies several entries in one transaction; *RET_APPLIED is their number. After any failure it is 0, and
 * the caller applies each entry alone. Errors: only Q_IO, because a failed disk operation is not retried. */
static int apply_together(struct writer *w, struct store_entry *entries, unsigned count, struct buf *results,
                          unsigned *ret_applied, struct error *e)
{
    struct group group = {.state = w->state, .began_ns = store_now_ns(w->sql.config)};
    size_t at = results->len;

    buf_clear(&w->refused);
    e->code = Q_OK;
    begin_short_journal(w);
    bool has_run = run_together(w, entries, count, &group, results, e) && group.begun > 0;
    if (end_short_journal(w)) {
        has_run = false;
        e->code = Q_OK;
    }
    if (has_run && save_state(w, &group.state, e) == 0 && transaction_commit(&w->transaction, e) == 0) {
        adopt_commit(w, &group.state);
        *ret_applied = group.begun;
        return 0;
    }
    struct error left = {.code = Q_OK};
    if (w->transaction.depth > 0 && abandon_state(w, &left) != 0) {
        *e = left;
    }
    if (group.begun > 0) {
        w->alone_until_index = w->state.index + group.begun;
        w->alone_ns = ALONE_FACTOR * (store_now_ns(w->sql.config) - group.began_ns);
    }
    results->len = at;
    *ret_applied = 0;
    return e->code == Q_IO ? Q_IO : 0;
}

static int apply_alone(struct writer *w, struct store_entry *from, struct buf *results, struct error *e)
{
    struct entry entry = {.results = results};
    uint64_t began_ns = store_now_ns(w->sql.config);
    size_t at = results->len;

    if (read_entry(&w->state, from, &entry, e) || run_entry(w, &entry, e)) {
        return error_wrap(e, "entry %llu", (unsigned long long)from->index);
    }
    note_applied(w, &w->state, at, from, results);
    uint64_t elapsed_ns = store_now_ns(w->sql.config) - began_ns;
    w->alone_ns -= elapsed_ns < w->alone_ns ? elapsed_ns : w->alone_ns;
    return 0;
}

int writer_apply_some(struct writer *w, struct store_entry *entries, unsigned count, struct buf *results,
                      unsigned *ret_applied, struct error *e)
{
    WITH_SQLITE(w->sqlite);
    WITH_LOCAL_TIME(&w->zone.local);
    bool shares = count > 1 && entries->index > w->alone_until_index && w->alone_ns == 0;

    assert(w->magic == WRITER_MAGIC);
    assert(w->transaction.depth == 0);
    assert(w->role == WRITER_APPLIES);
    *ret_applied = 0;
    if (shares && apply_together(w, entries, count, results, ret_applied, e)) {
        return error_wrap(e, "entries from %llu", (unsigned long long)entries->index);
    }
    if (*ret_applied == 0) {
        TRY(apply_alone(w, entries, results, e));
        *ret_applied = 1;
    }
    return 0;
}

/* ---- before the log ---- */

/* A rollback may leave this many bytes in the WAL if the disk has room: overwriting them costs less than
 * truncating. */
enum { WAL_KEPT_BYTES = 4 * 1024 * 1024 };

/* Truncates the WAL after the last commit. Rolled-back frames would otherwise stay in the file until the WAL
 * restarts. */
static void shorten_wal(struct writer *w)
{
    uint32_t frames = wal_index_last_commit(w->db).frames;
    sqlite3_file *wal = NULL;

    if (frames > 0 &&
        sqlite3_file_control(w->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, (void *)&wal) == SQLITE_OK &&
        wal != NULL && wal->pMethods != NULL) {
        wal->pMethods->xTruncate(wal, wal_frame_offset((uint64_t)frames + 1));
    }
}

/* The other nodes know nothing of a run that was rolled back. FTS5 adopts a setting before it writes it, so
 * the schema is reloaded, under every command version. */
static void forget_run(struct writer *w, bool was_stopped)
{
    struct file_failure refusal; /* it would explain a later error */

    if (digest_take_settings(w->digest) || was_stopped) {
        w->authorizer->planner = true;
        vfs_layer_take_failure(w->db, &refusal);
    }
}

/* As run_entry(), and appends what has failed to REFUSALS if the entry's command version has that field. */
static int run_noting(struct writer *w, struct entry *entry, struct buf *refusals, struct error *e)
{
    assert(!entry->batch.has_refusals);
    if (!command_version_has(entry->batch.command_version, ABILITY_REFUSALS)) {
        return run_entry(w, entry, e);
    }
    struct store_position raised = w->state;
    raised.command_version = entry->state.command_version;
    if (cluster_zone_in_force(w->sql.config, &raised).hash == ZONE_PENDING) {
        entry->batch.first_zone = cursor_of(w->sql.config->time_zone, strlen(w->sql.config->time_zone));
    }
    struct buf zones = {.max = SIZE_MAX};
    w->zone.noted = &zones;
    w->sql.noted = &w->noted;
    int rv = run_entry(w, entry, e);
    w->sql.noted = NULL;
    w->zone.noted = NULL;
    if (rv == 0) {
        batch_put_zones(refusals, entry->batch.first_zone, cursor_of(zones.data, zones.len));
        buf_put_blob(refusals, w->noted.bytes.data, w->noted.bytes.len);
    }
    buf_close(&zones);
    buf_clear_keeping(&w->noted.bytes, RESULT_KEPT_BYTES);
    return rv;
}

int writer_run_speculatively(struct writer *w, const struct store_entry *from,
                             const struct speculative_limits *limits, struct buf *results,
                             struct speculative_outcome *ret_outcome, struct error *e)
{
    WITH_SQLITE(w->sqlite);
    WITH_LOCAL_TIME(&w->zone.local);
    struct early_run early = {.limits = limits};
    struct entry entry = {.early = &early, .results = results};
    struct write_cost *cost = &ret_outcome->cost;
    uint64_t began_ns = store_now_ns(w->sql.config);

    assert(w->role != WRITER_OF_TRIAL && !w->is_spoiled);
    TRY(read_entry(&w->state, from, &entry, e));
    bool raises_version = entry.state.command_version > w->state.command_version;
    w->takes_back = w->role == WRITER_APPLIES;
    w->is_before_log = true;
    int rv = run_noting(w, &entry, limits->refusals, e);
    if (rv != 0 || w->takes_back) {
        forget_run(w, rv != 0);
        w->is_spoiled = w->is_spoiled || raises_version || early.has_tried_commit;
    }
    w->takes_back = w->is_before_log = false;
    if (w->is_spoiled && sqlite3_get_autocommit(w->db) == 0) { /* closing rolls back, and needs no memory */
        return error_set(e, Q_NOMEM, "out of memory");
    }
    TRY(write_watch_judge(&early.watch, early.is_not_alone ? 0 : rv, cost, e));
    if (w->role == WRITER_APPLIES && (cost->bytes > WAL_KEPT_BYTES || limits->free_bytes < WAL_KEPT_BYTES)) {
        shorten_wal(w);
    }
    if (rv == 0) {
        cost->elapsed_ns = store_now_ns(w->sql.config) - began_ns;
    }
    ret_outcome->end = rv != 0 ? SPECULATIVE_NOT_ALONE : SPECULATIVE_PASSED;
    if (cost->why.code != Q_OK) {
        ret_outcome->end = SPECULATIVE_REFUSED;
    }
    /* The pages of all commands wait in one cache, so no command is to blame for too many bytes. */
    ret_outcome->position = cost->why.code == Q_NO_SPACE ? SPECULATIVE_NO_COMMAND : early.position;
    return 0;
}

/* ---- trials ---- */

static int is_plain_change(struct writer *w, const struct command *command, bool *ret_is_plain,
                           struct error *e)
{
    TRY(stream_settings_use(&w->sql.settings, command->stream.flags, e));
    *ret_is_plain = plain_change_is(w->db, w->authorizer, command);
    return stream_settings_use(&w->sql.settings, 0, e);
}

/* The caller rolls back. */
static int run_trial(struct writer *w, const struct trial_limits *limits, const struct cursor *bytes,
                     bool *ret_skipped, struct error *e)
{
    static const uint8_t seed[BATCH_SEED_BYTES];
    struct command command;

    TRY(command_decode(bytes->p, cursor_left(bytes), &command, e));
    w->sql.index = w->state.index + 1;
    w->sql.time_ms = limits->time_ms;
    w->is_long = true;
    use_keys_of(w, &w->state);
    TRY(prepare_transaction(w, w->state.command_version, limits->saves, e));
    /* With MAY_SKIP, no limit needs the true time of the write. A COMMIT, which may also come in parts,
     * compares the hashes of its rows. */
    if (limits->may_skip && command_is_sql(command.op) && (command.flags & COMMAND_RECORDED) == 0) {
        TRY(is_plain_change(w, &command, ret_skipped, e));
        digest_skip_rows(w->digest, true);
    }
    if (*ret_skipped) {
        return 0;
    }
    budget_limit(&w->budget, limits->instructions != 0 ? limits->instructions : w->instructions_max);
    TRY(transaction_begin(&w->transaction, e));
    TRY(use_zone_of(w, &w->state, e));
    determinism_begin(w->determinism, limits->time_ms, seed, 0);
    buf_clear(&w->result);
    TRY(run_guarded(w, bytes, e));
    return limits->exact && !transaction_lost(&w->transaction) ? flush_pages(w, e) : 0;
}

int writer_try(struct writer *w, const struct trial_limits *limits, const void *p, size_t n,
               struct trial *ret_trial, struct error *e)
{
    WITH_SQLITE(w->sqlite);
    WITH_LOCAL_TIME(&w->zone.local);
    const struct cursor bytes = cursor_of(p, n);
    uint64_t began_ns = store_now_ns(w->sql.config);
    bool skipped = false, needs_journal = false, is_over = false;
    struct write_watch watch;
    int rv = 0;

    assert(w->role == WRITER_OF_TRIAL);
    for (; !is_over; needs_journal = true) { /* as an entry runs */
        if (!needs_journal) {
            begin_short_journal(w);
        }
        write_watch_begin(&watch, &w->sql, &limits->write);
        rv = run_trial(w, limits, &bytes, &skipped, e);
        write_watch_end(&watch);
        is_over = !end_short_journal(w) || write_watch_has_stopped(&watch);
        TRY(transaction_abandon(&w->transaction, e));
    }
    TRY(write_watch_judge(&watch, rv, &ret_trial->cost, e));
    ret_trial->cost.elapsed_ns = store_now_ns(w->sql.config) - began_ns;
    ret_trial->end = skipped ? TRIAL_SKIPPED : TRIAL_PASSED;
    if (ret_trial->cost.why.code != Q_OK) {
        ret_trial->end = TRIAL_REFUSED;
    }
    if (limits->results != NULL) {
        buf_put_bytes(limits->results, w->result.data, w->result.len);
    }
    buf_clear_keeping(&w->result, RESULT_KEPT_BYTES);
    return 0;
}
