/* run_call: runs the CALL of a procedure (procedures.h), including nested calls, and creates the tables of
 * its store at the first call. A nested call has no savepoint: if it fails, its caller fails. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_CALL_H
#define QUORATE_STORAGE_EXECUTE_RUN_CALL_H

#include "storage/execute/run.h"

/* Runs CALL as one statement, and appends its item to the result. GIVEN: the parameters of its string. */
[[nodiscard]] int run_call(struct run *run, const struct call_statement *call, struct sql_bind *given,
                           struct error *e);
/* True if the procedure of CALL and all nested procedures exist, compile and only read. RIGHTS are the
 * sender's; the authorizer may still enforce them on return. Called between commands. */
bool run_call_reads(struct sql *s, const struct call_statement *call, const struct rights *rights);

#endif
