/* A job scheduler: run three instances, and only the leader fires. It has one thread, and while no job is due
 * it neither polls nor writes.
 *
 *     scheduler CONFIG */
#include <inttypes.h>
#include <poll.h>
#include <quorate.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/signalfd.h>

static const char *const steps[] = {
    "CREATE TABLE jobs (name TEXT PRIMARY KEY, every_ms INTEGER NOT NULL, due INTEGER NOT NULL) STRICT;"
    "CREATE TABLE runs (job TEXT, due INTEGER, node INTEGER, term INTEGER, PRIMARY KEY (job, due)) STRICT;"
    "CREATE TRIGGER advance BEFORE INSERT ON runs BEGIN"
    " UPDATE jobs SET due = due + every_ms WHERE name = new.job AND due = new.due; END;"
    "CALL job.deploy('due_job', 'SELECT name, due FROM jobs WHERE due <= now_ms() ORDER BY due LIMIT 1');"
    "CALL job.deploy('due_job.ready', 'SELECT min(due) FROM jobs')",
    "INSERT INTO jobs VALUES ('report', 1000, now_ms())",
};

struct scheduler {
    struct quorate_queue *queue;
    uint64_t id;
    uint64_t term;      /* the term in which this node leads; 0 if it does not */
    uint64_t busy_term; /* the term in which the pending call began; 0 if there is none */
    bool pauses;        /* true after a failure, so that the loop does not spin */
    bool stops;
};

static void check(int rv, const struct quorate_error *e)
{
    if (rv != 0) {
        fprintf(stderr, "scheduler: %s\n", e->text);
        exit(EXIT_FAILURE);
    }
}

/* Your work goes here. It can repeat, so give NAME and DUE to other systems as an idempotency key. */
static void fire(const char *name, int64_t due)
{
    printf("fired %s %" PRId64 "\n", name, due);
    fflush(stdout);
}

/* Any failure, also an unknown outcome, leads back to due_job: the table says what is still to do. */
static void on_done(void *ctx, struct quorate_result *result, const struct quorate_error *error)
{
    struct scheduler *s = ctx;

    if (error != nullptr && !s->stops) {
        fprintf(stderr, "scheduler: %s: %s\n", quorate_errstr(quorate_reason(error)), error->text);
    }
    s->pauses = error != nullptr;
    s->busy_term = 0;
    quorate_result_free(result);
}

static void on_due(void *ctx, struct quorate_result *job, const struct quorate_error *error)
{
    struct scheduler *s = ctx;
    struct quorate_error e;

    if (quorate_result_rows(job) == 0 || s->term != s->busy_term || s->stops) {
        on_done(s, job, error);
        return;
    }
    const struct quorate_value run[] = {quorate_result_value(job, 0, 0),
                                        quorate_result_value(job, 0, 1),
                                        {.type = QUORATE_INTEGER, .integer = (int64_t)s->id},
                                        {.type = QUORATE_INTEGER, .integer = (int64_t)s->term}};
    /* The fence: if this node is deposed meanwhile, the write fails. */
    const struct quorate_call_options fence = {.size = sizeof fence, .leader_term = s->term};
    const char *sql = "INSERT INTO runs VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING";

    fire(run[0].bytes, run[1].integer);
    check(quorate_submit_execute(s->queue, &fence, sql, run, 4, on_done, s, &e), &e);
    quorate_result_free(job);
}

static void on_status(void *ctx, struct quorate_status *status, const struct quorate_error *error)
{
    struct scheduler *s = ctx;
    struct quorate_error e;

    if (!s->stops) {
        check(status == nullptr, error); /* The node has failed, or was removed. */
        s->id = status->id;
        s->term = status->ready && status->leader == status->id ? status->term : 0;
        check(quorate_submit_watch(s->queue, nullptr, status->version, on_status, s, &e), &e);
    }
    quorate_status_free(status);
}

int main(int argc, char **argv)
{
    const struct quorate_call_options wait = {.size = sizeof wait, .wait_ms = 60'000};
    struct quorate_options *options = quorate_options_new();
    struct scheduler s = {};
    struct quorate_error e;
    struct quorate *node;
    sigset_t signals;

    if (argc != 2 || options == nullptr) {
        fprintf(stderr, "usage: scheduler CONFIG\n");
        exit(2);
    }
    check(quorate_options_file(options, argv[1], &e), &e);
    check(quorate_start(options, &node, &e), &e);
    quorate_options_free(options);
    check(quorate_migrate(node, steps, sizeof steps / sizeof steps[0], &e), &e);
    check(quorate_queue_new(node, 0, 0, &s.queue, &e), &e);
    check(quorate_submit_watch(s.queue, nullptr, 0, on_status, &s, &e), &e);

    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, nullptr);
    struct pollfd fds[] = {{signalfd(-1, &signals, 0), POLLIN, 0}, {quorate_queue_fd(s.queue), POLLIN, 0}};
    while (!s.stops) {
        if (s.term != 0 && s.busy_term == 0 && !s.pauses) {
            s.busy_term = s.term;
            check(quorate_submit_call(s.queue, &wait, "due_job", nullptr, on_due, &s, &e), &e);
        }
        s.pauses = poll(fds, 2, s.pauses ? 100 : -1) != 0 && s.pauses;
        s.stops = fds[0].revents != 0;
        quorate_queue_run(s.queue, 0, nullptr);
    }
    quorate_stop(node); /* transfers leadership, and ends the pending calls */
    return quorate_queue_free(s.queue);
}
