#include "cluster/directory/recovery.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/whole_file.h"
#include "cluster/directory/members.h"
#include "cluster/directory/replay.h"
#include "cluster/directory/seed.h"
#include "raft_glue/repair/offline.h"
#include "storage/transfer/adopt.h"

enum {
    PATH_BYTES = 4096,
    COPY_BYTES = 1024 * 1024,
    NAMES_MAX = 16 * 1024 * 1024,
    SPARE_BYTES = 64 * 1024 * 1024, /* for the WAL of what is applied, and the first segments of the log */
};

static const char *const database_files[] = {"db.sqlite", "db.sqlite-wal"};

static void path_of(const char *dir, const char *name, char to[PATH_BYTES])
{
    snprintf(to, PATH_BYTES, "%.*s/%s", PATH_BYTES - 300, dir, name);
}

static bool holds_meta(struct env *env, const char *dir, const char *name)
{
    char path[PATH_BYTES];

    path_of(dir, name, path);
    return whole_file_is_there(env, path, "meta");
}

int recovery_check(struct env *env, const char *dir, struct error *e)
{
    return holds_meta(env, dir, RECOVERY_DONE)
               ? error_set(e, Q_CONFLICT,
                           "a recovery of %.200s was interrupted: complete it with: quorate recover %.200s",
                           dir, dir)
               : 0;
}

/* ---- what a directory holds ---- */

/* 0 where there is no such file. */
static int size_of(const struct recovery *r, const char *name, uint64_t *ret_size, struct error *e)
{
    char path[PATH_BYTES];
    struct env_file *f;

    path_of(r->dir, name, path);
    *ret_size = 0;
    int rv = env_open(r->env, path, ENV_DATABASE, &f, e);
    if (rv != 0) {
        return rv == Q_NOT_FOUND ? 0 : rv;
    }
    rv = env_size(r->env, f, ret_size, e);
    env_close(r->env, f);
    return rv;
}

static int look_at_database(struct recovery *r, struct error *e)
{
    char path[PATH_BYTES];
    struct store_position at;
    uint64_t bytes, wal;
    int rv = size_of(r, database_files[0], &bytes, e);

    rv = rv == 0 ? size_of(r, database_files[1], &wal, e) : rv;
    if (rv != 0 || bytes + wal == 0) {
        return rv;
    }
    r->bytes = bytes + wal;
    r->needed = r->bytes + SPARE_BYTES;
    path_of(r->dir, database_files[0], path);
    rv = store_peek(path, r->vfs, wal > 0, &at, NULL, e);
    if (rv != 0) {
        return error_wrap(e, "its database cannot be read");
    }
    r->applied = at.index;
    r->applied_term = at.term;
    r->time_ms = at.time_ms;
    memcpy(r->digest, at.digest, sizeof r->digest);
    return 0;
}

static const char *fence_reason(enum meta_fence fence)
{
    switch (fence) {
    case META_FENCE_MAJORITY: return "a majority of the members had other data";
    case META_FENCE_LEADER: return "the leader had other data";
    case META_FENCE_SCAN: return "a check found data that does not match its digest";
    case META_FENCE_HISTORY: return "the other members have lost entries that it had applied";
    case META_FENCE_PAGE: return "a page of its database is damaged";
    default: return "";
    }
}

/* What makes its content unfit. */
static int check_state(const struct recovery *r, struct error *e)
{
    const struct meta_state *meta = &r->log->meta;

    if (meta->removed) {
        return error_set(e, Q_DENIED, "it was removed from the cluster");
    }
    if (meta->superseded || r->voter_count == 0) {
        return error_set(e, Q_CONFLICT, "it has never worked in the cluster");
    }
    if (meta->installing != META_NOT_INSTALLING) {
        return error_set(e, Q_CONFLICT,
                         "it was replacing its database by a snapshot: start the node, stop it when its log "
                         "says installed, and try again");
    }
    if (meta->fence != META_NO_FENCE) {
        return error_set(e, Q_CORRUPT,
                         "%s at index %" PRIu64
                         "; to use its database all the same: quorate restore --from %.150s/db.sqlite",
                         fence_reason(meta->fence), meta->fence_index, r->dir);
    }
    if (r->applied + 1 < log_first(r->log->log) || r->applied > r->index) {
        return error_set(e, Q_CORRUPT,
                         "its database is at index %" PRIu64 ", and its log has the entries %" PRIu64
                         " to %" PRIu64,
                         r->applied, log_first(r->log->log), r->index);
    }
    return 0;
}

