/* jobs: procedures that the leader runs at intervals or at times of the day. A store's procedure is a job if
 * its heading has an interval (stores.h). A client's procedure is a job if the table stored_jobs lists it
 * (stores/job.sql). The leader calls a job as a client would, without parameters.
 *
 *     due ── NAME.ready, read on this node ── the time has come ──> CALL NAME, through the log
 *       ^                 `── nothing to do ──.                        |
 *       |                                     v                        v
 *       `──────────────── after its interval ─┴── or at once, if the call has left some work
 *
 * So an idle cluster writes nothing for the stores. A client's procedure without NAME.ready is called each
 * time it is due. The table has the time of its last call, so a new leader keeps to the interval.
 *
 * A job at times of the day has its next time in the table (job_times.h). Its log entry checks that the time
 * is due, makes the call and sets the next time, all or nothing. So each time is used once, even with a new
 * leader or a wrong clock, and all missed times result in one call.
 *
 * A retention rule (stores/job.sql) is such a procedure. Its run is recorded even if it finds no rows. It is
 * due at once when it is changed, or its table is altered or dropped, so that a broken rule reports its error
 * at once. Each call of a rule counts its rows in the same transaction (rule.ran), and one more entry ends
 * the run. So the counts are exact, even if another leader ends the run.
 *
 * A call has left some work if its last statement returns a column "more" that is not 0. It also has if that
 * statement changed JOB_BATCH rows and the job works in batches. The jobs of the stores all do; for a
 * client's job, the leader reads its SQL to find out (job_batch.h).
 *
 * If a call of a rule, or of a store's job with a parameter, passes a limit of writes, the run goes on in
 * smaller pieces, which grow again (job_piece.h).
 *
 * NAME.ready returns one row, whose first column is the time. If a column "more" is not 0, there may be more
 * rows after the column "position", and the next NAME.ready gets that position as its only argument. All
 * other columns are the parameters of the call. So a reader thread does the search, and the log entry only
 * names the rows that it found.
 *
 * After each call, all jobs pause for JOBS_PAUSE_FACTOR times as long as the call took, so that other writes
 * do not wait. The time that a call waited for a majority counts as half a second at most.
 * Clients can write keys and messages faster than a sweep with such pauses deletes them. So a store's job
 * whose calls have left work for JOBS_BEHIND_MS runs without pauses until it is done. Other writes still get
 * their turn between its calls.
 *
 * Threads: loop only. */
#ifndef QUORATE_STORES_JOBS_H
#define QUORATE_STORES_JOBS_H

#include "base/json.h"
#include "cluster/replica/replica.h"

enum {
    JOBS_PAUSE_FACTOR = 9,
    JOBS_BEHIND_MS = 2000,
    JOBS_MAX = 256,
    JOBS_VERSION_MAX = 64, /* bytes of a content_id() */
};

/* As replica_attach(). Errors: Q_NOMEM. */
[[nodiscard]] int jobs_attach(struct replica *r, struct error *e);
/* Adds the object "jobs": at the leader, the "sweeps" that have work left or have failed, and the "rules"
 * whose state is not ok. */
void jobs_put_status(const struct replica *r, struct json *to);

#endif
