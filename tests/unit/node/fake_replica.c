#include "tests/unit/node/fake_replica.h"

#include <unistd.h>

#include "cluster/disk/snapshots.h"
#include "cluster/integrity/content_check.h"
#include "cluster/membership/changes.h"
#include "cluster/replica/peer_call.h"
#include "cluster/replica/replica_dump.h"
#include "cluster/replica/replica_long_writes.h"
#include "cluster/replica/replica_snapshots.h"
#include "cluster/replica/replica_status.h"
#include "cluster/streams/streams.h"
#include "cluster/vacuum/vacuum.h"
#include "storage/engine/readers.h"
#include "storage/engine/scanner.h"
#include "storage/transfer/dump.h"
#include "tests/lib/apply_entry.h"
#include "tests/unit/test.h"

/* ---- env ---- */

struct env_timer {
    uv_timer_t timer;
    void (*fire)(void *owner);
    void *owner;
};

static uint64_t now_us(struct env *env)
{
    return uv_hrtime() / 1000;
}

static uint64_t wall_ms(struct env *env)
{
    const struct replica *r = CONTAINER_OF(env, struct replica, env);

    return UINT64_C(1700000000000) +
           (r->clock_goes_from_us != 0 ? (now_us(env) - r->clock_goes_from_us) / 1000 : 0);
}

static struct env_timer *timer_new(struct env *env, void (*fire)(void *owner), void *owner)
{
    struct replica *r = CONTAINER_OF(env, struct replica, env);
    struct env_timer *t = calloc(1, sizeof *t);
    assert_non_null(t);
    t->fire = fire;
    t->owner = owner;
    uv_timer_init(r->loop, &t->timer);
    return t;
}

static void on_timer(uv_timer_t *timer)
{
    struct env_timer *t = CONTAINER_OF(timer, struct env_timer, timer);
    t->fire(t->owner);
}

static void timer_start(struct env_timer *t, uint64_t at_us)
{
    uint64_t now = uv_hrtime() / 1000;
    uv_timer_start(&t->timer, on_timer, at_us > now ? (at_us - now) / 1000 + 1 : 0, 0);
}

static void on_timer_closed(uv_handle_t *handle)
{
    free(CONTAINER_OF((uv_timer_t *)handle, struct env_timer, timer));
}

static void timer_stop(struct env_timer *t)
{
    uv_timer_stop(&t->timer);
}

static void timer_free(struct env_timer *t)
{
    if (t != NULL) {
        uv_close((uv_handle_t *)&t->timer, on_timer_closed);
    }
}

static void draw(struct env *env, void *p, size_t n)
{
    assert_int_equal(getentropy(p, n), 0);
}

struct errand {
    uv_work_t work;
    struct env_work *of;
};

static void run_errand(uv_work_t *work)
{
    struct env_work *of = CONTAINER_OF(work, struct errand, work)->of;

    of->run(of);
}

static void end_errand(uv_work_t *work, int status)
{
    struct errand *errand = CONTAINER_OF(work, struct errand, work);
    struct env_work *of = errand->of;

    free(errand);
    of->done(of);
}

static void run(struct env *env, struct env_work *work)
{
    struct errand *errand = calloc(1, sizeof *errand);

    assert_non_null(errand);
    errand->of = work;
    uv_queue_work(CONTAINER_OF(env, struct replica, env)->loop, &errand->work, run_errand, end_errand);
}

static const struct env_ops ops = {.now_us = now_us,
                                   .random = draw,
                                   .wall_ms = wall_ms,
                                   .run = run,
                                   .timer_new = timer_new,
                                   .timer_start = timer_start,
                                   .timer_stop = timer_stop,
                                   .timer_free = timer_free};

/* ---- life ---- */

static uint64_t elapsed_ns(void *ctx)
{
    return uv_hrtime();
}

/* Good enough to tell values apart. */
static bool hash(void *ctx, const void *p, size_t n, uint8_t ret_hash[KEYED_HASH_BYTES])
{
    memset(ret_hash, 0, KEYED_HASH_BYTES);
    memcpy(ret_hash, p, n < KEYED_HASH_BYTES ? n : KEYED_HASH_BYTES);
    return true;
}

