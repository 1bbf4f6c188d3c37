/* run_rights: tells the authorizer what the sender of a command may do, and checks what the authorizer
 * does not see: calls of procedures, and names. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_RIGHTS_H
#define QUORATE_STORAGE_EXECUTE_RUN_RIGHTS_H

#include "storage/execute/run.h"

/* NULL: its sender may do everything. */
const struct rights *run_rights_of(const struct command *command);
/* Whether statements may write the tables of the store's own, for a procedure that is made for them. */
void run_rights_allow_own(const struct sql *s, bool owns);
/* Back to what the sender of the command may do. */
void run_rights_guard_command(const struct run *run);
/* From now on statements may do what those of run.called may. The body of a client's procedure may do what
 * the permissions query and execute allow, whichever account calls it; that of a store everything. */
void run_rights_guard_called(const struct run *run);
/* A virtual table can show another one, and a table can get a name that has a meaning: neither does the
 * authorizer see. */
int run_rights_check_names(const struct run *run, const char *p, size_t n, struct error *e);
/* Whether the sender of the command, or run.called, may make CALL. For the sender it sets run.may_only_read
 * and run.may_only_follow. */
int run_rights_check_call(struct run *run, const struct call_statement *call, struct error *e);
/* The rest of that check, once the call of P has its VALUES. */
int run_rights_check_values(struct run *run, const struct procedure *p, struct cursor values,
                            struct error *e);

#endif