/* Where the members are now: the list on the disk is newer than the addresses in the configuration. */
static void take_members(struct recovery *r)
{
    struct members *members = NULL;
    struct error ignored;

    members_open(r->env, r->dir, NULL, 0, &members, &ignored);
    r->voter_count = r->log->voters;
    r->self.id = r->id;
    for (unsigned i = 0; i < r->log->voters; i++) {
        const struct offline_voter *voter = &r->log->voter[i];
        const struct member *known = members != NULL ? members_in(members, voter->id) : NULL;

        r->voters[i].id = voter->id;
        snprintf(r->voters[i].address, sizeof r->voters[i].address, "%s",
                 known != NULL ? known->address : voter->address);
        if (voter->id == r->id) {
            r->self = r->voters[i];
        }
    }
    if (r->self.address[0] == '\0' && members != NULL && members_in(members, r->id) != NULL) {
        snprintf(r->self.address, sizeof r->self.address, "%s", members_in(members, r->id)->address);
    }
    members_free(members);
}

static int recovery_look(struct recovery *r, struct error *e)
{
    int rv = cluster_info_load(r->env, r->dir, &r->cluster_info, e);

    if (rv != 0 && rv != Q_NOT_FOUND) {
        return rv;
    }
    rv = look_at_database(r, e);
    rv = rv == 0 ? offline_open(r->env, r->dir, r->applied, r->applied_term, &r->log, e) : rv;
    if (rv == Q_NOT_FOUND && r->applied > 0) { /* the log is made at the first start */
        return error_set(
            e, Q_CONFLICT,
            "it holds a cluster that was recovered or restored and never started: start the node");
    }
    if (rv != 0) {
        return rv;
    }
    r->id = r->log->meta.node_id;
    r->incarnation = r->log->meta.incarnation;
    memcpy(r->cluster_id, r->log->meta.cluster_id, sizeof r->cluster_id);
    r->index = r->log->index;
    r->term = r->log->term;
    r->time_ms = r->log->time_ms != 0 ? r->log->time_ms : r->time_ms;
    r->lost = log_last(r->log->log) - r->index;
    r->votes = !r->log->meta.removed && !r->log->meta.superseded && !r->log->meta.retired &&
               log_lost(r->log->log) == 0;
    take_members(r);
    return check_state(r, e);
}

/* The lock's file would be made where there is none: only in a node's directory. */
static int lock(struct recovery *r, struct error *e)
{
    char path[PATH_BYTES];
    struct env_file *f;

    path_of(r->dir, "meta", path);
    int rv = env_open(r->env, path, 0, &f, e);
    if (rv == Q_NOT_FOUND && !r->under_way) {
        return error_set(e, Q_NOT_FOUND, "%.200s is not the directory of a node: it has no file meta",
                         r->dir);
    }
    if (rv == 0) {
        env_close(r->env, f);
    }
    path_of(r->dir, "lock", path);
    rv = env_lock(r->env, path, &r->lock, e);
    return rv == Q_CONFLICT
               ? error_set(e, Q_CONFLICT, "a node runs on %.200s: stop it first (quorate status)", r->dir)
               : rv;
}

/* What an interrupted attempt has left makes room for the next one. */
static int find_room(struct recovery *r, struct error *e)
{
    int rv = env_space(r->env, r->dir, &r->free, e);

    for (unsigned i = 0; rv == 0 && i < sizeof database_files / sizeof database_files[0]; i++) {
        char name[64];
        uint64_t bytes;

        snprintf(name, sizeof name, RECOVERY_NEW "/%s", database_files[i]);
        rv = size_of(r, name, &bytes, e);
        r->free += rv == 0 && r->free < UINT64_MAX - bytes ? bytes : 0;
    }
    return rv;
}

int recovery_open(struct env *env, const char *dir, const char *vfs, struct recovery *ret_recovery,
                  struct error *e)
{
    struct recovery r = {
        .env = env, .dir = dir, .vfs = vfs, .under_way = holds_meta(env, dir, RECOVERY_DONE)};
    struct error why;
    int rv = lock(&r, e);

    if (rv == 0 && !r.under_way) {
        rv = recovery_look(&r, &why);
        if (rv == Q_IO || rv == Q_NOMEM) {
            *e = why;
        } else if (rv != 0) {
            snprintf(r.problem, sizeof r.problem, "%s", why.text);
            rv = 0;
        }
        rv = rv == 0 ? find_room(&r, e) : rv;
    }
    if (rv != 0) {
        recovery_close(&r);
        return rv;
    }
    *ret_recovery = r;
    return 0;
}

void recovery_close(struct recovery *r)
{
    if (r->env != NULL) {
        offline_close(r->log);
        env_close(r->env, r->lock);
        memset(r, 0, sizeof *r);
    }
}

