#include "cluster/directory/seed.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster/directory/cluster_info.h"
#include "cluster/directory/members.h"
#include "raft_glue/member/consensus_seed.h"
#include "storage/engine/checkpointer.h"

enum { PATH_BYTES = 4096 };

static int check_list(const struct seed_config *config, struct error *e)
{
    if (config->count == 0 || config->count > PEERS_MAX) {
        return error_set(e, Q_INVALID, "a cluster has 1 to %d members, not %u", PEERS_MAX, config->count);
    }
    if (peers_find(config->members, config->count, config->id) == NULL) {
        return error_set(e, Q_INVALID, "node id %" PRIu64 " is not in the list of members", config->id);
    }
    return 0;
}

/* Corrects the digest if config->scan is set, and fills the notes. */
static int check_digest(const struct seed_config *config, struct store *s, struct error *e)
{
    struct store_recount counted = {.wrong = false};
    struct store_position at;

    store_position(s, &at);
    if (config->scan) {
        TRY(store_edit(s, EDIT_RECOUNT, e));
        store_last_recount(s, &counted);
    }
    if (config->notes != NULL) {
        config->notes->other_digest =
            config->digest != NULL && memcmp(config->digest, at.digest, sizeof at.digest) != 0;
        memcpy(config->notes->differing, counted.tables, sizeof counted.tables);
    }
    return 0;
}

/* Deletes the members and the history of the old cluster from the store, and makes it durable. */
static int reset_store(const struct seed_config *config, struct store *s, struct error *e)
{
    uint64_t durable;

    TRY(check_digest(config, s, e));
    TRY(store_edit(s, EDIT_LEAVE_CLUSTER, e));
    if (config->forgets_keys) {
        TRY(store_edit(s, EDIT_FORGET_KEYS, e));
    }
    if (config->forgets_instructions) {
        TRY(store_edit(s, EDIT_FORGET_INSTRUCTIONS, e));
    }
    return checkpointer_run(store_checkpointer(s), &durable, e);
}

int seed_open_store(const struct seed_config *config, bool doubted, struct store **ret_store, struct error *e)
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
        .adopt_sqlite = true, /* the new cluster has never used another SQLite version */
        .adopts_pinned = config->adopts_pinned,
    };

    if ((size_t)snprintf(path, sizeof path, "%s/db.sqlite", config->dir) >= sizeof path) {
        return error_set(e, Q_INVALID, "the directory's name is longer than %d bytes", PATH_BYTES - 16);
    }
    return store_open(&store, ret_store, e);
}

static int prepare_database(const struct seed_config *config, struct store_position *ret_at, struct error *e)
{
    struct store *s = NULL;
    int rv = seed_open_store(config, false, &s, e);

    if (rv != 0 && rv != Q_IO && rv != Q_NOMEM &&
        config->adopts_pinned) { /* the nodes try again, and log why they cannot */
        struct seed_config keeping = *config;

        keeping.adopts_pinned = false;
        rv = seed_open_store(&keeping, false, &s, e);
    }
    TRY(rv);
    rv = reset_store(config, s, e);
    store_position(s, ret_at);
    store_close(s);
    return rv;
}

/* SQLite has synced only its own writes. The earlier content of the file, and its name, may not be
 * durable. */
static int sync_database(const struct seed_config *config, struct error *e)
{
    char path[PATH_BYTES];
    struct env_file *f;

    snprintf(path, sizeof path, "%s/db.sqlite", config->dir);
    TRY(env_open(config->env, path, ENV_WRITE, &f, e));
    int rv = env_sync(config->env, f, e);
    env_close(config->env, f);
    TRY(rv);
    return env_sync_dir(config->env, config->dir, e);
}

/* With this file the node can start without a member list in its options. */
static int save_members(const struct seed_config *config, struct error *e)
{
    struct members *members;

    TRY(members_open(config->env, config->dir, config->members, config->count, &members, e));
    int rv = members_save(members, e);
    members_free(members);
    return rv;
}

static int make_meta(const struct seed_config *config, const struct cluster_info *info,
                     const struct store_position *at, struct error *e)
{
    struct consensus_server servers[PEERS_MAX];
    struct consensus_seed seed = {
        .env = config->env,
        .dir = config->dir,
        .id = config->id,
        .members = servers,
        .count = config->count,
        .index = at->index,
        .term = at->term,
    };

    memcpy(seed.origin, config->origin, sizeof seed.origin);
    for (unsigned i = 0; i < config->count; i++) {
        servers[i] = (struct consensus_server){config->members[i].id, config->members[i].address};
    }
    TRY(cluster_id_make(config->cluster_name, config->members, config->count, info->semantics, config->origin,
                        seed.cluster_id, e));
    return consensus_seed(&seed, e);
}

int seed_make(const struct seed_config *config, struct store_position *ret_at, struct error *e)
{
    struct store_position at;
    struct cluster_info info;

    TRY(check_list(config, e));
    snprintf(info.name, sizeof info.name, "%s", config->cluster_name);
    cluster_semantics(config->foreign_keys, config->instructions_max, info.semantics);
    TRY(prepare_database(config, &at, e));
    TRY(save_members(config, e));
    TRY(cluster_info_save(config->env, config->dir, &info, e));
    /* The database is durable before meta is written. Otherwise:
     * 1. The power fails after meta is durable, and a part of the database is lost.
     * 2. A node starts here. Its log begins after the database's index, so it cannot rebuild that part. */
    TRY(sync_database(config, e));
    TRY(make_meta(config, &info, &at, e));
    if (ret_at != NULL) {
        *ret_at = at;
    }
    return 0;
}