void fake_replica_open(struct replica *r, uv_loop_t *loop)
{
    struct store_config config = {
        .readers = 2, .result_max = UINT64_C(8) * 1024 * 1024, .elapsed_ns = elapsed_ns, .hash = hash};
    struct error e;

    memset(r, 0, sizeof *r);
    r->env.ops = &ops;
    r->loop = loop;
    scratch_open(&r->scratch);
    config.path = scratch_path(&r->scratch, "db.sqlite");
    if (store_open(&config, &r->store, &e) != 0) {
        fail_msg("%s", e.text);
    }
    uv_mutex_init(&r->writing);
    list_init(&r->held_jobs);
    list_init(&r->vacuums);
    r->status = (struct replica_status){.id = 1,
                                        .term = 3,
                                        .leader = 1,
                                        .state = "leader",
                                        .cluster_id = {0xab, 0xcd},
                                        .cluster_name = "test",
                                        .incarnation = UINT64_C(0xfedcba9876543210),
                                        .log_first = 1,
                                        .commit = 9,
                                        .ready = true,
                                        .voters = 3,
                                        .count = 3};
    for (unsigned i = 0; i < 3; i++) {
        struct replica_member *m = &r->status.members[i];
        *m = (struct replica_member){.id = i + 1,
                                     .role = ROLE_VOTER,
                                     .wanted = MEMBER_AUTO,
                                     .voter = true,
                                     .leader = i == 0,
                                     .reachable = i != 2};
        snprintf(m->address, sizeof m->address, "10.0.0.%u:4002", i + 1);
        snprintf(m->api_address, sizeof m->api_address, "http://10.0.0.%u:4001", i + 1);
    }
    r->status.members[2].last_heard_ms = 1234;
}

void fake_replica_close(struct replica *r)
{
    store_close(r->store);
    scratch_close(&r->scratch);
    uv_mutex_destroy(&r->writing);
}

/* ---- requests ---- */

struct job {
    uv_work_t work;
    struct list link; /* while it is held */
    struct replica *replica;
    struct replica_request *request;
    struct stream_request *stream;
    struct replica_wait *wait;
    struct peer_call *call;
    struct replica_take *take;
    struct file_loan *loan;
    struct replica_dump *dump;
    struct replica_change *change;
    struct replica_check *check;
    bool vacuums; /* those who wait for the end of one */
    struct buf result;
    struct replica_answer answer;
    bool formatted;
};

static void apply(struct job *job)
{
    struct replica *r = job->replica;
    struct store_position at;
    struct batch batch = {
        .term = 1, .command_version = COMMAND_VERSION_MAX, .commands = 1, .time_ms = wall_ms(&r->env)};
    struct buf entry, results;
    struct cursor c;
    struct error e;

    buf_init(&entry, SIZE_MAX);
    buf_init(&results, SIZE_MAX);
    uv_mutex_lock(&r->writing);
    store_position(r->store, &at);
    batch.index = at.index + 1;
    batch_put_header(&entry, &batch);
    buf_put_blob(&entry, job->request->command, job->request->len);
    if (apply_entry(r->store, batch.index, 1, entry.data, entry.len, &results, &e) != 0) {
        fail_msg("%s", e.text);
    }
    uv_mutex_unlock(&r->writing);
    c = cursor_of(results.data, results.len);
    c = cursor_blob(&c);
    buf_put_bytes(&job->result, c.p, cursor_left(&c));
    buf_close(&results);
    buf_close(&entry);
    job->answer.index = batch.index;
    job->answer.logged = true;
}

static int put_dump(void *ctx, const void *p, size_t n, struct error *e)
{
    assert_int_equal(fwrite(p, 1, n, ctx), n);
    return 0;
}

static void dump(struct replica *r, struct replica_dump *d)
{
    if (r->take_fails.code != Q_OK) {
        d->error = r->take_fails;
        return;
    }
    int rv =
        d->vacuum ? scanner_vacuum(store_scanner(r->store), d->path, UINT64_MAX, &d->index, &d->error) : 0;
    FILE *f = rv == 0 ? fopen(d->path, d->vacuum ? "r" : "wx") : NULL;
    struct dump_out out = {.put = put_dump, .ctx = f};

    if (rv != 0) {
        return;
    }
    assert_non_null(f);
    if (d->vacuum) {
        fseek(f, 0, SEEK_END);
    } else {
        (void)scanner_dump(store_scanner(r->store), d->tables, &out, &d->index, &d->error);
    }
    d->bytes = (uint64_t)ftell(f);
    fclose(f);
    if (d->error.code != Q_OK) {
        unlink(d->path);
    }
}

