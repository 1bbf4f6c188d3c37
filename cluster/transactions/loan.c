#include "cluster/transactions/loan.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/cancel_flag.h"
#include "base/race_detector.h"
#include "base/saturating.h"

/* After a larger jump of the clock, the loop must compare it with the majority's again (clocks.h). */
enum { CLOCK_JUMP_MS = 1000 };

struct loan {
    struct loan_terms terms;
    atomic_uint references;

    /* Only the borrower uses these, until it has handed the run over. */
    struct stream_run run;
    enum open_transaction_end end;
    uint64_t steps_hash;
    bool is_interrupted;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t ended;
    const struct loan_request *running; /* NULL between two runs */
    bool is_closed, is_handed_over;
    struct loan_progress progress;
    uint64_t counted_ms; /* MIGRATED_MS includes the current run until this time */
    uint64_t disk_bytes;
    /* The Unix time for writes, less this machine's Unix time, and less its monotonic time. */
    int64_t wall_offset_ms, monotonic_offset_ms;
};

static void set_inputs(struct loan *loan, struct loan_inputs inputs, uint64_t now_ms)
{
    int64_t offset = (int64_t)inputs.time_ms - (int64_t)env_wall_ms(loan->terms.env);

    loan->disk_bytes = inputs.disk_bytes;
    loan->wall_offset_ms = llabs(offset) > CLOCK_JUMP_MS ? offset : 0; /* else it is this machine's time */
    loan->monotonic_offset_ms = (int64_t)inputs.time_ms - (int64_t)now_ms;
}

struct loan *loan_new(const struct loan_terms *terms, struct loan_inputs inputs)
{
    struct loan *loan = calloc(1, sizeof *loan);

    if (loan == NULL) {
        return NULL;
    }
    loan->terms = *terms;
    loan->progress.request = terms->request;
    atomic_init(&loan->references, 2);
    pthread_mutex_init(&loan->lock, NULL);
    pthread_cond_init(&loan->ended, NULL);
    set_inputs(loan, inputs, env_now_ms(terms->env));
    return loan;
}

void loan_release(struct loan *loan)
{
    if (loan != NULL && reference_drop(&loan->references)) {
        stream_run_close(&loan->run);
        pthread_cond_destroy(&loan->ended);
        pthread_mutex_destroy(&loan->lock);
        free(loan);
    }
}

/* The caller holds the lock, and a run is in progress. */
static void count_migration(struct loan *loan, uint64_t now_ms)
{
    if (open_transaction_migrates(loan->terms.open)) {
        loan->progress.migrated_ms += now_ms - loan->counted_ms;
        loan->counted_ms = now_ms;
    }
}

/* ---- the borrower ---- */

/* The other statements need the loop, or can spend minutes in one instruction, which no timeout could end. */
static bool is_ordinary(const struct step *step)
{
    switch (step->kind) {
    case STEP_READ:
    case STEP_SAVEPOINT:
    case STEP_RELEASE:
    case STEP_ROLLBACK_TO: return true;
    case STEP_WRITE:
    case STEP_OTHER:
        return (step->options & STEP_DESCRIBES) != 0 || step_counts_changes(step->kind, step->statement.sql);
    default: return false;
    }
}

static bool are_ordinary(struct cursor steps)
{
    struct steps_summary summary;
    struct error ignored;
    struct step step;
    bool all = steps_check(steps, &summary, &ignored) == 0;

    while (all && steps_next(&steps, &step)) {
        all = is_ordinary(&step);
    }
    return all;
}

/* Returns false if REQUEST may not run. The env may be gone once the loan is closed. */
static bool begin_run(struct loan *loan, const struct loan_request *request, struct loan_inputs *ret_inputs)
{
    pthread_mutex_lock(&loan->lock);
    assert(loan->running == NULL);
    bool begins = !loan->is_closed && request->stream->phase == STREAM_OPEN &&
                  request->stream->request == loan->progress.request;
    if (begins) {
        uint64_t now_ms = env_now_ms(loan->terms.env);
        int64_t time_ms = (int64_t)env_wall_ms(loan->terms.env) + loan->wall_offset_ms;

        begins = llabs(time_ms - (int64_t)now_ms - loan->monotonic_offset_ms) <= CLOCK_JUMP_MS;
        *ret_inputs = (struct loan_inputs){.time_ms = (uint64_t)time_ms, .disk_bytes = loan->disk_bytes};
        loan->progress.run_ms = loan->counted_ms = now_ms;
        loan->running = begins ? request : NULL;
    }
    pthread_mutex_unlock(&loan->lock);
    return begins;
}

