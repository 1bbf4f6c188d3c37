/* env: the outside world as one table of functions: clock, random numbers, disk, network and threads. All
 * code below node/ reaches the outside only through it, so that a whole cluster can run in one thread in
 * virtual time. The daemon's table is in env/env_uv.c, the simulator's in tests/lib/sim_env.c.
 *
 * Threads: unless a line says "any thread", a function is called on the loop thread only, and every callback
 * comes on the loop thread, exactly once, and never inside the call that started it. Paths and addresses are
 * borrowed until the call returns. Addresses are "host:port". */
#ifndef QUORATE_BASE_ENV_H
#define QUORATE_BASE_ENV_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/list.h"

struct env;
struct env_timer;
struct env_file;
struct env_listener;
struct env_conn;

/* The threads that run work besides the loop. */
enum env_thread {
    ENV_APPLY,   /* one thread, first in first out: the SQLite writer */
    ENV_READER,  /* a pool, no order: read-only SQLite connections; see BRIEF_MS */
    ENV_REQUEST, /* a pool, no order: parses requests and formats answers, so that no write waits for a read
                  */
    ENV_WORKER,  /* one thread, first in first out: checkpoints, segments, hashing; may take seconds */
    ENV_SCAN,    /* one thread, first in first out: reads of a whole database; may take minutes */
    ENV_BACKUP,  /* one thread, first in first out: I/O on a directory that may hang; see LEFT */
    ENV_ARCHIVE, /* as ENV_BACKUP, for the archive of the log, which must not wait for a backup */
    ENV_TRANSACTION, /* one thread, first in first out: the statements of open transactions that may write */
    ENV_TRIAL,       /* one thread, first in first out: trials of long writes; may take minutes */
    ENV_SIDE_TRIAL,  /* as ENV_TRIAL, for trials of seconds, which must not wait for one of minutes */
    ENV_THREADS
};

/* True if the env may end without waiting for this thread. */
static inline bool env_may_abandon(unsigned thread)
{
    return thread == ENV_BACKUP || thread == ENV_ARCHIVE;
}

/* A piece of work for another thread. The caller embeds it, sets RUN and DONE, and does not touch it until
 * DONE. */
struct env_work {
    void (*run)(struct env_work *);  /* on the thread */
    void (*done)(struct env_work *); /* on the loop; in submission order, except for the pools */
    /* Required if env_may_abandon(), and unused otherwise. Called instead of DONE, on the thread, if the env
     * has ended before RUN has. The env's file functions work until LEFT returns. */
    void (*left)(struct env_work *);
    enum env_thread thread;
    /* ENV_APPLY, ENV_TRANSACTION, ENV_READER: true if a client waits for the work, and it is probably short.
     * The env may then run it between two turns of the loop, to save the time of waking the thread. */
    bool is_urgent;
    /* With IS_URGENT: true if other clients wait for the work, too, so that nothing would run beside it. */
    bool holds_up_others;
    /* ENV_READER: a part of the pool is reserved for short work. On those threads BRIEF_MS is above 0 when
     * RUN is called. If RUN has not finished after that many milliseconds, it should stop, undo its effects
     * and set AGAIN. It is then called again, with BRIEF_MS = 0, as soon as another thread is free. */
    unsigned brief_ms;
    bool again;
    struct list link; /* private to the env */
    void *impl;       /* private to the env */
};

/* An asynchronous write to a file opened with ENV_DURABLE: DONE means that it survives a power loss.
 * Several may be in flight, in any order of completion. DATA is kept until DONE. With ENV_DIRECT, data,
 * offset and length are multiples of ENV_BLOCK. */
struct env_write {
    struct env_file *file;
    const void *data;
    size_t len;
    uint64_t offset;
    void (*done)(struct env_write *, const struct error *failed); /* FAILED is NULL on success; borrowed */
    struct list link;                                             /* private to the env */
    uint64_t impl[2];                                             /* private to the env */
};

enum { ENV_BLOCK = 4096 };