static void on_thread(uv_work_t *work)
{
    struct job *job = CONTAINER_OF(work, struct job, work);

    if (job->dump != NULL) {
        dump(job->replica, job->dump);
        return;
    }
    struct replica_request *request = job->request;
    struct command command;
    struct error e;
    bool reads;

    if (request == NULL || job->answer.error.code != Q_OK) {
        return;
    }
    assert_int_equal(command_decode(request->command, request->len, &command, &e), 0);
    reads = command_reads(command.op) || (command.op == COMMAND_SQL_REQUEST &&
                                          readers_is_read_only(store_readers(job->replica->store), &command));
    if (!reads || request->level == READ_STRONG) {
        apply(job);
        return;
    }
    assert_int_equal(readers_run(store_readers(job->replica->store), &command,
                                 (struct read_limits){.timeout_ms = request->sql_timeout_ms}, &job->result,
                                 &job->answer.index, &e),
                     0);
    if (request->format != NULL) {
        request->format(request, job->result.data, job->result.len);
        job->formatted = true;
    }
}

static void end_change(struct replica *r, struct replica_change *change)
{
    struct error failed = r->change_fails;

    if (failed.code == Q_OK && r->change_decided != NULL) {
        r->change_decided(r);
    }
    change->done(change, failed.code != Q_OK ? &failed : NULL);
}

static void end_vacuums(struct replica *r)
{
    struct list *link;

    r->vacuum.running = false;
    while ((link = list_pop(&r->vacuums)) != NULL) {
        struct vacuum_wait *wait = CONTAINER_OF(link, struct vacuum_wait, link);
        wait->done(wait, r->vacuum_fails.code != Q_OK ? &r->vacuum_fails : NULL);
    }
}

static void on_loop(uv_work_t *work, int status)
{
    struct job *job = CONTAINER_OF(work, struct job, work);
    job->replica->under_way--;
    if (job->take != NULL) {
        job->take->index = job->replica->snapshot_index;
        job->take->term = job->replica->snapshot_term;
        job->take->done(job->take, NULL);
    } else if (job->loan != NULL) {
        job->loan->path = job->replica->file;
        job->loan->bytes = job->replica->file_bytes;
        job->loan->index = job->replica->snapshot_index;
        job->loan->ready(job->loan, NULL);
    } else if (job->dump != NULL) {
        job->dump->done(job->dump, job->dump->error.code != Q_OK ? &job->dump->error : NULL);
    } else if (job->stream != NULL) {
        job->stream->done(job->stream, &(struct stream_answer){.error = job->replica->fail});
    } else if (job->vacuums) {
        end_vacuums(job->replica);
    } else if (job->check != NULL) {
        job->check->done(job->check, NULL);
    } else if (job->change != NULL) {
        end_change(job->replica, job->change);
    } else if (job->call != NULL) {
        job->call->done(job->call, job->call->ended.code != Q_OK ? &job->call->ended : NULL);
    } else if (job->wait != NULL) {
        struct error *failed = &job->replica->wait_failed;
        job->wait->reached(job->wait, failed->code != Q_OK ? failed : NULL);
    } else {
        job->replica->formatted += job->formatted;
        if (!job->formatted && job->answer.error.code == Q_OK) {
            job->answer.result = job->result.data;
            job->answer.len = job->result.len;
            struct cursor first = cursor_of(job->result.data, job->result.len);
            if (result_open_replay(&first, &job->answer.replay, &job->answer.index, &job->answer.error)) {
                job->answer.result = first.p;
                job->answer.len = cursor_left(&first);
            }
        }
        job->request->done(job->request, &job->answer);
    }
    buf_close(&job->result);
    free(job);
}

static void start(struct job *job)
{
    struct replica *r = job->replica;

    if (r->holds) {
        list_push(&r->held_jobs, &job->link);
        r->held_count++;
    } else {
        uv_queue_work(r->loop, &job->work, on_thread, on_loop);
    }
}

void fake_replica_release(struct replica *r)
{
    struct list *link;

    r->holds = false;
    while ((link = list_pop(&r->held_jobs)) != NULL) {
        start(CONTAINER_OF(link, struct job, link));
    }
}

static struct job *new_job(struct replica *r)
{
    struct job *job = calloc(1, sizeof *job);
    assert_non_null(job);
    job->replica = r;
    r->under_way++;
    buf_init(&job->result, SIZE_MAX);
    return job;
}

