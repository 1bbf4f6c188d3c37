#include "storage/engine/store.h"

#include <assert.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "storage/engine/checkpoint.h"
#include "storage/engine/gate.h"
#include "storage/engine/private_pool.h"
#include "storage/engine/writer.h"
#include "storage/execute/member_table.h"
#include "storage/execute/reads.h"
#include "storage/execute/row_ids.h"
#include "storage/execute/sql.h"
#include "storage/execute/sql_inspect.h"
#include "storage/functions/call_functions.h"
#include "storage/functions/functions.h"
#include "storage/integrity/convert.h"
#include "storage/integrity/page_check.h"
#include "storage/integrity/page_scan.h"
#include "storage/integrity/state.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/page_vfs.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/temp_vfs.h"
#include "storage/stores/kv.h"
#include "storage/transfer/dump.h"
#include "storage/transfer/vacuum.h"

enum {
    STORE_MAGIC = 0x51535452,
    CALLER_PATIENCE_MS = 5,
    /* With a patience, a thread that waits is woken after so many reads of the others, or when its patience
     * ends: to wake a thread takes longer than to read a key. */
    TURNS = 16,
    RUNS_MAX = 4,       /* of one long query that is stopped again and again */
    STOP_LONG_MS = 200, /* for long queries to notice that they are stopped; the writer goes on */
    STOP_SHORT_MS = 10, /* the same for short ones, at the end of a checkpoint; it takes microseconds */
};

/* A read-only connection. A command runs on one snapshot of the database, which is held by the statement that
 * reads the applied index: it stays open, at its one row, until the command has run, and SQLite's other
 * statements share the snapshot of the first. So the index is that of the answer.
 *
 * The connection keeps its snapshot for its next read, which takes it if nothing was committed since: to
 * begin one costs as much as to read a key. A kept snapshot holds up checkpoints as any reader does, so they
 * end all first. */
struct reader {
    sqlite3 *db;
    sqlite3_stmt *index;
    struct authorizer authorizer;
    struct sql sql;
    struct procedures procedures; /* SQL's */
    struct kv kv;
    struct reader *next_free;
    /* The snapshot that INDEX holds, after a read and until the next one. */
    bool holds;
    uint64_t held_index, held_changes;
};

struct readers {
    unsigned patience_ms; /* of a thread that finds none free; TIMED_WAIT_NO_LIMIT: it waits */
    unsigned count;
    pthread_mutex_t lock; /* guards what follows */
    bool keeps_none;
    unsigned turns; /* reads so far */
    pthread_cond_t freed;
    struct reader *free_ones;
    struct reader reader[];
};

struct store {
    OBJECT_MAGIC;
    struct store_config config; /* its strings are PATH and VFS */
    char *path, *vfs;           /* VFS is NULL as in the configuration */
    struct vfs_layer *temps;    /* a temp_vfs */
    struct page_vfs *pages;     /* on TEMPS */
    struct connection_place place;

    /* All of them, or none: then WHY says why there is no database. */
    struct writer *writer;
    struct checkpoint *checkpoint;
    struct readers *readers;
    pthread_mutex_t caller_readers_lock;      /* while the next are made */
    _Atomic(struct readers *) caller_readers; /* of store_read_on_caller_thread(); NULL until it is called */
    const char *why;

    struct gate writing; /* shared by an entry; alone: the end of a checkpoint, a swap. Before READS */
    struct reads reads;  /* closed for a swap */
    struct private_pool transactions;
    struct row_ids row_ids;
    _Atomic uint64_t wal_max;

    atomic_bool held; /* by store_hold(); worker thread */
    uint64_t held_index;

    pthread_mutex_t position_lock;
    struct store_position position;
    struct store_recount recount; /* under the same lock */
    struct store_shared shared;
    struct slow_list slow;
    struct metric checkpoints;
    struct histogram checkpoint_times;
};

static void set_position(struct store *s)
{
    atomic_fetch_add(&s->shared.changes, 1);
    pthread_mutex_lock(&s->position_lock);
    writer_position(s->writer, &s->position, &s->recount);
    pthread_mutex_unlock(&s->position_lock);
    bool will_be_by_client =
        s->config.keys_by_client && !command_version_has(s->position.command_version, ABILITY_STREAMS);
    atomic_store(&s->shared.keys, will_be_by_client
                                      ? KEYS_BY_CLIENT
                                      : foreign_keys_default_or(s->position.keys, s->config.foreign_keys));
}

enum foreign_keys_default store_foreign_keys(const struct store *s)
{
    return atomic_load(&s->shared.keys);
}

bool store_begins_keys_by_client(const struct store *s)
{
    return s->config.keys_by_client;
}

void store_last_recount(struct store *s, struct store_recount *ret_recount)
{
    pthread_mutex_lock(&s->position_lock);
    *ret_recount = s->recount;
    pthread_mutex_unlock(&s->position_lock);
}

void store_position(struct store *s, struct store_position *ret_position)
{
    pthread_mutex_lock(&s->position_lock);
    *ret_position = s->position;
    pthread_mutex_unlock(&s->position_lock);
}

