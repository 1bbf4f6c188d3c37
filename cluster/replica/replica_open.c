/* A replica from its configuration to its running parts, and back to nothing. */
#include <inttypes.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/blanks.h"
#include "base/whole_file.h"
#include "cluster/directory/cluster_info.h"
#include "cluster/replica/replica_impl.h"
#include "cluster/requests/forwarded.h"
#include "raft_glue/log/meta.h"

enum {
    BACKLOG_MAX = 64,             /* entries committed but not yet applied, beyond which commands wait */
    WAL_BYTES = 48 * 1024 * 1024, /* a page that is written often is copied once for all of it */
    VOTERS_DEFAULT = 3,
};

/* ---- its identity: what it is told at its start, and what its directory remembers ---- */

enum { IGNORED_TEXT_MAX = 512 };

/* With the members' secret, which all of them have and no database: struct store_config. Any thread. */
static bool replica_hash(void *ctx, const void *p, size_t n, uint8_t ret_hash[KEYED_HASH_BYTES])
{
    static const char purpose[] = "quorate pseudonym"; /* the handshake uses the secret, too */
    struct replica *r = replica_of(ctx);
    const struct peers_secret *first = r->secrets.secret;
    uint8_t key[KEYED_HASH_BYTES];
    unsigned len;

    pthread_mutex_lock(&r->secrets_lock);
    bool has_key = r->secrets.count > 0 && HMAC(EVP_sha256(), first->bytes, (int)first->len,
                                                (const uint8_t *)purpose, sizeof purpose, key, &len) != NULL;
    pthread_mutex_unlock(&r->secrets_lock);
    return has_key && HMAC(EVP_sha256(), key, sizeof key, p, n, ret_hash, &len) != NULL;
}

static bool lists(const struct replica *r, uint64_t id)
{
    for (unsigned i = 0; i < r->config.count; i++) {
        if (r->first[i].id == id) {
            return true;
        }
    }
    return false;
}

/* The first release took the quotes around a name in a configuration file for a part of it, and
 * release 0.2 the no-break spaces. */
static bool is_same_name(const char *kept, const char *given)
{
    const char *name = kept + blanks_before(kept, strlen(kept));
    size_t len = strlen(name) - blanks_after(name, strlen(name)), n = strlen(given);
    bool is_quoted = len == n + 2 && (name[0] == '"' || name[0] == '\'') && name[n + 1] == name[0];

    return strcmp(kept, given) == 0 || ((len == n || is_quoted) && strncmp(name + is_quoted, given, n) == 0);
}

/* Whether the directory is that of the cluster that name, list and semantics make. Q_MISMATCH: it is another
 * one, and ret_kept is what that is called. */
static int compare_cluster(struct replica *r, const struct meta_state *meta, struct cluster_info *ret_kept,
                           struct error *e)
{
    int rv = cluster_id_make(r->context.info.name, r->first, r->config.count, r->context.info.semantics,
                             meta->origin, r->context.cluster_id, e);

    if (rv != 0 || memcmp(meta->cluster_id, r->context.cluster_id, sizeof r->context.cluster_id) == 0) {
        return rv;
    }
    return cluster_info_load(r->config.env, r->dir, ret_kept, e) == 0 ? Q_MISMATCH : 0; /* opening it tells */
}

/* The list makes a new cluster. A directory that is a member's already knows the members of today: a list
 * that was changed since the first start is left out, and what else differs is named by check_cluster_info().
 * */
static int settle_list(struct replica *r, const struct meta_state *meta, struct error *e)
{
    struct cluster_info kept = {.name = ""};
    int rv = compare_cluster(r, meta, &kept, e);

    if (rv == Q_MISMATCH && kept.name[0] != '\0' &&
        (r->config.any_name || is_same_name(kept.name, r->context.info.name))) {
        snprintf(r->context.info.name, sizeof r->context.info.name, "%s", kept.name);
        rv = compare_cluster(r, meta, &kept, e);
    }
    if (rv == Q_MISMATCH || (rv == 0 && !lists(r, meta->node_id))) {
        r->ignored = r->config.count;
        r->config.count = 0;
        rv = 0;
    }
    return rv;
}

