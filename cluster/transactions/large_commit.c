#include "cluster/transactions/large_commit.h"

#include <assert.h>
#include <stdlib.h>

#include "cluster/requests/requests.h"

/* The disk needs free space for the rows of a bulk load, for their changes in the feed, and for both again in
 * the WAL. */
enum { COMMIT_COPIES = 5 };

struct large_commit {
    struct context *context;
    struct trials_command *commit;
    uint64_t term;
    struct replica_request whole, *last_step;
    struct trials_command run; /* LAST_STEP on its way into the log */
    bool is_cancelled;
    bool has_run; /* true after the DONE of RUN */
};

static bool is_in_term(const struct large_commit *l)
{
    return l->context->raft->leads && l->context->raft->term == l->term;
}

static void on_run(struct trials_command *run, const struct batcher_answer *response)
{
    struct large_commit *l = CONTAINER_OF(run, struct large_commit, run);
    struct replica_request *step = l->last_step;

    l->has_run = true;
    step->done(step, &(struct replica_answer){.error = response->error,
                                              .result = response->result,
                                              .len = response->len,
                                              .index = response->index});
}

static void release_lock(struct trials_command *run)
{
    struct trials_command *commit = CONTAINER_OF(run, struct large_commit, run)->commit;

    commit->release_lock(commit);
}

/* The last step goes into the log in the term of its transaction, or never. Otherwise:
 * 1. The leader sends the fragments, and loses its term.
 * 2. The next leader finds no key of the COMMIT, and tells the client that nothing was stored.
 * 3. The client runs the transaction again. The last step still arrives, and stores the rows twice. */
static void submit_last_step(struct replica_request *whole, struct replica_request *step)
{
    struct large_commit *l = CONTAINER_OF(whole, struct large_commit, whole);
    struct batcher_answer refused = {.error = trials_not_leader};
    struct command decoded;

    assert(l->last_step == NULL);
    l->last_step = step;
    l->run = (struct trials_command){.bytes = step->command,
                                     .len = step->len,
                                     .deadline_ms = l->commit->deadline_ms,
                                     .runs_commit = true,
                                     .ran = l->commit->ran,
                                     .requester = l->commit->requester,
                                     .release_lock = l->commit->release_lock != NULL ? release_lock : NULL,
                                     .done = on_run};
    if (l->is_cancelled) {
        error_set(&refused.error, Q_SQL, "%s", stream_failure_text(STREAM_ENDED));
    }
    l->run.ran.disk_bytes += COMMIT_COPIES * whole->len;
    if (l->is_cancelled || !is_in_term(l) ||
        command_decode(step->command, step->len, &decoded, &refused.error) != 0 ||
        trials_push(l->context->trials, &l->run, &decoded, &refused.error) != 0) {
        on_run(&l->run, &refused);
    }
}

static void on_done(struct replica_request *whole, const struct replica_answer *response)
{
    const struct large_commit *l = CONTAINER_OF(whole, struct large_commit, whole);
    struct batcher_answer reply = {
        .error = response->error, .result = response->result, .len = response->len, .index = response->index};

    if (l->last_step == NULL && !is_in_term(l)) {
        reply.error = trials_not_leader;
    }
    l->commit->done(l->commit, &reply);
}

int large_commit_send(struct context *context, struct trials_command *commit, uint64_t timeout_ms,
                      struct large_commit **ret_large, struct error *e)
{
    struct large_commit *l = calloc(1, sizeof *l);

    if (l == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a large COMMIT");
    }
    l->context = context;
    l->commit = commit;
    l->term = context->raft->term;
    l->whole = (struct replica_request){.command = commit->bytes,
                                        .len = commit->len,
                                        .level = READ_STRONG,
                                        .timeout_ms = timeout_ms,
                                        .only_here = true,
                                        .submit_last_step = submit_last_step};
    *ret_large = l;
    return requests_send_in_parts(context->requests, &l->whole, on_done, e);
}

struct trials_command *large_commit_last_step(struct large_commit *l)
{
    return l->last_step != NULL && !l->has_run ? &l->run : NULL;
}

bool large_commit_cancel(struct large_commit *l)
{
    l->is_cancelled = l->last_step == NULL;
    return l->is_cancelled;
}
