/* member_table: the table quorate_members: the role that each member of the cluster is to have, and its
 * address. Only COMMAND_MEMBER changes it, and the outcome is decided when the entry is applied, so it is the
 * same on every replica. A member of the first list has no row until a command changes it.
 *
 * The first such command makes the table: so it does not matter which version began a database, and a version
 * that does not know the command stops at it, as at any unknown one.
 *
 *     quorate_members (id INTEGER PRIMARY KEY, incarnation, address, state, changed)
 *         incarnation  of its directory; 0 as long as it is not known
 *         state        enum member_state
 *         changed      index of the entry that changed the row last
 *
 * Rules, each a Q_CONFLICT that changes nothing:
 * - An id is used once. A removed member does not come back, and a leaving one does not stay.
 * - An id with an incarnation belongs to that directory.
 * - No two members that stay have one address. The successor of a leaving member may take its address.
 * A change to what is so already succeeds and changes nothing.
 *
 * The caller's transaction: nothing is written before all changes of a command are decided, and what fails
 * then undoes the whole entry. */
#ifndef QUORATE_STORAGE_EXECUTE_MEMBER_TABLE_H
#define QUORATE_STORAGE_EXECUTE_MEMBER_TABLE_H

#include "storage/execute/sql.h"

#define MEMBER_TABLE "quorate_members"

/* Runs COMMAND_MEMBER in the transaction of the writer W, and appends its whole result. Errors: this node's.
 */
int member_table_run(struct sql *w, const struct command *command, struct buf *result, struct error *e);

/* As store_members(), in the caller's snapshot. */
int member_table_list(sqlite3 *db, struct member *ret_members, unsigned max, unsigned *ret_count,
                      struct error *e);

#endif
