#include "backup/restore/restore_schedule.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "backup/make/backup_turn.h"
#include "backup/restore/restore_job.h"
#include "backup/restore/restore_result.h"
#include "base/log_line.h"
#include "base/shorten.h"

enum {
    RETRY_MS = 10 * 60 * 1000, /* after a test that failed or was cancelled */
    /* If this node's backups fail, another node takes the turn within this time, and tests instead. */
    PATIENCE_MS = 30000,
    MARGIN_BYTES = 64 * 1024 * 1024, /* a job leaves this free, above the space that writes need */
};

#define log_event(t, ...) log_line((t)->node->log, (t)->node->ctx, __VA_ARGS__)

enum test_metric { M_SUCCESS, M_FAILED, M_INTERVAL, TEST_METRICS };

static const struct metric test_metric_table[TEST_METRICS] = {
    [M_SUCCESS] = {METRIC_GAUGE_MILLI, "quorate_restore_test_last_success_timestamp_seconds", NULL,
                   "Unix time of the last restore test that succeeded, on any node; 0: none."},
    [M_FAILED] = {METRIC_GAUGE, "quorate_restore_test_failed", NULL,
                  "1 if the last restore test failed, on any node."},
    [M_INTERVAL] = {METRIC_GAUGE_MILLI, "quorate_restore_test_interval_seconds", NULL,
                    "The option backup-test-every."},
};

struct restore_schedule {
    struct replica_part part;
    struct replica *replica;
    const struct replica_config *node;
    struct backups *backups; /* NULL: there is no schedule, or the node stops */
    uint64_t every_ms;
    struct restore_result last;
    struct metric metrics[TEST_METRICS];
    uint64_t next_ms;   /* monotonic: no test begins earlier */
    bool has_requested; /* true if a backup was requested since this node's last successful test */
    /* The test under way. */
    bool is_waiting;
    uint64_t began_ms; /* monotonic */
    struct restore_job_config config;
    struct restore_job *job; /* NULL unless RUNNING */
    /* The thread writes SAVED to the file while IS_SAVING. */
    struct env_work save;
    struct restore_result saved;
    bool is_saving;
};

static struct restore_schedule *schedule_of(const struct replica_part *part)
{
    return CONTAINER_OF(part, struct restore_schedule, part);
}

/* ---- the result ---- */

/* A failure is ignored: after a restart the other members send the result, or the test is repeated. */
static void save_on_thread(struct env_work *work)
{
    struct restore_schedule *t = CONTAINER_OF(work, struct restore_schedule, save);
    struct error ignored;

    (void)restore_result_save(t->node->env, t->node->dir, &t->saved, &ignored);
}

static void save_if_changed(struct env_work *work)
{
    struct restore_schedule *t = CONTAINER_OF(work, struct restore_schedule, save);

    t->is_saving = t->saved.ended_ms != t->last.ended_ms;
    if (t->is_saving) {
        t->saved = t->last;
        t->save = (struct env_work){.run = save_on_thread, .done = save_if_changed, .thread = ENV_WORKER};
        env_run(t->node->env, &t->save);
    }
}

static void set_result(struct restore_schedule *t, const struct restore_result *result)
{
    t->last = *result;
    metric_set(&t->metrics[M_SUCCESS], (int64_t)result->success_ms);
    metric_set(&t->metrics[M_FAILED], result->error[0] != '\0');
    if (!t->is_saving) {
        save_if_changed(&t->save);
    }
}

/* The result of a clock that was ahead must neither delay tests nor hide later results. */
static bool is_future(const struct restore_schedule *t, const struct restore_result *result)
{
    return result->ended_ms > env_wall_ms(t->node->env) + BACKUP_CLOCKS_DIFFER_MS;
}

static void send_result(struct replica_part *part, uint64_t id)
{
    const struct restore_schedule *t = schedule_of(part);
    struct buf bytes = {.len = 0};
    struct error ignored;

    if (t->last.ended_ms != 0 && restore_result_encode(&t->last, &bytes, &ignored) == 0) {
        replica_send(t->replica, id, FRAME_RESTORE_RESULT, bytes.data, bytes.len);
    }
    buf_close(&bytes);
}

