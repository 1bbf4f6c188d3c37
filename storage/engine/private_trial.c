#include "storage/engine/private_trial.h"

#include <stdlib.h>

#include "storage/engine/write_connection.h"
#include "storage/engine/write_watch.h"
#include "storage/execute/plain_change.h"
#include "storage/sqlite/private_vfs.h"
#include "storage/transactions/private_pool.h"

struct private_trial {
    const struct trial_limits *limits;
    struct cursor command;
    struct private_vfs *vfs;
    struct write_connection conn; /* on VFS */
    bool is_skipped;
};

static int open_trial(struct private_trial *t, const struct private_pool *pool, const struct pin *pin,
                      struct error *e)
{
    struct connection_place place = *pool->place;

    TRY(private_vfs_new(place.vfs, &t->vfs, e));
    TRY(private_vfs_show(t->vfs, &pin->wal_index, e));
    place.vfs = private_vfs_name(t->vfs);
    TRY(write_connection_open(&t->conn, pool->config, &place, pool->shared, CONNECTION_ASIDE, STATE_IGNORES,
                              e));
    t->conn.is_long = t->conn.noted_ids.is_muted = true;
    t->conn.may_lack_commits = true; /* those that are proposed, but not yet applied */
    return 0;
}

static int is_plain_change(struct write_connection *c, const struct command *command, bool *ret_is_plain,
                           struct error *e)
{
    TRY(stream_settings_use(&c->sql.settings, command->stream.flags, e));
    *ret_is_plain = plain_change_is(c->db, c->authorizer, command);
    return stream_settings_use(&c->sql.settings, 0, e);
}

/* The caller rolls back. */
static int attempt(struct private_trial *t, struct error *e)
{
    static const uint8_t seed[BATCH_SEED_BYTES];
    const struct trial_limits *limits = t->limits;
    struct write_connection *c = &t->conn;
    struct command command;

    TRY(command_decode(t->command.p, cursor_left(&t->command), &command, e));
    c->sql.index = c->state.index + 1;
    c->sql.time_ms = limits->time_ms;
    write_connection_use_keys(c, &c->state);
    TRY(write_connection_prepare(c, c->state.command_version, limits->saves, e));
    /* With MAY_SKIP, no limit needs the true time of the write. A COMMIT, which may also come in parts,
     * compares the hashes of its rows. */
    if (limits->may_skip && command_is_sql(command.op) && (command.flags & COMMAND_RECORDED) == 0) {
        TRY(is_plain_change(c, &command, &t->is_skipped, e));
        digest_skip_rows(c->digest, true);
    }
    if (t->is_skipped) {
        return 0;
    }
    budget_limit(&c->budget, limits->instructions != 0 ? limits->instructions : c->instructions_max);
    TRY(transaction_begin(&c->transaction, e));
    bool assumes_own = cluster_zone_in_force(c->sql.config, &c->state).hash == ZONE_PENDING;
    TRY(cluster_zone_use(&c->zone, c->db, c->sql.config, assumes_own ? ZONE_PENDING : c->state.zone.hash, e));
    determinism_begin(c->determinism, limits->time_ms, seed, 0);
    buf_clear(&c->result);
    TRY(write_connection_run_checked(c, &c->state, &t->command, e));
    return limits->exact && !transaction_lost(&c->transaction) ? write_connection_flush(c, e) : 0;
}

static int run_trial(struct private_trial *t, struct trial *ret_trial, struct error *e)
{
    struct write_connection *c = &t->conn;
    WITH_LOCAL_TIME(&c->zone.local);
    uint64_t began_ns = store_now_ns(c->sql.config);
    struct write_watch watch;
    bool is_over;
    int rv;

    write_connection_begin_short_journal(c);
    do { /* a second time with the whole journal, as an entry would */
        write_watch_begin(&watch, &c->sql, &t->limits->write);
        rv = attempt(t, e);
        write_watch_end(&watch);
        is_over = !write_connection_end_short_journal(c) || write_watch_has_stopped(&watch);
        TRY(transaction_abandon(&c->transaction, e));
    } while (!is_over);
    TRY(write_watch_judge(&watch, rv, &ret_trial->cost, e));
    ret_trial->cost.elapsed_ns = store_now_ns(c->sql.config) - began_ns;
    ret_trial->end = t->is_skipped ? TRIAL_SKIPPED : TRIAL_PASSED;
    if (ret_trial->cost.why.code != Q_OK) {
        ret_trial->end = TRIAL_REFUSED;
    }
    if (t->limits->results != NULL) {
        buf_put_bytes(t->limits->results, c->result.data, c->result.len);
    }
    return 0;
}

static int try_on_pin(const struct private_pool *pool, const struct pin *pin,
                      const struct trial_limits *limits, struct cursor command, struct trial *ret_trial,
                      struct error *e)
{
    struct private_trial *t = calloc(1, sizeof *t);

    if (t == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    t->limits = limits;
    t->command = command;
    int rv = open_trial(t, pool, pin, e);
    if (rv == 0) {
        rv = run_trial(t, ret_trial, e);
    }
    write_connection_close(&t->conn);
    private_vfs_free(t->vfs);
    free(t);
    return rv;
}

/* A failure does not harm the writer, and may concern only the temporary file. So it is a refusal,
 * unless a page of the database has failed its checksum. */
int private_trial_run(struct private_pool *pool, const struct trial_limits *limits, const void *command,
                      size_t n, struct trial *ret_trial, struct error *e)
{
    struct private_lease lease = {.connection = NULL};
    struct pin *pin = NULL;

    private_lease_init(&lease, pool);
    private_lease_enter(&lease);
    int rv = private_lease_pin(&lease, &pin, e);
    if (rv == 0) {
        rv = try_on_pin(pool, pin, limits, cursor_of(command, n), ret_trial, e);
        private_pool_unpin(pool, pin);
    }
    private_lease_leave(&lease);
    if (rv == Q_CORRUPT && e->reason == REASON_BAD_PAGE) {
        return rv;
    }
    if (rv != 0) {
        *ret_trial = (struct trial){.end = TRIAL_REFUSED};
        error_set(&ret_trial->cost.why, e->code, "%s: nothing was done", e->text);
    }
    return 0;
}