bool recovery_is_new(const struct recovery *r, uint64_t id, uint64_t incarnation)
{
    const struct meta_state *meta = &r->log->meta;

    for (uint32_t i = 0; i < meta->peers; i++) {
        if (meta->peer[i].id == id) {
            return meta->peer[i].incarnation != incarnation;
        }
    }
    return false;
}

bool recovery_is_ahead(const struct recovery *a, const struct recovery *b)
{
    if (a->term != b->term) {
        return a->term > b->term;
    }
    return a->index > b->index;
}

/* ---- the new state ---- */

struct copying {
    const struct recovery *recovery;
    const struct recovery_options *options;
    const char *to; /* the directory */
    uint64_t copied;
};

static int copy_bytes(struct copying *c, struct env_file *from, struct env_file *to, struct error *e)
{
    struct env *env = c->recovery->env;
    uint8_t *p = malloc(COPY_BYTES);
    size_t n = COPY_BYTES;
    int rv = p != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory to copy a database");

    for (uint64_t at = 0; rv == 0 && n == COPY_BYTES; at += n) {
        rv = env_read(env, from, at, p, COPY_BYTES, &n, e);
        rv = rv == 0 && n > 0 ? env_write(env, to, at, p, n, e) : rv;
        c->copied += n;
        if (rv == 0 && c->options->copied != NULL) {
            c->options->copied(c->options->ctx, c->copied, c->recovery->bytes);
        }
    }
    free(p);
    return rv == 0 ? env_sync(env, to, e) : rv;
}

static int copy_file(struct copying *c, const char *name, struct error *e)
{
    struct env *env = c->recovery->env;
    char from[PATH_BYTES], to[PATH_BYTES];
    struct env_file *source, *target;

    path_of(c->recovery->dir, name, from);
    path_of(c->to, name, to);
    int rv = env_open(env, from, ENV_DATABASE, &source, e);
    if (rv != 0) {
        return rv == Q_NOT_FOUND ? 0 : rv;
    }
    rv = env_open(env, to, ENV_CREATE | ENV_WRITE, &target, e);
    if (rv == 0) {
        rv = copy_bytes(c, source, target, e);
        env_close(env, target);
    }
    env_close(env, source);
    return rv;
}

/* Everything in the log behind the database, as it would be applied if it were committed. */
static int apply_log(const struct recovery *r, struct store *s, struct error *e)
{
    struct log_entry entry;
    struct replayer *replay = NULL;
    int rv = replay_new(s, false, &replay, e); /* no other copy is left, whatever the leader's digest was */

    for (uint64_t i = r->applied + 1; rv == 0 && i <= r->index; i++) {
        rv =
            log_get(r->log->log, i, &entry, e) == 0
                ? replay_add(replay, i, entry.term, entry.data, entry.type == LOG_COMMANDS ? entry.len : 0, e)
                : error_wrap(e, "entry %" PRIu64, i);
    }
    rv = rv == 0 ? replay_finish(replay, e) : rv;
    replay_free(replay);
    return rv;
}

static void take_command_version(const struct recovery *r, const struct recovery_options *options,
                                 struct found_config *ret_config)
{
    bool known = r->cluster_info.name[0] != '\0';

    ret_config->cluster_name = known ? r->cluster_info.name : options->cluster_name;
    ret_config->foreign_keys = options->foreign_keys;
    ret_config->instructions_max = options->instructions_max;
    if (known) {
        cluster_semantics_read(r->cluster_info.semantics, &ret_config->foreign_keys,
                               &ret_config->instructions_max);
    }
}

static int bring_up_to_date(const struct recovery *r, const struct found_config *config, struct error *e)
{
    struct store *s;
    int rv = seed_open_store(config, true, &s, e); /* no other node has it, if it is damaged */

    if (rv == 0) {
        rv = apply_log(r, s, e);
        store_close(s);
    }
    return rv;
}

/* Makes DIR/recovery, empty. */
static int recovery_prepare(const struct recovery *r, char ret_dir[PATH_BYTES], struct error *e)
{
    path_of(r->dir, RECOVERY_NEW, ret_dir);
    if (holds_meta(r->env, r->dir, RECOVERY_OLD)) {
        return error_set(e, Q_CONFLICT,
                         "%.200s/" RECOVERY_OLD
                         " holds the data from before an earlier recovery: move it away, or remove it",
                         r->dir);
    }
    TRY(env_make_dir(r->env, ret_dir, e));
    TRY(dir_list(r->env, ret_dir, false, NULL, NULL, e));
    return env_sync_dir(r->env, r->dir, e);
}

