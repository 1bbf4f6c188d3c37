/* job_batch: decides from the SQL of a job whether it works in batches, so that an immediate second call
 * continues the work and does not repeat it. It reads only tokens, not the schema. In doubt the answer is no:
 * such a job can still return a column "more".
 *
 * The statements of called procedures count as those of the job. The last one that writes is a batch if
 *
 * - it deletes from a table that the job does not fill again, and has a LIMIT or a subquery that advances;
 * - or it has a LIMIT that was reached, and advances;
 * - or it uses a table that the job empties, and fills by such a statement;
 * - or it uses a parameter, and NAME.ready is such a statement.
 *
 * A statement advances if the next call finds other rows: it reads a table from which the job deletes, or a
 * view; or it has a condition on a column that the job sets, or on a table to which the job adds rows.
 * A LIMIT does not count if it is 1, is part of a value of SET, or is below NOT IN.
 *
 * A job is not a batch either if a statement unrelated to the batch may have changed JOB_BATCH rows: each
 * call would change them again. Threads: any thread. */
#ifndef QUORATE_STORES_JOB_BATCH_H
#define QUORATE_STORES_JOB_BATCH_H

#include "base/buf.h"
#include "storage/sql/own_tables.h"

enum { JOB_BATCH = 1000 }; /* a call whose last write changed fewer rows has left no work */

/* Returns the input of job_batch_detect() for the job ?1: the name and SQL of each procedure that the job may
 * call, and the name of each view with NULL. */
#define JOB_BATCH_SQL                                                                                        \
    "WITH RECURSIVE used(name, body) AS ("                                                                   \
    "SELECT name, body FROM stored_procedures WHERE name IN (?1, ?1 || '.ready')"                            \
    " UNION SELECT p.name, p.body FROM used u JOIN stored_procedures p"                                      \
    " ON instr(lower(u.body), 'call') AND instr(u.body, p.name))"                                            \
    " SELECT name, CAST(body AS TEXT) FROM used"                                                             \
    " UNION ALL SELECT name, NULL FROM sqlite_schema WHERE type = 'view' AND " OWN_TABLES_WITH_STORES

/* The row counts of one call of a job. */
struct job_batch_call {
    const char *name;
    uint64_t changed; /* rows, by its last write */
    uint64_t total;   /* by all its statements and their triggers */
};

/* True if the job works in batches. ROWS are the result of JOB_BATCH_SQL (storage/command/result.h). */
bool job_batch_detect(const struct job_batch_call *call, struct cursor rows);

#endif
