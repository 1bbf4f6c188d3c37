/* Opens a replica: checks its identity against the directory, and creates its modules. Also frees it. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/blanks.h"
#include "base/shorten.h"
#include "base/whole_file.h"
#include "cluster/context/lease_setting.h"
#include "cluster/directory/cluster_info.h"
#include "cluster/replica/pseudonym_key.h"
#include "cluster/replica/replica_impl.h"
#include "cluster/requests/forwarded.h"
#include "raft_glue/log/meta.h"
#include "raft_glue/repair/offline.h"
#include "storage/sqlite/page_sum.h"

enum { VOTERS_DEFAULT = 3 };

/* ---- identity: the configuration at this start, and what the directory has stored ---- */

enum { IGNORED_TEXT_MAX = 512 };

/* The keyed hash of struct store_config. Any thread. */
static bool hash_with_secret(void *ctx, const void *p, size_t n, uint8_t ret_hash[KEYED_HASH_BYTES])
{
    struct pseudonym_key key;

    return pseudonym_key_of(replica_of(ctx), 0, &key) && pseudonym_key_hash(&key, p, n, ret_hash);
}

/* Compares two cluster names. The first release kept the quotes around a name in a configuration file as part
 * of the name, and release 0.2 kept no-break spaces. */
static bool is_same_name(const char *kept, const char *given)
{
    const char *name = kept + blanks_before(kept, strlen(kept));
    size_t len = strlen(name) - blanks_after(name, strlen(name)), n = strlen(given);
    bool is_quoted = len == n + 2 && (name[0] == '"' || name[0] == '\'') && name[n + 1] == name[0];

    return strcmp(kept, given) == 0 || ((len == n || is_quoted) && strncmp(name + is_quoted, given, n) == 0);
}

/* Computes the cluster id from the name, the member list and the semantics, and compares it with the id in
 * META. Returns Q_MISMATCH if they differ; RET_KEPT then has the stored cluster info. */
static int compare_cluster(struct replica *r, const struct meta_state *meta, struct cluster_info *ret_kept,
                           struct error *e)
{
    TRY(cluster_id_make(r->context.info.name, r->first, r->config.count, r->context.info.semantics,
                        meta->origin, r->context.cluster_id, e));
    if (memcmp(meta->cluster_id, r->context.cluster_id, sizeof r->context.cluster_id) == 0) {
        return 0;
    }
    /* Without stored cluster info, consensus_open() reports the mismatch. */
    return cluster_info_load(r->config.env, r->dir, ret_kept, e) == 0 ? Q_MISMATCH : 0;
}

/* The configured member list only defines a new cluster. The directory of a member has the current members,
 * so a list that has changed since the first start is ignored. check_cluster_info() reports any other
 * difference. */
static int ignore_list_if_changed(struct replica *r, const struct meta_state *meta, struct error *e)
{
    struct cluster_info kept = {.name = ""};
    int rv = compare_cluster(r, meta, &kept, e);

    if (rv == Q_MISMATCH && kept.name[0] != '\0' &&
        (r->config.any_name || is_same_name(kept.name, r->context.info.name))) {
        snprintf(r->context.info.name, sizeof r->context.info.name, "%s", kept.name);
        rv = compare_cluster(r, meta, &kept, e);
    }
    if (rv == Q_MISMATCH || (rv == 0 && peers_find(r->first, r->config.count, meta->node_id) == NULL)) {
        r->ignored_count = r->config.count;
        r->config.count = 0;
        rv = 0;
    }
    return rv;
}

/* A node that has rejoined keeps the options with its first id. */
static void take_rejoined_id(struct replica *r)
{
    struct meta_state meta;

    if (r->config.rejoins && meta_read(r->config.env, r->dir, &meta, NULL) == 0 && !meta.founder) {
        r->config.id = meta.node_id;
    }
}

/* Sets the cluster id, unless only the directory has it. The id of a restored cluster also depends on its
 * origin, which is in the meta file. */
static int make_cluster_id(struct replica *r, struct error *e)
{
    struct meta_state meta = {.origin = {0}};

    if (r->config.count == 0) {
        return 0; /* open_consensus() takes the id from the directory */
    }
    if (r->config.joined != NULL) {
        memcpy(r->context.cluster_id, r->config.joined->cluster_id, sizeof r->context.cluster_id);
        return 0;
    }
    /* consensus_open() reports a damaged meta file. */
    if (meta_read(r->config.env, r->dir, &meta, NULL) == 0) {
        return ignore_list_if_changed(r, &meta, e);
    }
    return cluster_id_make(r->context.info.name, r->first, r->config.count, r->context.info.semantics,
                           meta.origin, r->context.cluster_id, e);
}

/* Copies the configured member list, or the list in the answer to a join. Leaving and removed members are
 * left out, because one of them may have the address of the node that replaces it. */
