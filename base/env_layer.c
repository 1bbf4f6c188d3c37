#include "base/env_layer.h"

static struct env *below(struct env *env)
{
    return ((struct env_layer *)env)->below;
}

static uint64_t pass_now_us(struct env *env)
{
    return env_now_us(below(env));
}

static uint64_t pass_uptime_us(struct env *env)
{
    return env_uptime_us(below(env));
}

static uint64_t pass_wall_ms(struct env *env)
{
    return env_wall_ms(below(env));
}

static void pass_random(struct env *env, void *p, size_t n)
{
    env_random(below(env), p, n);
}

static struct env_timer *pass_timer_new(struct env *env, void (*fire)(void *owner), void *owner)
{
    return env_timer_new(below(env), fire, owner);
}

static void pass_run(struct env *env, struct env_work *work)
{
    env_run(below(env), work);
}

static int pass_open(struct env *env, const char *path, unsigned flags, struct env_file **ret_file,
                     struct error *e)
{
    return env_open(below(env), path, flags, ret_file, e);
}

static int pass_rename(struct env *env, const char *from, const char *to, struct error *e)
{
    return env_rename(below(env), from, to, e);
}

static int pass_unlink(struct env *env, const char *path, struct error *e)
{
    return env_unlink(below(env), path, e);
}

static int pass_make_dir(struct env *env, const char *path, struct error *e)
{
    return env_make_dir(below(env), path, e);
}

static int pass_sync_dir(struct env *env, const char *path, struct error *e)
{
    return env_sync_dir(below(env), path, e);
}

static int pass_list_dir(struct env *env, const char *path, void (*each)(void *ctx, const char *name),
                         void *ctx, struct error *e)
{
    return env_list_dir(below(env), path, each, ctx, e);
}

static int pass_list_between(struct env *env, const char *path, const char *after, const char *before,
                             void (*each)(void *ctx, const char *name), void *ctx, bool *ret_is_whole,
                             struct error *e)
{
    return below(env)->ops->list_between(below(env), path, after, before, each, ctx, ret_is_whole, e);
}

static int pass_lock(struct env *env, const char *path, struct env_file **ret_file, struct error *e)
{
    return env_lock(below(env), path, ret_file, e);
}

static int pass_space(struct env *env, const char *path, uint64_t *ret_free, struct error *e)
{
    return env_space(below(env), path, ret_free, e);
}

static void pass_expect(struct env *env, const char *path)
{
    env_expect(below(env), path);
}

static void pass_submit_write(struct env *env, struct env_write *write)
{
    env_submit_write(below(env), write);
}

static int pass_listen(struct env *env, const char *address, void (*accepted)(void *owner, struct env_conn *),
                       void *owner, struct env_listener **ret_listener, struct error *e)
{
    return env_listen(below(env), address, accepted, owner, ret_listener, e);
}

static struct env_conn *pass_connect(struct env *env, const char *address,
                                     const struct env_conn_callbacks *callbacks, void *owner)
{
    return env_connect(below(env), address, callbacks, owner);
}

void env_layer_init(struct env_layer *layer, struct env *env_below)
{
    layer->env.ops = &layer->ops;
    layer->below = env_below;
    layer->ops = *env_below->ops; /* functions that take no env need no change */
    layer->ops.now_us = pass_now_us;
    layer->ops.uptime_us = pass_uptime_us;
    layer->ops.wall_ms = pass_wall_ms;
    layer->ops.random = pass_random;
    layer->ops.timer_new = pass_timer_new;
    layer->ops.run = pass_run;
    layer->ops.open = pass_open;
    layer->ops.rename = pass_rename;
    layer->ops.unlink = pass_unlink;
    layer->ops.make_dir = pass_make_dir;
    layer->ops.sync_dir = pass_sync_dir;
    layer->ops.list_dir = pass_list_dir;
    layer->ops.list_between = env_below->ops->list_between != NULL ? pass_list_between : NULL;
    layer->ops.lock = pass_lock;
    layer->ops.space = pass_space;
    layer->ops.expect = pass_expect;
    layer->ops.submit_write = pass_submit_write;
    layer->ops.listen = pass_listen;
    layer->ops.connect = pass_connect;
}
