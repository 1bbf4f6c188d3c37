/* run_call: runs CALL of a procedure (procedures.h), with the calls in its body, and creates the tables of
 * its store at the first call. A call inside of a procedure has no savepoint: its failure is that of the
 * caller. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_CALL_H
#define QUORATE_STORAGE_EXECUTE_RUN_CALL_H

#include "storage/execute/run.h"

/* Runs CALL as one statement, and appends its item to the result. GIVEN: the parameters of its string. */
int run_call(struct run *run, const struct call_statement *call, struct sql_bind *given, struct error *e);
/* Whether the procedure of CALL, and each that it calls, is there, compiles and only reads. RIGHTS: of the
 * sender; the authorizer may guard by them afterwards. Between commands. */
bool run_call_reads(struct sql *s, const struct call_statement *call, const struct rights *rights);

#endif