static int copy_first_list(struct replica *r, const struct replica_config *config, struct error *e)
{
    const struct join_answer *joined = config->joined;
    unsigned given = joined != NULL ? joined->count : config->count, count = 0;
    struct meta_state meta;

    if (given > PEERS_MAX) {
        return error_set(e, Q_INVALID, "a cluster has 1 to %d members, not %u", PEERS_MAX, given);
    }
    for (unsigned i = 0; i < given; i++) {
        const struct member *m = joined != NULL ? &joined->members[i] : NULL;

        if (m == NULL) {
            r->first[count++] = config->members[i];
        } else if (m->state != MEMBER_LEAVING && m->state != MEMBER_REMOVED) {
            r->first[count].id = m->id;
            memcpy(r->first[count++].address, m->address, sizeof m->address);
        }
    }
    r->config.count = count;
    if (config->id != 0 && count > 0 && peers_find(r->first, count, config->id) == NULL &&
        meta_read(config->env, config->dir, &meta, NULL) != 0) { /* else the stored members count */
        return error_set(e, Q_INVALID, "node id %" PRIu64 " is not in the list of members", config->id);
    }
    return 0;
}

static int copy_config(struct replica *r, const struct replica_config *config, struct error *e)
{
    r->config = *config;
    r->config.voters = config->voters != 0 ? config->voters : VOTERS_DEFAULT;
    r->config.checkpoint_bytes =
        config->checkpoint_bytes != 0 ? config->checkpoint_bytes : STORE_CHECKPOINT_DEFAULT;
    r->config.split_bytes = config->split_bytes != 0 ? config->split_bytes : REQUESTS_WHOLE_MAX;
    TRY(copy_first_list(r, config, e));
    r->secrets = *config->secrets;
    if (r->secrets.secret[0].len > PEERS_SECRET_MAX) {
        return error_set(e, Q_INVALID, "the cluster secret is longer than %d bytes", PEERS_SECRET_MAX);
    }
    if ((size_t)snprintf(r->dir, sizeof r->dir, "%s", config->dir) >= sizeof r->dir - 32) {
        return error_set(e, Q_INVALID, "the directory's name is longer than %zu bytes", sizeof r->dir - 33);
    }
    snprintf(r->context.database, sizeof r->context.database, "%.*s/db.sqlite",
             (int)sizeof r->context.database - 16, r->dir);
    snprintf(r->context.info.name, sizeof r->context.info.name, "%s",
             config->cluster_name ? config->cluster_name : "");
    snprintf(r->listen, sizeof r->listen, "%s", config->listen ? config->listen : "");
    snprintf(r->api, sizeof r->api, "%s", config->api_address ? config->api_address : "");
    snprintf(r->advertise, sizeof r->advertise, "%s", config->advertise ? config->advertise : "");
    r->config.advertise = config->advertise != NULL ? r->advertise : NULL;
    r->config.members = r->first;
    r->config.secrets = &r->secrets;
    r->config.dir = r->dir;
    r->config.cluster_name = r->context.info.name;
    r->config.listen = r->listen[0] != '\0' ? r->listen : NULL;
    r->config.api_address = r->api;
    cluster_semantics(r->config.foreign_keys, r->config.instructions_max, r->context.info.semantics);
    return 0;
}

/* Gets the first raft configuration, and returns its size. Without a configured list it uses the stored
 * members, if they have never changed. So a first start that ended before the log had an entry can be
 * repeated. */
static unsigned first_servers(const struct replica *r, struct consensus_server ret_servers[PEERS_MAX])
{
    unsigned n = members_count(r->context.members);

    for (unsigned i = 0; i < r->config.count; i++) {
        ret_servers[i] = (struct consensus_server){r->first[i].id, r->first[i].address};
    }
    for (unsigned i = 0; i < n && r->config.count == 0; i++) {
        const struct member *m = members_at(r->context.members, i);

        if (m->changed != 0 || m->incarnation != 0 || members_known(r->context.members) != n) {
            return 0;
        }
        ret_servers[i] = (struct consensus_server){m->id, m->address};
    }
    return r->config.count > 0 ? r->config.count : n;
}

/* Logs where the ignored member list differs from the stored members. */
static void log_ignored_members(struct replica *r)
{
    char text[IGNORED_TEXT_MAX] = "";

    for (unsigned i = 0; i < r->ignored_count; i++) {
        const struct peers_member *given = &r->first[i];
        const struct member *known = members_find_active(r->context.members, given->id);

        if (known == NULL || strcmp(known->address, given->address) != 0) {
            shorten_append(text, sizeof text, "%s%" PRIu64 "=%s (%s)", text[0] != '\0' ? ", " : "", given->id,
                           given->address, known != NULL ? known->address : "no member");
        }
    }
    if (text[0] != '\0' && !r->config.rejoins) { /* a node that rejoins needs the list */
        replica_log(r,
                    "members_ignored differs=\"%s\" why=\"the directory has the list of members since the "
                    "first start: remove the option members; to move this node use advertise, for the others "
                    "quorate member\"",
                    text);
    }
}

