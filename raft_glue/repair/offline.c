#include "raft_glue/repair/offline.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/whole_file.h"
#include "raft_glue/core/configuration.h"
#include "raft_glue/repair/log_swap.h"
#include "storage/command/batch.h"

enum { SEGMENT_BYTES = 1 << 20 }; /* any size that log_open() accepts */

/* Opens the directory that log_swap_recover() would make the log. CONFIG has the fields that META lacks. */
static int open_log(struct log_config config, const struct meta_state *meta, struct log **ret_log,
                    struct log_report *ret_report, struct error *e)
{
    bool swapping;
    TRY(log_swap_under_way(config.env, config.dir, &swapping, e));
    config.name = swapping ? LOG_SWAP_REPAIRED : NULL;
    config.segment_bytes = SEGMENT_BYTES;
    config.cluster = get_le64(meta->cluster_id);
    config.first_index = meta->log_first;
    config.before_term = meta->log_before_term;
    config.read_only = true;
    return log_open(&config, ret_log, ret_report, e);
}

/* No entry after a damaged one can be applied. A lost group may also have replaced the entries before it;
 * then only the entries in the database are certain. */
static void find_end(struct offline *o, uint64_t known_index, uint64_t known_term)
{
    struct log_hole hole;

    o->index = log_last(o->log);
    if (log_hole(o->log, known_index + 1, &hole)) {
        o->index = hole.detached || hole.first <= known_index ? known_index : hole.first - 1;
    }
    o->term = o->index == known_index && known_index > 0 ? known_term : log_term(o->log, o->index);
}

static int take_voters(struct offline *o, const void *p, size_t n, struct error *e)
{
    struct raft_configuration c;
    TRY(configuration_decode(p, n, &c, e));
    for (unsigned i = 0; i < c.n && o->voters < OFFLINE_VOTERS_MAX; i++) {
        if (c.servers[i].role == RAFT_VOTER) {
            struct offline_voter *voter = &o->voter[o->voters++];

            voter->id = c.servers[i].id;
            snprintf(voter->address, sizeof voter->address, "%s", c.servers[i].address);
        }
    }
    raft_configuration_close(&c);
    return 0;
}

/* Searches backwards from o->index for the newest batch and the newest configuration. */
static int read_back(struct offline *o, struct error *e)
{
    struct log_entry entry;
    struct batch batch;

    for (uint64_t i = o->index; i >= log_first(o->log) && (o->time_ms == 0 || o->voters == 0); i--) {
        enum log_entry_type type = log_type(o->log, i);

        if (type == LOG_CONFIGURATION && o->voters == 0) {
            TRY(log_get(o->log, i, &entry, e));
            TRY(take_voters(o, entry.data, entry.len, e));
        } else if (type == LOG_COMMANDS && o->time_ms == 0) {
            TRY(log_get(o->log, i, &entry, e));
            TRY(batch_decode(entry.data, entry.len, &batch, e));
            o->time_ms = batch.time_ms;
        }
    }
    if (o->voters == 0 && o->meta.configuration_len > 0) {
        return take_voters(o, o->meta.configuration, o->meta.configuration_len, e);
    }
    return 0;
}

static int load(struct offline *o, struct log_config config, struct error *e)
{
    TRY(meta_read(config.env, config.dir, &o->meta, e));
    TRY(open_log(config, &o->meta, &o->log, &o->report, e));
    find_end(o, config.known_index, config.known_term);
    return read_back(o, e);
}

int offline_open(struct env *env, const char *dir, uint64_t known_index, uint64_t known_term,
                 struct offline **ret_offline, struct error *e)
{
    const struct log_config config = {
        .env = env, .dir = dir, .known_index = known_index, .known_term = known_term};
    struct offline *o = calloc(1, sizeof *o);

    if (o == NULL) {
        return error_set(e, Q_NOMEM, "out of memory to read the log of a node");
    }
    int rv = load(o, config, e);
    if (rv != 0) {
        offline_close(o);
        return rv;
    }
    *ret_offline = o;
    return 0;
}

void offline_close(struct offline *o)
{
    if (o != NULL) {
        log_close(o->log);
        free(o);
    }
}

static int lock_directory(struct env *env, const char *dir, struct env_file **ret_lock, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];

    TRY(whole_file_path(dir, "lock", path, e));
    /* env_lock() creates its file, so check first that this is a node's directory. */
    int rv = whole_file_find(env, dir, "meta", e);
    if (rv == Q_NOT_FOUND) {
        return error_set(e, Q_NOT_FOUND, "%s is not the directory of a node: it has no file meta", dir);
    }
    TRY(rv);
    return env_lock(env, path, ret_lock, e);
}

static int report_holes(struct log_config config, void (*hole)(void *ctx, const struct log_hole *hole),
                        struct log_report *ret_report, struct error *e)
{
    struct log_hole lost = {0};
    struct meta_state meta;
    struct log *l;

    TRY(meta_read(config.env, config.dir, &meta, e));
    TRY(open_log(config, &meta, &l, ret_report, e));
    for (uint64_t i = 0; log_hole(l, i, &lost); i = lost.last + 1) {
        hole(config.ctx, &lost);
    }
    log_close(l);
    return 0;
}

int log_verify(struct env *env, const char *dir, void (*damage)(void *ctx, const struct error *what),
               void (*hole)(void *ctx, const struct log_hole *hole), void *ctx, struct log_report *ret_report,
               struct error *e)
{
    const struct log_config config = {.env = env, .dir = dir, .damage = damage, .ctx = ctx};
    struct env_file *lock;

    TRY(lock_directory(env, dir, &lock, e));
    int rv = report_holes(config, hole, ret_report, e);
    env_close(env, lock);
    return rv;
}
