#include "cluster/directory/seed.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster/directory/cluster_info.h"
#include "cluster/directory/members.h"
#include "raft_glue/member/consensus_seed.h"

enum { PATH_BYTES = 4096 };

static int check_list(const struct found_config *config, struct error *e)
{
    if (config->count == 0 || config->count > PEERS_MAX) {
        return error_set(e, Q_INVALID, "a cluster has 1 to %d members, not %u", PEERS_MAX, config->count);
    }
    for (unsigned i = 0; i < config->count; i++) {
        if (config->members[i].id == config->id) {
            return 0;
        }
    }
    return error_set(e, Q_INVALID, "node id %" PRIu64 " is not in the list of members", config->id);
}

/* A store whose digest is that of its content, without members and history, and durable. */
static int seed_settle(const struct found_config *config, struct store *s, struct store_position *ret_at,
                       struct error *e)
{
    struct store_recount counted = {.wrong = false};
    struct store_position at;
    uint64_t durable;
    int rv = 0;

    store_position(s, &at);
    if (config->scan) {
        rv = store_count_anew(s, &counted, e);
    }
    if (config->notes != NULL) {
        config->notes->other_digest =
            config->digest != NULL && memcmp(config->digest, at.digest, sizeof at.digest) != 0;
        memcpy(config->notes->differing, counted.tables, sizeof counted.tables);
    }
    rv = rv == 0 ? store_leave_cluster(s, e) : rv;
    rv = rv == 0 && config->forgets_keys ? store_forget_keys(s, e) : rv;
    rv = rv == 0 ? store_checkpoint(s, &durable, e) : rv;
    store_position(s, ret_at);
    return rv;
}

int seed_open_store(const struct found_config *config, bool doubted, struct store **ret_store,
                    struct error *e)
{
    char path[PATH_BYTES];
    struct store_config store = {
        .path = path,
        .vfs = config->vfs,
        .readers = 1,
        .result_max = config->result_max,
        .foreign_keys = config->foreign_keys,
        .instructions_max = config->instructions_max,
        .doubted = doubted,
        .adopt_sqlite = true, /* no member has worked with the other one in this cluster */
    };

    if ((size_t)snprintf(path, sizeof path, "%s/db.sqlite", config->dir) >= sizeof path) {
        return error_set(e, Q_INVALID, "the directory's name is longer than %d bytes", PATH_BYTES - 16);
    }
    return store_open(&store, ret_store, e);
}

static int prepare_database(const struct found_config *config, struct store_position *ret_at, struct error *e)
{
    struct store *s;
    int rv = seed_open_store(config, false, &s, e);

    if (rv == 0) {
        rv = seed_settle(config, s, ret_at, e);
        store_close(s);
    }
    return rv;
}

/* SQLite has synced what it wrote itself; the file may be older than that, and its name. */
static int sync_database(const struct found_config *config, struct error *e)
{
    char path[PATH_BYTES];
    struct env_file *f;

    snprintf(path, sizeof path, "%s/db.sqlite", config->dir);
    int rv = env_open(config->env, path, ENV_WRITE, &f, e);
    if (rv == 0) {
        rv = env_sync(config->env, f, e);
        env_close(config->env, f);
    }
    return rv == 0 ? env_sync_dir(config->env, config->dir, e) : rv;
}

/* So that a start needs no list. */
static int save_members(const struct found_config *config, struct error *e)
{
    struct members *members;
    int rv = members_open(config->env, config->dir, config->members, config->count, &members, e);

    if (rv == 0) {
        rv = members_save(members, e);
        members_free(members);
    }
    return rv;
}

static int make_meta(const struct found_config *config, const struct cluster_info *info,
                     const struct store_position *at, struct error *e)
{
    struct consensus_server servers[PEERS_MAX];
    struct consensus_seed found = {
        .env = config->env,
        .dir = config->dir,
        .id = config->id,
        .members = servers,
        .count = config->count,
        .index = at->index,
        .term = at->term,
    };

    memcpy(found.origin, config->origin, sizeof found.origin);
    for (unsigned i = 0; i < config->count; i++) {
        servers[i] = (struct consensus_server){config->members[i].id, config->members[i].address};
    }
    TRY(cluster_id_make(config->cluster_name, config->members, config->count, info->semantics, config->origin,
                        found.cluster_id, e));
    return consensus_seed(&found, e);
}

int seed_make(const struct found_config *config, struct store_position *ret_at, struct error *e)
{
    struct store_position at;
    struct cluster_info info;
    int rv = check_list(config, e);

    snprintf(info.name, sizeof info.name, "%s", config->cluster_name);
    cluster_semantics(config->foreign_keys, config->instructions_max, info.semantics);
    rv = rv == 0 ? prepare_database(config, &at, e) : rv;
    rv = rv == 0 ? save_members(config, e) : rv;
    rv = rv == 0 ? cluster_info_save(config->env, config->dir, &info, e) : rv;
    rv = rv == 0 ? sync_database(config, e) : rv;
    rv = rv == 0 ? make_meta(config, &info, &at, e) : rv;
    if (rv == 0 && ret_at != NULL) {
        *ret_at = at;
    }
    return rv;
}