/* Refuses a changed member list if the cluster has never worked. The operator is then correcting a mistake in
 * the list, and the directory belongs to no cluster. */
static int check_never_worked(struct replica *r, struct error *e)
{
    const struct meta_state *meta = r->context.raft->meta;

    if (r->ignored_count == 0 || !meta->founder || log_last(r->context.files->log) > 1 || meta->vote != 0) {
        return 0;
    }
    return error_set(e, Q_MISMATCH,
                     "%s was made with another list of members, and its cluster has never worked: remove "
                     "the directory to begin with the new list",
                     shorten_whole_or(r->dir, "the data directory"));
}

/* If the ignored member list has this node at its listen address, the node has moved, and advertises that
 * address. */
static void advertise_if_moved(struct replica *r)
{
    for (unsigned i = 0; i < r->ignored_count && r->config.advertise == NULL; i++) {
        if (r->first[i].id == r->config.id && r->config.listen_is_address &&
            strcmp(r->first[i].address, r->listen) == 0) {
            snprintf(r->advertise, sizeof r->advertise, "%s", r->listen);
            r->config.advertise = r->advertise;
        }
    }
}

/* Finds this node among the stored members, and determines its addresses. The configured list only fills a
 * new directory. */
static int find_self(struct replica *r, struct error *e)
{
    const struct member *self = members_find(r->context.members, r->config.id);

    if (self == NULL) {
        return error_set(e, Q_INVALID, "node id %" PRIu64 " is not in the list of members", r->config.id);
    }
    TRY(check_never_worked(r, e));
    advertise_if_moved(r);
    log_ignored_members(r);
    if (r->listen[0] == '\0') {
        snprintf(r->listen, sizeof r->listen, "%s", self->address);
    }
    return 0;
}

/* Begins the member list with the voters in the log, because its file is missing. The database has the other
 * members. E has the error of that file. */
static int open_members_from_log(struct replica *r, struct error *e)
{
    struct peers_member voters[PEERS_MAX];
    struct offline *log = NULL;
    unsigned count = 0;
    bool has_self = false;

    if (offline_open(r->config.env, r->dir, 0, 0, &log, NULL) == 0) {
        for (; count < log->voters && count < PEERS_MAX; count++) {
            voters[count].id = log->voter[count].id;
            snprintf(voters[count].address, sizeof voters[count].address, "%s", log->voter[count].address);
            has_self = has_self || voters[count].id == log->meta.node_id;
        }
        offline_close(log);
    }
    if (!has_self) {
        const struct error why = *e;

        return error_set(e, why.code, "%s; " META_REPLACE("ID"), why.text);
    }
    return members_open(r->config.env, r->dir, voters, count, &r->context.members, e);
}

/* Opens the member list. A node that has joined first deletes the file of an earlier attempt, which may be
 * from another cluster. Its list is durable before its meta file. Otherwise:
 * 1. The node writes the meta file, and crashes before it writes the list.
 * 2. It restarts as a member, so it does not join again, and no configured list names the others.
 * 3. It has no address of any member. */
static int open_members(struct replica *r, struct error *e)
{
    const struct join_answer *joined = r->config.joined;

    if (joined != NULL) {
        TRY(whole_file_remove(r->config.env, r->dir, "members", e));
    }
    int rv = members_open(r->config.env, r->dir, r->first, r->config.count, &r->context.members, e);
    TRY(rv == Q_NOT_FOUND ? open_members_from_log(r, e) : rv);
    if (joined != NULL) {
        return members_set(r->context.members, joined->members, joined->count, e);
    }
    return 0;
}

/* Call it once the directory is known to belong to this cluster and this node. A full disk is not an error:
 * the next start derives the same list. */
static int save_members(struct replica *r, struct error *e)
{
    int rv = r->config.joined != NULL ? 0 : members_save(r->context.members, e);

    if (members_damage(r->context.members)[0] != '\0') {
        replica_log(r, "members_damaged error=\"%s\"", members_damage(r->context.members));
    }
    return rv == Q_NO_SPACE ? 0 : rv;
}

/* A node that has neither a member list nor the answer to a join needs an existing directory. */
static int check_directory_has_node(struct replica *r, struct error *e)
{
    if (r->config.count == 0 && r->config.joined == NULL &&
        whole_file_find(r->config.env, r->dir, "meta", e) != 0) {
        return error_wrap(e, "%s holds no node yet, and neither members nor a cluster to join are given",
                          r->dir);
    }
    return 0;
}

/* Compares the stored cluster info KEPT with the configuration, if only the directory identifies the
 * cluster. */