enum env_open_flags {
    ENV_CREATE = 1,  /* make the file; it must not exist */
    ENV_WRITE = 2,   /* read and write; without it read only */
    ENV_DURABLE = 4, /* a write is durable when it completes (O_DSYNC) */
    ENV_DIRECT = 8,  /* bypass the page cache if the file system can; a hint that may be ignored */
    /* SQLite may have the file open as well, and keeps its locks when this is closed. Read only. */
    ENV_DATABASE = 16,
    /* With ENV_CREATE: the file is written once, from its beginning, then synced, and never changed. */
    ENV_WHOLE = 32,
};

struct env_conn_callbacks {
    /* Once for a connection made by env_connect(), before any data; not called if it fails (closed is). */
    void (*opened)(void *owner);
    /* Bytes arrived. Borrowed. */
    void (*received)(void *owner, const uint8_t *bytes, size_t n);
    /* All bytes given to env_send() have been passed to the network. */
    void (*drained)(void *owner);
    /* The last callback, once, also after env_conn_close(). WHY is NULL when this side closed it. The
     * connection is freed when it returns. */
    void (*closed)(void *owner, const struct error *why);
};

enum { ENV_BINDING_BYTES = 32, ENV_IDENTITY_MAX = 320, ENV_REFUSAL_MAX = 320 };

/* The encryption and authentication of a connection. */
struct env_protection {
    bool possible;  /* true if this env can encrypt */
    bool encrypted; /* true if this connection is encrypted */
    /* If encrypted: a value that only the two ends of this connection know. Otherwise zeros. */
    uint8_t binding[ENV_BINDING_BYTES];
    /* With certificates of a CA: the subject of this end's certificate. Otherwise "". */
    char own_identity[ENV_IDENTITY_MAX];
    /* The subject of the other end's certificate, if it is valid. Otherwise "", and REFUSAL has the
     * reason. */
    char identity[ENV_IDENTITY_MAX];
    char refusal[ENV_REFUSAL_MAX];
};

struct env_ops {
    uint64_t (*now_us)(struct env *);    /* any thread. Monotonic microseconds, from an arbitrary start */
    uint64_t (*uptime_us)(struct env *); /* any thread. Like now_us, but it also counts a suspension */
    uint64_t (*wall_ms)(struct env *);   /* any thread. Unix time in milliseconds; may jump */
    void (*random)(struct env *, void *p, size_t n); /* any thread. Fit for secrets */

    /* NULL when out of memory. */
    struct env_timer *(*timer_new)(struct env *, void (*fire)(void *owner), void *owner);
    /* Fires once, at AT_US, or soon if that is past. Replaces an earlier start. */
    void (*timer_start)(struct env_timer *, uint64_t at_us);
    void (*timer_stop)(struct env_timer *);
    void (*timer_free)(struct env_timer *); /* accepts NULL */

    void (*run)(struct env *, struct env_work *);

    /* Blocking file operations: any thread; on the loop only while starting, or where a caller's contract
     * allows it. Errors: Q_NOT_FOUND, Q_NO_SPACE, Q_NOMEM, else Q_IO. Q_CONFLICT if the name exists: as
     * anything for open() with ENV_CREATE, as a file for make_dir(). */
    int (*open)(struct env *, const char *path, unsigned flags, struct env_file **ret_file, struct error *);
    void (*close)(struct env_file *); /* no write may be in flight; accepts NULL */
    int (*size)(struct env_file *, uint64_t *ret_size, struct error *);
    /* Reads exactly N bytes, or fewer only at the end of the file; *ret_n is the number. */
    int (*read)(struct env_file *, uint64_t offset, void *p, size_t n, size_t *ret_n, struct error *);
    int (*write)(struct env_file *, uint64_t offset, const void *p, size_t n, struct error *);
    int (*sync)(struct env_file *, struct error *);
    int (*rename)(struct env *, const char *from, const char *to, struct error *); /* replaces TO */
    int (*unlink)(struct env *, const char *path, struct error *);
    /* Mode 0700; an existing directory is fine. */
    int (*make_dir)(struct env *, const char *path, struct error *);
    int (*sync_dir)(struct env *, const char *path, struct error *);
    /* Calls EACH for every entry but . and .., in no order. */
    int (*list_dir)(struct env *, const char *path, void (*each)(void *ctx, const char *name), void *ctx,
                    struct error *);
    /* Takes an exclusive lock, until env_close() or the end of the process; Q_CONFLICT if it is already held.
     * Creates the file if necessary. */
    int (*lock)(struct env *, const char *path, struct env_file **ret_file, struct error *);
    /* Returns how many more bytes this process can write to the file system of PATH; UINT64_MAX if there is
     * no limit. Other processes may use that space before the next write. */
    int (*space)(struct env *, const char *path, uint64_t *ret_free, struct error *);
    /* A hint that the file is read soon. May be NULL. */
    void (*expect)(struct env *, const char *path);
    /* Like list_dir(), but only for the names between AFTER and BEFORE, by strcmp(); "": no bound. It
     * may list all names instead, and then sets *RET_IS_WHOLE. Once it has listed a range, it keeps to
     * ranges. NULL unless a range can be cheaper than a whole listing. */
    int (*list_between)(struct env *, const char *path, const char *after, const char *before,
                        void (*each)(void *ctx, const char *name), void *ctx, bool *ret_is_whole,
                        struct error *);
    /* True if the files are in an object store: lock() succeeds, but excludes no other process. */
    bool lockless;

