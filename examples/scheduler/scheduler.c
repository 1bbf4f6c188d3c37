/* A job scheduler: run three instances, and only the leader fires. It has one thread, and while no job is due
 * it neither polls nor writes. Usage: scheduler CONFIG [EVERY_MS], the interval of its first job. */
#include <inttypes.h>
#include <poll.h>
#include <quorate.h>
#include <signal.h>
#include <stdio.h>
#include <sys/signalfd.h>
#include <unistd.h>

static const char schema[] =
    "CREATE TABLE jobs (name TEXT PRIMARY KEY, every_ms INTEGER NOT NULL, due INTEGER NOT NULL) STRICT;"
    "CREATE TABLE runs (job TEXT, due INTEGER, term INTEGER) STRICT;"
    "CREATE TRIGGER advance AFTER INSERT ON runs BEGIN"
    " UPDATE jobs SET due = due + every_ms WHERE name = new.job; END;"
    "CALL job.deploy('due_job', 'SELECT name, due FROM jobs WHERE due <= now_ms() ORDER BY due LIMIT 1');"
    "CALL job.deploy('due_job.ready', 'SELECT min(due) FROM jobs')";

struct scheduler {
    struct quorate_queue *queue;
    FILE *out;
    struct quorate_error *end;  /* why the scheduler has ended */
    uint64_t term;              /* the term in which this node leads; 0 if it does not */
    uint64_t job_term, count;   /* the term in which due_job was called; the number of such calls */
    struct quorate_result *job; /* name and due time of the job that is fired, but not yet recorded */
    bool waits, pauses, stops;  /* it waits for a callback, and pauses after a failure */
};

/* Your work goes here. "fired" can repeat, so give name and due time to other systems as an idempotency key.
 * "undone" means that this run will never be recorded: discard its results. */
static void work(const struct scheduler *s, const char *verb)
{
    const char *name = quorate_result_value(s->job, 0, 0).bytes;
    int64_t due = quorate_result_value(s->job, 0, 1).integer;
    fprintf(s->out, "%s %s %" PRId64 " %" PRIu64 "\n", verb, name, due, s->job_term);
    fflush(s->out);
}

static void on_due(void *ctx, struct quorate_result *job, const struct quorate_error *error)
{
    struct scheduler *s = ctx;
    s->waits = false;
    s->pauses = error != nullptr;
    if (quorate_result_rows(job) > 0 && s->term == s->job_term && !s->stops) {
        s->job = job;
        work(s, "fired");
    } else {
        quorate_result_free(job);
    }
}

/* Only the fence proves that the run is not recorded. After any other error, the write is retried. */
static void on_recorded(void *ctx, struct quorate_result *result, const struct quorate_error *error)
{
    struct scheduler *s = ctx;
    bool failed = error != nullptr && quorate_reason(error) == QUORATE_DEPOSED;
    if (failed) {
        work(s, "undone");
    }
    s->waits = false;
    s->pauses = error != nullptr && !failed;
    if (!s->pauses) {
        quorate_result_free(s->job);
        s->job = nullptr;
    }
    quorate_result_free(result);
}

static int record(struct scheduler *s)
{
    char key[64], sql[] = "INSERT INTO runs VALUES (?, ?, ?)";
    struct quorate_call_options call = {.size = sizeof call};
    const struct quorate_value run[] = {quorate_result_value(s->job, 0, 0),
                                        quorate_result_value(s->job, 0, 1),
                                        {.type = QUORATE_INTEGER, .integer = (int64_t)s->job_term}};
    snprintf(key, sizeof key, "run %" PRIu64 " of term %" PRIu64, s->count, s->job_term);
    call.idempotency_key = key;     /* A retry does not record the run again. */
    call.leader_term = s->job_term; /* The fence: if this node was deposed meanwhile, the write fails. */
    return quorate_submit_execute(s->queue, &call, sql, run, 3, on_recorded, s, s->end);
}

static void on_status(void *ctx, struct quorate_status *status, const struct quorate_error *error)
{
    struct scheduler *s = ctx;
    if (!s->stops && status != nullptr) {
        s->term = status->ready && status->leader == status->id ? status->term : 0;
        quorate_submit_watch(s->queue, nullptr, status->version, on_status, s, s->end);
    } else if (!s->stops) {
        *s->end = *error; /* The node has failed, or was removed. */
    }
    quorate_status_free(status);
}

/* Fires jobs until a signal arrives, or the node ends, which is an error. Then it stops the node. */
static int schedule(struct quorate *node, const char *every_ms, FILE *out, struct quorate_error *e)
{
    const struct quorate_call_options wait = {.size = sizeof wait, .wait_ms = 60'000};
    struct scheduler s = {.out = out, .end = e};
    char first_job[80];
    sigset_t signals;

    snprintf(first_job, sizeof first_job, "INSERT INTO jobs VALUES ('report', %.9s, now_ms())", every_ms);
    e->code = QUORATE_OK;
    if (quorate_migrate(node, (const char *[]){schema, first_job}, 2, e) == 0 &&
        quorate_queue_new(node, 0, 0, &s.queue, e) == 0) {
        quorate_submit_watch(s.queue, nullptr, 0, on_status, &s, e);
    }
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    const int signal_fd = signalfd(-1, &signals, 0);
    while (!s.stops && e->code == QUORATE_OK) {
        struct pollfd fds[] = {{signal_fd, POLLIN, 0}, {quorate_queue_fd(s.queue), POLLIN, 0}};
        s.pauses = poll(fds, 2, s.pauses ? 100 : -1) != 0 && s.pauses;
        s.stops = fds[0].revents != 0;
        quorate_queue_run(s.queue, 0, nullptr);
        if (!s.waits && !s.pauses && s.job != nullptr) {
            s.waits = record(&s) == 0;
        } else if (!s.waits && !s.pauses && s.term != 0) {
            s.job_term = s.term;
            s.count++;
            s.waits = quorate_submit_call(s.queue, &wait, "due_job", nullptr, on_due, &s, e) == 0;
        }
    }
    s.stops = true;
    close(signal_fd);
    quorate_stop(node); /* transfers leadership, and ends the pending calls */
    quorate_queue_free(s.queue);
    quorate_result_free(s.job);
    return (int)e->code;
}

int main(int argc, char **argv)
{
    struct quorate_options *options = quorate_options_new();
    struct quorate_error e = {.text = "usage: scheduler CONFIG [EVERY_MS]"};
    struct quorate *node;
    bool failed = argc < 2 || options == nullptr || quorate_options_file(options, argv[1], &e) != 0 ||
                  quorate_start(options, &node, &e) != 0 ||
                  schedule(node, argc > 2 ? argv[2] : "1000", stdout, &e) != 0;
    if (failed) {
        fprintf(stderr, "scheduler: %s\n", e.text);
    }
    quorate_options_free(options);
    return failed;
}