static int check_cluster_info(struct replica *r, const struct cluster_info *kept, struct error *e)
{
    if (r->context.info.name[0] != '\0' && kept->name[0] != '\0' &&
        !is_same_name(kept->name, r->context.info.name)) {
        return error_set(e, Q_MISMATCH, "%s belongs to cluster \"%s\", not \"%s\"", r->dir, kept->name,
                         r->context.info.name);
    }
    if (strcmp(r->context.info.semantics, kept->semantics) != 0) {
        char stored[CLUSTER_SEMANTICS_MAX], given[CLUSTER_SEMANTICS_MAX];

        const char *advice =
            cluster_semantics_differ(kept->semantics, r->context.info.semantics, stored, given);
        return error_set(e, Q_MISMATCH,
                         "the cluster of %s works with %s, and this node is started with %s: the option "
                         "is the same on all members and cannot be changed%s",
                         r->dir, stored, given, advice);
    }
    if (kept->name[0] != '\0') {
        snprintf(r->context.info.name, sizeof r->context.info.name, "%s", kept->name);
    }
    return 0;
}

/* Returns Q_MISMATCH if the stored name or semantics of the cluster differ from the configured ones. A node
 * without a configured name takes the stored name. */
static int open_cluster_info(struct replica *r, struct error *e)
{
    struct cluster_info kept;

    if (r->config.joined != NULL) {
        return cluster_info_save(r->config.env, r->dir, &r->context.info, e); /* before the meta file */
    }
    int rv = r->config.count == 0 ? cluster_info_load(r->config.env, r->dir, &kept, e) : Q_NOT_FOUND;
    if (rv == 0) {
        return check_cluster_info(r, &kept, e);
    }
    if (rv == Q_CORRUPT) {
        replica_log(r, "charter_damaged error=\"%s\"", e->text);
    }
    return rv == Q_NOT_FOUND || rv == Q_CORRUPT ? 0 : rv;
}

/* Stores the name and the semantics. Call it once the directory is known to belong to this cluster. */
static int save_cluster_info(struct replica *r, struct error *e)
{
    struct cluster_info kept = {.name = ""};
    struct error ignored;
    int rv = 0;

    if (cluster_info_load(r->config.env, r->dir, &kept, &ignored) != 0 ||
        strcmp(kept.name, r->context.info.name) != 0 ||
        strcmp(kept.semantics, r->context.info.semantics) != 0) {
        rv = cluster_info_save(r->config.env, r->dir, &r->context.info, e);
    }
    return rv == Q_NO_SPACE ? 0 : rv;
}

/* ---- database and consensus ---- */

static uint64_t elapsed_ns(void *ctx)
{
    return env_now_us(ctx) * 1000;
}

/* True if an earlier process found a bad page, and no snapshot was installed since. */
static bool had_bad_page(struct replica *r)
{
    struct meta_state meta;
    struct error ignored;

    return meta_read(r->config.env, r->dir, &meta, &ignored) == 0 && meta.fence == META_FENCE_PAGE;
}

/* True if the WAL of a crashed node is gone. If the crash has interrupted a checkpoint, the file has pages of
 * two states, each with a valid checksum. */
static bool has_lost_wal(struct replica *r)
{
    return r->config.after_crash &&
           whole_file_find(r->config.env, r->dir, "db.sqlite-wal", NULL) == Q_NOT_FOUND;
}

static bool is_database_doubted(struct replica *r)
{
    uint64_t bytes = 0;

    if (!had_bad_page(r) && !has_lost_wal(r)) {
        return false;
    }
    /* Until its first checkpoint, the file has one page and no table. */
    return whole_file_size(r->config.env, r->context.database, ENV_DATABASE, &bytes, NULL) != 0 ||
           bytes > (has_lost_wal(r) ? PAGE_BYTES : 0);
}

static enum zone_scope zone_scope_of(const struct replica_config *config)
{
    if (config->has_chosen_zone) {
        return ZONE_FOR_ANY;
    }
    return config->joined == NULL ? ZONE_FOR_NEW : ZONE_FOR_NONE;
}

