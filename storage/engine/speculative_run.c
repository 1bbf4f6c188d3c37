#include "storage/engine/speculative_run.h"

#include <assert.h>

#include "base/object.h"
#include "storage/engine/write_watch.h"
#include "storage/sqlite/vfs_layer.h"
#include "storage/sqlite/wal_chain.h"
#include "storage/sqlite/wal_index.h"

/* A rollback may leave this many bytes in the WAL if the disk has room: overwriting them costs less than
 * truncating. */
enum { WAL_KEPT_BYTES = 4 * 1024 * 1024 };

struct speculative_run {
    struct entry_run entry;
    const struct speculative_limits *limits;
    bool commits;                 /* false if the entry is rolled back in any case */
    struct refusals_writer noted; /* what has failed */
    struct write_watch watch;     /* of one attempt */
    uint32_t position;            /* of the command that runs, or SPECULATIVE_NO_COMMAND */
    bool is_not_alone;            /* as SPECULATIVE_NOT_ALONE */
    bool has_tried_commit;
};

/* After a stop any statement may have failed, even one that ends a savepoint. So nothing that the run has
 * left is examined. */
static int check_running(struct speculative_run *run, struct error *e)
{
    return write_watch_has_stopped(&run->watch) ? error_set(e, Q_TIMEOUT, "the write was stopped") : 0;
}

/* True if the command that has just run must not share its entry. NEXT is the position after it.
 *
 * A command that loses the transaction makes all those before it run again, on every node. Many such commands
 * in one entry would take quadratic time. */
static bool needs_own_entry(const struct executor *x, const struct speculative_run *run, uint32_t next)
{
    return run->entry.batch.commands > 1 &&
           (transaction_lost(&x->conn.transaction) || run->noted.bytes.failed != Q_OK ||
            (next != SPECULATIVE_NO_COMMAND && run->entry.results->len > STORE_BUFFERED_RESULTS_MAX));
}

/* Ends the piece of ENTRY that has run, and begins the command at POSITION. Fails if the entry must not go
 * into the log. */
static int watch_next(struct executor *x, struct entry_run *entry, uint32_t position, struct error *e)
{
    struct speculative_run *run = CONTAINER_OF(entry, struct speculative_run, entry);

    TRY(check_running(run, e));
    if (run->position != SPECULATIVE_NO_COMMAND && needs_own_entry(x, run, position)) {
        run->is_not_alone = true;
        return error_set(e, Q_CONFLICT, "the write needs an entry of its own");
    }
    if (run->noted.bytes.failed == Q_TOO_BIG) {
        return error_set(e, Q_TOO_BIG, "the messages of the statements that failed have more than %d MiB",
                         REFUSALS_BYTES_MAX >> 20);
    }
    TRY(buf_check(&run->noted.bytes, "the messages of failed statements", e));
    const struct speculative_limits *limits = run->limits;
    bool has_own_time = position != SPECULATIVE_NO_COMMAND && limits->command_ns != NULL;
    write_watch_next(&run->watch, has_own_time ? limits->command_ns[position] : limits->write.elapsed_ns,
                     has_own_time && !entry->batch.is_long);
    run->position = position;
    if (limits->position != NULL) {
        atomic_store_explicit(limits->position, position, memory_order_relaxed);
    }
    return 0;
}

static int run_command(struct executor *x, struct entry_run *entry, const struct cursor *command,
                       struct error *e)
{
    TRY(write_connection_run_checked(&x->conn, &entry->state, command, e));
    return check_running(CONTAINER_OF(entry, struct speculative_run, entry), e);
}

static const struct entry_hooks hooks = {.next = watch_next, .run = run_command};

static int attempt(struct executor *x, struct speculative_run *run, struct error *e)
{
    run->position = SPECULATIVE_NO_COMMAND;
    run->is_not_alone = false;
    write_watch_begin(&run->watch, &x->conn.sql, &run->limits->write);
    int rv = executor_attempt(x, &run->entry, e);
    if (rv == 0 && run->entry.is_complete) {
        run->has_tried_commit = run->commits;
        rv = run->commits ? transaction_commit(&x->conn.transaction, e) : write_connection_flush(&x->conn, e);
    }
    write_watch_end(&run->watch);
    bool has_stopped = write_watch_has_stopped(&run->watch);
    TRY(executor_end_attempt(x, &run->entry, rv, e));
    return has_stopped ? check_running(run, e) : 0;
}

/* Runs the entry, and appends what has failed to the limits' REFUSALS if its command version has that field.
 */
