#include "storage/engine/store.h"

#include <assert.h>
#include <inttypes.h>
#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory_budget.h"
#include "base/object.h"
#include "base/shorten.h"
#include "storage/command/instruction_limit.h"
#include "storage/engine/checkpoint.h"
#include "storage/engine/reader_pool.h"
#include "storage/engine/speculative_run.h"
#include "storage/engine/speculative_state.h"
#include "storage/engine/sqlite_choice.h"
#include "storage/engine/writer.h"
#include "storage/execute/gate.h"
#include "storage/execute/member_table.h"
#include "storage/execute/reads.h"
#include "storage/execute/sql_inspect.h"
#include "storage/integrity/page_check.h"
#include "storage/integrity/page_scan.h"
#include "storage/integrity/state.h"
#include "storage/older/convert.h"
#include "storage/older/wal_rescue.h"
#include "storage/row_ids/row_ids.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/page_vfs.h"
#include "storage/sqlite/temp_vfs.h"
#include "storage/transactions/private_pool.h"
#include "storage/transfer/dump.h"
#include "storage/transfer/vacuum.h"

enum {
    STORE_MAGIC = 0x51535452,
    CALLER_WAIT_MS = 5,
    RUNS_MAX = 4, /* runs of one long query that is stopped again and again */
    MEASURE_BYTES = 1024 * 1024,
    CONNECTION_BYTES = 256 * 1024,           /* of a private connection, without its schema */
    UNKNOWN_SCHEMA_BYTES = 16 * 1024 * 1024, /* assumed until a new schema is measured */
    STOP_LONG_MS = 200,                      /* time for long queries to stop; the writer continues */
    STOP_SHORT_MS = 10, /* time for short ones, at the end of a checkpoint; they need microseconds */
};

struct store {
    OBJECT_MAGIC;
    struct store_config config;                    /* its strings are PATH and VFS */
    char *path, *vfs;                              /* VFS is NULL as in the configuration */
    struct vfs_layer *temps;                       /* a temp_vfs */
    struct page_vfs *pages;                        /* on TEMPS */
    struct vfs_layer *loaded_temps, *loaded_pages; /* bridges to these two; NULL until they are needed */
    struct connection_place place;

    /* At most one of these two is open: see use_writer() and use_speculative_state(). */
    struct writer *writer;
    struct speculative_state *speculative;
    /* Either all of these are open, or none is; WHY then explains why there is no database. */
    struct checkpoint *checkpoint;
    struct reader_pool *readers;
    pthread_mutex_t caller_readers_lock;          /* held while CALLER_READERS is opened */
    _Atomic(struct reader_pool *) caller_readers; /* opened by the first store_read_on_caller_thread() */
    const char *why;
    enum writer_takeover takeover; /* while they are opened */

    struct gate writing; /* shared by an entry, exclusive for a checkpoint's end or a swap; before READS */
    struct reads reads;  /* closed for a swap */
    struct private_pool transactions;
    struct row_ids row_ids;
    _Atomic uint64_t wal_max;
    /* What large entries have added to the WAL since the start. A long entry is large if it alone makes a
     * checkpoint due. */
    _Atomic uint64_t large_bytes;
    uint64_t copied_large_bytes;     /* LARGE_BYTES when a checkpoint last had little left; worker thread */
    _Atomic uint64_t takeover_bytes; /* store_takeover_bytes() */
    uint64_t measured_schema, unmeasured_bytes; /* at its last measurement; growth of the WAL since */
    _Atomic uint64_t kept_schema; /* store_schema_version() when a change of SQLite failed; 0: none has */

    _Atomic uint64_t schema_bytes,
        sized_schema; /* store_schema_bytes(), and the schema version that it is of */

    atomic_bool held; /* by store_hold(); worker thread */
    uint64_t held_index;

    pthread_mutex_t position_lock;
    struct store_position position;
    struct store_recount recount; /* under the same lock */
    sqlite3 *applying;            /* under the same lock: the writer's connection while it runs statements */
    struct store_shared shared;
    struct slow_list slow;
    struct metric checkpoints;
    struct histogram checkpoint_times;
};

/* A writer that was opened later knows nothing of the last recount. */
static void publish_position(struct store *s, const struct commit_news *news)
{
    atomic_fetch_add(&s->shared.changes, 1);
    pthread_mutex_lock(&s->position_lock);
    s->position = news->position;
    if (news->recount.index >= s->recount.index) {
        uint64_t miscounted = s->recount.miscounted_index;

        s->recount = news->recount;
        s->recount.miscounted_index =
            news->recount.miscounted_index > miscounted ? news->recount.miscounted_index : miscounted;
    }
    pthread_mutex_unlock(&s->position_lock);
    atomic_store(&s->shared.shown, s->position.index);
    atomic_store(&s->shared.zone, store_time_zone(s, &s->position).hash);
    bool will_be_by_client =
        s->config.keys_by_client && !command_version_has(s->position.command_version, ABILITY_STREAMS);
    atomic_store(&s->shared.keys, will_be_by_client
                                      ? KEYS_BY_CLIENT
                                      : foreign_keys_default_or(s->position.keys, s->config.foreign_keys));
    atomic_store(&s->shared.has_lone_off, s->position.has_lone_off);
    atomic_store(
        &s->shared.instructions_max,
        instruction_limit_of(s->position.instructions, s->config.instructions_max, store_database_bytes(s)));
}

/* Publishes the last commit of the writer. */
static void publish_commit(struct store *s)
{
    commit_news_publish(&s->writer->executor.news, &s->shared);
    publish_position(s, &s->writer->executor.news);
}

/* The writer has opened another database, or has another SQLite. */
static void publish_new_writer(struct store *s)
{
    atomic_store(&s->shared.sqlite, dispatch_current());
    commit_news_publish_first(&s->writer->executor.news, &s->shared);
    pthread_mutex_lock(&s->position_lock);
    s->recount = s->writer->executor.news.recount;
    pthread_mutex_unlock(&s->position_lock);
}

uint64_t store_instructions_max(const struct store *s)
{
    return atomic_load(&s->shared.instructions_max);
}

uint64_t store_database_bytes(const struct store *s)
{
    return atomic_load(&s->shared.database_bytes);
}

uint64_t store_shown_index(const struct store *s)
{
    return atomic_load(&s->shared.shown);
}

enum foreign_keys_default store_foreign_keys(const struct store *s)
{
    return atomic_load(&s->shared.keys);
}

bool store_has_lone_off(const struct store *s)
{
    return atomic_load(&s->shared.has_lone_off);
}

