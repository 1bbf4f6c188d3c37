#include "tests/sim/shared_store.h"

#include <sys/param.h>

#include "base/object.h"

static struct shared_mount *mount_of(struct env *env)
{
    return CONTAINER_OF(env, struct shared_mount, layer.env);
}

/* The calls of one client take turns. */
static void take_time(struct shared_mount *m)
{
    struct shared_store *store = m->store;

    if (store->sim == NULL || (store->delay_us == 0 && store->hangs_until_us <= sim_now_us(store->sim))) {
        return;
    }
    m->answer_us = MAX(MAX(m->answer_us, store->hangs_until_us), sim_now_us(store->sim)) + store->delay_us;
    store->last_answer_us = MAX(store->last_answer_us, m->answer_us);
    sim_node_block_until(m->client, m->answer_us);
}

/* NULL: it is away, and E says so. */
static struct env *server_of(struct env *env, struct error *e)
{
    const struct shared_store *store = mount_of(env)->store;
    struct env *server = store->away ? NULL : sim_node_env(store->machine);

    take_time(mount_of(env));
    if (server == NULL) {
        error_set(e, Q_IO, "the file server is away");
    }
    return server;
}

static int shared_open(struct env *env, const char *path, unsigned flags, struct env_file **ret_file,
                       struct error *e)
{
    struct env *server = server_of(env, e);
    return server != NULL ? env_open(server, path, flags, ret_file, e) : Q_IO;
}

static int shared_rename(struct env *env, const char *from, const char *to, struct error *e)
{
    struct env *server = server_of(env, e);
    return server != NULL ? env_rename(server, from, to, e) : Q_IO;
}

static int shared_unlink(struct env *env, const char *path, struct error *e)
{
    struct env *server = server_of(env, e);
    return server != NULL ? env_unlink(server, path, e) : Q_IO;
}

static int shared_make_dir(struct env *env, const char *path, struct error *e)
{
    struct env *server = server_of(env, e);
    return server != NULL ? env_make_dir(server, path, e) : Q_IO;
}

static int shared_sync_dir(struct env *env, const char *path, struct error *e)
{
    struct env *server = server_of(env, e);
    return server != NULL ? env_sync_dir(server, path, e) : Q_IO;
}

static int shared_list_dir(struct env *env, const char *path, void (*each)(void *ctx, const char *name),
                           void *ctx, struct error *e)
{
    struct env *server = server_of(env, e);
    return server != NULL ? env_list_dir(server, path, each, ctx, e) : Q_IO;
}

/* The lock is one on the holder's own disk, so it is free as soon as that process has closed it or ended. */
bool shared_store_is_locked(const struct shared_store *store)
{
    struct sim_inode *lock;

    if (store->holder == NULL || sim_node_env(store->holder) == NULL) {
        return false;
    }
    int rv = sim_disk_lock(sim_node_disk(store->holder), "/shared.lock", &lock, NULL);
    if (rv == 0) {
        sim_disk_unlock(lock);
        sim_disk_close(sim_node_disk(store->holder), lock);
    }
    return rv == Q_CONFLICT;
}

static int shared_lock(struct env *env, const char *path, struct env_file **ret_file, struct error *e)
{
    const struct shared_mount *m = mount_of(env);

    if (server_of(env, e) == NULL) {
        return Q_IO;
    }
    if (shared_store_is_locked(m->store)) {
        return error_set(e, Q_CONFLICT, "%s is in use by another process", path);
    }
    m->store->holder = m->client;
    return env_lock(m->layer.below, "/shared.lock", ret_file, e);
}

struct env *shared_store_mount(struct shared_mount *m, struct shared_store *store, struct sim_node *client)
{
    env_layer_init(&m->layer, sim_node_env(client));
    m->store = store;
    m->client = client;
    m->answer_us = 0;
    m->layer.ops.open = shared_open;
    m->layer.ops.rename = shared_rename;
    m->layer.ops.unlink = shared_unlink;
    m->layer.ops.make_dir = shared_make_dir;
    m->layer.ops.sync_dir = shared_sync_dir;
    m->layer.ops.list_dir = shared_list_dir;
    m->layer.ops.lock = shared_lock;
    return &m->layer.env;
}
