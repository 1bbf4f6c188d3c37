/* jobs: procedures that the leader runs at intervals or times: those of stores whose heading says so
 * (stores.h), and those of clients that the table stored_jobs names (stores/job.sql). It calls them as any
 * client would, without parameters.
 *
 *     due ── NAME.ready, read on this node ── the time has come ──> CALL NAME, through the log
 *       ^                 `── nothing to do ──.                        |
 *       |                                     v                        v
 *       `──────────────── after its interval ─┴── or at once, if the call has left some work
 *
 * So an idle cluster writes nothing for the stores. A client's procedure may have no NAME.ready: then it is
 * called each time. Its last call is in the table, so a new leader keeps to the interval.
 *
 * A job at times of the day has its next time in the table (job_times.h). Its entry in the log checks that
 * the time is due, makes the call and sets the next time, all or nothing. So a time is used once, whatever a
 * new leader or its clock believes, and all times that were missed give one call.
 *
 * A rule for how long rows stay (stores/job.sql) is such a procedure. It is recorded also when it finds
 * nothing, and is due at once when it is changed, or its table is altered or dropped, so that a rule which is
 * broken now says so. Each call of a rule counts its rows in the same transaction (rule.ran), and one more
 * entry ends the run. So the figures are exact, also if another leader ends the run.
 *
 * A call has left some work if its last statement answers with a column "more" that is not 0. Or if that
 * statement changed JOB_BATCH rows, and the job works in batches, as those of the stores do. For a client's
 * job, the leader then reads its SQL to find that out (job_batch.h).
 *
 * NAME.ready answers with one row. The first column is the time. If there are others, a column "more" that is
 * not 0 says that there may be more behind "position", which it gets as its only argument then; all others
 * are the parameters of the call. So a reader searches, and the entry in the log names what it found.
 *
 * After each call the jobs rest for JOBS_REST times as long as it took, so that other writes do not wait. A
 * call that had to wait for a majority counts as half a second at most.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_JOBS_H
#define QUORATE_CLUSTER_REQUESTS_JOBS_H

#include "base/metrics.h"
#include "cluster/context/context.h"
#include "cluster/requests/job_batch.h"
#include "cluster/requests/request.h"
#include "cluster/requests/rule_metrics.h"
#include "storage/stores/procedures.h"

enum {
    JOBS_REST = 9,
    JOBS_MAX = 256,
    JOBS_COUNTERS = 3,
    JOBS_VERSION_MAX = 64, /* bytes of a content_id() */
};

struct job {
    char name[PROCEDURES_NAME_MAX + 1];
    bool of_store;
    bool has_times;            /* it runs at times of the day, and not at its interval */
    uint64_t every_ms, due_ms; /* by env_now_ms() */
    int64_t ran_ms;            /* as the table has it; -1: nothing */
    bool unfinished;           /* the last call left some work */
    bool walks;                /* NAME.ready goes on at POSITION */
    bool knows_more;           /* it says itself whether there is more */
    int64_t position;
    uint64_t table;                     /* of a rule: a hash of the SQL of its table, as it was last seen */
    char version[JOBS_VERSION_MAX + 1]; /* of a rule: content_id() of its procedure, the same */
    uint64_t counted_ms;                /* of a rule: up to when the duration of its run is in the table */
    bool has_error;                     /* in the table */
    bool listed;                        /* in the table, as it is being read */
};

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct jobs {
    struct context *context;

    /* Private. */
    struct job job[JOBS_MAX];
    unsigned count;
    bool leads;
    uint64_t rests_until_ms, look_ms, looked_at; /* LOOKED_AT: what was applied at the last look */
    struct rule_metrics rule_metrics;            /* only while this node leads */

    bool busy;
    struct job *running;
    bool checks_time; /* the first statement of COMMAND does */
    uint64_t since_us;
    struct job_batch_call called; /* of RUNNING, while its SQL is read */
    struct replica_request request;
    struct buf command;
    struct metric counters[JOBS_COUNTERS];
};

void jobs_init(struct jobs *j);
/* METRICS is kept: the series of rules are added and removed in jobs_tick() and its answers. */
void jobs_metrics(struct jobs *j, struct metrics *metrics);
/* Not while a request is under way, but after a crash of a simulated world. */
void jobs_close(struct jobs *j);
/* Call about every 50 ms. */
void jobs_tick(struct jobs *j);

#endif