static int open_store(struct replica *r, struct error *e)
{
    struct store_config config = {
        .path = r->context.database,
        .vfs = r->config.vfs,
        .readers = r->config.readers + 3, /* one each for ENV_SCAN, ENV_REQUEST and brief reads */
        .result_max = r->config.result_max,
        .foreign_keys = r->config.foreign_keys,
        .extensions = r->config.extensions,
        .time_zone = r->config.time_zone,
        .zone_scope = zone_scope_of(&r->config),
        .keys_by_client = r->config.keys_by_client && r->config.joined == NULL,
        .instructions_max = r->config.instructions_max,
        .cache_bytes = r->config.sqlite_cache_bytes,
        .checkpoint_bytes = r->config.checkpoint_bytes,
        .concurrent_bytes = r->config.concurrent_bytes,
        .doubted = is_database_doubted(r),
        .has_peers = members_count(r->context.members) > 1,
        .adopt_sqlite = r->config.adopt_sqlite,
        .elapsed_ns = elapsed_ns,
        .ctx = r->config.env,
        .hash = hash_with_secret,
        .hash_ctx = r,
        .say = r->config.log,
        .say_ctx = r->config.ctx,
        .entering = entry_watch_enter,
        .entering_ctx = &r->entry_watch,
    };
    struct error absent = {.code = Q_OK};
    TRY(build_id_own(&r->sqlite, e));
    TRY(member_memory_open(&r->fitness.memory, &r->context, e));
    int rv = store_open(&config, &r->context.store, e);
    if (rv == Q_CORRUPT && config.has_peers) {
        absent = *e; /* the other members have the database */
        rv = store_open_absent(&config, &r->context.store, e);
    }
    if (rv != 0) {
        return rv;
    }
    TRY(context_keep_wal_name(&r->context, e));
    /* The bad pages that were counted so far are handled. */
    fence_opened(&r->fence, absent.code != Q_OK ? &absent : NULL, config.doubted && absent.code == Q_OK,
                 store_bad_pages(r->context.store));
    return 0;
}

static int open_database(void *ctx, uint64_t *ret_index, uint64_t *ret_term, struct error *e)
{
    struct replica *r = replica_of(ctx);
    struct store_position at;
    TRY(open_store(r, e));
    store_position(r->context.store, &at);
    *ret_index = at.index;
    *ret_term = at.term;
    return 0;
}

int replica_run(void *ctx, struct error *e)
{
    struct replica *r = replica_of(ctx);
    const struct store_position *at = applier_position(r->context.applier);
    uint64_t from = r->context.raft->meta->snapshot_index;

    if (log_damaged(r->context.files->log)) {
        return log_recovery_begin(r->context.log_recovery, e);
    }
    if (fence_is_unfit(&r->fence)) { /* nothing is applied until there is a database */
        applier_stop(r->context.applier);
        return consensus_start(r->context.consensus, from, log_term(r->context.files->log, from), e);
    }
    return consensus_start(r->context.consensus, at->index, at->term, e);
}

static void on_applicable(void *ctx)
{
    if (!replica_of(ctx)->context.dead) {
        applier_poll(replica_of(ctx)->context.applier);
    }
}

static int open_consensus(struct replica *r, struct error *e)
{
    struct consensus_server servers[PEERS_MAX];
    struct log_report report;
    struct consensus_config config = {
        .env = r->config.env,
        .dir = r->dir,
        .id = r->config.id,
        .founder = r->config.joined == NULL,
        .any_cluster = r->config.joined == NULL && r->config.count == 0,
        .incarnation = r->config.incarnation,
        .members = servers,
        .count = r->config.count,
        .bootstrap = true,
        .redial_wait_ms = r->config.redial_wait_ms,
        .is_copy = r->config.is_copy,
        .election_ms = r->config.election_ms,
        .heartbeat_ms = r->config.heartbeat_ms,
        .segment_bytes = r->config.segment_bytes,
        .cache_bytes = r->config.cache_bytes,
        .append_bytes = r->config.append_bytes,
        .swap = installer_finish,
        .applied = open_database,
        .send = replica_on_consensus_send,
        .changed = replica_on_changed,
        .advanced = on_applicable,
        .replaced = fence_replaced,
        .fetch = installer_fetch,
        .install = installer_begin,
        .recovering = repair_recovering,
        .logged_lease_ms = lease_setting_logged_ms,
        .fatal = replica_on_fatal,
        .ctx = r,
    };

    memcpy(config.cluster_id, r->context.cluster_id, CLUSTER_ID_BYTES);
    config.count = first_servers(r, servers);
    int rv = consensus_open(&config, &r->context.consensus, &report, e);
    if (rv == Q_CORRUPT && r->context.store == NULL &&
        whole_file_is_there(config.env, r->dir, "db.sqlite-wal")) {
        struct error ignored;

        open_store(r,
                   &ignored); /* closing it copies the WAL, so that a restore from the file has all writes */
    }
    TRY(rv);
    const struct consensus_parts *parts = consensus_parts(r->context.consensus);
    r->context.raft = consensus_status(r->context.consensus);
    r->context.files = parts->files;
    r->context.admission = parts->admission;
    r->context.log_recovery = parts->recovery;
    r->context.compaction = parts->compaction;
    r->context.reads = parts->reads;
    r->config.id = r->context.id = r->context.raft->meta->node_id;
    memcpy(r->context.cluster_id, r->context.raft->meta->cluster_id, CLUSTER_ID_BYTES);
    repair_opened(&r->repair, &report);
    return 0;
}

static int transfer_leadership(void *ctx, struct error *e)
{
    return membership_transfer(&replica_of(ctx)->membership, 0, e);
}

/* ---- how much of the log a compaction keeps ---- */

/* The log for a connected member may have this size if the database is smaller, and takes at most one of so
 * many parts of the free disk. */
