#include "storage/engine/store.h"

#include <assert.h>
#include <inttypes.h>
#include <malloc.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory_budget.h"
#include "base/object.h"
#include "base/shorten.h"
#include "storage/command/instruction_limit.h"
#include "storage/engine/checkpoint.h"
#include "storage/engine/checkpointer.h"
#include "storage/engine/readers.h"
#include "storage/engine/scanner.h"
#include "storage/engine/speculative_run.h"
#include "storage/engine/speculative_state.h"
#include "storage/engine/writer.h"
#include "storage/execute/gate.h"
#include "storage/execute/slow.h"
#include "storage/integrity/page_check.h"
#include "storage/integrity/state.h"
#include "storage/older/convert.h"
#include "storage/older/sqlite_choice.h"
#include "storage/older/wal_rescue.h"
#include "storage/row_ids/row_ids.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/page_vfs.h"
#include "storage/sqlite/temp_vfs.h"
#include "storage/transactions/private_pool.h"

enum { STORE_MAGIC = 0x51535452 };

struct store {
    OBJECT_MAGIC;
    struct store_config config;                    /* its strings are PATH and VFS */
    char *path, *vfs;                              /* VFS is NULL as in the configuration */
    struct vfs_layer *temps;                       /* a temp_vfs */
    struct page_vfs *pages;                        /* on TEMPS */
    struct vfs_layer *loaded_temps, *loaded_pages; /* bridges to these two; NULL until they are needed */
    struct connection_place place, plain;          /* the file on PAGES, and on TEMPS */

    /* At most one of these two is open: see use_writer() and use_speculative_state(). */
    struct writer *writer;
    struct speculative_state *speculative;
    enum sqlite_takeover takeover; /* while the writer is opened */

    struct gate writing; /* shared by an entry, exclusive for a checkpoint's end or a swap; before reads */
    /* Either all of these have their connections, or none has. */
    struct readers readers;
    struct scanner scanner;
    struct checkpointer checkpointer;
    struct private_pool transactions;

    struct row_ids row_ids;
    atomic_bool keeps_sqlite;

    pthread_mutex_t position_lock;
    struct store_position position;
    struct store_recount recount; /* under the same lock */
    sqlite3 *applying;            /* under the same lock: the writer's connection while it runs statements */
    struct store_shared shared;
    struct slow_list slow;
};

struct store_shared *store_shared(struct store *s)
{
    return &s->shared;
}

struct readers *store_readers(struct store *s)
{
    return &s->readers;
}

struct scanner *store_scanner(struct store *s)
{
    return &s->scanner;
}

struct checkpointer *store_checkpointer(struct store *s)
{
    return &s->checkpointer;
}

struct private_pool *store_transactions(struct store *s)
{
    return &s->transactions;
}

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
        instruction_limit_of(s->position.instructions, s->config.instructions_max, s->shared.database_bytes));
}

/* Publishes the last commit of the writer. */
static void publish_commit(struct store *s)
{
    assert(s->writer->executor.conn.transaction.depth == 0);
    commit_news_publish(&s->writer->executor.news, &s->shared);
    publish_position(s, &s->writer->executor.news);
}

