#include "raft_glue/repair/offline.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/whole_file.h"
#include "raft_glue/core/configuration.h"
#include "raft_glue/repair/log_swap.h"
#include "storage/command/batch.h"

enum { SEGMENT_BYTES = 1 << 20 }; /* any that log_open() takes */

/* Opens the log of which log_swap_recover() would make the log. CONFIG has what is not in META. */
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

/* Behind a damaged entry nothing can be applied. A group that is lost may have replaced the entries before
 * it, too: then only what the database has is certain. */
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

/* From the newest entry back to the first: one with commands, and one with the members. */
static int read_back(struct offline *o, struct error *e)
{
    struct log_entry entry;
    struct batch batch;
    int rv = 0;

    for (uint64_t i = o->index; rv == 0 && i >= log_first(o->log) && (o->time_ms == 0 || o->voters == 0);
         i--) {
        enum log_entry_type type = log_type(o->log, i);

        if (type == LOG_CONFIGURATION && o->voters == 0) {
            rv = log_get(o->log, i, &entry, e);
            rv = rv == 0 ? take_voters(o, entry.data, entry.len, e) : rv;
        } else if (type == LOG_COMMANDS && o->time_ms == 0) {
            rv = log_get(o->log, i, &entry, e);
            rv = rv == 0 ? batch_decode(entry.data, entry.len, &batch, e) : rv;
            o->time_ms = rv == 0 ? batch.time_ms : 0;
        }
    }
    if (rv == 0 && o->voters == 0 && o->meta.configuration_len > 0) {
        rv = take_voters(o, o->meta.configuration, o->meta.configuration_len, e);
    }
    return rv;
}

int offline_open(struct env *env, const char *dir, uint64_t known_index, uint64_t known_term,
                 struct offline **ret_offline, struct error *e)
{
    struct offline *o = calloc(1, sizeof *o);
    int rv = o != NULL ? meta_read(env, dir, &o->meta, e)
                       : error_set(e, Q_NOMEM, "out of memory to read the log of a node");

    if (rv == 0) {
        const struct log_config config = {
            .env = env, .dir = dir, .known_index = known_index, .known_term = known_term};
        rv = open_log(config, &o->meta, &o->log, &o->report, e);
    }
    if (rv == 0) {
        find_end(o, known_index, known_term);
        rv = read_back(o, e);
    }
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

int log_verify(struct env *env, const char *dir, void (*damage)(void *ctx, const struct error *what),
               void (*hole)(void *ctx, const struct log_hole *hole), void *ctx, struct log_report *ret_report,
               struct error *e)
{
    const struct log_config config = {.env = env, .dir = dir, .damage = damage, .ctx = ctx};
    char path[WHOLE_FILE_PATH_MAX], lock_path[WHOLE_FILE_PATH_MAX];
    struct log_hole lost = {0};
    struct env_file *lock;
    struct meta_state meta;
    struct log *l;
    int rv = whole_file_path(dir, "meta", path, e);

    rv = rv == 0 ? whole_file_path(dir, "lock", lock_path, e) : rv;
    /* The lock's file would be made where there is none: only in a node's directory. */
    rv = rv == 0 ? env_open(env, path, 0, &lock, e) : rv;
    if (rv == Q_NOT_FOUND) {
        return error_set(e, Q_NOT_FOUND, "%s is not the directory of a node: it has no file meta", dir);
    }
    if (rv == 0) {
        env_close(env, lock);
        rv = env_lock(env, lock_path, &lock, e);
    }
    if (rv != 0) {
        return rv;
    }
    rv = meta_read(env, dir, &meta, e);
    rv = rv == 0 ? open_log(config, &meta, &l, ret_report, e) : rv;
    if (rv == 0) {
        for (uint64_t i = 0; log_hole(l, i, &lost); i = lost.last + 1) {
            hole(ctx, &lost);
        }
        log_close(l);
    }
    env_close(env, lock);
    return rv;
}