void replica_submit(struct replica *r, struct replica_request *request)
{
    struct job *job = new_job(r);
    struct command command;
    struct error e;

    assert_int_equal(command_decode(request->command, request->len, &command, &e), 0);
    if (r->asked != NULL) {
        r->asked(r, &command);
    }
    r->submitted++;
    r->seen = *request;
    r->seen_op = command.op;
    job->request = request;
    job->answer.error = r->fail;
    job->answer.served_by = r->served_by != 0 ? r->served_by : r->status.id;
    start(job);
}

/* It only fails: streams are tested on real nodes. */
void replica_submit_stream(struct replica *r, struct stream_request *request)
{
    struct job *job = new_job(r);

    assert_int_not_equal(r->fail.code, Q_OK);
    job->stream = request;
    start(job);
}

void replica_status(struct replica *r, struct replica_status *ret_status)
{
    struct store_position at;
    store_position(r->store, &at);
    r->statuses++;
    *ret_status = r->status;
    ret_status->applied = ret_status->log_last = ret_status->log_durable = at.index;
    memcpy(ret_status->digest, at.digest, DIGEST_BYTES);
}

void replica_read_tables(struct replica *r, const uint8_t *command, size_t n,
                         struct touched_tables *ret_tables)
{
    struct command decoded;
    struct error e;

    assert_int_equal(command_decode(command, n, &decoded, &e), 0);
    readers_find_tables(store_readers(r->store), &decoded, ret_tables);
}

bool replica_touched(const struct replica *r, const struct touched_tables *tables, uint64_t index)
{
    return touched_since(&store_shared(r->store)->touched, tables, index);
}

void replica_wait(struct replica *r, struct replica_wait *wait)
{
    struct job *job = new_job(r);
    r->waited_for = wait->index;
    job->wait = wait;
    start(job);
}

static void start_call(struct replica *r, struct peer_call *call)
{
    struct job *job = new_job(r);
    job->call = call;
    start(job);
}

void replica_transfer(struct replica *r, uint64_t to, struct peer_call *call)
{
    call->ended = r->transfer_fails;
    if (call->ended.code == Q_OK) {
        r->transferred_to = to;
        r->status.leader = r->leader_after_transfer != 0 ? r->leader_after_transfer : r->status.leader;
    }
    start_call(r, call);
}

int replica_check(struct replica *r, struct replica_check *check, struct error *e)
{
    if (r->check_fails.code != Q_OK) {
        *e = r->check_fails;
        return (int)e->code;
    }
    struct job *job = new_job(r);
    check->found = r->checked;
    job->check = check;
    start(job);
    return 0;
}

int replica_resolve_dispute(struct replica *r, bool right, struct error *e)
{
    r->judged = right ? "right" : "wrong";
    if (r->judge_fails.code != Q_OK) {
        *e = r->judge_fails;
    }
    return (int)r->judge_fails.code;
}

int replica_vacuum(struct replica *r, struct vacuum_wait *wait, struct error *e)
{
    if (r->fail.code != Q_OK) {
        *e = r->fail;
        return (int)e->code;
    }
    r->vacuum.running = true;
    list_push(&r->vacuums, &wait->link);
    if (!r->vacuum_hangs) {
        struct job *job = new_job(r);
        job->vacuums = true;
        start(job);
    }
    return 0;
}

void replica_forget_vacuum(struct vacuum_wait *wait)
{
    list_remove(&wait->link);
}

const struct vacuum_view *replica_vacuum_view(const struct replica *r)
{
    return &r->vacuum;
}

unsigned replica_conflicts(struct replica *r, const struct conflict **ret_conflicts)
{
    return 0;
}

unsigned replica_long_writes(UNUSED struct replica *r,
                             UNUSED struct long_write_view ret_writes[LONG_WRITES_MAX])
{
    return 0;
}

void replica_end_write(UNUSED struct replica *r, struct write_end *end)
{
    end->done(end, ERROR_OF(Q_NOT_FOUND, "there is no long write with this id"));
}

unsigned replica_slow_statements(struct replica *r, struct slow_statement ret_statements[SLOW_LIST_MAX])
{
    ret_statements[0] = (struct slow_statement){
        .sql = "SELECT ?", .count = 2, .max_ms = 1500, .last_ns = 3000000, .index = 7};
    return 1;
}

