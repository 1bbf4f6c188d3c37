/* trials: takes a client's write to the batcher, and decides how long it may make other writes wait.
 *
 *     speculative run   the leader executes each entry before it appends it (speculative_runs.h). That run
 *                       decides whether a write keeps its limits, and other writes wait for it
 *     long write        a write that needs more time in that run than it first gets (long_writes.h)
 *     trial run         or trial: executing a long write on a private snapshot, while other writes continue
 *
 *     push ──> write lock ──> speculative run ──> log ──> done
 *                  ^                |   `── exceeds a limit ──> pause ──> done
 *                  |                v needs more time             ^
 *                  `──────────── trial ── exceeds a limit ────────'
 *
 * In its speculative run, a statement first gets TRIALS_SHORT_MS, and more if it brings much data. A write
 * that needs more releases the write lock (write_lock.h) and gets a trial, so that it delays no other write
 * if it is refused. Its next speculative run gets four times the time of its trial. If other writes have made
 * it larger than that, it is tried again. The run of an open transaction counts as the trial of its COMMIT,
 * except for its calls. A plain change of the schema needs no trial.
 *
 * A refusal waits for three times the time that the write has wasted in speculative runs. So clients that
 * retry such writes take at most a quarter of that time from the others.
 *
 * A write for which the disk has no space runs once more with BATCH_SAVES (storage/command/batch.h), so that
 * a table can always be dropped.
 *
 * Long writes are tried one at a time. After each that passes, the next waits for the same length of time, up
 * to TRIALS_SIDE_MS. A COMMIT without RELEASE_LOCK, and a write beside which the WAL has filled up, keep the
 * write lock. So they go first, and a trial that is in their way begins again. A new leader starts no trial
 * before it has applied the entries that were in its log.
 *
 * A long trial may take minutes. After its first second, each further long write gets a side trial, with
 * small limits of time and bytes. Only a write that needs more waits for the long trial. A dry run gets a
 * side trial at once.
 *
 * A client that has lost its node retries its write with the same idempotency key. If the first attempt is a
 * long write, the retry waits for it, and an operator cancels both together. Otherwise the client could be
 * told that nothing was stored, while the first attempt continues.
 *
 * Threads: loop only; trials run on ENV_TRIAL and ENV_SIDE_TRIAL. */
#ifndef QUORATE_CLUSTER_REQUESTS_TRIALS_H
#define QUORATE_CLUSTER_REQUESTS_TRIALS_H

#include "cluster/context/context.h"
#include "cluster/requests/long_writes.h"
#include "cluster/requests/write_lock.h"
#include "raft_glue/batcher.h"
#include "storage/engine/store.h"

struct trials;

enum {
    TRIALS_SHORT_MS = 50,
    TRIALS_LEAST_MS = 1000, /* the least time for the speculative run of any other write */
    TRIALS_SIDE_MS = 5000,
    TRIALS_HANG_MS = 1000, /* a trial hangs if it exceeds its time limit by this much */
};

/* The error of a write whose node has stopped leading before the write was in the log. */
extern const struct error trials_not_leader;

/* A command on its way into the log. The caller embeds it, fills the first part, and does not touch it until
 * DONE. DONE is never called inside trials_push(). */