static int check_config(const struct store_config *config, struct error *e)
{
    TRY(build_check_linked(e));
    if (config->readers < 1 || config->readers > STORE_READERS_MAX) {
        return error_set(e, Q_INVALID, "a store has 1 to %d readers, not %u", STORE_READERS_MAX,
                         config->readers);
    }
    if (config->result_max < STORE_RESULT_MIN || config->result_max > UINT32_MAX) {
        return error_set(e, Q_INVALID, "the limit of a result is %d to %u bytes, not %llu", STORE_RESULT_MIN,
                         UINT32_MAX, (unsigned long long)config->result_max);
    }
    if (config->instructions_max != 0 && config->instructions_max < STORE_INSTRUCTIONS_MIN) {
        return error_set(e, Q_INVALID, "the limit of instructions is at least %llu, not %llu",
                         (unsigned long long)STORE_INSTRUCTIONS_MIN,
                         (unsigned long long)config->instructions_max);
    }
    return 0;
}

/* Memory, locks and names; nothing that can be refused by a disk. */
static int make(const struct store_config *config, struct store **ret_store, struct error *e)
{
    struct store *s = calloc(1, sizeof *s);

    if (s == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    s->magic = STORE_MAGIC;
    s->config = *config;
    s->config.keys_by_client = false; /* until the database shows that it is new */
    s->why = "has no database yet";
    pthread_mutex_init(&s->position_lock, NULL);
    pthread_mutex_init(&s->caller_readers_lock, NULL);
    slow_list_init(&s->slow, &s->config);
    if (gate_init(&s->writing) != 0) {
        free(s);
        return error_set(e, Q_NOMEM, "out of memory");
    }
    reads_init(&s->reads, &s->config, &s->shared);
    s->transactions = (struct private_pool){.config = &s->config,
                                            .place = &s->place,
                                            .writing = &s->writing,
                                            .reads = &s->reads,
                                            .shared = &s->shared,
                                            .position = &s->position};
    private_pool_init(&s->transactions);
    row_ids_init(&s->row_ids);
    s->shared.row_ids = &s->row_ids;
    s->shared.keys = foreign_keys_default_or(KEYS_AS_OPTION, config->foreign_keys);
    s->wal_max = UINT64_MAX;
    s->path = strdup(config->path);
    s->vfs = config->vfs != NULL ? strdup(config->vfs) : NULL;
    if (s->path == NULL || (config->vfs != NULL && s->vfs == NULL)) {
        store_close(s);
        return error_set(e, Q_NOMEM, "out of memory");
    }
    s->config.path = s->path;
    s->config.vfs = s->vfs;
    if (temp_vfs_new(s->vfs, s->path, &s->temps, e) || page_vfs_new(s->temps->name, &s->pages, e)) {
        store_close(s);
        return (int)e->code;
    }
    s->place = (struct connection_place){s->path, page_vfs_name(s->pages), PAGE_SUM_BYTES};
    *ret_store = s;
    return 0;
}

uint64_t store_wal_bytes(const struct store *s)
{
    return atomic_load(&s->shared.wal_bytes);
}

void store_limit_wal(struct store *s, uint64_t bytes)
{
    atomic_store(&s->wal_max, bytes);
}

bool store_wal_is_full(const struct store *s)
{
    return store_wal_bytes(s) >= atomic_load(&s->wal_max);
}

uint64_t store_bad_pages(const struct store *s)
{
    return page_vfs_bad_pages(s->pages);
}

bool store_is_malformed(const struct store *s)
{
    return page_vfs_is_malformed(s->pages);
}

/* ---- readers ---- */

static void end_snapshot(struct reader *reader)
{
    statement_end(reader->index);
    reader->holds = false;
}

static int open_reader(struct store *s, struct reader *r, struct error *e)
{
    const struct store_config *config = &s->config;

    if (connection_open(&s->place, CONNECTION_READ, &r->db, e) ||
        extensions_load(r->db, config->extensions, e) ||
        determinism_attach_reader(&r->authorizer, r->db, e) ||
        (config->hash != NULL && call_functions_add_pseudonym(r->db, config->hash, config->hash_ctx, e)) ||
        stream_settings_attach_reader(r->db, &r->sql.counters, e) ||
        statement_new(r->db, STATE_INDEX_SQL, &r->index, e) || kv_init(&r->kv, r->db, false, e)) {
        return (int)e->code;
    }
    r->sql = (struct sql){
        .db = r->db,
        .authorizer = &r->authorizer,
        .procedures = &r->procedures,
        .config = config,
        .ends = &s->shared.ends,
    };
    stream_settings_init(&r->sql.settings, r->db, store_foreign_keys(s));
    procedures_init(&r->procedures, r->db);
    sql_allow_timeouts(&r->sql);
    return 0;
}

static void close_reader(struct reader *r)
{
    kv_close(&r->kv);
    procedures_close(&r->procedures);
    sqlite3_finalize(r->index);
    int rc = sqlite3_close(r->db);
    assert(rc == SQLITE_OK);
}

/* None may be running. NULL is fine. */
static void close_readers(struct readers *r)
{
    if (r == NULL) {
        return;
    }
    for (unsigned i = 0; i < r->count; i++) {
        close_reader(&r->reader[i]);
    }
    pthread_cond_destroy(&r->freed);
    pthread_mutex_destroy(&r->lock);
    free(r);
}

/* The database has the store's tables already. */
static int open_readers(struct store *s, unsigned count, unsigned patience_ms, struct readers **ret_readers,
                        struct error *e)
{
    struct readers *r = calloc(1, sizeof *r + count * sizeof r->reader[0]);

    if (r == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    r->patience_ms = patience_ms;
    pthread_mutex_init(&r->lock, NULL);
    timed_wait_cond_init(&r->freed);
    for (; r->count < count; r->count++) {
        struct reader *reader = &r->reader[r->count];

        if (open_reader(s, reader, e)) {
            close_reader(reader);
            close_readers(r);
            return (int)e->code;
        }
        reader->next_free = r->free_ones;
        r->free_ones = reader;
    }
    *ret_readers = r;
    return 0;
}

/* With the lock. False: there was none within their patience. */
static bool wait_for_free(struct readers *r)
{
    const struct timed_wait until = timed_wait_begin(r->patience_ms);

    while (r->free_ones == NULL && timed_wait_on(&until, &r->freed, &r->lock)) {
    }
    return r->free_ones != NULL;
}

/* NULL: there was none within their patience. */
static struct reader *store_take(struct readers *r)
{
    struct reader *reader = NULL;

    pthread_mutex_lock(&r->lock);
    if (r->free_ones != NULL || wait_for_free(r)) {
        reader = r->free_ones;
        r->free_ones = reader->next_free;
    }
    pthread_mutex_unlock(&r->lock);
    return reader;
}

static void give_back(struct readers *r, struct reader *reader)
{
    pthread_mutex_lock(&r->lock);
    if (r->keeps_none && reader->holds) {
        end_snapshot(reader);
    }
    reader->next_free = r->free_ones;
    r->free_ones = reader;
    bool wakes = r->patience_ms == TIMED_WAIT_NO_LIMIT || ++r->turns % TURNS == 0;
    pthread_mutex_unlock(&r->lock);
    if (wakes) {
        pthread_cond_signal(&r->freed);
    }
}

/* False: ends the snapshots that are kept, and keeps none until it is true again. NULL is fine. */
static void keep_snapshots(struct readers *r, bool keeps)
{
    if (r == NULL) {
        return;
    }
    pthread_mutex_lock(&r->lock);
    r->keeps_none = !keeps;
    for (struct reader *reader = r->free_ones; reader != NULL && r->keeps_none; reader = reader->next_free) {
        end_snapshot(reader);
    }
    pthread_mutex_unlock(&r->lock);
}

/* ---- the connections ---- */

static void close_connections(struct store *s)
{
    private_pool_disconnect(&s->transactions);
    close_readers(s->readers);
    close_readers(atomic_exchange(&s->caller_readers, NULL));
    checkpoint_free(s->checkpoint);
    writer_free(s->writer);
    s->readers = NULL;
    s->checkpoint = NULL;
    s->writer = NULL;
}

/* The file without its page_vfs. */
static struct connection_place plain_place(const struct store *s)
{
    return (struct connection_place){.name = s->path, .vfs = s->temps->name};
}

/* Takes over the WAL that an earlier process may have left. */
static int open_checkpoint(struct store *s, struct error *e)
{
    const struct connection_place plain = plain_place(s);
    struct store_position at;
    struct store_recount ignored;

    writer_position(s->writer, &at, &ignored);
    return page_check_wal(&plain, at.index, e) || checkpoint_new(&s->place, &s->checkpoint, e) ||
                   checkpoint_settle(s->checkpoint, e)
               ? (int)e->code
               : 0;
}

/* SQLite goes on without the statistics that it cannot read, and would choose other plans than the other
 * nodes. */
static int check_no_bad_page(struct store *s, uint64_t bad_before, struct error *e)
{
    return store_bad_pages(s) == bad_before
               ? 0
               : error_set(e, Q_CORRUPT, "a page of %s fails its checksum", s->path);
}

static int open_once(struct store *s, struct error *e)
{
    uint64_t bad = store_bad_pages(s);

    if (writer_new(&s->config, &s->place, &s->shared, &s->writer, e) == 0 && open_checkpoint(s, e) == 0 &&
        open_readers(s, s->config.readers, TIMED_WAIT_NO_LIMIT, &s->readers, e) == 0 &&
        check_no_bad_page(s, bad, e) == 0) {
        set_position(s);
        s->transactions.has_database = true;
        return 0;
    }
    if (s->writer != NULL) {
        writer_keep_wal(s->writer); /* a sync that failed must not be tried again */
    }
    close_connections(s);
    return (int)e->code;
}

/* A release of older rules may have left blank pages, which would be taken for damage. Each file is opened
 * here before it gets newer rules, so no later one has any. The store is open, and closed after an error. */
static int fill_blank_pages(struct store *s, struct error *e)
{
    const struct connection_place plain = plain_place(s);
    bool found = false;
    int rc = command_version_has(s->position.command_version, ABILITY_STATE_SUM)
                 ? 0
                 : page_check_find_blank(&plain, &found, e);

    if (rc == 0 && !found) {
        return 0;
    }
    close_connections(s); /* copies the WAL, which fills the holes of an interrupted checkpoint */
    rc = rc == 0 ? page_check_find_blank(&plain, &found, e) : rc;
    rc = rc == 0 && found ? page_check(&plain, &s->config, e) : rc;
    return rc == 0 ? open_once(s, e) : rc;
}

/* Pages that another SQLite program wrote have no checksum, and may be as good as any. */
static int open_file(struct store *s, struct error *e)
{
    const struct connection_place plain = plain_place(s);
    uint64_t bad = store_bad_pages(s);
    int rc = s->config.doubted ? page_check(&plain, &s->config, e) : 0;

    s->config.doubted = s->config.doubted && rc != 0;
    rc = rc == 0 ? convert_if_needed(&plain, s->config.say, s->config.say_ctx, e) : rc;
    rc = rc == 0 ? open_once(s, e) : rc;
    if (rc == Q_CORRUPT && store_bad_pages(s) > bad) {
        rc = page_check(&plain, &s->config, e);
        rc = rc == 0 ? open_once(s, e) : rc;
    }
    page_vfs_take_malformed(s->pages); /* that was said of the file before */
    return rc == 0 ? fill_blank_pages(s, e) : rc;
}

static int open_connections(struct store *s, struct error *e)
{
    return open_file(s, e) == 0 ? 0 : error_wrap(e, "database %s", s->path);
}

int store_open(const struct store_config *config, struct store **ret_store, struct error *e)
{
    struct store *s = NULL;

    TRY(check_config(config, e));
    TRY(make(config, &s, e));
    assert(s != NULL);
    if (open_connections(s, e)) {
        store_close(s);
        return (int)e->code;
    }
    s->config.keys_by_client = config->keys_by_client && s->position.time_ms == 0;
    set_position(s);
    *ret_store = s;
    return 0;
}

int store_open_absent(const struct store_config *config, struct store **ret_store, struct error *e)
{
    TRY(check_config(config, e));
    return make(config, ret_store, e);
}

void store_close(struct store *s)
{
    if (s == NULL) {
        return;
    }
    assert(s->magic == STORE_MAGIC);
    close_connections(s);
    page_vfs_free(s->pages);
    vfs_layer_free(s->temps);
    private_pool_close(&s->transactions);
    row_ids_close(&s->row_ids);
    gate_close(&s->writing);
    reads_close(&s->reads);
    pthread_mutex_destroy(&s->position_lock);
    pthread_mutex_destroy(&s->caller_readers_lock);
    slow_list_close(&s->slow);
    free(s->path);
    free(s->vfs);
    s->magic = 0;
    free(s);
}

/* Inside the gate, or a run of a read. */
static int check_present(const struct store *s, struct error *e)
{
    return s->writer != NULL ? 0 : error_set(e, Q_CORRUPT, "%s %s", s->path, s->why);
}

/* ---- writes ---- */

static void begin_write(struct store *s)
{
    assert(s->magic == STORE_MAGIC);
    gate_share(&s->writing);
}

static void end_write(struct store *s)
{
    gate_leave(&s->writing);
}

int store_apply_some(struct store *s, struct store_entry *entries, unsigned count, struct buf *results,
                     unsigned *ret_applied, struct error *e)
{
    assert(count > 0);
    begin_write(s);
    uint64_t began_ns = store_now_ns(&s->config);
    int rc = check_present(s, e);
    rc = rc == 0 ? writer_apply_some(s->writer, entries, count, results, ret_applied, e) : rc;
    if (rc == 0) {
        uint64_t each_ns = (store_now_ns(&s->config) - began_ns) / *ret_applied;
        for (const struct store_entry *at = entries; at < entries + *ret_applied; at++) {
            slow_tell_write(
                &s->slow, each_ns, at->index, cursor_of(at->p, at->n),
                cursor_of(at->results_len > 0 ? results->data + at->results : NULL, at->results_len));
        }
        set_position(s);
    }
    end_write(s);
    return rc;
}

int store_apply(struct store *s, uint64_t index, uint64_t term, const void *p, size_t n, struct buf *results,
                struct error *e)
{
    struct store_entry entry = {.index = index, .term = term, .p = p, .n = n};
    unsigned applied;

    return store_apply_some(s, &entry, 1, results, &applied, e);
}

int store_try(struct store *s, const struct trial_limits *limits, const void *command, size_t n,
              struct trial *ret_trial, struct error *e)
{
    begin_write(s);
    int rc = check_present(s, e);
    rc = rc == 0 ? writer_try(s->writer, limits, command, n, ret_trial, e) : rc;
    end_write(s);
    return rc;
}

struct row_ids *store_row_ids(struct store *s)
{
    return &s->row_ids;
}

struct private_pool *store_transactions(struct store *s)
{
    return &s->transactions;
}

void store_save_room(struct store *s, bool saves)
{
    atomic_store(&s->shared.saves_room, saves);
}

unsigned store_slow_statements(struct store *s, struct slow_statement ret_statements[SLOW_LIST_MAX])
{
    return slow_list_copy(&s->slow, ret_statements);
}

uint64_t store_schema_version(const struct store *s)
{
    return atomic_load(&s->shared.schema_version);
}

/* ---- reads ---- */

/* Takes a snapshot, unless the kept one is still what the database holds. */
static int begin_snapshot(const struct store *s, struct reader *reader, struct error *e)
{
    /* Before the snapshot: what is committed after this counts as a change. */
    uint64_t changes = atomic_load(&s->shared.changes);

    if (reader->holds && reader->held_changes == changes) {
        return 0;
    }
    end_snapshot(reader);
    reader->held_changes = changes;
    reader->holds = state_index(reader->index, &reader->held_index, e) == 0;
    return reader->holds ? 0 : (int)e->code;
}

/* SQLite replaces no function while a statement holds a snapshot. */
static int use_settings(const struct store *s, struct reader *reader, unsigned flags, struct error *e)
{
    struct stream_settings *settings = &reader->sql.settings;

    if (settings->keys == store_foreign_keys(s) && stream_settings_fit_read(settings, flags)) {
        return 0;
    }
    end_snapshot(reader);
    stream_settings_use_default(settings, store_foreign_keys(s));
    authorizer_trust(&reader->authorizer, true);
    int rc = stream_settings_use_for_read(settings, flags, e);
    authorizer_trust(&reader->authorizer, false);
    return rc;
}

static int store_run(const struct store *s, struct reader *reader, const struct command *command,
                     uint64_t timeout_ms, struct buf *result, uint64_t *ret_index, struct error *e)
{
    int rc = use_settings(s, reader, command->stream.flags, e);

    rc = rc == 0 ? begin_snapshot(s, reader, e) : rc;
    *ret_index = reader->held_index;
    if (rc == 0 && command_is_sql(command->op)) {
        rc = sql_run(&reader->sql, command, timeout_ms, result, e);
    } else if (rc == 0 && command_reads(command->op)) {
        rc = kv_run(&reader->kv, command, result, e);
    } else if (rc == 0) {
        result_refuse(result, Q_INVALID, SQL_WRITE_REFUSED);
    }
    if (rc != 0) {
        end_snapshot(reader);
    }
    return rc == 0 ? result_finish(result, e) : rc;
}

/* In a run of a read. NULL after an error. */
static struct readers *caller_readers(struct store *s, struct error *e)
{
    struct readers *readers = atomic_load(&s->caller_readers);

    if (readers == NULL) {
        pthread_mutex_lock(&s->caller_readers_lock);
        readers = atomic_load(&s->caller_readers);
        if (readers == NULL && open_readers(s, STORE_CALLER_READERS, CALLER_PATIENCE_MS, &readers, e) == 0) {
            atomic_store(&s->caller_readers, readers);
        }
        pthread_mutex_unlock(&s->caller_readers_lock);
    }
    return readers;
}

/* A client's command that only reads. */
struct query {
    const struct command *command;
    uint64_t timeout_ms;
    unsigned brief_ms;
    bool on_caller_thread, may_overrun;
    struct reading reading;
    struct buf answer;
    uint64_t index; /* of ANSWER */
};

/* Between reading_enter() and reading_leave(). */
static int run_query(struct store *s, struct query *q, struct error *e)
{
    struct readers *readers = check_present(s, e)   ? NULL
                              : q->on_caller_thread ? caller_readers(s, e)
                                                    : s->readers;

    if (readers == NULL) {
        return (int)e->code;
    }
    struct reader *reader = store_take(readers);
    if (reader == NULL) {
        return error_set(e, Q_BUSY, "all connections are in use");
    }
    struct sql *sql = &reader->sql;
    bool brief = q->brief_ms > 0 && s->config.elapsed_ns != NULL;
    sql->brief_until_ns = brief ? store_now_ns(&s->config) + q->brief_ms * UINT64_C(1000000) : 0;
    sql->may_overrun = q->may_overrun;
    sql->reading = &q->reading;
    int rc = store_run(s, reader, q->command, q->timeout_ms, &q->answer, &q->index, e);
    if (sql->is_long) { /* what was interrupted looks like any failure; so does what ran beside it */
        rc = error_set(e, Q_BUSY, "the read takes longer than %u ms", q->brief_ms);
    }
    sql->brief_until_ns = 0;
    sql->is_long = false;
    sql->reading = NULL;
    give_back(readers, reader);
    return rc;
}

/* Whether Q, which was stopped, may run again. WAL_BEFORE: bytes of the WAL when its run began. */
static int check_rerun(const struct store *s, const struct query *q, uint64_t wal_before, unsigned runs,
                       struct error *e)
{
    uint64_t wal = store_wal_bytes(s), max = atomic_load(&s->wal_max);

    if (!reading_is_long(&q->reading, store_now_ns(&s->config))) {
        return 0;
    }
    if (wal >= max && wal >= wal_before + max / 2) { /* the next run would end in the same way */
        return error_set(
            e, Q_SQL,
            "this read was ended because it kept the WAL from being emptied, which has reached its "
            "limit of %" PRIu64 " bytes (option wal-max, or half of the free disk space): read less "
            "at once, or raise the limit",
            max);
    }
    return runs < RUNS_MAX
               ? 0
               : error_set(e, Q_SQL,
                           "this read was ended because it was in the way of a snapshot, a vacuum or "
                           "a checkpoint %u times: read less at once, or try again",
                           runs);
}

/* Runs Q until a run is not stopped. */
static int run_to_end(struct store *s, struct query *q, struct error *e)
{
    for (unsigned runs = 1;; runs++) {
        uint64_t index_before = q->index;

        buf_clear(&q->answer);
        reading_enter(&q->reading);
        uint64_t wal_before = store_wal_bytes(s);
        int rc = run_query(s, q, e);
        rc = q->reading.stopped ? check_rerun(s, q, wal_before, runs, e) : rc;
        reading_leave(&q->reading);
        if (rc == 0 && q->index < index_before) {
            return error_set(e, Q_TIMEOUT,
                             "the database was replaced by an older one during the read: try again");
        }
        if (rc != 0 || !q->reading.stopped) {
            return rc;
        }
    }
}

static int answer_query(struct store *s, struct query *q, struct buf *result, uint64_t *ret_index,
                        struct error *e)
{
    buf_init(&q->answer, s->config.result_max);
    reading_init(&q->reading, &s->reads, READING_QUERY);
    int rc = run_to_end(s, q, e);
    if (rc == 0) {
        buf_put_bytes(result, q->answer.data, q->answer.len);
        rc = buf_check(result, "the result", e);
    }
    if (rc == 0) {
        *ret_index = q->index;
        slow_tell_read(&s->slow, store_now_ns(&s->config) - q->reading.began_ns, q->index, q->command,
                       cursor_of(q->answer.data, q->answer.len));
    }
    buf_close(&q->answer);
    return rc;
}

int store_read(struct store *s, const struct command *command, uint64_t timeout_ms, unsigned brief_ms,
               struct buf *result, uint64_t *ret_index, struct error *e)
{
    struct query q = {.command = command, .timeout_ms = timeout_ms, .brief_ms = brief_ms};

    return answer_query(s, &q, result, ret_index, e);
}

int store_try_read(struct store *s, const struct command *command, uint64_t timeout_ms, unsigned brief_ms,
                   struct buf *result, uint64_t *ret_index, struct error *e)
{
    struct query q = {
        .command = command, .timeout_ms = timeout_ms, .brief_ms = brief_ms, .may_overrun = true};

    return answer_query(s, &q, result, ret_index, e);
}

int store_read_on_caller_thread(struct store *s, const struct command *command, unsigned brief_ms,
                                struct buf *result, uint64_t *ret_index, struct error *e)
{
    struct query q = {.command = command, .brief_ms = brief_ms, .on_caller_thread = true};

    return answer_query(s, &q, result, ret_index, e);
}

/* A reader without a snapshot, for READING of KIND; NULL: there is no database. end_read() it. */
static struct reader *begin_read(struct store *s, struct reading *reading, enum reading_kind kind,
                                 struct error *e)
{
    reading_init(reading, &s->reads, kind);
    reading_enter(reading);
    if (check_present(s, e)) {
        reading_leave(reading);
        return NULL;
    }
    struct reader *reader = store_take(s->readers);
    end_snapshot(reader);
    return reader;
}

static void end_read(struct store *s, struct reading *reading, struct reader *reader)
{
    give_back(s->readers, reader);
    reading_leave(reading);
}

static void end_own_read(struct store *s, struct reading *reading, struct reader *reader)
{
    statement_end(reader->index);
    authorizer_trust(&reader->authorizer, false);
    sql_allow_timeouts(&reader->sql);
    end_read(s, reading, reader);
}

static int scan_stops(void *ctx)
{
    struct reading *reading = ctx;

    return atomic_load(&reading->owner->shared->gives_up) || reading_stops(reading);
}

/* Returns RC, with the reason if the scan was stopped. */
static int explain_scan(const struct reading *reading, int rc, struct error *e)
{
    return rc != 0 && reading->stopped
               ? error_set(e, Q_TIMEOUT, "this node has replaced its database by a snapshot: try again")
               : rc;
}

/* For statements of the store's own, on the snapshot of RET_INDEX. NULL after an error. end_own_read() it. */
static struct reader *begin_own_read(struct store *s, struct reading *reading, enum reading_kind kind,
                                     uint64_t *ret_index, struct error *e)
{
    struct reader *reader = begin_read(s, reading, kind, e);

    if (reader == NULL) {
        return NULL;
    }
    authorizer_trust(&reader->authorizer, true);
    if (kind == READING_SCAN) {
        connection_watch(reader->db, scan_stops, reading);
        sqlite3_db_release_memory(reader->db); /* the cache would hide what the disk has */
    }
    if (state_index(reader->index, ret_index, e)) {
        end_own_read(s, reading, reader);
        return NULL;
    }
    return reader;
}

static int check_pages(struct store *s, sqlite3 *db, struct reading *reading, bool malformed, struct error *e)
{
    int rc = page_scan_all(db, s->place.vfs, scan_stops, reading, e);

    if (rc == 0 && malformed) {
        rc = page_scan_structure(db, e);
        page_vfs_take_malformed(s->pages); /* a virtual table may have made SQLite say it again */
    }
    return rc;
}

int store_check(struct store *s, struct store_check *ret_check, struct error *e)
{
    struct store_check found = {.ok = false};
    struct digest_difference difference;
    struct buf names = {.max = SIZE_MAX};
    struct reading reading;
    bool malformed = page_vfs_take_malformed(s->pages);
    struct reader *reader = begin_own_read(s, &reading, READING_SCAN, &found.index, e);

    if (reader == NULL) {
        return (int)e->code;
    }
    int rc = state_check_content(reader->db, found.digest, &names, &difference, e);
    rc = rc == 0 ? check_pages(s, reader->db, &reading, malformed, e) : rc;
    end_own_read(s, &reading, reader);
    if (rc == 0) {
        found.ok = names.len == 0;
        found.recount = found.ok ? found.recount : difference.recount;
        snprintf(found.differing, sizeof found.differing, "%.*s", (int)names.len,
                 names.len > 0 ? (const char *)names.data : "");
        *ret_check = found;
    }
    buf_close(&names);
    return explain_scan(&reading, rc, e);
}

int store_dump(struct store *s, const char *tables, const struct dump_out *out, uint64_t *ret_index,
               struct error *e)
{
    struct reading reading;
    struct reader *reader = begin_own_read(s, &reading, READING_SCAN, ret_index, e);

    if (reader == NULL) {
        return (int)e->code;
    }
    int rc = dump_sql(reader->db, tables, out, false, e);
    end_own_read(s, &reading, reader);
    return explain_scan(&reading, rc, e);
}

int store_vacuum(struct store *s, const char *path, uint64_t room, uint64_t *ret_index, struct error *e)
{
    struct reading reading;
    reading_init(&reading, &s->reads, READING_SCAN);
    reading_enter(&reading);
    int rc = check_present(s, e);
    rc = rc == 0 ? vacuum_into(&s->place, path, room, scan_stops, &reading, ret_index, e) : rc;
    reading_leave(&reading);
    return explain_scan(&reading, rc, e);
}

void store_give_up(struct store *s)
{
    atomic_store(&s->shared.gives_up, true);
}

void store_end_reads(struct store *s)
{
    atomic_store(&s->shared.ends, true);
}

int store_members(struct store *s, struct member *ret_members, unsigned max, unsigned *ret_count,
                  struct error *e)
{
    uint64_t index;
    struct reading reading;
    struct reader *reader = begin_own_read(s, &reading, READING_LOOKUP, &index, e);

    if (reader == NULL) {
        return (int)e->code;
    }
    int rc = member_table_list(reader->db, ret_members, max, ret_count, e);
    end_own_read(s, &reading, reader);
    return rc;
}

bool store_audits(const struct store *s)
{
    return atomic_load(&s->shared.audits);
}

uint64_t store_members_version(const struct store *s)
{
    return atomic_load(&s->shared.members_version);
}

bool store_is_read_only(struct store *s, const struct command *command)
{
    if (!command_is_sql(command->op)) {
        return command_reads(command->op);
    }
    struct reading reading;
    struct reader *reader = begin_read(s, &reading, READING_LOOKUP, NULL);
    if (reader == NULL) {
        return false;
    }
    bool reads = sql_only_reads(&reader->sql, command);
    end_read(s, &reading, reader);
    return reads;
}

void store_read_tables(struct store *s, const struct command *command, struct touched_tables *ret_tables)
{
    touched_init_tables(ret_tables);
    if (!command_is_sql(command->op)) {
        touched_add_table(ret_tables, "quorate_kv");
        touched_add_table(ret_tables, "quorate_kv_expiry");
        return;
    }
    struct reading reading;
    struct reader *reader = begin_read(s, &reading, READING_LOOKUP, NULL);
    if (reader != NULL) {
        sql_tables(&reader->sql, command, ret_tables);
        end_read(s, &reading, reader);
    }
}

bool store_touched(const struct store *s, const struct touched_tables *tables, uint64_t index)
{
    return touched_since(&s->shared.touched, tables, index);
}

/* ---- checkpoints ---- */

/* Copies most of the WAL beside the writer. *RET_ALONE: the rest is small and no read is in its way, so the
 * writer is stopped, with S->WRITING, and reads are paused. INSISTS: long queries are stopped. */
static int copy_most(struct store *s, bool insists, bool *ret_alone, struct error *e)
{
    struct store_position position;
    uint64_t before = 0;

    for (unsigned steps = 0;; steps++) {
        bool blocked = insists ? !reads_stop_long(&s->reads, STOP_LONG_MS) : reads_any_long(&s->reads);

        blocked = !private_pool_make_way(&s->transactions, insists) || blocked;
        gate_alone(&s->writing);
        store_position(s, &position);
        uint64_t left = checkpoint_left(s->checkpoint, position.index, store_wal_bytes(s) / PAGE_BYTES);
        bool last = left <= CHECKPOINT_REMAINDER_PAGES || (steps > 0 && (blocked || left >= before)) ||
                    steps == CHECKPOINT_STEPS_MAX;
        *ret_alone = last && !blocked && (insists || !reads_any_long(&s->reads)) &&
                     reads_pause(&s->reads, READS_PAUSED, STOP_SHORT_MS);
        if (!*ret_alone) {
            gate_leave(&s->writing);
        }
        if (last) {
            return 0;
        }
        TRY(checkpoint_step(s->checkpoint, e));
        before = left;
    }
}

/* RET_POSITION: of the same moment. Worker thread: the swap, which closes the connections, is on it too. */
static int copy_back(struct store *s, bool insists, struct checkpoint_end *ret_end,
                     struct store_position *ret_position, struct error *e)
{
    uint64_t began_ns = store_now_ns(&s->config);
    bool alone = false;
    int rc = check_present(s, e);

    if (rc != 0) {
        return rc;
    }
    keep_snapshots(s->readers, false);
    keep_snapshots(atomic_load(&s->caller_readers), false);
    private_pool_trim(&s->transactions);
    rc = copy_most(s, insists, &alone, e);
    store_position(s, ret_position);
    if (alone) {
        private_pool_make_way(&s->transactions, insists); /* those that have run since */
        rc = checkpoint_finish(s->checkpoint, ret_end, e);
        if (rc == 0 && ret_end->anew) {
            atomic_store(&s->shared.wal_bytes, 0);
        }
        gate_leave(&s->writing);
    } else {
        *ret_end = (struct checkpoint_end){.index = ret_position->index};
    }
    reads_resume(&s->reads);
    keep_snapshots(s->readers, true);
    keep_snapshots(atomic_load(&s->caller_readers), true);
    /* The WAL holds the pages that a reader keeps from being copied: it must be durable. */
    rc = rc == 0 && !ret_end->whole ? checkpoint_sync_wal(s->checkpoint, e) : rc;
    if (rc == 0) {
        histogram_add(&s->checkpoint_times, (store_now_ns(&s->config) - began_ns) / 1000);
    }
    return rc;
}

void store_metrics(struct store *s, struct metrics *metrics)
{
    s->checkpoints =
        (struct metric){.kind = METRIC_HISTOGRAM,
                        .name = "quorate_checkpoint_seconds",
                        .help = "Duration of checkpoints, which copy the WAL into the database file.",
                        .histogram = &s->checkpoint_times};
    metrics_register(metrics, &s->checkpoints, 1);
}

int store_checkpoint(struct store *s, uint64_t *ret_index, struct error *e)
{
    struct store_position position;
    struct checkpoint_end end;
    if (s->held) {
        *ret_index = s->held_index;
        return 0;
    }
    TRY(copy_back(s, store_wal_is_full(s), &end, &position, e));
    *ret_index = end.index;
    return 0;
}

bool store_take_blocked_briefly(struct store *s)
{
    return atomic_exchange(&s->transactions.was_in_the_way, false);
}

int store_sync_wal(struct store *s, struct error *e)
{
    return s->checkpoint != NULL ? checkpoint_sync_wal(s->checkpoint, e) : 0;
}

int store_trim_wal(struct store *s, uint64_t keep_bytes, struct error *e)
{
    bool more = s->checkpoint != NULL;
    int rc = 0;

    while (more && rc == 0) {
        gate_alone(&s->writing);
        uint64_t pages = store_wal_bytes(s) / PAGE_BYTES;
        more = pages > 0;
        rc = more ? checkpoint_trim_wal(s->checkpoint, keep_bytes, pages, &more, e) : 0;
        gate_leave(&s->writing);
    }
    return rc;
}

int store_hold(struct store *s, bool insists, struct store_snapshot *ret_snapshot, struct error *e)
{
    struct store_snapshot snapshot = {.path = s->path};
    struct checkpoint_end end;
    assert(!s->held);
    TRY(copy_back(s, insists, &end, &snapshot.position, e));
    TRY(build_text(snapshot.sqlite, snapshot.position.command_version, e));
    if (!end.whole) {
        return error_set(e, Q_BUSY, "a reader of an older snapshot keeps the file from holding index %llu",
                         (unsigned long long)end.index);
    }
    assert(snapshot.position.index == end.index);
    snapshot.bytes = end.bytes;
    s->held_index = end.index;
    s->held = true;
    *ret_snapshot = snapshot;
    return 0;
}

void store_release(struct store *s)
{
    s->held = false;
}

int store_open_beside(const struct store *s, const char *path, struct store **ret_store, struct error *e)
{
    struct store_config config = s->config;

    config.path = path;
    config.readers = 1;
    config.doubted = false;
    config.say = NULL;
    return store_open(&config, ret_store, e);
}

static int swap_alone(struct store *s, int (*swap)(void *ctx, struct error *e), void *ctx, struct error *e)
{
    if (s->writer != NULL) {
        writer_keep_wal(s->writer);
        checkpoint_keep_wal(s->checkpoint);
    }
    close_connections(s);
    s->held = false;
    s->shared.wal_bytes = 0;
    int rc = swap(ctx, e);
    rc = rc == 0 ? open_connections(s, e) : rc;
    if (rc != 0) {
        s->why = "was being replaced when that failed";
    }
    return rc;
}

int store_swap(struct store *s, unsigned patience_ms, int (*swap)(void *ctx, struct error *e), void *ctx,
               struct error *e)
{
    if (!gate_alone_within(&s->writing, patience_ms)) {
        return error_set(e, Q_BUSY, "a write lasted longer than %u ms", patience_ms);
    }
    bool closed = (patience_ms == TIMED_WAIT_NO_LIMIT || reads_stop_long(&s->reads, patience_ms)) &&
                  reads_pause(&s->reads, READS_CLOSED, patience_ms);
    int rc = closed ? swap_alone(s, swap, ctx, e)
                    : error_set(e, Q_BUSY, "a read lasted longer than %u ms", patience_ms);
    reads_resume(&s->reads);
    gate_leave(&s->writing);
    return rc;
}

int store_leave_cluster(struct store *s, struct error *e)
{
    TRY(writer_leave_cluster(s->writer, e));
    set_position(s);
    return 0;
}

int store_count_anew(struct store *s, struct store_recount *ret_recount, struct error *e)
{
    TRY(writer_change_alone(s->writer, NULL, e));
    set_position(s);
    store_last_recount(s, ret_recount);
    return 0;
}

int store_verify(struct store *s, struct error *e)
{
    return check_present(s, e) ? Q_CORRUPT : writer_verify(s->writer, e);
}

int store_forget_keys(struct store *s, struct error *e)
{
    TRY(writer_forget_keys(s->writer, e));
    set_position(s);
    return 0;
}