enum { CATCH_UP_BYTES = 1024 * 1024 * 1024, CATCH_UP_DISK_PARTS = 4 };

/* While the database waits to be replaced, the log must continue where the incoming snapshot ends. */
static uint64_t keep_last(void *ctx)
{
    struct replica *r = replica_of(ctx);
    uint64_t incoming = snapshot_receiver_progress(r->installer.receiver).index;

    if (!r->fence.raised) {
        return UINT64_MAX;
    }
    return incoming != 0 ? incoming : log_first(r->context.files->log) - 1;
}

/* replica_keep_log() never keeps a disk full, and delays a purge only until the entries were read. */
static uint64_t keep_for_reader(const struct replica *r)
{
    if (r->space.full) {
        return UINT64_MAX;
    }
    bool purges =
        r->compactor.makes_room && member_files_wipe(r->context.files, 0) == LOG_WIPE_NEEDS_COMPACTION;
    return purges ? r->log_limit.needed : r->log_limit.wanted;
}

static uint64_t keep_limit(void *ctx)
{
    struct replica *r = replica_of(ctx);
    uint64_t limit = snapshots_log_limit(r->context.snapshots);
    uint64_t floor = applier_floor(r->context.applier);

    limit = keep_for_reader(r) < limit ? keep_for_reader(r) : limit;
    /* During a dispute, an absent member must catch up from the log. A snapshot would replace its content,
     * and its digest could then not decide the dispute. */
    return r->divergence.disputed && floor < limit ? floor : limit;
}

/* More log than the database has bytes is slower to apply than another snapshot. */
static uint64_t keep_for_connected(void *ctx, uint64_t *ret_bytes)
{
    const struct replica *r = replica_of(ctx);
    const struct context *c = &r->context;
    struct consensus_member members[PEERS_MAX];
    uint64_t floor = UINT64_MAX, database = c->snapshots->progress.bytes_all;

    if (c->raft->role != CONSENSUS_LEADER || r->space.full) {
        return floor;
    }
    unsigned count = consensus_members(c->consensus, members, PEERS_MAX);
    for (const struct consensus_member *m = members; m < members + count; m++) {
        uint64_t match = consensus_progress(c->consensus, m->id).match;

        if (m->id != c->id && m->role != CONSENSUS_SPARE && peers_connected(c->peers, m->id) &&
            match < floor) {
            floor = match;
        }
    }
    uint64_t least = r->config.catch_up_bytes != 0 ? r->config.catch_up_bytes : CATCH_UP_BYTES;
    uint64_t most = database > least ? database : least;
    uint64_t room = r->space.free / CATCH_UP_DISK_PARTS + log_file_bytes(c->files->log) / CATCH_UP_DISK_PARTS;
    *ret_bytes = most < room ? most : room;
    return floor;
}

/* ---- the other modules ---- */

static int open_snapshots(struct replica *r, struct error *e)
{
    const struct snapshots_config config = {.context = &r->context,
                                            .spare = replica_spare_bytes,
                                            .room = capacity_room,
                                            .done = takes_ended,
                                            .corrupt = fence_page_bad};
    TRY(snapshots_open(&config, &r->context.snapshots, e));
    TRY(snapshot_sender_new(&r->context, &r->snapshot_sender, e));
    return snapshot_receiver_new(&r->context, &r->installer.receiver, e);
}

static uint64_t limit_of_entry(void *ctx)
{
    return store_shared(replica_of(ctx)->context.store)->instructions_max;
}

static uint64_t time_of_entry(void *ctx)
{
    return clocks_time_ms(&replica_of(ctx)->clocks);
}

static int open_batcher_and_applier(struct replica *r, struct error *e)
{
    struct env *env = r->config.env;
    struct batcher_config batcher = {
        .env = env,
        .consensus = r->context.consensus,
        .inflight_max = r->config.batches_inflight,
        .queue_bytes = r->config.queue_bytes,
        .queue_commands = r->config.queue_commands,
        .grace_ms = r->config.election_ms / 2,
        .lease_ms = r->config.read_lease_ms,
        .refuses = replica_refuses,
        .renews_conditions = replica_before_entry,
        .run = speculative_runs_start,
        .time_ms = time_of_entry,
        .instructions_max = limit_of_entry,
        .ctx = r,
    };
    struct applier_config applier = {
        .env = env,
        .consensus = r->context.consensus,
        .store = r->context.store,
        .may_apply_long = long_entries_may_apply,
        .advanced = replica_on_advanced,
        .differs = fence_differs,
        .fatal = fence_apply_failed,
        .ctx = r,
    };

    TRY(batcher_new(&batcher, &r->context.batcher, e));
    applier.batcher = r->context.batcher;
    return applier_new(&applier, &r->context.applier, e);
}

