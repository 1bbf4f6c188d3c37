/* quorate_backup(): the node takes a snapshot, and the chunks that the backup directory lacks are copied
 * there. */
#include <stdlib.h>
#include <string.h>

#include "backup/make/backup_run.h"
#include "backup/place/owner_env.h"
#include "cluster/replica/replica_snapshots.h"
#include "cluster/replica/replica_status.h"
#include "env/env_thread.h"
#include "library/export.h"
#include "library/library.h"
#include "library/queue.h"
#include "node/credentials/encryption.h"
#include "snapshots/in_place.h"

/* How long the node keeps the snapshot after the last step. */
enum { SNAPSHOT_KEEP_MS = 10 * 60 * 1000 };

struct backup_job {
    struct quorate *node;
    const char *dir;
    struct backup_run run;
    struct snapshot_source snapshot; /* zeros before the snapshot is taken */
};

/* ---- functions that run on the node's event loop ---- */

struct snapshot_call {
    struct call call;
    struct replica_take take;
    /* A counted reference to the node's snapshot store, set once the backup's snapshot is taken. */
    struct in_place *snapshots;
    struct error damage;
};

static void close_call(struct call *call)
{
    in_place_release(CONTAINER_OF(call, struct snapshot_call, call)->snapshots);
}

static void on_taken(struct replica_take *take, const struct error *failed)
{
    struct snapshot_call *c = CONTAINER_OF(take, struct snapshot_call, take);

    if (failed == NULL) {
        c->snapshots = replica_hold_snapshots(node_replica(c->call.node));
    }
    call_end_with(&c->call, failed);
}

static void take_enter(struct loop_queue_item *visit)
{
    struct snapshot_call *c = CONTAINER_OF(visit, struct snapshot_call, call.visit);

    c->take = (struct replica_take){.keep_ms = SNAPSHOT_KEEP_MS, .done = on_taken};
    if (replica_take(node_replica(c->call.node), &c->take, &c->call.error) != 0) {
        call_end(&c->call);
    }
}

static void touch_enter(struct loop_queue_item *visit)
{
    struct snapshot_call *c = CONTAINER_OF(visit, struct snapshot_call, call.visit);

    if (!replica_touch_snapshot(node_replica(c->call.node), c->take.index, c->take.term)) {
        error_set(&c->call.error, Q_BUSY, "the snapshot was dropped before it was copied: try again");
    }
    call_end(&c->call);
}

static void damaged_enter(struct loop_queue_item *visit)
{
    struct snapshot_call *c = CONTAINER_OF(visit, struct snapshot_call, call.visit);

    replica_snapshot_damaged(node_replica(c->call.node), c->take.index, c->take.term, &c->damage);
    call_end(&c->call);
}

/* ---- on the thread of the export ---- */

/* Runs the callback ENTER on the event loop, and waits for its result. The callback creates the backup's
 * snapshot, delays its deletion, or reports it as corrupt. DAMAGE is the error for such a report, and
 * otherwise NULL. */
static int call_snapshot(struct backup_job *job, void (*enter)(struct loop_queue_item *),
                         const struct error *damage, struct error *e)
{
    struct snapshot_call *c = call_new(sizeof *c, job->node, enter, EXPORT_NO_TIMEOUT, e);

    if (c == NULL) {
        return Q_NOMEM;
    }
    c->call.close = close_call;
    c->take = (struct replica_take){.index = job->snapshot.index, .term = job->snapshot.term};
    if (damage != NULL) {
        c->damage = *damage;
    }
    int rv = call_wait(&c->call, e);
    if (rv == 0 && c->snapshots != NULL) {
        snapshot_source_init(&job->snapshot, in_place_hold(c->snapshots), c->take.index, c->take.term);
    }
    call_release(&c->call);
    return rv;
}

static int add_backup(struct backup_job *job, struct error *e)
{
    struct backup_run *run = &job->run;
    struct node_status status;

    TRY(backup_open(run->place->env, run->place->dir, BACKUP_CREATE, &run->backup, e));
    TRY(call_snapshot(job, take_enter, NULL, e));
    TRY(call_status(job->node, &status, e));
    TRY(backup_run_begin(run, status.replica.commit, e));
    while (!run->is_done) {
        TRY(call_snapshot(job, touch_enter, NULL, e));
        TRY(backup_run_step(run, e));
    }
    return 0;
}

/* Writes the backup. Opens the directory first, so that no snapshot is taken for a wrong directory. */
static int write_backup(void *ctx, struct env *files, struct error *e)
{
    struct backup_job *job = ctx;
    const struct options *options = node_options(job->node);
    struct node_status status;
    const struct backup_place_config config = {.env = files,
                                               .dir = job->dir,
                                               .credentials_file =
                                                   options_text(options, OPTION_backup_credentials),
                                               .key_file = options_text(options, OPTION_backup_key_file),
                                               .owner = &status.replica.position,
                                               .as_file_owner = true};

    TRY(encryption_check_backups(options, Q_DENIED, e));
    TRY(owner_env_check_first_backup(job->dir, e));
    TRY(call_status(job->node, &status, e));
    TRY(backup_place_open(&config, BACKUP_CREATE, &job->run.place, e));
    int rv = add_backup(job, e);
    if (job->snapshot.is_damaged) { /* so that the next backup gets another snapshot */
        call_snapshot(job, damaged_enter, e, &(struct error){});
    }
    backup_run_close(&job->run);
    snapshot_source_close(&job->snapshot);
    return rv;
}

