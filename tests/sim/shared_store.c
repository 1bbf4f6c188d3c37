#include "tests/sim/shared_store.h"

#include "base/object.h"

static struct shared_mount *mount_of(struct env *env)
{
    return CONTAINER_OF(env, struct shared_mount, layer.env);
}

/* NULL: it is away, and E says so. */
static struct env *server_of(struct env *env, struct error *e)
{
    const struct shared_store *store = mount_of(env)->store;
    struct env *server = store->away ? NULL : sim_node_env(store->machine);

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
static int shared_lock(struct env *env, const char *path, struct env_file **ret_file, struct error *e)
{
    const struct shared_mount *m = mount_of(env);
    struct shared_store *store = m->store;
    struct env *holder = store->holder != NULL ? sim_node_env(store->holder) : NULL;
    struct env_file *free_lock;

    if (server_of(env, e) == NULL) {
        return Q_IO;
    }
    int rv = holder != NULL ? env_lock(holder, "/shared.lock", &free_lock, e) : 0;
    if (rv != 0) {
        return rv;
    }
    if (holder != NULL) {
        env_close(holder, free_lock);
    }
    store->holder = m->client;
    return env_lock(sim_node_env(m->client), "/shared.lock", ret_file, e);
}

struct env *shared_store_mount(struct shared_mount *m, struct shared_store *store, struct sim_node *client)
{
    env_layer_init(&m->layer, sim_node_env(client));
    m->store = store;
    m->client = client;
    m->layer.ops.open = shared_open;
    m->layer.ops.rename = shared_rename;
    m->layer.ops.unlink = shared_unlink;
    m->layer.ops.make_dir = shared_make_dir;
    m->layer.ops.sync_dir = shared_sync_dir;
    m->layer.ops.list_dir = shared_list_dir;
    m->layer.ops.lock = shared_lock;
    return &m->layer.env;
}