/* Sets up the modules that need the identity of the node, and whose setup cannot fail. */
static void configure_modules(struct replica *r)
{
    r->requests = (struct requests){
        .context = &r->context, .may_answer = fence_may_answer, .leader_reads = fence_leader_reads};

    r->log_limit = (struct log_limit){.wanted = UINT64_MAX, .needed = UINT64_MAX};
    r->compactor = (struct compactor){
        .context = &r->context,
        .log_bytes = r->config.compact_bytes,
        .wal_bytes = r->config.checkpoint_bytes,
        .keep_bytes = r->config.log_keep_bytes > 0 ? r->config.log_keep_bytes : UINT64_MAX,
        .limit = keep_limit,
        .last = keep_last,
        .connected_floor = keep_for_connected,
        .done = replica_on_compacted,
    };
    r->divergence = (struct divergence){
        .context = &r->context,
        .counted = content_check_counted,
        .outvoted = fence_outvoted,
        .settled = fence_settled,
        .undecided = fence_undecided,
    };
    divergence_init(&r->divergence);
    r->speculative_runs = (struct speculative_runs){
        .context = &r->context, .fatal = fence_apply_failed, .hangs = replica_on_write_hung};
    r->context.speculative_runs = &r->speculative_runs;
    r->capacity = (struct capacity){.context = &r->context, .space = &r->space};
    disk_watch_init(&r->disk_watch);
}

static int open_modules(struct replica *r, struct error *e)
{
    assert(r->context.batcher == NULL);
    configure_modules(r);
    TRY(open_batcher_and_applier(r, e));
    command_version_init(&r->versions, r->config.versions_held_back);
    r->entry_watch = (struct entry_watch){.context = &r->context, .lock = r->lock};
    operator_log_clock_init(&r->clock);
    r->logged_version = applier_position(r->context.applier)->command_version;
    TRY(rpc_new(&r->context, &r->context.rpc, e));
    long_writes_init(&r->long_writes);
    TRY(trials_new(&r->context, fence_apply_failed, replica_on_write_hung, &r->context.trials, e));
    TRY(write_lock_open(&r->write_lock, e));
    TRY(drain_open(&r->drain, e));
    TRY(requests_open(&r->requests, e));
    forwarded_serve(&r->context);
    peer_call_serve(r);
    repair_init(&r->repair);
    wal_flush_init(&r->wal_flush, &r->context, r->config.checkpoint_bytes);
    return open_snapshots(r, e);
}

/* ---- open and free ---- */

static void on_renamed(void *ctx)
{
    struct replica *r = replica_of(ctx);

    r->config.id = r->context.id = r->context.raft->meta->node_id;
    membership_reconnect(&r->membership);
    if (r->config.rejoined != NULL) {
        r->config.rejoined(r->config.ctx);
    }
}

/* Connects the modules with the context. After it, replica_free() works whichever later step fails. */
static void link_modules(struct replica *r, struct env *env)
{
    pthread_mutex_init(&r->secrets_lock, NULL);
    r->context.magic = REPLICA_MAGIC;
    r->context.config = &r->config;
    r->context.env = env;
    r->context.fatal = replica_on_fatal;
    r->context.waits_to_begin = operator_log_waits_to_begin;
    r->context.requests = &r->requests;
    r->context.long_writes = &r->long_writes;
    r->long_writes.context = &r->context;
    r->context.long_entries = &r->long_entries;
    r->long_entries.context = &r->context;
    r->context.write_lock = &r->write_lock;
    r->context.handover = &r->handover;
    r->write_lock.context = &r->context;
    r->context.drain = &r->drain;
    r->drain = (struct drain){.context = &r->context};
    r->context.membership = &r->membership;
    r->context.takes = &r->takes;
    r->context.installer = &r->installer;
    r->context.compactor = &r->compactor;
    r->context.repair = &r->repair;
    r->repair.context = &r->context;
    r->repair.run = replica_run;
    r->context.versions = &r->versions;
    sqlite_switch_init(&r->sqlite_switch, &r->context);
    r->context.clocks = &r->clocks;
    clocks_init(&r->clocks, &r->context);
    r->context.fitness = &r->fitness;
    r->fitness = (struct fitness){.context = &r->context, .fitter_voter = membership_fitter_voter};
    r->context.preference = &r->preference;
    r->preference = (struct preference){.context = &r->context, .obstacle = membership_obstacle};
    r->context.disk_watch = &r->disk_watch;
    r->disk_watch = (struct disk_watch){.context = &r->context, .answers = membership_answers};
    r->file_watch.context = &r->context;
    r->context.divergence = &r->divergence;
    r->context.check = &r->check;
    r->context.fence = &r->fence;
    r->context.capacity = &r->capacity;
    r->check = (struct content_check){.context = &r->context, .page_bad = fence_page_bad};
    r->fence = (struct fence){.context = &r->context, .transfer = transfer_leadership};
    r->installer = (struct installer){.context = &r->context, .advanced = replica_on_advanced};
    r->takes = (struct takes){.context = &r->context};
    list_init(&r->takes.waiting);
    list_init(&r->takes.loans);
    r->space = (struct space){.context = &r->context, .changed = replica_on_space_changed};
    r->membership = (struct membership){
        .context = &r->context, .changed = replica_update_writes, .hand_over = departure_hand_over};
    r->context.departure = &r->departure;
    r->departure.context = &r->context;
    r->rejoin = (struct rejoin){.context = &r->context, .renamed = on_renamed};
    list_init(&r->waits);
    list_init(&r->parts);
}

