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
#ifndef QUORATE_STORES_JOBS_H
#define QUORATE_STORES_JOBS_H

#include "cluster/replica/replica.h"

enum {
    JOBS_REST = 9,
    JOBS_MAX = 256,
    JOBS_VERSION_MAX = 64, /* bytes of a content_id() */
};

/* As replica_attach(). Errors: Q_NOMEM. */
int jobs_attach(struct replica *r, struct error *e);

#endif