static int run_noting(struct executor *x, struct speculative_run *run, struct error *e)
{
    struct write_connection *c = &x->conn;
    struct entry_run *entry = &run->entry;
    struct buf zones = {.max = SIZE_MAX};
    bool notes = command_version_has(entry->batch.command_version, ABILITY_REFUSALS);
    int rv;

    assert(!entry->batch.has_refusals);
    if (notes) {
        struct store_position raised = c->state;
        raised.command_version = entry->state.command_version;
        if (cluster_zone_in_force(c->sql.config, &raised).hash == ZONE_PENDING) {
            entry->batch.first_zone = cursor_of(c->sql.config->time_zone, strlen(c->sql.config->time_zone));
        }
        c->zone.noted = &zones;
        c->sql.noted = &run->noted;
    }
    c->noted_ids.is_muted = !run->commits;
    do {
        rv = attempt(x, run, e);
    } while (rv == 0 && !entry->is_complete);
    executor_end_entry(x, entry, rv == 0 && run->commits);
    c->noted_ids.is_muted = false;
    c->sql.noted = NULL;
    c->zone.noted = NULL;
    if (rv == 0 && notes) {
        batch_put_zones(run->limits->refusals, entry->batch.first_zone, cursor_of(zones.data, zones.len));
        buf_put_blob(run->limits->refusals, run->noted.bytes.data, run->noted.bytes.len);
    }
    buf_close(&zones);
    buf_close(&run->noted.bytes);
    return rv;
}

/* The other nodes know nothing of a run that was rolled back. FTS5 adopts a setting before it writes it, so
 * the schema is reloaded, under every command version. */
static void forget_run(struct write_connection *c, bool was_stopped)
{
    struct file_failure refusal; /* it would explain a later error */

    if (digest_take_settings(c->digest) || was_stopped) {
        c->authorizer->planner = true;
        vfs_layer_take_failure(c->db, &refusal);
    }
}

/* Truncates the WAL after the last commit. Rolled-back frames would otherwise stay in the file until the WAL
 * restarts. */
static void shorten_wal(struct write_connection *c)
{
    uint32_t frames = wal_index_last_commit(c->db).frames;
    sqlite3_file *wal = NULL;

    if (frames > 0 &&
        sqlite3_file_control(c->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, (void *)&wal) == SQLITE_OK &&
        wal != NULL && wal->pMethods != NULL) {
        wal->pMethods->xTruncate(wal, wal_frame_offset((uint64_t)frames + 1));
    }
}

static int speculate(struct executor *x, const struct store_entry *from,
                     const struct speculative_limits *limits, bool commits, struct buf *results,
                     struct speculative_outcome *ret_outcome, struct error *e)
{
    struct write_connection *c = &x->conn;
    WITH_SQLITE(c->sqlite);
    WITH_LOCAL_TIME(&c->zone.local);
    struct speculative_run run = {.entry = {.hooks = &hooks, .results = results},
                                  .limits = limits,
                                  .commits = commits,
                                  .noted.bytes.max = REFUSALS_BYTES_MAX};
    struct write_cost *cost = &ret_outcome->cost;
    uint64_t began_ns = store_now_ns(c->sql.config);

    assert(!x->is_spoiled && c->transaction.depth == 0);
    TRY(executor_read_entry(x, &c->state, from, &run.entry, e));
    bool raises_version = run.entry.state.command_version > c->state.command_version;
    int rv = run_noting(x, &run, e);
    if (rv != 0 || !commits) {
        forget_run(c, rv != 0);
        x->is_spoiled = x->is_spoiled || raises_version || run.has_tried_commit;
    }
    if (x->is_spoiled && sqlite3_get_autocommit(c->db) == 0) { /* closing rolls back, and needs no memory */
        return error_set(e, Q_NOMEM, "out of memory");
    }
    TRY(write_watch_judge(&run.watch, run.is_not_alone ? 0 : rv, cost, e));
    if (!commits && (cost->bytes > WAL_KEPT_BYTES || limits->free_bytes < WAL_KEPT_BYTES)) {
        shorten_wal(c);
    }
    if (rv == 0) {
        cost->elapsed_ns = store_now_ns(c->sql.config) - began_ns;
    }
    ret_outcome->end = rv != 0 ? SPECULATIVE_NOT_ALONE : SPECULATIVE_PASSED;
    if (cost->why.code != Q_OK) {
        ret_outcome->end = SPECULATIVE_REFUSED;
    }
    /* The pages of all commands wait in one cache, so no command is to blame for too many bytes. */
    ret_outcome->position = cost->why.code == Q_NO_SPACE ? SPECULATIVE_NO_COMMAND : run.position;
    return 0;
}

int speculative_run_and_commit(struct executor *x, const struct store_entry *entry,
                               const struct speculative_limits *limits, struct buf *results,
                               struct speculative_outcome *ret_outcome, struct error *e)
{
    return speculate(x, entry, limits, true, results, ret_outcome, e);
}

int speculative_run_and_roll_back(struct executor *x, const struct store_entry *entry,
                                  const struct speculative_limits *limits,
                                  struct speculative_outcome *ret_outcome, struct error *e)
{
    struct buf results = {.max = SIZE_MAX / 2};
    int rv = speculate(x, entry, limits, false, &results, ret_outcome, e);

    buf_close(&results);
    return rv;
}