static int lock_directory(struct replica *r, struct error *e)
{
    char path[REPLICA_DIR_MAX];

    assert(r->lock == NULL);
    snprintf(path, sizeof path, "%.*s/lock", (int)sizeof path - 8, r->dir);
    return env_lock(r->config.env, path, &r->lock, e);
}

/* Runs before the directory changes, so that the previous release can still start after a refusal. */
static int open_bootstrap_guard(struct replica *r, struct error *e)
{
    r->membership.guard = (struct bootstrap_guard){
        .context = &r->context,
        .list = r->first,
        .count = r->config.joined != NULL ? 0 : r->config.count + r->ignored_count,
    };
    return bootstrap_guard_check_start(&r->membership.guard, e);
}

static int open_steps(struct replica *r, const struct replica_config *config, struct error *e)
{
    TRY(copy_config(r, config, e));
    TRY(check_directory_has_node(r, e));
    TRY(dir_make(r->config.env, r->dir, e));
    TRY(lock_directory(r, e));
    take_rejoined_id(r);
    TRY(make_cluster_id(r, e));
    TRY(space_open(&r->space, e)); /* before the steps that need disk space: it may release the ballast */
    TRY(open_members(r, e));
    TRY(open_cluster_info(r, e));
    TRY(open_bootstrap_guard(r, e));
    TRY(open_consensus(r, e)); /* also opens the database */
    TRY(find_self(r, e));
    TRY(save_members(r, e));
    TRY(save_cluster_info(r, e));
    TRY(open_modules(r, e));
    TRY(membership_open(&r->membership, e));
    r->tick = env_timer_new(config->env, replica_on_tick, r);
    return r->tick != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory for a timer");
}

int replica_open(const struct replica_config *config, struct replica **ret_replica, struct error *e)
{
    struct replica *r = calloc(1, sizeof *r);

    if (r == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the replica");
    }
    link_modules(r, config->env);
    int rv = open_steps(r, config, e);
    if (rv != 0) {
        replica_free(r);
        return rv;
    }
    replica_update_writes(r);
    r->config.joined = NULL; /* it was borrowed */
    *ret_replica = r;
    return 0;
}

void replica_set_api_address(struct replica *r, const char *api_address)
{
    snprintf(r->api, sizeof r->api, "%s", api_address);
}

void replica_set_secrets(struct replica *r, const struct peers_secrets *secrets)
{
    pthread_mutex_lock(&r->secrets_lock);
    r->secrets = *secrets;
    pthread_mutex_unlock(&r->secrets_lock);
    peers_set_secrets(r->context.peers, secrets);
}

int replica_rewrite_files(struct replica *r, struct error *e)
{
    TRY(context_check(&r->context, e));
    TRY(members_rewrite(r->context.members, e));
    TRY(cluster_info_save(r->config.env, r->dir, &r->context.info, e));
    return member_memory_rewrite(&r->fitness.memory, e);
}

void replica_retry_certificates(struct replica *r)
{
    peers_retry_certificates(r->context.peers);
}

void replica_free(struct replica *r)
{
    if (r == NULL) {
        return;
    }
    env_timer_free(r->config.env, r->tick);
    peers_free(r->context.peers);
    membership_close(&r->membership);
    rejoin_close(&r->rejoin);
    snapshot_receiver_free(r->installer.receiver);
    snapshot_sender_free(r->snapshot_sender);
    snapshots_free(r->context.snapshots);
    buf_close(&r->repair.body);
    requests_close(&r->requests);
    rpc_free(r->context.rpc);
    applier_free(r->context.applier);
    trials_free(r->context.trials);
    batcher_free(r->context.batcher);
    sqlite_switch_close(&r->sqlite_switch);
    write_lock_close(&r->write_lock);
    drain_close(&r->drain);
    consensus_free(r->context.consensus);
    LIST_EACH_SAFE (&r->parts, link) {
        struct replica_part *part = CONTAINER_OF(link, struct replica_part, link);

        part->type->free(part);
    }
    memory_pressure_close(&r->memory_pressure);
    store_close(r->context.store);
    buf_close(&r->check.command);
    members_free(r->context.members);
    env_close(r->config.env, r->lock);
    pthread_mutex_destroy(&r->secrets_lock);
    explicit_bzero(&r->secrets, sizeof r->secrets);
    r->context.magic = 0;
    free(r);
}