static int make(const struct recovery *r, const struct recovery_options *options, struct error *e)
{
    char dir[PATH_BYTES];
    struct copying copying = {.recovery = r, .options = options, .to = dir};
    struct found_config config = {
        .env = r->env,
        .dir = dir,
        .vfs = r->vfs,
        .id = r->id,
        .members = &r->self,
        .count = 1,
        .result_max = options->result_max,
        .scan = true,
    };
    struct store_position at;
    int rv = recovery_prepare(r, dir, e);

    take_command_version(r, options, &config);
    /* So that it is another cluster than the old one, and than one made of another survivor. */
    env_random(r->env, config.origin, sizeof config.origin);
    for (unsigned i = 0; rv == 0 && i < sizeof database_files / sizeof database_files[0]; i++) {
        rv = copy_file(&copying, database_files[i], e);
    }
    rv = rv == 0 ? bring_up_to_date(r, &config, e) : rv;
    if (rv == Q_CORRUPT) {
        error_wrap(
            e, "%.200s is damaged, and nothing in it was changed: recover another node, or restore a backup",
            r->dir);
    }
    rv = rv == 0 ? seed_make(&config, &at, e) : rv;
    return rv == 0 ? env_sync_dir(r->env, dir, e) : rv;
}

/* ---- the new state takes the place of the old one ---- */

static void collect(void *ctx, const char *name)
{
    buf_put_bytes(ctx, name, strlen(name) + 1);
}

/* Stays where it is: `lock` is held, the others are as good for the new state, and `meta` goes last. */
static bool stays(const char *name)
{
    static const char *const names[] = {"lock",   "ballast",    "events",      "meta",      "keys",
                                        "keys.2", RECOVERY_NEW, RECOVERY_DONE, RECOVERY_OLD};

    for (unsigned i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

static int move(struct env *env, const char *from, const char *to, const char *name, struct error *e)
{
    char source[PATH_BYTES], target[PATH_BYTES];

    path_of(from, name, source);
    path_of(to, name, target);
    return env_rename(env, source, target, e);
}

static int sync_both(struct env *env, const char *a, const char *b, struct error *e)
{
    return env_sync_dir(env, a, e) == 0 ? env_sync_dir(env, b, e) : (int)e->code;
}

/* All but what stays, and `meta` when the rest is durable. Files that move are not listed at the same time:
 * their names are collected first. */
static int move_all(struct env *env, const char *from, const char *to, struct error *e)
{
    struct buf names;

    buf_init(&names, NAMES_MAX);
    int rv = env_list_dir(env, from, collect, &names, e);
    rv = rv == 0 ? buf_check(&names, "the names of a node's files", e) : rv;
    for (size_t at = 0; rv == 0 && at < names.len; at += strlen((char *)names.data + at) + 1) {
        const char *name = (char *)names.data + at;

        rv = stays(name) ? 0 : move(env, from, to, name, e);
    }
    buf_close(&names);
    rv = rv == 0 ? sync_both(env, to, from, e) : rv;
    rv = rv == 0 ? move(env, from, to, "meta", e) : rv;
    return rv == 0 ? sync_both(env, to, from, e) : rv;
}

/* What is complete in DIR/recovered; again after a crash. */
static int swap(struct env *env, const char *dir, struct error *e)
{
    char done[PATH_BYTES], old[PATH_BYTES];

    path_of(dir, RECOVERY_DONE, done);
    path_of(dir, RECOVERY_OLD, old);
    int rv = env_make_dir(env, old, e);
    rv = rv == 0 ? env_sync_dir(env, dir, e) : rv;
    if (rv == 0 && !holds_meta(env, dir, RECOVERY_OLD)) {
        rv = move_all(env, dir, old, e);
    }
    return rv == 0 ? move_all(env, done, dir, e) : rv;
}

int recovery_run(struct recovery *r, const struct recovery_options *options, struct error *e)
{
    int rv = 0;

    if (!r->under_way) {
        if (r->problem[0] != '\0') {
            return error_set(e, Q_CONFLICT, "node %" PRIu64 " cannot be recovered: %s", r->id, r->problem);
        }
        rv = make(r, options, e);
        if (rv != 0) { /* what cannot be removed stays */
            char made[PATH_BYTES];
            path_of(r->dir, RECOVERY_NEW, made);
            dir_list(r->env, made, false, NULL, NULL, NULL);
        }
        rv = rv == 0 ? dir_rename(r->env, r->dir, RECOVERY_NEW, RECOVERY_DONE, e) : rv;
        r->under_way = rv == 0;
    }
    return rv == 0 ? swap(r->env, r->dir, e) : rv;
}