void store_correct_clock(struct store *s, int64_t ahead_ms)
{
    atomic_store(&s->shared.clock_ahead_ms, ahead_ms);
}

struct zone_id store_time_zone(const struct store *s, const struct store_position *position)
{
    return cluster_zone_in_force(&s->config, position);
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

static int init_place(struct store *s, struct error *e)
{
    TRY(temp_vfs_new(s->vfs, s->path, &s->temps, e));
    TRY(page_vfs_new(s->temps->name, &s->pages, e));
    s->place =
        (struct connection_place){s->path, page_vfs_name(s->pages), PAGE_SUM_BYTES, s->config.cache_bytes};
    return 0;
}

/* Lets WHICH open the files of S. */
static int need_bridges(struct store *s, enum which_sqlite which, struct error *e)
{
    if (which == LOADED_SQLITE && s->loaded_temps == NULL) {
        TRY(vfs_layer_new_bridge(s->temps->name, &s->loaded_temps, e));
    }
    if (which == LOADED_SQLITE && s->loaded_pages == NULL) {
        TRY(vfs_layer_new_bridge(s->place.vfs, &s->loaded_pages, e));
    }
    return 0;
}

/* Allocates memory, locks and names. Touches no file. */
static int new_store(const struct store_config *config, struct store **ret_store, struct error *e)
{
    struct store *s = calloc(1, sizeof *s);

    if (s == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    s->magic = STORE_MAGIC;
    s->config = *config;
    s->config.keys_by_client = false; /* until the database shows that it is new */
    s->config.checkpoint_bytes =
        config->checkpoint_bytes > 0 ? config->checkpoint_bytes : STORE_CHECKPOINT_DEFAULT;
    s->config.concurrent_bytes =
        config->concurrent_bytes > 0 ? config->concurrent_bytes : STORE_CONCURRENT_DEFAULT;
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
    s->shared.instructions_max = instruction_limit_of(INSTRUCTIONS_AS_OPTION, config->instructions_max, 0);
    s->wal_max = UINT64_MAX;
    s->path = strdup(config->path);
    s->vfs = config->vfs != NULL ? strdup(config->vfs) : NULL;
    if (s->path == NULL || (config->vfs != NULL && s->vfs == NULL)) {
        store_close(s);
        return error_set(e, Q_NOMEM, "out of memory");
    }
    s->config.path = s->path;
    s->config.vfs = s->vfs;
    int rv = init_place(s, e);
    if (rv != 0) {
        store_close(s);
        return rv;
    }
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

/* ---- the connections ---- */

static void close_writers(struct store *s)
{
    WITH_SQLITE(LINKED_SQLITE);
    speculative_state_free(s->speculative);
    writer_free(s->writer);
    s->speculative = NULL;
    s->writer = NULL;
}

/* After this call, closing the writer leaves the database file and the WAL unchanged. */
static void keep_wal(struct store *s)
{
    WITH_SQLITE(LINKED_SQLITE);
    if (s->writer != NULL) {
        write_connection_keep_wal(&s->writer->executor.conn);
    } else if (s->speculative != NULL) {
        speculative_state_keep_wal(s->speculative);
    }
}

/* Opens the ordinary writer, unless it is open. Pending entries are dropped. */
static int use_writer(struct store *s, struct error *e)
{
    WITH_SQLITE(store_sqlite(s));
    if (s->writer != NULL) {
        return 0;
    }
    keep_wal(s);
    close_writers(s);
    return writer_new(&s->config, &s->place, &s->shared, STATE_IGNORES, &s->writer, e);
}

/* Replaces the ordinary writer by the speculative state. Returns false if there is none: only the pinned
 * SQLite can write pages. */
static bool use_speculative_state(struct store *s)
{
    struct speculative_state *speculative = NULL;
    struct error ignored; /* the ordinary writer meets the same failure, or does without */

    if (s->speculative == NULL && store_sqlite(s) == LINKED_SQLITE &&
        speculative_state_new(&s->config, &s->place, &s->shared, &s->position, &speculative, &ignored) == 0) {
        keep_wal(s);
        close_writers(s);
        s->speculative = speculative;
    }
    return s->speculative != NULL;
}

static void close_connections(struct store *s)
{
    private_pool_disconnect(&s->transactions);
    reader_pool_free(s->readers);
    reader_pool_free(atomic_exchange(&s->caller_readers, NULL));
    checkpoint_free(s->checkpoint);
    s->readers = NULL;
    s->checkpoint = NULL;
    close_writers(s);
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

    TRY(page_check_wal(&plain, s->writer->executor.news.position.index, e));
    TRY(checkpoint_new(&s->place, &s->checkpoint, e));
    return checkpoint_settle(s->checkpoint, e);
}

/* SQLite ignores statistics that it cannot read, and would then choose other query plans than the other
 * nodes. */
static int check_no_bad_page(struct store *s, uint64_t bad_before, struct error *e)
{
    return store_bad_pages(s) == bad_before
               ? 0
               : error_set(e, Q_CORRUPT, "a page of %s fails its checksum", s->path);
}

/* Without a computed index, the schema is read only after it has changed. After an error the last value
 * stays. */
static void measure_takeover(struct store *s)
{
    uint64_t bytes = 0;
    struct error ignored;

    if (store_sqlite(s) == LINKED_SQLITE) {
        atomic_store(&s->takeover_bytes, 0);
    } else if ((s->measured_schema != store_schema_version(s) ||
                (atomic_load(&s->takeover_bytes) > 0 && s->unmeasured_bytes >= MEASURE_BYTES)) &&
               writer_takeover_bytes(s->writer, &bytes, &ignored) == 0) {
        s->measured_schema = store_schema_version(s);
        s->unmeasured_bytes = 0;
        atomic_store(&s->takeover_bytes, bytes);
    }
}

static int open_writer_and_readers(struct store *s, struct error *e)
{
    uint64_t bad = store_bad_pages(s);

    TRY(writer_take_over(&s->config, &s->place, &s->shared, s->takeover, &s->writer, e));
    s->takeover = TAKEOVER_NONE;
    publish_new_writer(s);
    measure_takeover(s);
    TRY(open_checkpoint(s, e));
    TRY(reader_pool_new(&s->config, &s->place, &s->shared, s->config.readers, TIMED_WAIT_NO_LIMIT,
                        &s->readers, e));
    return check_no_bad_page(s, bad, e);
}

/* Opens all connections. After an error none is open. */
static int open_once(struct store *s, struct error *e)
{
    assert(!s->transactions.has_database);
    int rv = open_writer_and_readers(s, e);

    if (rv != 0) {
        keep_wal(s); /* a sync that failed must not be tried again */
        close_connections(s);
        return rv;
    }
    publish_position(s, &s->writer->executor.news);
    s->transactions.has_database = true;
    return 0;
}

/* A release with an older command version may have left blank pages, which would look like corruption. Every
 * file is opened here before its command version is raised, so a file with a newer version has none. The
 * connections are open at the call, and closed after an error. */
static int fill_blank_pages(struct store *s, struct error *e)
{
    const struct connection_place plain = plain_place(s);
    bool found = false;

    if (command_version_has(s->position.command_version, ABILITY_STATE_SUM)) {
        return 0;
    }
    int rv = page_check_find_blank(&plain, &found, e);
    if (rv == 0 && !found) {
        return 0;
    }
    if (rv == 0) { /* fills the holes of an interrupted checkpoint; closing would not report a failed write */
        rv = checkpoint_finish(s->checkpoint, &(struct checkpoint_end){.index = 0}, e);
    }
    if (rv != 0) {
        keep_wal(s);
    }
    close_connections(s);
    if (rv != 0) {
        return rv;
    }
    TRY(page_check_find_blank(&plain, &found, e));
    if (found) {
        TRY(page_check(&plain, &s->config, e));
    }
    return open_once(s, e);
}

/* Pages in the WAL have no checksum of the store, and its next checkpoint would give them one. So if another
 * program has left a commit there, the content decides. The connections are open at the call, and closed
 * after an error. */
static int check_foreign_commits(struct store *s, const struct connection_place *plain, struct error *e)
{
    bool found = false;
    int rv = checkpoint_find_foreign_commit(s->checkpoint, &found, e);

    if (rv == 0 && !found) {
        return 0;
    }
    keep_wal(s);
    checkpoint_keep_wal(s->checkpoint);
    close_connections(s);
    if (rv != 0) {
        return rv;
    }
    TRY(page_check(plain, &s->config, e));
    return open_once(s, e);
}

/* Checks the file if it is in doubt, converts it if needed, and opens it. */
static int check_and_open(struct store *s, const struct connection_place *plain, struct error *e)
{
    if (s->config.doubted) {
        TRY(page_check(plain, &s->config, e));
        s->config.doubted = false;
    }
    TRY(convert_if_needed(plain, s->config.say, s->config.say_ctx, e));
    return open_once(s, e);
}

/* Pages that another SQLite program wrote have no checksum, but may be intact. So after a bad checksum,
 * page_check() examines the file, and it is opened again. */
static int open_file(struct store *s, struct error *e)
{
    const struct connection_place plain = plain_place(s);
    uint64_t bad = store_bad_pages(s);
    int rv = check_and_open(s, &plain, e);

    if (rv == Q_CORRUPT && store_bad_pages(s) > bad) {
        rv = page_check(&plain, &s->config, e);
        if (rv == 0) {
            rv = open_once(s, e);
        }
    }
    page_vfs_take_malformed(s->pages); /* drops a report about the file's earlier state */
    if (rv != 0) {
        return rv;
    }
    TRY(check_foreign_commits(s, &plain, e));
    return fill_blank_pages(s, e);
}

static int choose_sqlite_and_open(struct store *s, struct error *e)
{
    const struct connection_place plain = plain_place(s);
    struct sqlite_choice choice;

    TRY(wal_rescue(&plain, &s->config, e));
    TRY(sqlite_choice_for_file(&plain, &s->config, &choice, e));
    TRY(need_bridges(s, choice.which, e));
    s->takeover = choice.takeover;
    WITH_SQLITE(choice.which);
    return open_file(s, e);
}

static int open_connections(struct store *s, struct error *e)
{
    return choose_sqlite_and_open(s, e) == 0 ? 0 : error_wrap(e, "database %s", s->path);
}

int store_open(const struct store_config *config, struct store **ret_store, struct error *e)
{
    struct store *s = NULL;

    TRY(check_config(config, e));
    TRY(new_store(config, &s, e));
    assert(s != NULL);
    if (open_connections(s, e)) {
        store_close(s);
        return (int)e->code;
    }
    s->config.keys_by_client = config->keys_by_client && s->position.time_ms == 0;
    publish_position(s, &s->writer->executor.news);
    *ret_store = s;
    return 0;
}

int store_open_absent(const struct store_config *config, struct store **ret_store, struct error *e)
{
    TRY(check_config(config, e));
    return new_store(config, ret_store, e);
}

void store_close(struct store *s)
{
    if (s == NULL) {
        return;
    }
    assert(s->magic == STORE_MAGIC);
    close_connections(s);
    vfs_layer_free(s->loaded_pages);
    vfs_layer_free(s->loaded_temps);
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

/* The caller holds the gate, or is between reading_enter() and reading_leave(). It does not look at the
 * writer, which a change of SQLite replaces while reads run. */
static int check_present(const struct store *s, struct error *e)
{
    return s->readers != NULL ? 0 : error_set(e, Q_CORRUPT, "%s %s", s->path, s->why);
}

/* ---- writes ---- */

/* Returns a pin for a long write, or NULL. Transactions that begin meanwhile share it. If there is none, they
 * wait. */
static struct pin *begin_write(struct store *s, bool is_long)
{
    struct pin *pin = NULL;
    struct error ignored;

    assert(s->magic == STORE_MAGIC);
    if (!is_long) {
        gate_lock_shared(&s->writing);
        return NULL;
    }
    bool has_pin = private_pool_pin(&s->transactions, &pin, &ignored) == 0;
    gate_lock_for_long(&s->writing);
    return has_pin ? pin : NULL;
}

static void end_write(struct store *s, bool is_long, struct pin *pin)
{
    if (pin != NULL) {
        private_pool_unpin(&s->transactions, pin);
    }
    if (is_long) {
        gate_unlock_after_long(&s->writing);
    } else {
        gate_unlock(&s->writing);
    }
}

enum which_sqlite store_sqlite(const struct store *s)
{
    return atomic_load(&s->shared.sqlite);
}

uint64_t store_takeover_bytes(const struct store *s)
{
    return atomic_load(&s->takeover_bytes);
}

bool store_keeps_sqlite(const struct store *s)
{
    uint64_t kept = atomic_load(&s->kept_schema);

    return kept != 0 && kept == store_schema_version(s);
}

/* Logs the change of SQLite before entry INDEX, or the reason in FAILURE why there was none. */
static void say_sqlite(const struct store *s, uint64_t index, const struct error *failure)
{
    const char *version = build_sqlite(store_sqlite(s));
    char line[ERROR_TEXT_MAX + 100];

    if (failure == NULL) {
        shorten_printf(line, sizeof line, "sqlite_changed version=%s index=%" PRIu64, version, index);
    } else {
        shorten_printf(line, sizeof line, "sqlite_kept version=%s index=%" PRIu64 " error=\"%s\"", version,
                       index, failure->text);
    }
    if (s->config.say != NULL) {
        s->config.say(s->config.say_ctx, line);
    }
}

/* Gives the database to the other SQLite before entry INDEX. A failure that the content causes is the same
 * on every node, and no error. */
static int change_sqlite(struct store *s, uint64_t index, struct error *e)
{
    if (store_sqlite(s) == LINKED_SQLITE && build_load(e) != 0) {
        const struct error why = *e;

        return s->config.adopt_sqlite
                   ? 0
                   : error_set(e, Q_MISMATCH,
                               "entry %" PRIu64
                               " needs the system's SQLite (%s)%s; --adopt-sqlite applies it "
                               "with the built-in one, which may give other rows",
                               index, why.text, build_advice(""));
    }
    WITH_SQLITE(store_sqlite(s) == LINKED_SQLITE ? LOADED_SQLITE : LINKED_SQLITE);
    uint64_t bad = store_bad_pages(s);
    struct writer *next = NULL;

    TRY(need_bridges(s, dispatch_current(), e));
    int rv = writer_take_over(&s->config, &s->place, &s->shared, TAKEOVER_EXACT, &next, e);
    if (rv == Q_SQL || rv == Q_TOO_BIG || rv == Q_DENIED || (rv == Q_CORRUPT && store_bad_pages(s) == bad)) {
        atomic_store(&s->kept_schema, store_schema_version(s));
        say_sqlite(s, index, e);
        return 0;
    }
    if (rv != 0) {
        return error_wrap(e, "changing to SQLite %s before entry %" PRIu64, sqlite3_libversion(), index);
    }
    write_connection_keep_wal(&s->writer->executor.conn);
    writer_free(s->writer);
    s->writer = next;
    publish_new_writer(s);
    publish_position(s, &s->writer->executor.news);
    say_sqlite(s, index, NULL);
    return 0;
}

static void set_applying(struct store *s, sqlite3 *db)
{
    pthread_mutex_lock(&s->position_lock);
    s->applying = db;
    pthread_mutex_unlock(&s->position_lock);
}

bool store_interrupt_entry(struct store *s)
{
    pthread_mutex_lock(&s->position_lock);
    bool applies = s->applying != NULL;
    if (applies) {
        WITH_SQLITE(store_sqlite(s));
        atomic_store(&s->shared.interrupts, true);
        sqlite3_interrupt(s->applying);
    }
    pthread_mutex_unlock(&s->position_lock);
    return applies;
}

/* An interrupted writer may be left in any state, so the next use opens another. */
static int apply_interruptibly(struct store *s, struct store_entry *entries, unsigned count,
                               struct buf *results, unsigned *ret_applied, struct error *e)
{
    set_applying(s, s->writer->executor.conn.db);
    int rv = writer_apply_some(s->writer, entries, count, results, ret_applied, e);
    set_applying(s, NULL);
    if (rv == 0 || !atomic_load(&s->shared.interrupts)) {
        return rv;
    }
    keep_wal(s);
    close_writers(s);
    return error_set(e, Q_CLOSED, "entry %" PRIu64 " was interrupted", entries->index);
}

/* Runs the statements of the entries. */
static int apply_statements(struct store *s, struct store_entry *entries, unsigned count, struct buf *results,
                            unsigned *ret_applied, struct error *e)
{
    uint64_t began_ns = store_now_ns(&s->config);

    TRY(use_writer(s, e));
    count = sqlite_choice_count(store_sqlite(s), &s->position, entries, count);
    if (count == 0) {
        TRY(change_sqlite(s, entries->index, e));
        count = 1;
    }
    uint64_t wal_before = store_wal_bytes(s);
    TRY(apply_interruptibly(s, entries, count, results, ret_applied, e));
    assert(*ret_applied > 0);
    assert(*ret_applied <= count);
    publish_commit(s);
    uint64_t wal = store_wal_bytes(s);
    s->unmeasured_bytes += wal >= wal_before ? wal - wal_before : wal;
    measure_takeover(s);
    uint64_t each_ns = (store_now_ns(&s->config) - began_ns) / *ret_applied;
    for (unsigned i = 0; i < *ret_applied; i++) {
        entries[i].elapsed_ns = each_ns;
    }
    return 0;
}

static bool is_damage(int rv)
{
    return rv == Q_IO || rv == Q_CORRUPT;
}

/* Stores the pages of the leading entries that are pending. *RET_APPLIED is 0 if there are none, or after a
 * lack of room or memory: the statements may need less. */
static int apply_pages(struct store *s, struct store_entry *entries, unsigned count, struct buf *results,
                       unsigned *ret_applied, struct error *e)
{
    const struct commit_news *news = NULL;

    *ret_applied = s->speculative != NULL ? speculative_state_count(s->speculative, entries, count) : 0;
    if (*ret_applied == 0) {
        return 0;
    }
    int rv = speculative_state_store(s->speculative, entries, *ret_applied, results, &news, e);
    if (rv == 0) {
        publish_position(s, news);
        return 0;
    }
    *ret_applied = 0;
    keep_wal(s);
    close_writers(s);
    return is_damage(rv) ? error_wrap(e, "entry %" PRIu64, entries->index) : 0;
}

/* The position is published before the gate is released. A checkpoint reads it with the gate held, and must
 * not pair an old index with a WAL that has newer commits. */
static int apply_some(struct store *s, struct store_entry *entries, unsigned count, struct buf *results,
                      unsigned *ret_applied, struct error *e)
{
    TRY(check_present(s, e));
    TRY(apply_pages(s, entries, count, results, ret_applied, e));
    if (*ret_applied == 0) {
        TRY(apply_statements(s, entries, count, results, ret_applied, e));
    }
    for (const struct store_entry *at = entries; at < entries + *ret_applied; at++) {
        slow_record_write(
            &s->slow, at->elapsed_ns, at->index, cursor_of(at->p, at->n),
            cursor_of(at->results_len > 0 ? results->data + at->results : NULL, at->results_len));
    }
    return 0;
}

int store_apply_some(struct store *s, struct store_entry *entries, unsigned count, struct buf *results,
                     unsigned *ret_applied, struct error *e)
{
    assert(count > 0);
    struct pin *pin = begin_write(s, entries->is_long);
    uint64_t wal_before = store_wal_bytes(s);
    struct memory_claim claim;

    store_note_entry(&s->config, entries->index);
    memory_claim_begin(&claim, MEMORY_APPLY);
    int rv = apply_some(s, entries, entries->is_long ? 1 : count, results, ret_applied, e);
    memory_claim_end(&claim);
    if (rv != Q_NOMEM) { /* the node dies in that entry */
        store_note_entry(&s->config, 0);
    }
    if (entries->is_long && store_wal_bytes(s) >= wal_before + s->config.checkpoint_bytes) {
        atomic_fetch_add(&s->large_bytes, store_wal_bytes(s) - wal_before);
    }
    end_write(s, entries->is_long, pin);
    return rv;
}

int store_apply(struct store *s, uint64_t index, uint64_t term, const void *p, size_t n, struct buf *results,
                struct error *e)
{
    struct store_entry entry = {.index = index, .term = term, .p = p, .n = n};
    unsigned applied;

    return store_apply_some(s, &entry, 1, results, &applied, e);
}

/* Without a speculative state, the ordinary writer runs the entry and rolls it back. */
static int run_and_take_back(struct store *s, const struct store_entry *entry,
                             const struct speculative_limits *limits, struct speculative_outcome *ret_outcome,
                             struct error *e)
{
    TRY(use_writer(s, e));
    int rv = speculative_run_and_roll_back(&s->writer->executor, entry, limits, ret_outcome, e);
    if (s->writer->executor.is_spoiled) {
        keep_wal(s);
        close_writers(s);
    }
    return rv;
}

static int run_speculatively(struct store *s, const struct store_entry *entry,
                             const struct speculative_limits *limits, struct speculative_outcome *ret_outcome,
                             struct error *e)
{
    TRY(check_present(s, e));
    if (s->speculative != NULL) {
        speculative_state_drop(s->speculative, entry->index);
    }
    const struct store_position *before =
        s->speculative != NULL ? speculative_state_position(s->speculative) : &s->position;
    bool changes_sqlite = sqlite_choice_count(store_sqlite(s), before, entry, 1) == 0;

    if (entry->index != before->index + 1) {
        ret_outcome->end = SPECULATIVE_TOO_EARLY;
        return 0;
    }
    if (changes_sqlite && !limits->has_no_client) {
        ret_outcome->end = SPECULATIVE_CHANGES_SQLITE;
        return 0;
    }
    return !changes_sqlite && use_speculative_state(s)
               ? speculative_state_run(s->speculative, entry, limits, ret_outcome, e)
               : run_and_take_back(s, entry, limits, ret_outcome, e);
}

int store_run_speculatively(struct store *s, const struct store_entry *entry,
                            const struct speculative_limits *limits, struct speculative_outcome *ret_outcome,
                            struct error *e)
{
    struct pin *pin = begin_write(s, entry->is_long);
    struct write_cost *cost = &ret_outcome->cost;

    cost->why.code = Q_OK;
    cost->too_long = false;
    cost->instructions = cost->bytes = cost->elapsed_ns = 0;
    ret_outcome->position = SPECULATIVE_NO_COMMAND;
    int rv = run_speculatively(s, entry, limits, ret_outcome, e);
    end_write(s, entry->is_long, pin);
    if (rv == 0 || is_damage(rv)) {
        return rv;
    }
    ret_outcome->end = SPECULATIVE_REFUSED;
    error_set(&cost->why, e->code, "%s: nothing was done", e->text);
    return 0;
}

void store_drop_pending(struct store *s, uint64_t index)
{
    begin_write(s, false);
    if (s->speculative != NULL) {
        speculative_state_drop(s->speculative, index);
    }
    end_write(s, false, NULL);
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

/* Opens these readers on first use. Called between reading_enter() and reading_leave(). Returns NULL after an
 * error. */
static struct reader_pool *caller_readers(struct store *s, struct error *e)
{
    struct reader_pool *readers = atomic_load(&s->caller_readers);

    if (readers == NULL) {
        pthread_mutex_lock(&s->caller_readers_lock);
        readers = atomic_load(&s->caller_readers);
        if (readers == NULL && reader_pool_new(&s->config, &s->place, &s->shared, STORE_CALLER_READERS,
                                               CALLER_WAIT_MS, &readers, e) == 0) {
            atomic_store(&s->caller_readers, readers);
        }
        pthread_mutex_unlock(&s->caller_readers_lock);
    }
    return readers;
}

/* Between reading_enter() and reading_leave(). */
static int run_query(struct store *s, struct reader_query *q, struct error *e)
{
    TRY(check_present(s, e));
    struct reader_pool *pool = q->on_caller_thread ? caller_readers(s, e) : s->readers;

    return pool != NULL ? reader_pool_run(pool, q, e) : (int)e->code;
}

/* Fails if Q, which was stopped, may not run again. WAL_BEFORE is the WAL's size in bytes when its run
 * began. */
static int check_rerun(const struct store *s, const struct reader_query *q, uint64_t wal_before,
                       unsigned runs, struct error *e)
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
    if (runs < RUNS_MAX) {
        return 0;
    }
    return error_set(e, Q_SQL,
                     "this read was ended because it was in the way of a snapshot, a vacuum or "
                     "a checkpoint %u times: read less at once, or try again",
                     runs);
}

/* Runs Q until a run is not stopped. */
static int run_to_end(struct store *s, struct reader_query *q, struct error *e)
{
    for (unsigned runs = 1;; runs++) {
        uint64_t index_before = q->index;

        buf_clear(&q->answer);
        reading_enter(&q->reading);
        uint64_t large_before = atomic_load(&s->large_bytes), wal_before = store_wal_bytes(s);
        int rv = run_query(s, q, e);
        if (q->reading.stopped) {
            /* A migration alone can fill the WAL, however short the read is. */
            wal_before += runs == 1 ? atomic_load(&s->large_bytes) - large_before : 0;
            rv = check_rerun(s, q, wal_before, runs, e);
        }
        reading_leave(&q->reading);
        if (rv == 0 && q->index < index_before) {
            return error_set(e, Q_TIMEOUT,
                             "the database was replaced by an older one during the read: try again");
        }
        if (rv != 0 || !q->reading.stopped) {
            return rv;
        }
    }
}

/* Frees what was not used since the last call, or ALL that is idle. Returns false if there was nothing. */
static bool reclaim(struct store *s, bool all, bool keeps_spares)
{
    struct reading reading;

    reading_init(&reading, &s->reads, READING_LOOKUP);
    reading_enter(&reading);
    bool has_freed = !keeps_spares && private_pool_reclaim(&s->transactions, all);
    has_freed = reader_pool_reclaim(s->readers, all) || has_freed;
    has_freed = reader_pool_reclaim(atomic_load(&s->caller_readers), all) || has_freed;
    reading_leave(&reading);
    return has_freed;
}

static int answer_query(struct store *s, struct reader_query *q, struct buf *result, uint64_t *ret_index,
                        struct error *e)
{
    buf_init(&q->answer, s->config.result_max);
    reading_init(&q->reading, &s->reads, READING_QUERY);
    memory_claim_begin(&q->claim, MEMORY_LARGE);
    int rv = run_to_end(s, q, e);
    if (rv == Q_NOMEM && q->claim.was_refused && reclaim(s, true, false)) {
        rv = run_to_end(s, q, e);
    }
    if (rv == 0) {
        buf_put_bytes(result, q->answer.data, q->answer.len);
        rv = buf_check(result, "the result", e);
    }
    memory_claim_end(&q->claim);
    if (rv == Q_NOMEM && q->claim.was_refused) {
        memory_budget_refuse(e);
    }
    if (rv == 0) {
        *ret_index = q->index;
        slow_record_read(&s->slow, store_now_ns(&s->config) - q->reading.began_ns, q->index, q->command,
                         cursor_of(q->answer.data, q->answer.len));
    }
    buf_close(&q->answer);
    return rv;
}

int store_read(struct store *s, const struct command *command, uint64_t timeout_ms, unsigned brief_ms,
               struct buf *result, uint64_t *ret_index, struct error *e)
{
    struct reader_query q = {.command = command, .timeout_ms = timeout_ms, .brief_ms = brief_ms};

    return answer_query(s, &q, result, ret_index, e);
}

int store_try_read(struct store *s, const struct command *command, uint64_t timeout_ms, unsigned brief_ms,
                   struct buf *result, uint64_t *ret_index, struct error *e)
{
    struct reader_query q = {
        .command = command, .timeout_ms = timeout_ms, .brief_ms = brief_ms, .may_overrun = true};

    return answer_query(s, &q, result, ret_index, e);
}

int store_read_on_caller_thread(struct store *s, const struct command *command, unsigned brief_ms,
                                struct buf *result, uint64_t *ret_index, struct error *e)
{
    struct reader_query q = {.command = command, .brief_ms = brief_ms, .on_caller_thread = true};

    return answer_query(s, &q, result, ret_index, e);
}

/* Starts READING and returns a connection as reader_pool_take() does, or NULL after an error. The caller ends
 * with end_read(). */
static struct sql *begin_read(struct store *s, struct reading *reading, enum reading_kind kind,
                              struct error *e)
{
    reading_init(reading, &s->reads, kind);
    reading_enter(reading);
    struct sql *reader = check_present(s, e) == 0 ? reader_pool_take(s->readers, e) : NULL;
    if (reader == NULL) {
        reading_leave(reading);
    }
    return reader;
}

static void end_read(struct store *s, struct reading *reading, struct sql *reader)
{
    reader_pool_give_back(s->readers, reader);
    reading_leave(reading);
}

/* The allocator, and this project's lists of tables and columns, nearly double SQLite's count. */
static void measure_schema(struct store *s)
{
    uint64_t version = store_schema_version(s), index;
    struct reading reading;
    struct error ignored;
    struct sql *reader = begin_read(s, &reading, READING_LOOKUP, &ignored);

    if (reader == NULL) {
        return;
    }
    if (reader_pool_begin_own(s->readers, reader, &index, &ignored) == 0) {
        atomic_store(&s->schema_bytes, 2 * connection_schema_bytes(reader->db));
        atomic_store(&s->sized_schema, version);
    }
    end_read(s, &reading, reader);
}

static bool knows_schema_bytes(const struct store *s)
{
    return atomic_load(&s->sized_schema) == store_schema_version(s);
}

void store_reclaim(struct store *s, bool keeps_spares)
{
    reclaim(s, false, keeps_spares);
    if (!knows_schema_bytes(s)) {
        measure_schema(s);
    }
}

void store_defragment(struct store *s)
{
    struct reading reading;

    begin_write(s, false);
    reading_init(&reading, &s->reads, READING_LOOKUP);
    reading_enter(&reading);
    reader_pool_drop_schemas(s->readers);
    reading_leave(&reading);
    if (s->speculative != NULL && speculative_state_position(s->speculative)->index == s->position.index) {
        keep_wal(s);
        close_writers(s);
        use_speculative_state(s);
    }
    end_write(s, false, NULL);
    malloc_trim(0);
}

uint64_t store_schema_bytes(const struct store *s)
{
    return atomic_load(&s->schema_bytes);
}

uint64_t store_memory_for_transactions(struct store *s, unsigned count)
{
    unsigned connections = private_pool_connections(&s->transactions);
    uint64_t schema = store_schema_bytes(s);

    if (!knows_schema_bytes(s) && schema < UNKNOWN_SCHEMA_BYTES) {
        schema = UNKNOWN_SCHEMA_BYTES;
    }
    return count > connections ? (count - connections) * (schema + CONNECTION_BYTES) : 0;
}

static int scan_must_stop(void *ctx)
{
    struct reading *reading = ctx;

    return atomic_load(&reading->owner->shared->is_cancelled) || reading_must_stop(reading);
}

/* Returns RV. If the scan failed because it was stopped, the error gives that reason. */
static int explain_scan(const struct reading *reading, int rv, struct error *e)
{
    return rv != 0 && reading->stopped
               ? error_set(e, Q_TIMEOUT, "this node has replaced its database by a snapshot: try again")
               : rv;
}

/* As begin_read(), for the store's own statements, on a snapshot whose index is *RET_INDEX. */
static struct sql *begin_own_read(struct store *s, struct reading *reading, enum reading_kind kind,
                                  uint64_t *ret_index, struct error *e)
{
    struct sql *reader = begin_read(s, reading, kind, e);

    if (reader == NULL) {
        return NULL;
    }
    if (kind == READING_SCAN) {
        connection_watch(reader->db, scan_must_stop, reading);
        sqlite3_db_release_memory(reader->db); /* the cache would hide what the disk has */
    }
    if (reader_pool_begin_own(s->readers, reader, ret_index, e)) {
        end_read(s, reading, reader);
        return NULL;
    }
    return reader;
}

static int check_pages(struct store *s, sqlite3 *db, struct reading *reading, bool malformed,
                       struct store_check *found, struct error *e)
{
    TRY(page_scan_all(db, s->place.vfs, scan_must_stop, reading, e));
    if (!malformed) {
        return 0;
    }
    int rv = page_scan_structure(db, found->wrong_index, sizeof found->wrong_index, e);
    page_vfs_take_malformed(s->pages); /* a virtual table may have made SQLite report it again */
    return rv;
}

int store_check(struct store *s, struct store_check *ret_check, struct error *e)
{
    struct store_check found = {.ok = false};
    struct digest_difference difference;
    struct buf names = {.max = SIZE_MAX};
    struct reading reading;
    bool malformed = page_vfs_take_malformed(s->pages);
    struct sql *reader = begin_own_read(s, &reading, READING_SCAN, &found.index, e);

    if (reader == NULL) {
        return (int)e->code;
    }
    int rv = state_check_content(reader->db, found.digest, &names, &difference, e);
    if (rv == 0) {
        rv = check_pages(s, reader->db, &reading, malformed, &found, e);
    }
    end_read(s, &reading, reader);
    if (rv == 0) {
        found.ok = names.len == 0;
        found.recount = found.ok ? found.recount : difference.recount;
        shorten_printf(found.differing, sizeof found.differing, "%.*s", (int)names.len,
                       names.len > 0 ? (const char *)names.data : "");
        *ret_check = found;
    }
    buf_close(&names);
    return explain_scan(&reading, rv, e);
}

int store_dump(struct store *s, const char *tables, const struct dump_out *out, uint64_t *ret_index,
               struct error *e)
{
    struct reading reading;
    struct sql *reader = begin_own_read(s, &reading, READING_SCAN, ret_index, e);

    if (reader == NULL) {
        return (int)e->code;
    }
    int rv = dump_sql(reader->db, tables, out, false, e);
    end_read(s, &reading, reader);
    return explain_scan(&reading, rv, e);
}

int store_vacuum(struct store *s, const char *path, uint64_t room, uint64_t *ret_index, struct error *e)
{
    struct reading reading;
    reading_init(&reading, &s->reads, READING_SCAN);
    reading_enter(&reading);
    int rv = check_present(s, e);
    if (rv == 0) {
        WITH_SQLITE(store_sqlite(s));
        rv = vacuum_into(&s->place, path, room, scan_must_stop, &reading, ret_index, e);
    }
    reading_leave(&reading);
    return explain_scan(&reading, rv, e);
}

void store_cancel_scans(struct store *s)
{
    atomic_store(&s->shared.is_cancelled, true);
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
    struct sql *reader = begin_own_read(s, &reading, READING_LOOKUP, &index, e);

    if (reader == NULL) {
        return (int)e->code;
    }
    int rv = member_table_list(reader->db, ret_members, max, ret_count, e);
    end_read(s, &reading, reader);
    return rv;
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
    struct error ignored;
    struct sql *reader = begin_read(s, &reading, READING_LOOKUP, &ignored);
    if (reader == NULL) {
        return false;
    }
    bool reads = sql_only_reads(reader, command);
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
    struct error e;
    struct sql *reader = begin_read(s, &reading, READING_LOOKUP, &e);
    if (reader == NULL) {
        ret_tables->any = true;
        return;
    }
    sql_tables(reader, command, ret_tables);
    end_read(s, &reading, reader);
}

bool store_touched(const struct store *s, const struct touched_tables *tables, uint64_t index)
{
    return touched_since(&s->shared.touched, tables, index);
}

/* ---- checkpoints ---- */

/* True if a long read or a transaction keeps its snapshot. If FORCE is true, stops the long queries, unless
 * that is useless. */
static bool is_blocked(struct store *s, bool force)
{
    return !private_pool_yield(&s->transactions, force) ||
           (force ? !reads_stop_long(&s->reads, STOP_LONG_MS) : reads_any_long(&s->reads)) ||
           !private_pool_yield(&s->transactions, force); /* for the leases that were running */
}

/* Copying a large entry takes seconds, and no read may wait for that. So the queries that are in its way
 * begin again now, on a snapshot that has the entry. */
static void move_reads_on(struct store *s, bool blocked)
{
    if (!blocked) {
        reads_pause(&s->reads, READS_PAUSED, STOP_SHORT_MS);
    }
    reads_resume(&s->reads);
}

/* Copies most of the WAL while the writer runs. *RET_EXCLUSIVE is true if the rest is small and no read
 * blocks it; the caller then holds S->WRITING exclusively, and reads are paused. If FORCE is true, long
 * queries are stopped. It does not wait for a long entry: stopped queries and the log's segments would wait,
 * too. */
static int copy_most(struct store *s, bool force, bool *ret_exclusive, struct error *e)
{
    struct store_position position;
    uint64_t before = 0, remainder = CHECKPOINT_REMAINDER_PAGES;

    if (s->config.checkpoint_bytes < STORE_CHECKPOINT_DEFAULT) {
        remainder = remainder * s->config.checkpoint_bytes / STORE_CHECKPOINT_DEFAULT;
    }
    for (unsigned steps = 0; !gate_is_held_for_long(&s->writing); steps++) {
        bool blocked = is_blocked(s, force);

        if (!gate_lock_exclusive_unless_long(&s->writing)) {
            return 0;
        }
        store_position(s, &position);
        uint64_t left = checkpoint_left(s->checkpoint, position.index, store_wal_bytes(s) / PAGE_BYTES);
        if (left < s->config.checkpoint_bytes / PAGE_BYTES) {
            s->copied_large_bytes = atomic_load(&s->large_bytes);
        }
        bool has_large = s->copied_large_bytes != atomic_load(&s->large_bytes);
        bool last = left <= remainder || (steps > 0 && (blocked || (left >= before && !has_large))) ||
                    steps == CHECKPOINT_STEPS_MAX;
        *ret_exclusive = last && !blocked && (force || !reads_any_long(&s->reads)) &&
                         reads_pause(&s->reads, READS_PAUSED, STOP_SHORT_MS);
        if (!*ret_exclusive) {
            gate_unlock(&s->writing);
        }
        if (last) {
            return 0;
        }
        if (has_large) {
            move_reads_on(s, blocked);
        }
        TRY(checkpoint_step(s->checkpoint, e));
        before = left;
    }
    return 0;
}

/* Runs a checkpoint. *RET_POSITION is the position at its end. The connections stay open meanwhile, because
 * store_swap() runs on the same worker thread. */
static int copy_back(struct store *s, bool force, struct checkpoint_end *ret_end,
                     struct store_position *ret_position, struct error *e)
{
    uint64_t began_ns = store_now_ns(&s->config);
    bool is_exclusive = false;

    assert(!s->held);
    reader_pool_keep_snapshots(s->readers, false);
    reader_pool_keep_snapshots(atomic_load(&s->caller_readers), false);
    int rv = copy_most(s, force, &is_exclusive, e);
    store_position(s, ret_position);
    if (is_exclusive) {
        private_pool_yield(&s->transactions, force); /* for the leases that have run since */
        rv = checkpoint_use_sqlite(s->checkpoint, &s->place, store_sqlite(s), e);
        if (rv == 0) {
            rv = checkpoint_finish(s->checkpoint, ret_end, e);
        }
        if (rv == 0 && ret_end->restarts_wal) {
            atomic_store(&s->shared.wal_bytes, 0);
            s->copied_large_bytes = atomic_load(&s->large_bytes);
        }
        gate_unlock(&s->writing);
    } else {
        *ret_end = (struct checkpoint_end){.index = ret_position->index};
    }
    reads_resume(&s->reads);
    reader_pool_keep_snapshots(s->readers, true);
    reader_pool_keep_snapshots(atomic_load(&s->caller_readers), true);
    if (rv != 0) {
        return rv;
    }
    /* If a reader kept pages from being copied, the WAL is synced before the index is reported. Otherwise:
     * 1. The checkpoint reports index 100, whose pages are only in the unsynced WAL.
     * 2. The node deletes its log up to entry 100.
     * 3. The power fails. The database is back at index 90, and entries 91 to 100 are gone. */
    if (!ret_end->whole) {
        TRY(checkpoint_sync_wal(s->checkpoint, e));
    }
    histogram_add(&s->checkpoint_times, (store_now_ns(&s->config) - began_ns) / 1000);
    return 0;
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
    TRY(check_present(s, e));
    /* The WAL may be damaged until store_reopen(): a part of it must not reach the file, and the log must
     * keep its entries. */
    if (checkpoint_has_lost_index(s->checkpoint)) {
        *ret_index = 0;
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
    int rv = 0;

    while (more && rv == 0 && gate_lock_exclusive_unless_long(&s->writing)) {
        uint64_t pages = store_wal_bytes(s) / PAGE_BYTES;
        more = pages > 0;
        rv = more ? checkpoint_trim_wal(s->checkpoint, keep_bytes, pages, &more, e) : 0;
        gate_unlock(&s->writing);
    }
    return rv;
}

int store_hold(struct store *s, bool force, struct store_snapshot *ret_snapshot, struct error *e)
{
    struct store_snapshot snapshot = {.path = s->path};
    struct checkpoint_end end;
    assert(!s->held);
    TRY(check_present(s, e));
    if (checkpoint_has_lost_index(s->checkpoint)) {
        return error_set(e, Q_BUSY, "%s-shm was deleted, and the database is not reopened yet", s->path);
    }
    TRY(copy_back(s, force, &end, &snapshot.position, e));
    WITH_SQLITE(checkpoint_sqlite(s->checkpoint));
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

void store_watch_pages(struct store *s, void (*watch)(void *ctx, uint64_t offset), void *ctx)
{
    page_vfs_watch(s->pages, watch, ctx);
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

/* The caller holds S->WRITING exclusively, and no read runs. */
static int swap_exclusively(struct store *s, int (*swap)(void *ctx, struct error *e), void *ctx,
                            struct error *e)
{
    keep_wal(s);
    if (s->checkpoint != NULL) {
        checkpoint_keep_wal(s->checkpoint);
    }
    close_connections(s);
    s->held = false;
    s->shared.wal_bytes = 0;
    page_vfs_announce_replacement(s->pages);
    int rv = swap(ctx, e);
    if (rv == 0) {
        rv = open_connections(s, e);
    }
    if (rv != 0) {
        s->why = "was being replaced when that failed";
    }
    /* The caller takes Q_BUSY to mean that the old database is still open. */
    return rv == Q_BUSY ? (int)(e->code = Q_IO) : rv;
}

int store_swap(struct store *s, unsigned wait_ms, int (*swap)(void *ctx, struct error *e), void *ctx,
               struct error *e)
{
    if (!gate_lock_exclusive_within(&s->writing, wait_ms)) {
        return error_set(e, Q_BUSY, "a write lasted longer than %u ms", wait_ms);
    }
    bool closed = (wait_ms == TIMED_WAIT_NO_LIMIT || reads_stop_long(&s->reads, wait_ms)) &&
                  reads_pause(&s->reads, READS_CLOSED, wait_ms);
    int rv = closed ? swap_exclusively(s, swap, ctx, e)
                    : error_set(e, Q_BUSY, "a read lasted longer than %u ms", wait_ms);
    reads_resume(&s->reads);
    gate_unlock(&s->writing);
    return rv;
}

static int keep_files(UNUSED void *ctx, UNUSED struct error *e)
{
    return 0;
}

int store_reopen(struct store *s, uint64_t bad_pages, bool *ret_checked, struct error *e)
{
    gate_lock_exclusive_within(&s->writing, TIMED_WAIT_NO_LIMIT);
    reads_pause(&s->reads, READS_CLOSED, TIMED_WAIT_NO_LIMIT);
    int rv = check_present(s, e);
    if (rv == 0) {
        rv = checkpoint_keep_own_frames(s->checkpoint, e);
    }
    *ret_checked = store_bad_pages(s) > bad_pages;
    if (rv == 0) {
        s->config.doubted = *ret_checked;
        rv = swap_exclusively(s, keep_files, NULL, e);
        s->config.doubted = false;
    }
    reads_resume(&s->reads);
    gate_unlock(&s->writing);
    return rv;
}

int store_edit(struct store *s, enum store_edit edit, struct error *e)
{
    TRY(use_writer(s, e));
    TRY(writer_edit(s->writer, edit, e));
    publish_commit(s);
    return 0;
}

int store_verify(struct store *s, struct error *e)
{
    TRY(check_present(s, e));
    TRY(use_writer(s, e));
    const struct write_connection *c = &s->writer->executor.conn;
    WITH_SQLITE(c->sqlite);
    TRY(digest_verify(c->digest, c->db, e));
    return state_sum_check(c->db, NULL, e);
}