/* The writer has opened another database, or has another SQLite. */
static void publish_new_writer(struct store *s)
{
    atomic_store(&s->shared.sqlite, dispatch_current());
    atomic_store(&s->keeps_sqlite, false);
    commit_news_publish_first(&s->writer->executor.news, &s->shared);
    pthread_mutex_lock(&s->position_lock);
    s->recount = s->writer->executor.news.recount;
    pthread_mutex_unlock(&s->position_lock);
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
    s->scanner = (struct scanner){.readers = &s->readers, .pages = s->pages};
    s->plain = (struct connection_place){.name = s->path, .vfs = s->temps->name};
    s->place = (struct connection_place){s->path, page_vfs_name(s->pages), PAGE_SUM_BYTES,
                                         s->config.cache_bytes, false};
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
    s->shared.absence = "has no database yet";
    pthread_mutex_init(&s->position_lock, NULL);
    slow_list_init(&s->slow, &s->config);
    if (gate_init(&s->writing) != 0) {
        free(s);
        return error_set(e, Q_NOMEM, "out of memory");
    }
    s->readers = (struct readers){
        .config = &s->config, .place = &s->place, .shared = &s->shared, .transactions = &s->transactions};
    readers_init(&s->readers);
    s->transactions = (struct private_pool){.config = &s->config,
                                            .place = &s->place,
                                            .writing = &s->writing,
                                            .reads = &s->readers.reads,
                                            .shared = &s->shared,
                                            .position = &s->position};
    private_pool_init(&s->transactions);
    s->checkpointer = (struct checkpointer){.config = &s->config,
                                            .shared = &s->shared,
                                            .writing = &s->writing,
                                            .readers = &s->readers,
                                            .transactions = &s->transactions,
                                            .position = &s->position,
                                            .position_lock = &s->position_lock};
    row_ids_init(&s->row_ids);
    s->shared.row_ids = &s->row_ids;
    s->shared.slow = &s->slow;
    s->shared.keys = foreign_keys_default_or(KEYS_AS_OPTION, config->foreign_keys);
    s->shared.instructions_max = instruction_limit_of(INSTRUCTIONS_AS_OPTION, config->instructions_max, 0);
    s->shared.wal_max = UINT64_MAX;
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

bool store_wal_is_full(const struct store *s)
{
    return s->shared.wal_bytes >= s->shared.wal_max;
}

uint64_t store_bad_pages(const struct store *s)
{
    return page_vfs_bad_pages(s->pages);
}

bool store_is_malformed(const struct store *s)
{
    return page_vfs_is_malformed(s->pages);
}

void store_watch_pages(struct store *s, void (*watch)(void *ctx, uint64_t offset), void *ctx)
{
    page_vfs_watch(s->pages, watch, ctx);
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

/* Closes the writer without a checkpoint. Pending entries are dropped. */
static void drop_writers(struct store *s)
{
    keep_wal(s);
    close_writers(s);
}

/* Opens the ordinary writer, unless it is open. */
static int use_writer(struct store *s, struct error *e)
{
    WITH_SQLITE(store_sqlite(s));
    if (s->writer != NULL) {
        return 0;
    }
    drop_writers(s);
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
        drop_writers(s);
        s->speculative = speculative;
    }
    assert(s->speculative == NULL || s->writer == NULL);
    return s->speculative != NULL;
}

static void close_connections(struct store *s)
{
    WITH_SQLITE(LINKED_SQLITE);
    private_pool_disconnect(&s->transactions);
    readers_disconnect(&s->readers);
    checkpoint_free(s->checkpointer.connection);
    s->checkpointer.connection = NULL;
    close_writers(s);
}

/* SQLite ignores statistics that it cannot read, and would then choose other query plans than the other
 * nodes. */
static int check_no_bad_page(struct store *s, uint64_t bad_before, struct error *e)
{
    return store_bad_pages(s) == bad_before
               ? 0
               : error_set(e, Q_CORRUPT, "a page of %s fails its checksum", s->path);
}

static int open_writer_and_readers(struct store *s, struct error *e)
{
    uint64_t bad = store_bad_pages(s);

    TRY(writer_take_over(&s->config, &s->place, &s->shared, s->takeover, &s->writer, e));
    s->takeover = TAKEOVER_NONE;
    publish_new_writer(s);
    TRY(page_check_wal(&s->plain, s->writer->executor.news.position.index, e));

    WITH_SQLITE(LINKED_SQLITE); /* only the writer may use another */
    struct connection_place place = s->place;
    place.ignores_bad_schema = store_sqlite(s) != LINKED_SQLITE;
    TRY(checkpoint_new(&place, &s->checkpointer.connection, e));
    TRY(checkpoint_settle(s->checkpointer.connection, e));
    TRY(readers_connect(&s->readers, e));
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
    bool found = false;

    if (command_version_has(s->position.command_version, ABILITY_STATE_SUM)) {
        return 0;
    }
    int rv = page_check_find_blank(&s->plain, &found, e);
    if (rv == 0 && !found) {
        return 0;
    }
    if (rv == 0) { /* fills the holes of an interrupted checkpoint; closing would not report a failed write */
        rv = checkpoint_finish(s->checkpointer.connection, &(struct checkpoint_end){.index = 0}, e);
    }
    if (rv != 0) {
        keep_wal(s);
    }
    close_connections(s);
    if (rv != 0) {
        return rv;
    }
    TRY(page_check_find_blank(&s->plain, &found, e));
    if (found) {
        TRY(page_check(&s->plain, &s->config, e));
    }
    return open_once(s, e);
}

/* Pages in the WAL have no checksum of the store, and its next checkpoint would give them one. So if another
 * program has left a commit there, the content decides. The connections are open at the call, and closed
 * after an error. */
static int check_foreign_commits(struct store *s, struct error *e)
{
    bool found = false;
    int rv = checkpoint_find_foreign_commit(s->checkpointer.connection, &found, e);

    if (rv == 0 && !found) {
        return 0;
    }
    keep_wal(s);
    checkpoint_keep_wal(s->checkpointer.connection);
    close_connections(s);
    if (rv != 0) {
        return rv;
    }
    TRY(page_check(&s->plain, &s->config, e));
    return open_once(s, e);
}

/* Checks the file if it is in doubt, converts it if needed, and opens it. */
static int check_and_open(struct store *s, struct error *e)
{
    if (s->config.doubted) {
        TRY(page_check(&s->plain, &s->config, e));
        s->config.doubted = false;
    }
    TRY(convert_if_needed(&s->plain, s->config.say, s->config.say_ctx, e));
    return open_once(s, e);
}

/* Pages that another SQLite program wrote have no checksum, but may be intact. So after a bad checksum,
 * page_check() examines the file, and it is opened again. */
static int open_file(struct store *s, struct error *e)
{
    uint64_t bad = store_bad_pages(s);
    int rv = check_and_open(s, e);

    if (rv == Q_CORRUPT && store_bad_pages(s) > bad) {
        rv = page_check(&s->plain, &s->config, e);
        if (rv == 0) {
            rv = open_once(s, e);
        }
    }
    page_vfs_take_malformed(s->pages); /* drops a report about the file's earlier state */
    if (rv != 0) {
        return rv;
    }
    TRY(check_foreign_commits(s, e));
    return fill_blank_pages(s, e);
}

static int choose_sqlite_and_open(struct store *s, struct error *e)
{
    struct sqlite_choice choice;

    TRY(wal_rescue(&s->plain, &s->config, e));
    TRY(sqlite_choice_for_file(&s->plain, &s->config, &choice, e));
    TRY(need_bridges(s, choice.which, e));
    s->takeover = choice.takeover;
    WITH_SQLITE(choice.which);
    return open_file(s, e);
}

static int open_connections(struct store *s, struct error *e)
{
    if (choose_sqlite_and_open(s, e)) {
        return error_wrap(e, "database %s", s->path);
    }
    s->shared.absence = NULL;
    return 0;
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

int store_open_beside(const struct store *s, const char *path, struct store **ret_store, struct error *e)
{
    struct store_config config = s->config;

    config.path = path;
    config.readers = 1;
    config.doubted = false;
    config.say = NULL;
    return store_open(&config, ret_store, e);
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
    readers_close(&s->readers);
    pthread_mutex_destroy(&s->position_lock);
    slow_list_close(&s->slow);
    free(s->path);
    free(s->vfs);
    s->magic = 0;
    free(s);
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

bool store_keeps_sqlite(const struct store *s)
{
    return atomic_load(&s->keeps_sqlite);
}

void store_retry_sqlite(struct store *s)
{
    atomic_store(&s->keeps_sqlite, false);
}

/* Logs the change of SQLite before entry INDEX, or the reason in FAILURE why there was none. */
static void say_sqlite(const struct store *s, uint64_t index, const struct error *failure)
{
    const char *version = build_sqlite(store_sqlite(s));
    char line[ERROR_TEXT_MAX + 100];

    if (failure == NULL) {
        shorten_printf(line, sizeof line, "sqlite_changed version=%s index=%" PRIu64, version, index);
    } else {
        struct error why = *failure; /* becomes one quoted value */

        for (char *at = why.text; (at = strpbrk(at, "\"\r\n")) != NULL;) {
            *at = *at == '"' ? '`' : ' ';
        }
        shorten_printf(line, sizeof line, "sqlite_kept version=%s index=%" PRIu64 " error=\"%s\"", version,
                       index, why.text);
    }
    if (s->config.say != NULL) {
        s->config.say(s->config.say_ctx, line);
    }
}

/* Leaves *RET_WRITER NULL, and the reason in E, if the content forbids the takeover. That is the same on
 * every node, and no error. */
static int try_takeover(struct store *s, enum sqlite_takeover takeover, struct writer **ret_writer,
                        struct error *e)
{
    uint64_t bad = store_bad_pages(s);
    int rv = writer_take_over(&s->config, &s->place, &s->shared, takeover, ret_writer, e);

    return rv == Q_SQL || rv == Q_TOO_BIG || rv == Q_DENIED || (rv == Q_CORRUPT && store_bad_pages(s) == bad)
               ? 0
               : rv;
}

/* Gives the database to the other SQLite before ENTRY. */
static int change_sqlite(struct store *s, const struct store_entry *entry, struct error *e)
{
    const uint64_t index = entry->index;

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
    struct writer *next = NULL;

    TRY(need_bridges(s, dispatch_current(), e));
    int rv = try_takeover(s, TAKEOVER_EXACT, &next, e);
    if (rv == 0 && next == NULL && sqlite_choice_may_recompute(entry)) {
        rv = try_takeover(s, TAKEOVER_RECOMPUTING, &next, e);
    }
    if (rv != 0) {
        return error_wrap(e, "changing to SQLite %s before entry %" PRIu64, sqlite3_libversion(), index);
    }
    if (next == NULL) {
        atomic_store(&s->keeps_sqlite, true);
        say_sqlite(s, index, e);
        return 0;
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
    drop_writers(s);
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
        TRY(change_sqlite(s, entries, e));
        count = 1;
    }
    TRY(apply_interruptibly(s, entries, count, results, ret_applied, e));
    assert(*ret_applied > 0);
    assert(*ret_applied <= count);
    publish_commit(s);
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
    drop_writers(s);
    return is_damage(rv) ? error_wrap(e, "entry %" PRIu64, entries->index) : 0;
}

/* The position is published before the gate is released. A checkpoint reads it with the gate held, and must
 * not pair an old index with a WAL that has newer commits. */
static int apply_some(struct store *s, struct store_entry *entries, unsigned count, struct buf *results,
                      unsigned *ret_applied, struct error *e)
{
    TRY(store_check_present(&s->config, &s->shared, e));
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
    uint64_t wal_before = s->shared.wal_bytes;
    struct memory_claim claim;

    store_note_entry(&s->config, entries->index);
    memory_claim_begin(&claim, MEMORY_APPLY);
    int rv = apply_some(s, entries, entries->is_long ? 1 : count, results, ret_applied, e);
    memory_claim_end(&claim);
    if (rv != Q_NOMEM) { /* the node dies in that entry */
        store_note_entry(&s->config, 0);
    }
    if (entries->is_long && s->shared.wal_bytes >= wal_before + s->config.checkpoint_bytes) {
        atomic_fetch_add(&s->shared.large_bytes, s->shared.wal_bytes - wal_before);
    }
    end_write(s, entries->is_long, pin);
    return rv;
}

/* Without a speculative state, the ordinary writer runs the entry and rolls it back. */
static int run_and_take_back(struct store *s, const struct store_entry *entry,
                             const struct speculative_limits *limits, struct speculative_outcome *ret_outcome,
                             struct error *e)
{
    TRY(use_writer(s, e));
    int rv = speculative_run_and_roll_back(&s->writer->executor, entry, limits, ret_outcome, e);
    if (s->writer->executor.is_spoiled) {
        drop_writers(s);
    }
    return rv;
}

static int run_speculatively(struct store *s, const struct store_entry *entry,
                             const struct speculative_limits *limits, struct speculative_outcome *ret_outcome,
                             struct error *e)
{
    TRY(store_check_present(&s->config, &s->shared, e));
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

void store_defragment(struct store *s)
{
    begin_write(s, false);
    readers_drop_schemas(&s->readers);
    if (s->speculative != NULL && speculative_state_position(s->speculative)->index == s->position.index) {
        drop_writers(s);
        use_speculative_state(s);
    }
    end_write(s, false, NULL);
    malloc_trim(0);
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
    TRY(store_check_present(&s->config, &s->shared, e));
    TRY(use_writer(s, e));
    const struct write_connection *c = &s->writer->executor.conn;
    WITH_SQLITE(c->sqlite);
    TRY(digest_verify(c->digest, c->db, e));
    return state_sum_check(c->db, NULL, e);
}

/* ---- replacing the database ---- */

/* The caller holds S->WRITING exclusively, and no read runs. */
static int swap_exclusively(struct store *s, int (*swap)(void *ctx, struct error *e), void *ctx,
                            struct error *e)
{
    keep_wal(s);
    if (s->checkpointer.connection != NULL) {
        checkpoint_keep_wal(s->checkpointer.connection);
    }
    close_connections(s);
    checkpointer_release(&s->checkpointer);
    s->shared.wal_bytes = 0;
    page_vfs_announce_replacement(s->pages);
    int rv = swap(ctx, e);
    if (rv == 0) {
        rv = open_connections(s, e);
    }
    if (rv != 0) {
        s->shared.absence = "was being replaced when that failed";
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
    bool closed = (wait_ms == TIMED_WAIT_NO_LIMIT || reads_stop_long(&s->readers.reads, wait_ms)) &&
                  reads_pause(&s->readers.reads, READS_CLOSED, wait_ms);
    int rv = closed ? swap_exclusively(s, swap, ctx, e)
                    : error_set(e, Q_BUSY, "a read lasted longer than %u ms", wait_ms);
    reads_resume(&s->readers.reads);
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
    reads_pause(&s->readers.reads, READS_CLOSED, TIMED_WAIT_NO_LIMIT);
    int rv = store_check_present(&s->config, &s->shared, e);
    if (rv == 0) {
        rv = checkpoint_keep_own_frames(s->checkpointer.connection, e);
    }
    *ret_checked = store_bad_pages(s) > bad_pages;
    if (rv == 0) {
        s->config.doubted = *ret_checked;
        rv = swap_exclusively(s, keep_files, NULL, e);
        s->config.doubted = false;
    }
    reads_resume(&s->readers.reads);
    gate_unlock(&s->writing);
    return rv;
}
