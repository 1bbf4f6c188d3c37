/* member_table: maintains the table quorate_members, which has the intended role and the address of each
 * member. Only COMMAND_MEMBER changes it. The outcome is decided when the entry is applied, so it is the same
 * on every replica. An initial member has no row until a command changes it.
 *
 * The first COMMAND_MEMBER creates the table, so it does not matter which release created the database. A
 * release that does not know the command stops there, as at any unknown command.
 *
 *     quorate_members (id INTEGER PRIMARY KEY, incarnation, address, state, changed)
 *         incarnation  of the member's data directory; 0 while it is unknown
 *         state        enum member_state
 *         changed      index of the entry that last changed the row
 *
 * A command that breaks one of these rules fails with Q_CONFLICT and changes nothing:
 * - An id is used once. A removed member cannot return, and a leaving member cannot stay.
 * - An id with an incarnation belongs to that data directory.
 * - Members that stay have different addresses. The successor of a leaving member may take its address.
 *
 * A change that is already in effect succeeds and changes nothing.
 *
 * A command runs in the caller's transaction. Nothing is written until all its changes are checked, and a
 * failure after that rolls back the whole entry. */
#ifndef QUORATE_STORAGE_EXECUTE_MEMBER_TABLE_H
#define QUORATE_STORAGE_EXECUTE_MEMBER_TABLE_H

#include "storage/execute/sql.h"

#define MEMBER_TABLE "quorate_members"

/* Runs COMMAND_MEMBER in the transaction of the writer W, and appends its whole result. Errors: failures of
 * this node. */
[[nodiscard]] int member_table_run(struct sql *w, const struct command *command, struct buf *result,
                                   struct error *e);

/* As readers_members(), in the caller's snapshot. */
[[nodiscard]] int member_table_list(sqlite3 *db, struct member *ret_members, unsigned max,
                                    unsigned *ret_count, struct error *e);

#endif
