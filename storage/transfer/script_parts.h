/* script_parts: a script of any size as a command in parts (parts.h), which the writer reads and runs piece
 * by piece, in one transaction. The parts, one after the other, hold:
 *
 *     u8   0        no command has this version
 *     blob command  COMMAND_SQL_EXECUTE with COMMAND_TRANSACTION and the rights of its sender; the pieces
 *                   replace its one string
 *     blob piece    any number: whole statements, at most DETERMINISM_LENGTH_MAX bytes
 *     blob          empty: the end
 *
 * The result is that of the command: one item with the error if the script failed, otherwise no item. */
#ifndef QUORATE_STORAGE_TRANSFER_SCRIPT_PARTS_H
#define QUORATE_STORAGE_TRANSFER_SCRIPT_PARTS_H

#include "storage/command/command.h"

struct sql; /* storage/execute/sql_connection.h */

/* Appends the bytes that precede the pieces. RIGHTS is NULL if the sender may do everything. */
void script_parts_put_head(struct buf *b, const struct rights *rights);

/* Runs the script in the parts that STEP, a LOAD_RUN, refers to, as sql_run() does. *RET_IS_SCRIPT is false
 * if the parts hold no script; nothing was done then. Errors: as sql_run(); Q_CONFLICT if the first part is
 * missing; Q_INVALID. */
[[nodiscard]] int script_parts_run(struct sql *w, const struct load_command *step, bool *ret_is_script,
                                   struct buf *result, struct error *e);

#endif
