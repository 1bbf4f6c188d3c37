/* env_uv: the daemon's implementation of base/env.h on libuv and io_uring. It puts the parts together
 * (env_thread, env_disk, env_net, env_listener) and has the clock, the timers, the random numbers and the
 * durable writes itself.
 *
 * What base/env.h leaves open:
 * - Timers have the resolution of the loop's clock, a millisecond: never early, up to a millisecond late on
 *   an idle loop. Those of the same millisecond fire in the order in which they were started. A past time
 *   given within a timer's callback fires a millisecond later, so that no timer can starve the loop.
 * - listen() resolves a name on the calling thread; connect() does not.
 * - Durable writes go by io_uring, within the call that submits them, or where that cannot be had by a
 *   thread; env_disk.h says which. The thread takes all that wait, and neighbours (the next write starts
 *   where the last one ended, as the log's do) go out as one, so that they share one flush of the disk. A
 *   write that the kernel does short is continued behind what it did; one that then does nothing is an error.
 *
 * Median of a 4 KiB write, and writes per second, on ext4 on a virtual disk, two cores, zero-filled file:
 *
 *     by                    one in flight         four in flight
 *     io_uring, O_DIRECT    120 us,  7,500/s      205 us, 17,000/s
 *     thread, O_DIRECT      165 us,  5,600/s      285 us, 12,500/s  (not merged: 715 us, 5,300/s)
 *     io_uring, buffered    140 us,  6,600/s      600 us,  6,500/s  (the kernel uses threads of its own)
 *     thread, buffered      165 us,  5,500/s      285 us, 13,000/s */
#ifndef QUORATE_ENV_ENV_UV_H
#define QUORATE_ENV_ENV_UV_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "base/disk_wait.h"
#include "base/env.h"

struct env_uv;

enum {
    ENV_UV_READERS_MAX = 16,
    ENV_UV_CONNECT_TIMEOUT_MS = 3000,
    ENV_UV_LEAVE_MS = 1000, /* how long the end waits for ENV_BACKUP */
};

enum env_uv_tls {
    ENV_UV_PLAIN,
    ENV_UV_TLS_OR_PLAIN, /* plain with nodes that do not know TLS */
    ENV_UV_TLS
};

struct env_uv_config {
    uv_loop_t *loop;             /* kept */
    unsigned readers;            /* threads of ENV_READER, 1 to ENV_UV_READERS_MAX */
    unsigned connect_timeout_ms; /* with name resolution; 0 is ENV_UV_CONNECT_TIMEOUT_MS */
    bool no_io_uring;            /* durable writes by the thread */
    enum env_uv_tls tls;
    unsigned descriptors_kept; /* for files and connections, when the process has none left */
};

/* Starts the threads, with all signals blocked. The loop's thread, which calls this, should have SIGPIPE and
 * SIGXFSZ blocked or ignored: a peer that goes and a file that reaches a limit are errors then, not the end
 * of the process. After a failure the loop must run once more before it can be closed, as some handles may be
 * closing on it. Errors: Q_INVALID for a count of readers out of range, Q_NOMEM, Q_IO when a thread or random
 * numbers cannot be had. */
int env_uv_new(const struct env_uv_config *config, struct env_uv **ret, struct error *e);
/* As uv_run() with UV_RUN_DEFAULT, but urgent work may wake no thread (loop_runner.h). So callbacks of the
 * loop may come on a second thread, one at a time. STARTED comes first, when that thread exists. */
void env_uv_run_loop(struct env_uv *u, void (*started)(void *owner), void *owner);
/* Valid until env_uv_close() has called CLOSED. */
struct env *env_uv_env(struct env_uv *u);

struct tls_context;
/* Connections that begin later show the certificate of CONTEXT (kept): see net_tls_certify(). Not with
 * ENV_UV_PLAIN. */
void env_uv_certify(struct env_uv *u, struct tls_context *context);

/* To cut it, from any thread, and for its descriptors and its VFS, which is registered until the end. */
struct env_disk *env_uv_disk(struct env_uv *u);

/* As disk_calls_look(), for the files of this node. */
struct disk_wait env_uv_disk_wait(struct env_uv *u);

/* Ends it. Timers stop, listeners and connections are closed (their closed() still comes), and work and
 * writes in flight are finished and their DONE called; only those callbacks may start more. When
 * nothing is left the threads are joined, everything is freed, and CLOSED is called on the loop. Timers and
 * listeners that were not freed go with it; until then their owners may still free them. Files do not: close
 * them before. Work of ENV_BACKUP that takes longer than ENV_UV_LEAVE_MS is left, with its thread and the
 * memory that the thread needs: both go when it comes back. CLOSED may be NULL. */
void env_uv_close(struct env_uv *u, void (*closed)(void *owner), void *owner);
/* Before env_uv_close(), for an end in which files are still open: QUIET(owner) comes once, when nothing is
 * in flight any more. It is the last moment to close them. */
void env_uv_on_quiet(struct env_uv *u, void (*quiet)(void *owner));

#endif