static int check_arguments(const struct quorate *node, const char *dir, struct error *e)
{
    return node != NULL && dir != NULL && dir[0] != '\0'
               ? 0
               : error_set(e, Q_INVALID, "there is no node, or no directory for the backup");
}

static int back_up(struct quorate *node, const struct quorate_call_options *options, const char *dir,
                   uint64_t *ret_index, struct error *e)
{
    struct backup_job job = {.node = node, .dir = dir, .run.source = &job.snapshot.source};

    TRY(check_arguments(node, dir, e));
    TRY(export_run(node, options, write_backup, &job, e));
    *ret_index = job.snapshot.index;
    return 0;
}

int quorate_backup(struct quorate *node, const struct quorate_call_options *options, const char *dir,
                   uint64_t *ret_index, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    uint64_t index = 0;
    struct error e;
    int rv = back_up(node, options, dir, &index, &e);

    if (ret_index != NULL) {
        *ret_index = index;
    }
    return library_report(error, rv, &e);
}

/* ---- through a queue ---- */

/* A thread makes the blocking call, and the loop checks at each tick whether it has returned. If the node
 * stops first, the thread ends the call itself. */
struct queued_backup {
    struct call call;
    struct quorate_call_options options;
    struct quorate_result *result;
    struct replica_wait poll;
    pthread_t thread;
    bool has_thread;
    atomic_bool has_lost_one; /* true once the thread has returned, or the loop has stopped checking */
    char dir[];
};

static void *backup_main(void *arg)
{
    struct queued_backup *b = arg;
    struct error *e = &b->call.error;

    e->code = (enum error_code)back_up(b->call.node, &b->options, b->dir, &b->result->raw.index, e);
    if (atomic_exchange(&b->has_lost_one, true)) {
        queue_end_without_loop(&b->call);
    }
    return NULL;
}

static void on_poll(struct replica_wait *poll, const struct error *failed)
{
    struct queued_backup *b = CONTAINER_OF(poll, struct queued_backup, poll);
    struct replica_role role;

    if (failed != NULL && failed->code == Q_CLOSED) {
        queue_leave_loop(&b->call);
        if (atomic_exchange(&b->has_lost_one, true)) {
            call_end(&b->call);
        }
    } else if (atomic_load(&b->has_lost_one)) {
        call_end(&b->call);
    } else {
        replica_role(node_replica(b->call.node), &role);
        *poll = (struct replica_wait){.index = role.applied + 1, .reached = on_poll};
        replica_wait(node_replica(b->call.node), poll);
    }
}

static void backup_enter(struct loop_queue_item *visit)
{
    struct queued_backup *b = CONTAINER_OF(visit, struct queued_backup, call.visit);
    int rc = thread_start(&b->thread, "quorate-backup", backup_main, b);

    b->has_thread = rc == 0;
    if (b->has_thread) {
        on_poll(&b->poll, NULL);
    } else {
        error_errno(&b->call.error, rc, "cannot start the thread of a backup");
        call_end(&b->call);
    }
}

static void finish_backup(struct call *call)
{
    struct queued_backup *b = CONTAINER_OF(call, struct queued_backup, call);
    struct quorate_result *result = b->result;

    if (b->has_thread) {
        pthread_join(b->thread, NULL);
    }
    b->result = NULL;
    queue_call_back(call, (int)call->error.code, result);
}

static void queued_backup_close(struct call *call)
{
    quorate_result_free(CONTAINER_OF(call, struct queued_backup, call)->result);
}

static int submit_backup(struct quorate_queue *queue, const char *dir, quorate_callback *done, void *ctx,
                         struct error *e)
{
    TRY(queue_check(queue, done != NULL, e));
    TRY(check_arguments(queue_node(queue), dir, e));
    struct queued_backup *b = call_new(sizeof *b + strlen(dir) + 1, queue_node(queue), backup_enter, 0, e);
    if (b == NULL) {
        return Q_NOMEM;
    }
    b->call.close = queued_backup_close;
    b->options = (struct quorate_call_options){
        .size = sizeof b->options, .timeout_ms = call_limits()->timeout_ms, .cancel = call_limits()->cancel};
    memcpy(b->dir, dir, strlen(dir) + 1);
    if (library_result_new(&b->result, e) != 0) {
        call_discard(&b->call);
        return Q_NOMEM;
    }
    return queue_push(queue, &b->call, finish_backup, (call_callback *)done, ctx, e);
}

int quorate_submit_backup(struct quorate_queue *queue, const struct quorate_call_options *options,
                          const char *dir, quorate_callback *done, void *ctx, struct quorate_error *error)
{
    QUEUE_OPTIONS_UNTIL_RETURN(options);
    struct error e;

    return library_report(error, submit_backup(queue, dir, done, ctx, &e), &e);
}