/* Ignores a result of a newer version. */
static int on_received(struct replica_part *part, UNUSED uint64_t from, const uint8_t *body, size_t n,
                       UNUSED struct error *e)
{
    struct restore_schedule *t = schedule_of(part);
    struct restore_result result;

    if (t->backups != NULL && restore_result_decode(body, n, &result) && !is_future(t, &result) &&
        result.ended_ms > t->last.ended_ms) {
        set_result(t, &result);
    }
    return 0;
}

static void publish_result(struct restore_schedule *t, uint64_t index, const struct error *failed)
{
    struct restore_result result = t->last;
    struct replica_status status;
    uint64_t now = env_wall_ms(t->node->env);

    result.ended_ms = now > result.ended_ms ? now : result.ended_ms + 1; /* clocks differ a little */
    result.node = replica_id(t->replica);
    shorten_printf(result.error, sizeof result.error, "%s", failed != NULL ? failed->text : "");
    if (failed == NULL) {
        result.success_ms = now;
        result.success_index = index;
    }
    set_result(t, &result);
    replica_status(t->replica, &status);
    for (unsigned i = 0; i < status.count; i++) {
        send_result(&t->part, status.members[i].id);
    }
}

/* ---- the schedule ---- */

static void postpone(struct restore_schedule *t)
{
    t->next_ms = env_now_ms(t->node->env) + MIN(t->every_ms, RETRY_MS);
}

/* A new backup needs nothing of the archive before it. It is requested once, because each backup makes a
 * prune remove an older one, which may be the last that can be restored. */
static void request_backup(struct restore_schedule *t, const struct error *failed)
{
    bool is_damage = failed->code == Q_CORRUPT || failed->code == Q_NOT_FOUND || failed->code == Q_MISMATCH;

    if (is_damage && !t->has_requested) {
        t->has_requested = true;
        backups_request(t->backups);
    }
}

static void on_job_done(void *owner, uint64_t index, const struct error *failed)
{
    struct restore_schedule *t = owner;

    t->job = NULL;
    postpone(t);
    if (failed == NULL) {
        t->has_requested = false;
        log_event(t, "restore_tested index=%" PRIu64 " ms=%" PRIu64, index,
                  env_now_ms(t->node->env) - t->began_ms);
    } else if (failed->code == Q_CLOSED) {
        return;
    } else {
        log_event(t, "restore_test_failed error=\"%s\" retry_ms=%" PRIu64, failed->text,
                  MIN(t->every_ms, RETRY_MS));
        request_backup(t, failed);
    }
    publish_result(t, index, failed);
}

static bool is_due(const struct restore_schedule *t)
{
    return env_now_ms(t->node->env) >= t->next_ms &&
           (t->last.error[0] != '\0' || env_wall_ms(t->node->env) >= t->last.ended_ms + t->every_ms);
}

static void begin_waiting(struct restore_schedule *t, const struct replica_status *status)
{
    t->is_waiting = true;
    t->began_ms = env_now_ms(t->node->env);
    t->config.index = status->applied;
    memcpy(t->config.digest, status->digest, DIGEST_BYTES);
}

static void start_job(struct restore_schedule *t, const struct replica_status *status)
{
    struct error e;

    t->is_waiting = false;
    t->began_ms = env_now_ms(t->node->env);
    t->config.position = status->position;
    t->config.spare_bytes = status->disk_needed + MARGIN_BYTES;
    if (restore_job_start(&t->config, &t->job, &e) != 0) {
        on_job_done(t, 0, &e);
    }
}

/* Gives the space of a running test back as soon as writes lack it. */
static void watch_job(struct restore_schedule *t, const struct replica_status *status)
{
    backups_note_answer(t->backups, restore_job_progress(t->job).answered_ms);
    if (status->disk_full) {
        restore_job_cancel(t->job);
    }
}

static bool may_start(const struct restore_schedule *t)
{
    enum backups_reach reach = backups_reach(t->backups, t->config.index);

    return reach == BACKUPS_REACHED || (reach == BACKUPS_FAILING && env_now_ms(t->node->env) - t->began_ms >=
                                                                        MIN(t->every_ms, PATIENCE_MS));
}