    void (*submit_write)(struct env *, struct env_write *);

    /* ACCEPTED gets a new connection and must call env_conn_accept() or env_conn_close() before it returns.
     */
    int (*listen)(struct env *, const char *address, void (*accepted)(void *owner, struct env_conn *),
                  void *owner, struct env_listener **ret_listener, struct error *);
    void (*listener_close)(struct env_listener *); /* no callback follows; accepts NULL */
    /* closed() reports any failure, also a malformed address. Returns NULL if out of memory; closed() is then
     * not called. */
    struct env_conn *(*connect)(struct env *, const char *address, const struct env_conn_callbacks *,
                                void *owner);
    void (*conn_accept)(struct env_conn *, const struct env_conn_callbacks *, void *owner);
    /* The bytes are given: freed with free() when sent or dropped. One call carries whole frames. */
    void (*send)(struct env_conn *, uint8_t *bytes, size_t n);
    size_t (*unsent)(struct env_conn *); /* bytes given to send() that the network has not taken yet */
    void (*conn_close)(struct env_conn *);
    /* The other end's address for log lines; copied into P, always terminated. */
    void (*conn_peer)(struct env_conn *, char *p, size_t n);
    /* Valid from opened(), or the first received(), until closed(). NULL if the env never encrypts. */
    void (*conn_protection)(struct env_conn *, struct env_protection *ret_protection);
};

/* Implementations embed this as their first member. */
struct env {
    const struct env_ops *ops;
};

/* Wrappers for the functions in the table, which has their contracts. */
static inline uint64_t env_now_us(struct env *env)
{
    return env->ops->now_us(env);
}

static inline uint64_t env_now_ms(struct env *env)
{
    return env->ops->now_us(env) / 1000;
}

static inline uint64_t env_uptime_us(struct env *env)
{
    return env->ops->uptime_us(env);
}

static inline uint64_t env_wall_ms(struct env *env)
{
    return env->ops->wall_ms(env);
}

static inline void env_random(struct env *env, void *p, size_t n)
{
    env->ops->random(env, p, n);
}

static inline struct env_timer *env_timer_new(struct env *env, void (*fire)(void *owner), void *owner)
{
    return env->ops->timer_new(env, fire, owner);
}

static inline void env_timer_start(struct env *env, struct env_timer *t, uint64_t at_us)
{
    env->ops->timer_start(t, at_us);
}

static inline void env_timer_stop(struct env *env, struct env_timer *t)
{
    env->ops->timer_stop(t);
}

static inline void env_timer_free(struct env *env, struct env_timer *t)
{
    env->ops->timer_free(t);
}

static inline void env_run(struct env *env, struct env_work *work)
{
    env->ops->run(env, work);
}

[[nodiscard]] static inline int env_open(struct env *env, const char *path, unsigned flags,
                                         struct env_file **ret_file, struct error *e)
{
    return env->ops->open(env, path, flags, ret_file, e);
}

