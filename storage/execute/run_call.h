/* run_call: the statement CALL: finds the procedure, creates its store at the first use, reads the
 * arguments, and runs the body. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_CALL_H
#define QUORATE_STORAGE_EXECUTE_RUN_CALL_H

#include "storage/execute/run.h"

/* Compiles the next statement of P that is not compiled yet, if there is one: then P has it. */
int run_call_compile_next(struct run *run, struct procedure *p, struct error *e);
/* Runs CALL as one statement; its item is that of the procedure's last statement. */
int run_call(struct run *run, const struct call_statement *call, struct sql_bind *given, struct error *e);

#endif