void replica_contact(struct replica *r, uint64_t id, struct peer_call *call)
{
    const struct replica_member *m = r->status.members;
    while (m->id != id) {
        m++;
    }
    r->contacted_ms = call->timeout_ms;
    call->elapsed_us = 1500;
    call->ended.code = Q_OK;
    if (!m->reachable) {
        error_set(&call->ended, Q_NO_LEADER, "not connected");
    } else if (call->report != NULL) {
        buf_printf(call->report, "{\"status\":{\"of\":%u}}", (unsigned)id);
    }
    start_call(r, call);
}

void replica_role(struct replica *r, struct replica_role *ret_role)
{
    struct store_position at;
    store_position(r->store, &at);
    *ret_role = (struct replica_role){.leads = r->status.leader == r->status.id,
                                      .removed = r->status.removed,
                                      .audits = store_shared(r->store)->audits,
                                      .command_version = r->status.command_version,
                                      .term = r->status.term,
                                      .leader = r->status.leader,
                                      .applied = at.index};
}

enum which_sqlite replica_sqlite(UNUSED const struct replica *r)
{
    return LINKED_SQLITE;
}

bool replica_member(struct replica *r, uint64_t id, struct replica_member *ret_member)
{
    for (unsigned i = 0; i < r->status.count; i++) {
        if (r->status.members[i].id == id) {
            *ret_member = r->status.members[i];
            return true;
        }
    }
    return false;
}

uint64_t replica_id(const struct replica *r)
{
    return r->status.id;
}

bool replica_removed(struct replica *r, unsigned i, struct member *ret_member)
{
    bool there = i < sizeof r->removed / sizeof r->removed[0] && r->removed[i].id != 0;

    if (there) {
        *ret_member = r->removed[i];
    }
    return there;
}

void replica_change_member(struct replica *r, struct replica_change *change)
{
    struct job *job = new_job(r);

    r->changes++;
    r->changed = *change;
    change->index = r->change_index;
    job->change = change;
    start(job);
}

int replica_take(struct replica *r, struct replica_take *take, struct error *e)
{
    if (r->take_fails.code != Q_OK) {
        *e = r->take_fails;
        return (int)e->code;
    }
    if (r->take_hangs) {
        r->hanging = take;
    } else {
        struct job *job = new_job(r);
        job->take = take;
        start(job);
    }
    return 0;
}

int replica_lend_file(struct replica *r, struct file_loan *loan, struct error *e)
{
    if (r->take_fails.code != Q_OK) {
        return error_copy(e, &r->take_fails);
    }
    if (r->file == NULL) {
        return error_set(e, Q_NOT_FOUND, "there is no file");
    }
    struct job *job = new_job(r);
    job->loan = loan;
    start(job);
    return 0;
}

void replica_return_file(struct replica *r, struct file_loan *loan)
{
    r->returned++;
    r->damaged += loan->damage.code != Q_OK;
}

int replica_dump(struct replica *r, struct replica_dump *d, struct error *e)
{
    struct job *job = new_job(r);

    r->dumps++;
    d->error.code = Q_OK;
    job->dump = d;
    r->held = job;
    if (!r->dump_hangs) {
        fake_replica_go_on(r);
    }
    return 0;
}

void fake_replica_go_on(struct replica *r)
{
    r->dump_hangs = false;
    start(r->held);
}

void fake_replica_end_takes(struct replica *r)
{
    struct error e;

    if (r->hanging != NULL) {
        error_set(&e, Q_CLOSED, "the node stops");
        r->hanging->done(r->hanging, &e);
        r->hanging = NULL;
    }
}

enum log_wipe replica_wipe_log(UNUSED struct replica *r, UNUSED uint64_t index)
{
    return LOG_WIPED;
}

bool replica_drop_snapshots(UNUSED struct replica *r)
{
    return true;
}

struct in_place *replica_hold_snapshots(struct replica *r)
{
    return in_place_hold(r->snapshots);
}

bool replica_touch_snapshot(struct replica *r, uint64_t index, uint64_t term)
{
    r->touched++;
    return index == r->snapshot_index && term == r->snapshot_term;
}

const char *replica_snapshot_dir(const struct replica *r)
{
    return r->snapshot_dir;
}

void replica_snapshot_damaged(struct replica *r, uint64_t index, uint64_t term, const struct error *why)
{
    r->damaged++;
}

bool replica_compact(struct replica *r)
{
    struct store_position at;

    store_position(r->store, &at);
    r->status.log_first = at.index + 1;
    return true;
}

bool replica_is_compacting(const struct replica *r)
{
    return false;
}