/* The borrower alone changes the fields that this reads. */
static bool is_unwanted(void *ctx)
{
    struct loan *loan = ctx;
    const struct loan_request *request = loan->running;
    bool is_late = !(request->is_patient && loan->terms.has_lock) &&
                   env_now_ms(loan->terms.env) >= saturating_add(loan->progress.run_ms, request->timeout_ms);

    loan->is_interrupted = loan->is_interrupted || is_late || cancel_flag_is_set(request->cancel);
    return loan->is_interrupted;
}

/* An outcome that the loop's abort has overtaken must not reach the client: the transaction has already lost
 * the write lock. */
static enum loan_end end_run(struct loan *loan, uint64_t rows_affected)
{
    enum loan_end end = LOAN_ANSWERED;

    pthread_mutex_lock(&loan->lock);
    count_migration(loan, env_now_ms(loan->terms.env));
    loan->progress.rows_affected = rows_affected;
    loan->progress.is_interrupted = loan->is_interrupted;
    if (loan->is_closed || loan->end != OPEN_CONTINUES || stream_run_check(&loan->run, NULL) != 0) {
        end = loan->is_interrupted ? LOAN_INTERRUPTED : LOAN_DECLINED;
        loan->steps_hash = XXH3_64bits(loan->running->steps.p, cursor_left(&loan->running->steps));
        loan->is_closed = loan->is_handed_over = true;
        pthread_cond_signal(&loan->ended);
    } else {
        loan->progress.request++;
    }
    loan->running = NULL;
    pthread_mutex_unlock(&loan->lock);
    return end;
}

enum loan_end loan_run(struct loan *loan, const struct loan_request *request, struct buf *ret_outcomes,
                       uint64_t *ret_index)
{
    struct stream_run *run = &loan->run;
    struct loan_inputs inputs;

    if (!are_ordinary(request->steps) || !begin_run(loan, request, &inputs)) {
        return LOAN_DECLINED;
    }
    /* Only a setting would need the cluster's default for foreign keys. */
    stream_run_init(run, request->stream, request->steps, NULL, KEYS_AS_OPTION, loan->terms.outcomes_max);
    open_transaction_watch(loan->terms.open, is_unwanted, loan);
    loan->end = open_transaction_run(loan->terms.open, run, inputs.time_ms, inputs.disk_bytes);
    open_transaction_watch(loan->terms.open, NULL, NULL);
    (void)buf_reserve(&run->outcomes, 1); /* a failure sticks to the buffer */
    const struct open_transaction_status status = open_transaction_status(loan->terms.open);
    enum loan_end end = end_run(loan, status.rows_affected);
    if (end == LOAN_ANSWERED) {
        *request->stream = run->stream;
        request->stream->request++;
        *ret_index = status.index > loan->terms.index ? status.index : loan->terms.index;
        *ret_outcomes = run->outcomes;
        buf_init(&run->outcomes, 0);
        stream_run_close(run);
    }
    return end;
}

/* ---- the loop ---- */

struct loan_progress loan_poll(struct loan *loan, struct loan_inputs inputs)
{
    pthread_mutex_lock(&loan->lock);
    uint64_t now_ms = env_now_ms(loan->terms.env);
    set_inputs(loan, inputs, now_ms);
    loan->progress.runs = loan->running != NULL;
    if (loan->progress.runs) {
        count_migration(loan, now_ms);
    }
    const struct loan_progress progress = loan->progress;
    loan->progress.migrated_ms = 0;
    pthread_mutex_unlock(&loan->lock);
    return progress;
}

bool loan_close(struct loan *loan)
{
    pthread_mutex_lock(&loan->lock);
    loan->is_closed = true;
    bool is_idle = loan->running == NULL;
    pthread_mutex_unlock(&loan->lock);
    return is_idle;
}

void loan_close_and_wait(struct loan *loan)
{
    pthread_mutex_lock(&loan->lock);
    loan->is_closed = true;
    while (loan->running != NULL) {
        open_transaction_stop(loan->terms.open, STREAM_LOST);
        pthread_cond_wait(&loan->ended, &loan->lock);
    }
    pthread_mutex_unlock(&loan->lock);
}

const struct cursor *loan_lock(struct loan *loan)
{
    pthread_mutex_lock(&loan->lock);
    return loan->running != NULL ? &loan->running->steps : NULL;
}

void loan_unlock(struct loan *loan)
{
    pthread_mutex_unlock(&loan->lock);
}

enum loan_handover loan_take_over(struct loan *loan, struct stream_run *run,
                                  enum open_transaction_end *ret_end)
{
    assert(loan->is_closed && loan->running == NULL);
    if (!loan->is_handed_over) {
        return HANDOVER_NONE;
    }
    if (loan->steps_hash != XXH3_64bits(run->left.p, cursor_left(&run->left))) {
        return HANDOVER_OTHER_STEPS;
    }
    stream_run_take_over(run, &loan->run);
    *ret_end = loan->end;
    return HANDOVER_TAKEN;
}
