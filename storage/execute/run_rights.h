/* run_rights: passes the permissions of a command's sender to the authorizer, and checks what the authorizer
 * does not see: calls of procedures, and names. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_RIGHTS_H
#define QUORATE_STORAGE_EXECUTE_RUN_RIGHTS_H

#include "storage/execute/run.h"

/* Returns the permissions of the command's sender; NULL if the sender may do everything. */
const struct rights *run_rights_of(const struct command *command);
/* If OWNS, statements may write internal tables. That is for the procedures that maintain those tables. */
void run_rights_allow_own(const struct sql *s, bool owns);
/* Returns the value for the authorizer's guards_files. A client's own table stored_files is not guarded. */
bool run_rights_guards_files(const struct sql *s);
/* Makes the authorizer enforce the permissions of the command's sender. */
void run_rights_guard_command(const struct run *run);
/* Makes the authorizer enforce the permissions of run.called. The body of a client's procedure has the
 * permissions query and execute, whichever account calls it. The body of a store's procedure has all
 * permissions. */
void run_rights_guard_called(const struct run *run);
/* Refuses a virtual table or a rename that mentions a protected name. A virtual table can expose another
 * table, and a rename can give a table a protected name; the authorizer sees neither. */
[[nodiscard]] int run_rights_check_names(const struct run *run, const char *p, size_t n, struct error *e);
/* Checks that the sender of the command, or run.called, may make CALL. For the sender, it sets
 * run.may_only_read and run.may_only_follow. */
[[nodiscard]] int run_rights_check_call(struct run *run, const struct call_statement *call, struct error *e);
/* Completes that check, once the VALUES of the call of P are known. */
[[nodiscard]] int run_rights_check_values(struct run *run, const struct procedure *p, struct cursor values,
                                          struct error *e);

#endif