/* A directory that was restored knows what from. */
static int replica_make_cluster_id(struct replica *r, struct error *e)
{
    struct meta_state meta = {.origin = {0}};

    if (r->config.count == 0) {
        return 0; /* the directory knows */
    }
    if (r->config.joined != NULL) {
        memcpy(r->context.cluster_id, r->config.joined->cluster_id, sizeof r->context.cluster_id);
        return 0;
    }
    /* What is wrong with it is said when it is opened. */
    return meta_read(r->config.env, r->dir, &meta, NULL) == 0
               ? settle_list(r, &meta, e)
               : cluster_id_make(r->context.info.name, r->first, r->config.count, r->context.info.semantics,
                                 meta.origin, r->context.cluster_id, e);
}

/* The first list; or that of the members which a node that joined was told, but for those that go: one of
 * them may have the address of the node that takes its place. */
static int copy_list(struct replica *r, const struct replica_config *config, struct error *e)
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
    if (config->id != 0 && count > 0 && !lists(r, config->id) &&
        meta_read(config->env, config->dir, &meta, NULL) != 0) { /* else the directory knows more */
        return error_set(e, Q_INVALID, "node id %" PRIu64 " is not in the list of members", config->id);
    }
    return 0;
}

static int replica_copy_config(struct replica *r, const struct replica_config *config, struct error *e)
{
    r->config = *config;
    r->config.voters = config->voters != 0 ? config->voters : VOTERS_DEFAULT;
    TRY(copy_list(r, config, e));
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

/* The first list; where none is given, the one that the directory remembers, as long as nothing of it has
 * changed: a start that ended before its log had an entry is begun again with it. */
static unsigned replica_first_servers(const struct replica *r, struct consensus_server ret_servers[PEERS_MAX])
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

/* Says where the list that was left out differs from the members that the directory knows. */
static void say_ignored(struct replica *r)
{
    char text[IGNORED_TEXT_MAX] = "";
    size_t n = 0;

    for (unsigned i = 0; i < r->ignored && n < sizeof text - 1; i++) {
        const struct peers_member *given = &r->first[i];
        const struct member *known = members_find_active(r->context.members, given->id);

        if (known == NULL || strcmp(known->address, given->address) != 0) {
            n += (size_t)snprintf(text + n, sizeof text - n, "%s%" PRIu64 "=%s (%s)", n > 0 ? ", " : "",
                                  given->id, given->address, known != NULL ? known->address : "no member");
        }
    }
    if (n > 0) {
        replica_log(r,
                    "members_ignored differs=\"%s\" why=\"the directory has the list of members since the "
                    "first start: remove the option members; to move this node use advertise, for the others "
                    "quorate member\"",
                    text);
    }
}

/* A list with a mistake is corrected before the cluster has ever worked: then the directory belongs to no
 * cluster. */
static int check_never_worked(struct replica *r, struct error *e)
{
    const struct meta_state *meta = consensus_meta(r->context.consensus);

    if (r->ignored == 0 || !meta->founder || consensus_last(r->context.consensus) > 1 || meta->vote != 0) {
        return 0;
    }
    return error_set(e, Q_MISMATCH,
                     "%.200s was made with another list of members, and its cluster has never worked: remove "
                     "the directory to begin with the new list",
                     r->dir);
}

/* With a list that is left out, an address to listen on that the list confirms is where this node is now. */
static void find_new_place(struct replica *r)
{
    for (unsigned i = 0; i < r->ignored && r->config.advertise == NULL; i++) {
        if (r->first[i].id == r->config.id && r->config.listen_is_address &&
            strcmp(r->first[i].address, r->listen) == 0) {
            snprintf(r->advertise, sizeof r->advertise, "%s", r->listen);
            r->config.advertise = r->advertise;
        }
    }
}

/* The list is the one of this node; what it is told now only goes into a new directory. */
static int replica_find_self(struct replica *r, struct error *e)
{
    const struct member *self = members_find(r->context.members, r->config.id);

    if (self == NULL) {
        return error_set(e, Q_INVALID, "node id %" PRIu64 " is not in the list of members", r->config.id);
    }
    TRY(check_never_worked(r, e));
    find_new_place(r);
    say_ignored(r);
    if (r->listen[0] == '\0') {
        snprintf(r->listen, sizeof r->listen, "%s", self->address);
    }
    return 0;
}

/* The list of a machine that has joined is durable before its meta, since no other list is ever given to it
 * again. What an earlier attempt left may be of another cluster. */
static int replica_open_members(struct replica *r, struct error *e)
{
    const struct join_answer *joined = r->config.joined;
    char path[REPLICA_DIR_MAX];
    int rv = 0;

    if (joined != NULL) {
        snprintf(path, sizeof path, "%.*s/members", (int)sizeof path - 16, r->dir);
        rv = env_unlink(r->config.env, path, e);
        rv = rv == Q_NOT_FOUND ? 0 : rv;
    }
    rv =
        rv == 0 ? members_open(r->config.env, r->dir, r->first, r->config.count, &r->context.members, e) : rv;
    return rv == 0 && joined != NULL ? members_set(r->context.members, joined->members, joined->count, e)
                                     : rv;
}

/* The directory is this cluster's and this node's. On a full disk the list is what it would be read as. */
static int replica_save_members(struct replica *r, struct error *e)
{
    int rv = r->config.joined != NULL ? 0 : members_save(r->context.members, e);

    if (members_damage(r->context.members)[0] != '\0') {
        replica_log(r, "members_damaged error=\"%s\"", members_damage(r->context.members));
    }
    return rv == Q_NO_SPACE ? 0 : rv;
}

/* A node that is given neither a list nor a cluster must have been there before. */
static int replica_check_begun(struct replica *r, struct error *e)
{
    char path[REPLICA_DIR_MAX];
    struct env_file *meta;

    if (r->config.count > 0 || r->config.joined != NULL) {
        return 0;
    }
    snprintf(path, sizeof path, "%.*s/meta", (int)sizeof path - 8, r->dir);
    if (env_open(r->config.env, path, 0, &meta, e)) {
        return error_wrap(e, "%.200s holds no node yet, and neither members nor a cluster to join are given",
                          r->dir);
    }
    env_close(r->config.env, meta);
    return 0;
}

/* Neither a list nor an answer says which cluster this is: the directory does. */
static int check_cluster_info(struct replica *r, const struct cluster_info *kept, struct error *e)
{
    if (r->context.info.name[0] != '\0' && kept->name[0] != '\0' &&
        !is_same_name(kept->name, r->context.info.name)) {
        return error_set(e, Q_MISMATCH, "%.200s belongs to cluster \"%s\", not \"%s\"", r->dir, kept->name,
                         r->context.info.name);
    }
    if (strcmp(r->context.info.semantics, kept->semantics) != 0) {
        char stored[CLUSTER_SEMANTICS_MAX], given[CLUSTER_SEMANTICS_MAX];

        cluster_semantics_differ(kept->semantics, r->context.info.semantics, stored, given);
        return error_set(e, Q_MISMATCH,
                         "the cluster of %.200s works with %s, and this node is started with %s: the option "
                         "is the same on all members and cannot be changed%s",
                         r->dir, stored, given,
                         strstr(given, "foreign-keys") != NULL
                             ? "; on the running cluster, set PRAGMA " FOREIGN_KEYS_DEFAULT_PRAGMA
                             : "");
    }
    if (kept->name[0] != '\0') {
        snprintf(r->context.info.name, sizeof r->context.info.name, "%s", kept->name);
    }
    return 0;
}

/* The name and the rules of the directory's cluster are those that this node is started with, or it is
 * refused with Q_MISMATCH; a node that is told no name takes that one. */
static int replica_open_cluster_info(struct replica *r, struct error *e)
{
    struct cluster_info kept;

    if (r->config.joined != NULL) {
        return cluster_info_save(r->config.env, r->dir, &r->context.info, e); /* before there is a meta */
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

/* The directory is this cluster's: they are kept from now on. */
static int replica_save_cluster_info(struct replica *r, struct error *e)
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

/* ---- its parts ---- */

static uint64_t elapsed_ns(void *ctx)
{
    return env_now_us(ctx) * 1000;
}

/* An earlier process met a bad page, and no snapshot has come since. */
static bool is_doubted(struct replica *r)
{
    struct meta_state meta;
    struct error ignored;

    return !r->config.first_release && meta_read(r->config.env, r->dir, &meta, &ignored) == 0 &&
           meta.fence == META_FENCE_PAGE;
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
        .keys_by_client = r->config.keys_by_client && r->config.joined == NULL,
        .instructions_max = r->config.instructions_max,
        .doubted = is_doubted(r),
        .has_peers = members_count(r->context.members) > 1,
        .first_release = r->config.first_release,
        .adopt_sqlite = r->config.adopt_sqlite,
        .elapsed_ns = elapsed_ns,
        .ctx = r->config.env,
        .hash = replica_hash,
        .hash_ctx = r,
        .say = r->config.log,
        .say_ctx = r->config.ctx,
    };
    struct error absent = {.code = Q_OK};
    char notice[BUILD_NOTICE_MAX];
    if (build_notice(notice)) {
        replica_log(r, "%s", notice);
    }
    TRY(sqlite_versions_open(&r->sqlite_versions, e));
    int rv = store_open(&config, &r->context.store, e);
    if (rv == Q_CORRUPT && config.has_peers) {
        absent = *e; /* the others have it */
        rv = store_open_absent(&config, &r->context.store, e);
    }
    rv = rv == 0 ? context_keep_wal_name(&r->context, e) : rv;
    if (rv == 0) { /* the bad pages so far were dealt with */
        fence_opened(&r->fence, absent.code != Q_OK ? &absent : NULL, config.doubted && absent.code == Q_OK,
                     store_bad_pages(r->context.store));
    }
    return rv;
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
    uint64_t from = consensus_compacted_index(r->context.consensus);

    if (consensus_recovering(r->context.consensus)) {
        return consensus_recover(r->context.consensus, e);
    }
    if (fence_is_unfit(&r->fence)) { /* nothing is applied until there is a database */
        applier_stop(r->context.applier);
        return consensus_start(r->context.consensus, from, consensus_term_at(r->context.consensus, from), e);
    }
    return consensus_start(r->context.consensus, at->index, at->term, e);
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
        .bootstrap_ms = r->config.bootstrap_ms,
        .election_ms = r->config.election_ms,
        .heartbeat_ms = r->config.heartbeat_ms,
        .segment_bytes = r->config.segment_bytes,
        .cache_bytes = r->config.cache_bytes,
        .swap = installer_finish,
        .applied = open_database,
        .send = replica_consensus_sends,
        .changed = replica_on_changed,
        .replaced = fence_replaced,
        .fetch = installer_fetch,
        .install = installer_begin,
        .recovering = repair_recovering,
        .fatal = replica_on_fatal,
        .ctx = r,
    };

    memcpy(config.cluster_id, r->context.cluster_id, CLUSTER_ID_BYTES);
    config.count = replica_first_servers(r, servers);
    TRY(consensus_open(&config, &r->context.consensus, &report, e));
    r->config.id = r->context.id = consensus_meta(r->context.consensus)->node_id;
    memcpy(r->context.cluster_id, consensus_meta(r->context.consensus)->cluster_id, CLUSTER_ID_BYTES);
    repair_opened(&r->repair, &report);
    return 0;
}

static int transfer(void *ctx, struct error *e)
{
    return membership_transfer(&replica_of(ctx)->membership, 0, e);
}

/* ---- snapshots ---- */

/* A database that is to be replaced: the log has to go on where the snapshot ends that is on its way. */
static uint64_t keep_last(void *ctx)
{
    struct replica *r = replica_of(ctx);
    uint64_t coming = snapshot_receiver_progress(r->installer.receiver).index;

    if (!r->fence.raised) {
        return UINT64_MAX;
    }
    return coming != 0 ? coming : consensus_first(r->context.consensus) - 1;
}

/* replica_keep_log() never keeps a disk full, and delays a purge only until the entries were read. */
static uint64_t keep_for_reader(const struct replica *r)
{
    if (r->space.full) {
        return UINT64_MAX;
    }
    return r->compactor.makes_room ? r->log_limit.needed : r->log_limit.wanted;
}

static uint64_t keep_limit(void *ctx)
{
    struct replica *r = replica_of(ctx);
    uint64_t limit = snapshots_log_limit(r->context.snapshots);
    uint64_t floor = applier_floor(r->context.applier);

    limit = keep_for_reader(r) < limit ? keep_for_reader(r) : limit;
    /* A member that is away has to come back by its log: only so is it a witness. */
    return r->divergence.disputed && floor < limit ? floor : limit;
}

static int open_snapshots(struct replica *r, struct error *e)
{
    const struct snapshots_config config = {
        .context = &r->context, .spare = replica_spare_bytes, .done = takes_ended, .corrupt = fence_page_bad};
    TRY(snapshots_open(&config, &r->context.snapshots, e));
    TRY(snapshot_sender_new(&r->context, &r->snapshot_sender, e));
    return snapshot_receiver_new(&r->context, &r->installer.receiver, e);
}

static int make_parts(struct replica *r, struct error *e)
{
    struct env *env = r->config.env;
    struct batcher_config batcher = {
        .env = env,
        .consensus = r->context.consensus,
        .inflight_max = r->config.batches_inflight,
        .backlog_max = BACKLOG_MAX,
        .queue_bytes = r->config.queue_bytes,
        .queue_commands = r->config.queue_commands,
        .grace_ms = r->config.election_ms / 2,
        .refuses = capacity_refuses,
        .ctx = r,
    };
    struct applier_config applier = {
        .env = env,
        .consensus = r->context.consensus,
        .store = r->context.store,
        .applied = confirmations_applied,
        .advanced = replica_on_advanced,
        .differs = fence_differs,
        .fatal = fence_apply_failed,
        .ctx = r,
    };
    r->requests = (struct requests){
        .context = &r->context, .may_answer = fence_may_answer, .leader_reads = fence_leader_reads};

    r->log_limit = (struct log_limit){.wanted = UINT64_MAX, .needed = UINT64_MAX};
    r->compactor = (struct compactor){
        .context = &r->context,
        .log_bytes = r->config.compact_bytes,
        .wal_bytes = WAL_BYTES,
        .keep_bytes = r->config.log_keep_bytes > 0 ? r->config.log_keep_bytes : UINT64_MAX,
        .limit = keep_limit,
        .last = keep_last,
        .done = replica_on_compacted,
    };
    r->divergence = (struct divergence){
        .context = &r->context,
        .counted = content_check_counted,
        .outvoted = fence_outvoted,
        .settled = fence_settled,
        .undecided = fence_undecided,
        .heard = confirmations_heard,
    };
    divergence_init(&r->divergence);
    r->capacity = (struct capacity){
        .context = &r->context,
        .space = &r->space,
        .next_leader = membership_next_leader,
    };
    int rv = batcher_new(&batcher, &r->context.batcher, e);

    applier.batcher = r->context.batcher;
    rv = rv == 0 ? applier_new(&applier, &r->context.applier, e) : rv;
    if (rv == 0) {
        r->versions.own = r->config.first_release
                              ? COMMAND_VERSION_0
                              : (uint8_t)(COMMAND_VERSION_MAX - r->config.versions_held_back);
        replica_clock_init(r);
        consensus_watch_applicable(r->context.consensus, applier_on_applicable, r->context.applier);
        r->logged_version = applier_position(r->context.applier)->command_version;
    }
    rv = rv == 0 ? confirmations_open(&r->confirmations, e) : rv;
    rv = rv == 0 ? rpc_new(&r->context, &r->context.rpc, e) : rv;
    rv = rv == 0 ? trials_new(&r->context, fence_apply_failed, replica_on_hanging_try, &r->context.trials, e)
                 : rv;
    rv = rv == 0 ? turn_open(&r->turn, e) : rv;
    rv = rv == 0 ? drain_open(&r->drain, e) : rv;
    rv = rv == 0 ? requests_open(&r->requests, e) : rv;
    if (rv == 0) {
        forwarded_serve(&r->context);
        peer_call_serve(r);
        repair_init(&r->repair);
        r->wal_flush = (struct wal_flush){.context = &r->context};
    }
    return rv == 0 ? open_snapshots(r, e) : rv;
}

int replica_open(const struct replica_config *config, struct replica **ret_replica, struct error *e)
{
    struct replica *r = calloc(1, sizeof *r);
    char lock[REPLICA_DIR_MAX];

    if (r == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the replica");
    }
    pthread_mutex_init(&r->secrets_lock, NULL);
    r->context.magic = REPLICA_MAGIC;
    r->context.config = &r->config;
    r->context.env = config->env;
    r->context.fatal = replica_on_fatal;
    r->context.waits_to_begin = replica_waits_to_begin;
    r->context.requests = &r->requests;
    r->context.turn = &r->turn;
    r->context.handover = &r->handover;
    r->turn.context = &r->context;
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
    r->context.sqlite_versions = &r->sqlite_versions;
    r->sqlite_versions =
        (struct sqlite_versions){.context = &r->context, .next_leader = membership_next_leader};
    r->context.confirmations = &r->confirmations;
    r->confirmations = (struct confirmations){.context = &r->context};
    r->context.divergence = &r->divergence;
    r->context.check = &r->check;
    r->context.fence = &r->fence;
    r->context.capacity = &r->capacity;
    r->check = (struct content_check){.context = &r->context, .page_bad = fence_page_bad};
    r->fence = (struct fence){.context = &r->context, .transfer = transfer};
    r->installer = (struct installer){.context = &r->context, .advanced = replica_on_advanced};
    r->takes = (struct takes){.context = &r->context};
    list_init(&r->takes.waiting);
    r->space = (struct space){.context = &r->context, .changed = replica_on_space_changed};
    r->membership = (struct membership){.context = &r->context, .changed = replica_update_writes};
    list_init(&r->waits);
    list_init(&r->parts);
    int rv = replica_copy_config(r, config, e);
    rv = rv == 0 ? replica_check_begun(r, e) : rv;
    rv = rv == 0 ? dir_make(r->config.env, r->dir, e) : rv;
    if (rv == 0) {
        snprintf(lock, sizeof lock, "%.*s/lock", (int)sizeof lock - 8, r->dir);
        rv = env_lock(config->env, lock, &r->lock, e);
    }
    rv = rv == 0 ? replica_make_cluster_id(r, e) : rv;
    rv = rv == 0 ? space_open(&r->space, e) : rv; /* before what needs room: the ballast makes some */
    rv = rv == 0 ? replica_open_members(r, e) : rv;
    rv = rv == 0 ? replica_open_cluster_info(r, e) : rv;
    rv = rv == 0 ? open_consensus(r, e) : rv;
    rv = rv == 0 ? replica_find_self(r, e) : rv;
    rv = rv == 0 ? replica_save_members(r, e) : rv;
    rv = rv == 0 ? replica_save_cluster_info(r, e) : rv;
    rv = rv == 0 ? make_parts(r, e) : rv;
    rv = rv == 0 ? membership_open(&r->membership, e) : rv;
    if (rv == 0) {
        r->tick = env_timer_new(config->env, replica_on_tick, r);
        rv = r->tick != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory for a timer");
    }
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
    snapshot_receiver_free(r->installer.receiver);
    snapshot_sender_free(r->snapshot_sender);
    snapshots_free(r->context.snapshots);
    buf_close(&r->repair.body);
    requests_close(&r->requests);
    confirmations_close(&r->confirmations);
    rpc_free(r->context.rpc);
    applier_free(r->context.applier);
    trials_free(r->context.trials);
    batcher_free(r->context.batcher);
    turn_close(&r->turn);
    drain_close(&r->drain);
    consensus_free(r->context.consensus);
    LIST_EACH_SAFE (&r->parts, link) {
        struct replica_part *part = CONTAINER_OF(link, struct replica_part, link);

        part->type->free(part);
    }
    store_close(r->context.store);
    buf_close(&r->check.command);
    members_free(r->context.members);
    env_close(r->config.env, r->lock);
    pthread_mutex_destroy(&r->secrets_lock);
    explicit_bzero(&r->secrets, sizeof r->secrets);
    r->context.magic = 0;
    free(r);
}
