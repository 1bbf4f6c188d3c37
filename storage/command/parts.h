/* parts: a command that is too large for one entry of the log. It comes in parts, which wait in a table, and
 * a last step runs it as if it stood there.
 *
 *     PART   keeps a part; in any order, also twice
 *     RUN    puts the parts together, runs the command, and answers with its result; then the parts go, so
 *            that it never runs twice
 *     DROP   throws the parts away
 *
 * With ABILITY_SCRIPT_IN_PARTS the parts may hold a script, which is never whole in memory (script_parts.h).
 *
 * Any number of commands may be on their way at once. The parts of a sender that died go when a first part
 * comes an hour later, or when the clock of a leader is an hour behind theirs.
 *
 *     quorate_parts (place INTEGER PRIMARY KEY, made INTEGER, data BLOB): PLACE is the low 42 bits of the
 *         command's number, then 20 bits of the part's; MADE is the time of its entry in seconds
 *
 * Nodes of the first release do not know these steps: no node sends them before all members do. */
#ifndef QUORATE_STORAGE_COMMAND_PARTS_H
#define QUORATE_STORAGE_COMMAND_PARTS_H

#include <sqlite3.h>

#include "storage/command/command.h"

/* Keeps the part of the step PART. Errors: as the next. */
int parts_keep(sqlite3 *db, const struct load_command *step, struct error *e);
/* Appends the command that the step RUN is about to RET_COMMAND. Q_CONFLICT: parts are missing; others: this
 * node's. */
int parts_collect(sqlite3 *db, const struct load_command *step, struct buf *ret_command, struct error *e);
/* Appends one of these parts to TO. Errors: the same. */
int parts_read(sqlite3 *db, const struct load_command *step, uint64_t number, struct buf *to,
               struct error *e);
/* Throws the parts away that STEP is about. Errors: this node's. */
int parts_drop(sqlite3 *db, const struct load_command *step, struct error *e);

#endif