static void on_tick(struct replica_part *part)
{
    struct restore_schedule *t = schedule_of(part);
    struct replica_status status;

    if (t->backups == NULL) {
        return;
    }
    if (is_future(t, &t->last)) {
        set_result(t, &(struct restore_result){.ended_ms = 0});
    }
    if (t->job == NULL && !is_due(t)) {
        t->is_waiting = false;
        return;
    }
    replica_status(t->replica, &status);
    if (t->job != NULL) {
        watch_job(t, &status);
    } else if (!backup_turn_is_ours(t->replica, &status)) {
        t->is_waiting = false;
    } else if (!t->is_waiting) {
        begin_waiting(t, &status);
    } else if (may_start(t)) {
        start_job(t, &status);
    }
}

/* ---- the part ---- */

static void on_stop(struct replica_part *part)
{
    struct restore_schedule *t = schedule_of(part);

    t->backups = NULL;
    if (t->job != NULL) {
        restore_job_detach(t->job);
        t->job = NULL;
    }
}

static bool is_idle(const struct replica_part *part)
{
    return !schedule_of(part)->is_saving;
}

static const char *check_state(const struct replica_part *part)
{
    const struct restore_schedule *t = schedule_of(part);

    if (t->job != NULL && (t->is_waiting || t->backups == NULL)) {
        return "restore_schedule: a job runs only after the wait, and until the node stops";
    }
    return !t->is_saving && t->saved.ended_ms != t->last.ended_ms
               ? "restore_schedule: the newest result is saved, or is being saved"
               : NULL;
}

static void on_free(struct replica_part *part)
{
    free(schedule_of(part));
}

static const struct replica_part_type part_type = {
    .tick = on_tick,
    .frame_type = FRAME_RESTORE_RESULT,
    .received = on_received,
    .connected = send_result,
    .check_state = check_state,
    .stop = on_stop,
    .abort = on_stop,
    .is_idle = is_idle,
    .free = on_free,
};

int restore_schedule_attach(struct replica *r, struct error *e)
{
    struct restore_schedule *t = calloc(1, sizeof *t);

    if (t == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the restore test");
    }
    t->part.type = &part_type;
    t->replica = r;
    t->node = replica_config(r);
    replica_attach(r, &t->part);
    return 0;
}

void restore_schedule_start(struct replica *r, struct backups *backups, uint64_t every_ms,
                            struct metrics *metrics)
{
    struct restore_schedule *t = schedule_of(replica_part(r, &part_type));
    struct error ignored; /* a test reports it */

    (void)restore_job_clear(t->node->env, t->node->dir, &ignored);
    if (every_ms == 0) {
        return;
    }
    t->backups = backups;
    t->every_ms = every_ms;
    t->config = (struct restore_job_config){.env = t->node->env,
                                            .vfs = t->node->vfs,
                                            .dir = t->node->dir,
                                            .target = *backups_target(backups),
                                            .archives = backups_archive_log(backups),
                                            .done = on_job_done,
                                            .owner = t};
    memcpy(t->metrics, test_metric_table, sizeof test_metric_table);
    metric_set(&t->metrics[M_INTERVAL], (int64_t)every_ms);
    metrics_register(metrics, t->metrics, TEST_METRICS);
    if (restore_result_load(t->node->env, t->node->dir, &t->saved)) {
        set_result(t, &t->saved);
    }
}

bool restore_schedule_cancel(struct replica *r)
{
    struct restore_schedule *t = schedule_of(replica_part(r, &part_type));

    if (t->job != NULL) {
        restore_job_cancel(t->job);
    }
    return t->job == NULL;
}

void restore_schedule_put_status(const struct replica *r, struct json *j)
{
    const struct restore_schedule *t = schedule_of(replica_part(r, &part_type));
    struct restore_job_progress progress = {.phase = t->is_waiting ? "waiting" : "idle"};

    if (t->every_ms == 0) {
        return;
    }
    if (t->job != NULL) {
        progress = restore_job_progress(t->job);
    }
    js_put_object(j, "restore_test");
    js_put_unsigned(j, "every_ms", t->every_ms);
    js_put_string(j, "phase", progress.phase);
    js_put_unsigned(j, "percent", progress.percent);
    js_put_unsigned(j, "last_success_ms", t->last.success_ms);
    js_put_unsigned(j, "last_success_index", t->last.success_index);
    js_put_unsigned(j, "last_ms", t->last.ended_ms);
    js_put_unsigned(j, "last_node", t->last.node);
    js_put_string(j, "error", t->last.error);
    js_end_object(j);
}
