#include "node/host/caller_reads.h"

#include "cluster/replica/replica_status.h"
#include "env/thread_state.h"
#include "node/host/call_limits.h"
#include "storage/engine/readers.h"

/* Grows in the child of each fork(). getpid() would be the only system call of a read. */
static unsigned forks;

static void count_fork(void)
{
    forks++;
}

static void watch_forks(void)
{
    pthread_atfork(NULL, NULL, count_fork);
}

bool caller_reads_init(struct caller_reads *r, struct caller_files *files)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, watch_forks);
    r->forks = forks;
    open_reads_init(&r->open, files);
    return gate_init(&r->gate) == 0;
}

void caller_reads_close(struct caller_reads *r)
{
    gate_close(&r->gate);
    open_reads_close(&r->open);
}

static void on_before_wait(uv_prepare_t *before_wait)
{
    struct caller_reads *r = CONTAINER_OF(before_wait, struct caller_reads, before_wait);

    replica_permit_reads(r->replica);
    atomic_store_explicit(&r->open.disk_needed, replica_disk_needed(r->replica), memory_order_relaxed);
}

static void set_replica(struct caller_reads *r, struct replica *replica)
{
    atomic_store(&r->is_enabled, replica != NULL);
    gate_lock_exclusive(&r->gate);
    r->replica = replica;
    gate_unlock(&r->gate);
}

void caller_reads_begin(struct caller_reads *r, uv_loop_t *loop, struct replica *replica)
{
    assert(r->replica == NULL);
    if (!call_limits_file_size()) {
        uv_prepare_init(loop, &r->before_wait);
        uv_prepare_start(&r->before_wait, on_before_wait);
        set_replica(r, replica);
    }
}

void caller_reads_end(struct caller_reads *r)
{
    if (r->replica != NULL) {
        set_replica(r, NULL);
        open_reads_end(&r->open);
        uv_close((uv_handle_t *)&r->before_wait, NULL);
    }
}

/* ---- a read ---- */

static bool has_left(void *ctx)
{
    const struct caller_reads *r = ctx;

    return !atomic_load(&r->is_enabled) || call_is_cancelled();
}

static void on_drain_wanted(void *ctx)
{
    struct caller_reads *r = ctx;

    open_reads_wake(&r->open);
}

bool caller_reads_may_run(const struct caller_reads *r, enum command_op op)
{
    return command_reads(op) && atomic_load(&r->is_enabled) && r->forks == forks && !call_is_cancelled();
}

/* The caller holds the gate. */
static enum caller_read_end run(struct caller_reads *r, struct caller_read *read)
{
    struct command command;
    struct caller_query query = {.command = &command,
                                 .timeout_ms = read->timeout_ms,
                                 .caller = {has_left, on_drain_wanted, r},
                                 .batch_bytes = read->may_stay_open ? OPEN_READS_BATCH_BYTES : 0};

    if (r->replica == NULL || !replica_may_read(r->replica) ||
        command_decode(read->command->data, read->command->len, &command, NULL) != 0) {
        return CALLER_READ_DECLINED;
    }
    if (!read->is_confirmed && !replica_is_current(r->replica, read->level, &read->index)) {
        return CALLER_READ_UNCONFIRMED;
    }
    if (!replica_read_on_caller_thread(r->replica, &query, read->index)) {
        return CALLER_READ_DECLINED;
    }
    read->rest =
        query.open != NULL ? open_read_new(&r->open, query.open, read->command, read->timeout_ms) : NULL;
    if (query.open != NULL && read->rest == NULL) {
        buf_close(&query.result);
        return CALLER_READ_DECLINED;
    }
    read->result = query.result;
    read->index = query.index;
    return CALLER_READ_DONE;
}

struct gated_read {
    struct caller_reads *reads;
    struct caller_read *read;
    enum caller_read_end end;
};

static void run_gated(void *arg)
{
    struct gated_read *g = arg;

    gate_lock_shared(&g->reads->gate);
    g->end = run(g->reads, g->read);
    gate_unlock(&g->reads->gate);
}

enum caller_read_end caller_reads_run(struct caller_reads *r, struct caller_read *read)
{
    struct gated_read g = {.reads = r, .read = read};

    return thread_state_call(run_gated, &g) ? g.end : CALLER_READ_DECLINED;
}
