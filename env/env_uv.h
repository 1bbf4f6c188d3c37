/* env_uv: the daemon's implementation of base/env.h on libuv and io_uring. It puts the parts together
 * (env_thread, env_disk, env_net, env_listener) and has the clock, the timers, the random numbers and the
 * durable writes itself.
 *
 * Details that base/env.h does not specify:
 * - Timers have the resolution of the loop's clock, a millisecond: never early, up to a millisecond late on
 *   an idle loop. Those of the same millisecond fire in the order in which they were started. A past time
 *   given within a timer's callback fires a millisecond later, so that no timer can starve the loop.
 * - listen() resolves a name on the calling thread; connect() does not.
 * - Durable writes are submitted to io_uring at once, or go to a thread if io_uring is not available;
 *   WRITES_BY in env_disk.h says which. The thread takes all waiting writes, and merges adjacent ones, such
 *   as the log's, so that they share one flush of the disk. A short write is continued where it stopped; a
 *   write that makes no progress is an error. While a disk fault is on, the thread takes all writes, because
 *   a fault may block.
 *
 * Median latency of a 4 KiB write, and writes per second, on ext4 on a virtual disk, two cores, zeroed file:
 *
 *     by                    one in flight         four in flight
 *     io_uring, O_DIRECT    120 us,  7,500/s      205 us, 17,000/s
 *     thread, O_DIRECT      165 us,  5,600/s      285 us, 12,500/s  (not merged: 715 us, 5,300/s)
 *     io_uring, buffered    140 us,  6,600/s      600 us,  6,500/s  (the kernel uses threads of its own)
 *     thread, buffered      165 us,  5,500/s      285 us, 13,000/s
 */
#ifndef QUORATE_ENV_ENV_UV_H
#define QUORATE_ENV_ENV_UV_H

#include <stdint.h>
#include <uv.h>

#include "base/disk_wait.h"
#include "base/env.h"

struct env_uv;

enum {
    ENV_UV_READERS_MAX = 16,
    ENV_UV_CONNECT_TIMEOUT_MS = 3000,
    ENV_UV_LEAVE_MS = 1000, /* how long env_uv_close() waits for the backup and archive threads */
};

enum env_uv_tls { ENV_UV_PLAIN, ENV_UV_TLS };

struct env_uv_config {
    uv_loop_t *loop;  /* The event loop must outlive the env. */
    unsigned readers; /* number of reader threads (ENV_READER), 1 to ENV_UV_READERS_MAX */
    /* The timeout for resolving a host name, and for connecting; 0 means ENV_UV_CONNECT_TIMEOUT_MS. */
    unsigned connect_timeout_ms;
    bool no_io_uring; /* true to do durable writes on a thread instead of with io_uring */
    enum env_uv_tls tls;
    /* This many file descriptors are reserved for files and connections, in case the process runs out. */
    unsigned descriptors_kept;
    const char *faulty_dir; /* the directory whose disk takes faults (disk_faults.h); usually NULL */
};

/* Starts the threads, with all signals blocked. Call it on the loop's thread, which should block or ignore
 * SIGPIPE and SIGXFSZ: a closed connection or a file size limit then causes an error, and does not end the
 * process. After a failure, run the loop once more before closing it, as some handles may still be closing.
 * Errors: Q_INVALID for a count of readers out of range; Q_NOMEM; Q_IO if a thread or random numbers are not
 * available. */
[[nodiscard]] int env_uv_new(const struct env_uv_config *config, struct env_uv **ret, struct error *e);
/* Like uv_run() with UV_RUN_DEFAULT, but this thread may also run urgent work items (loop_runner.h). If one
 * is slow, a second thread runs the loop and its callbacks meanwhile. Calls STARTED first, once that second
 * thread exists. */
void env_uv_run_loop(struct env_uv *u, void (*started)(void *owner), void *owner);
/* Returns the env, which is valid until env_uv_close() has called CLOSED. */
struct env *env_uv_env(struct env_uv *u);

/* For tests: from now on, env_wall_ms() and SQLite's time are OFFSET_MS ahead of the system's clock. Any
 * thread. */
void env_uv_shift_clock(struct env_uv *u, int64_t offset_ms);

struct tls_context;
/* Makes new connections present the certificate of CONTEXT, and takes a reference to CONTEXT; see
 * net_tls_certify(). Do not call it on an env without TLS (ENV_UV_PLAIN). */
void env_uv_certify(struct env_uv *u, struct tls_context *context);

/* Returns U's file I/O state, which has the spare file descriptors and the SQLite VFS. The VFS stays
 * registered until U is freed. Any thread may pass the result to env_disk_cut() to stop all disk writes. */
struct env_disk *env_uv_disk(struct env_uv *u);

/* Returns how far this node's disk I/O calls in progress are past their deadlines; see disk_calls_look(). */
struct disk_wait env_uv_disk_wait(struct env_uv *u);

/* Shuts the env down. Timers stop, and listeners and connections are closed (closed() is still called). Work
 * and writes in flight finish, and their DONE is called; only those callbacks may start more. Then the
 * threads are joined, everything is freed, and CLOSED, which may be NULL, is called on the loop. That frees
 * the remaining timers and listeners, too; until then their owners may free them. It does not close files:
 * close them before. A backup or archive thread that is still busy after ENV_UV_LEAVE_MS is abandoned; it
 * frees the memory that it needs when its work returns. */
void env_uv_close(struct env_uv *u, void (*closed)(void *owner), void *owner);
/* Sets the callback QUIET, which runs once during the shutdown, when all work items and writes have finished.
 * That is the last moment to close open files. Call this before env_uv_close(). */
void env_uv_on_quiet(struct env_uv *u, void (*quiet)(void *owner));

#endif