struct trials_command {
    const uint8_t *bytes; /* kept until DONE */
    size_t len;
    uint64_t deadline_ms;     /* when the caller stops waiting */
    uint32_t wanted_commands; /* this and the next: see struct batcher_command */
    bool is_chained;
    bool can_be_smaller; /* as in struct replica_request */
    /* True for the node's own work. Unless it can be smaller, it has the default limits, as a load has:
     * nobody could make it fit the options. */
    bool is_own_work;
    /* True for the last step of a COMMAND_RECORDED in parts, whose transaction has the write lock. */
    bool runs_commit;
    struct {
        uint64_t elapsed_ns;
        uint64_t disk_bytes; /* an estimate of the disk space that it needs */
        bool lacks_calls; /* true if it has calls that have not run yet: it gets the time of a single write */
        bool only_calls;  /* true if its account may only call: its trial then never keeps the write lock */
    } ran;                /* for a COMMAND_RECORDED: the cost of its transaction */
    struct requester requester; /* its account is kept until DONE */
    struct long_write listed;   /* the caller sets only FROM and CALL */
    /* Like the batcher's DONE, with the errors of the limits: Q_SQL the write exceeded a limit;
     * Q_NO_SPACE, Q_NOMEM and the like. Nothing was done then, and there is no point in asking another
     * node. */
    void (*done)(struct trials_command *, const struct batcher_answer *);
    /* For a COMMIT; may be NULL. Called at most once, if it needs a trial: its transaction must then release
     * the write lock. After the trial, the COMMIT requests the lock as a single write, and is refused with
     * Q_CONFLICT if its base has changed. */
    void (*release_lock)(struct trials_command *);
    uint64_t tried_ns; /* read-only: the time of the last trial that it has passed, or 0 */
    /* Private. */
    struct trials *owner;
    struct list link;
    struct write_lock_ticket ticket;
    enum {                     /* one function enters each stage: */
           TRIALS_RETRYING,    /* waits_as_retry() */
           TRIALS_BEFORE_LOCK, /* admit_or_queue() */
           TRIALS_WAITING,     /* wait_before() */
           TRIALS_RUNNING,     /* start_run() */
           TRIALS_WRITING,     /* write() */
           TRIALS_REFUSED      /* refuse() */
    } stage;
    enum { TRIALS_STATEMENTS, TRIALS_COMMIT, TRIALS_DRY, TRIALS_OTHER } kind;
    struct trials_run *run;              /* of its last trial */
    bool needs_trial;                    /* true if it is tried when it has the write lock */
    bool keeps_lock;                     /* true if other writes wait during its trial */
    bool has_released_lock;              /* true after RELEASE_LOCK */
    bool is_large;                       /* true if it needs more than a side trial */
    bool has_outgrown;                   /* true if its speculative run has taken far longer than its trial */
    uint64_t speculative_ms;             /* the time that its speculative run needs */
    uint64_t time_max_ms;                /* the limit that the operator has set for it; UINT64_MAX: none */
    uint64_t since_us, began_ms;         /* when it arrived; when its last run or trial began */
    uint64_t wasted_us, wasted_until_us; /* in speculative runs */
    struct trials_refusal *refusal;      /* REFUSED: owned */
    struct row_ids_write *ids;           /* owns the bytes of WRITING if they differ from BYTES */
    struct batcher_command writing;
};

/* FATAL is called if the database is damaged. HANGS is called, at most once a second, if a trial did not end
 * at its limit and other trials wait for it: another node should then become the leader. */
[[nodiscard]] int trials_new(struct context *context, void (*fatal)(void *ctx, const struct error *why),
                             void (*hangs)(void *ctx), struct trials **ret_trials, struct error *e);
/* Pending commands get no callback. T must be idle, unless the simulator has crashed the node. Accepts
 * NULL. */
void trials_free(struct trials *t);

/* DECODED is the decoded form of C's bytes. Errors: those of batcher_push(); C was then not accepted. */
[[nodiscard]] int trials_push(struct trials *t, struct trials_command *c, const struct command *decoded,
                              struct error *e);
/* See batcher_cancel(). */
int trials_withdraw(struct trials_command *c, struct error *e);
/* For an operator: withdraws C, and calls its DONE with Q_SQL. Returns false if C is in the log, or runs
 * together with others. */
bool trials_end(struct trials_command *c);
/* True if C is listed as a long write, or as the retry of one. */
static inline bool trials_is_long(const struct trials_command *c)
{
    return long_write_is_listed(&c->listed);
}
/* The stage of C, whose DONE is still to come, as a long write. */
enum long_write_stage trials_stage(const struct trials_command *c);
/* True if C, whose DONE is still to come, has its trial or waits for it. */
bool trials_is_being_tried(const struct trials_command *c);
/* True if C is in its speculative run, or may be in the log. */
bool trials_has_begun(const struct trials_command *c);

/* Call after a change of leadership, and after entries were applied. */
void trials_poll(struct trials *t);
/* Call about every 50 ms. */
void trials_tick(struct trials *t);
/* Stops the long trial, after a fatal error. */
void trials_abandon(struct trials *t);
/* True if no trial is on a thread. */
bool trials_idle(const struct trials *t);
/* At least the number of commands that wait for a trial, or are being tried. */
uint64_t trials_commands(const struct trials *t);
/* Call between two events. Returns the broken invariant as a static text, or NULL if all hold. */
const char *trials_check_state(const struct trials *t);
void trials_metrics(struct trials *t, struct metrics *metrics);

#endif