static inline void env_close(struct env *env, struct env_file *f)
{
    env->ops->close(f);
}

[[nodiscard]] static inline int env_size(struct env *env, struct env_file *f, uint64_t *ret_size,
                                         struct error *e)
{
    return env->ops->size(f, ret_size, e);
}

[[nodiscard]] static inline int env_read(struct env *env, struct env_file *f, uint64_t offset, void *p,
                                         size_t n, size_t *ret_n, struct error *e)
{
    return env->ops->read(f, offset, p, n, ret_n, e);
}

[[nodiscard]] static inline int env_write(struct env *env, struct env_file *f, uint64_t offset, const void *p,
                                          size_t n, struct error *e)
{
    return env->ops->write(f, offset, p, n, e);
}

[[nodiscard]] static inline int env_sync(struct env *env, struct env_file *f, struct error *e)
{
    return env->ops->sync(f, e);
}

[[nodiscard]] static inline int env_rename(struct env *env, const char *from, const char *to, struct error *e)
{
    return env->ops->rename(env, from, to, e);
}

[[nodiscard]] static inline int env_unlink(struct env *env, const char *path, struct error *e)
{
    return env->ops->unlink(env, path, e);
}

[[nodiscard]] static inline int env_make_dir(struct env *env, const char *path, struct error *e)
{
    return env->ops->make_dir(env, path, e);
}

[[nodiscard]] static inline int env_sync_dir(struct env *env, const char *path, struct error *e)
{
    return env->ops->sync_dir(env, path, e);
}

[[nodiscard]] static inline int env_list_dir(struct env *env, const char *path,
                                             void (*each)(void *ctx, const char *name), void *ctx,
                                             struct error *e)
{
    return env->ops->list_dir(env, path, each, ctx, e);
}

[[nodiscard]] static inline int env_lock(struct env *env, const char *path, struct env_file **ret_file,
                                         struct error *e)
{
    return env->ops->lock(env, path, ret_file, e);
}

[[nodiscard]] static inline int env_space(struct env *env, const char *path, uint64_t *ret_free,
                                          struct error *e)
{
    return env->ops->space(env, path, ret_free, e);
}

static inline void env_expect(struct env *env, const char *path)
{
    if (env->ops->expect != NULL) {
        env->ops->expect(env, path);
    }
}

static inline void env_submit_write(struct env *env, struct env_write *w)
{
    env->ops->submit_write(env, w);
}

[[nodiscard]] static inline int env_listen(struct env *env, const char *address,
                                           void (*accepted)(void *owner, struct env_conn *), void *owner,
                                           struct env_listener **ret_listener, struct error *e)
{
    return env->ops->listen(env, address, accepted, owner, ret_listener, e);
}

static inline void env_listener_close(struct env *env, struct env_listener *l)
{
    env->ops->listener_close(l);
}

static inline struct env_conn *env_connect(struct env *env, const char *address,
                                           const struct env_conn_callbacks *callbacks, void *owner)
{
    return env->ops->connect(env, address, callbacks, owner);
}

static inline void env_conn_accept(struct env *env, struct env_conn *c,
                                   const struct env_conn_callbacks *callbacks, void *owner)
{
    env->ops->conn_accept(c, callbacks, owner);
}

static inline void env_send(struct env *env, struct env_conn *c, uint8_t *bytes, size_t n)
{
    env->ops->send(c, bytes, n);
}

static inline size_t env_unsent(struct env *env, struct env_conn *c)
{
    return env->ops->unsent(c);
}

static inline void env_conn_close(struct env *env, struct env_conn *c)
{
    env->ops->conn_close(c);
}

static inline void env_conn_peer(struct env *env, struct env_conn *c, char *p, size_t n)
{
    env->ops->conn_peer(c, p, n);
}

static inline void env_conn_protection(struct env *env, struct env_conn *c,
                                       struct env_protection *ret_protection)
{
    *ret_protection = (struct env_protection){.encrypted = false};
    if (env->ops->conn_protection != NULL) {
        env->ops->conn_protection(c, ret_protection);
    }
}

#endif
