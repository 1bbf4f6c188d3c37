/* parts: a command that is too large for one entry of the log. It comes in parts, which wait in a table, and
 * a last step runs it in its own entry.
 *
 *     PART   keeps a part; in any order, also twice
 *     RUN    puts the parts together, runs the command, and answers with its result; then deletes them, so
 *            that it never runs twice
 *     DROP   deletes the parts
 *
 * The parts may hold a script, which is never whole in memory (script_parts.h).
 *
 * Any number of commands may be in progress at once. The parts of a sender that died are deleted when a first
 * part arrives an hour later, or when the clock of a leader is an hour behind theirs.
 *
 *     quorate_parts (place INTEGER PRIMARY KEY, made INTEGER, data BLOB): PLACE is the low 42 bits of the
 *         command's number, then 20 bits of the part's; MADE is the time of its entry in seconds */
#ifndef QUORATE_STORAGE_COMMAND_PARTS_H
#define QUORATE_STORAGE_COMMAND_PARTS_H

#include <sqlite3.h>

#include "storage/command/command.h"

/* Stores the part of a PART step. Errors: as parts_collect(). */
[[nodiscard]] int parts_keep(sqlite3 *db, const struct load_command *step, struct error *e);
/* Appends the whole command of a RUN step to RET_COMMAND. Errors: Q_CONFLICT parts are missing; others are
 * failures of this node. */
[[nodiscard]] int parts_collect(sqlite3 *db, const struct load_command *step, struct buf *ret_command,
                                struct error *e);
/* Appends part NUMBER of that command to TO. Errors: as parts_collect(). */
[[nodiscard]] int parts_read(sqlite3 *db, const struct load_command *step, uint64_t number, struct buf *to,
                             struct error *e);
/* Deletes the parts of STEP's command. Errors: failures of this node. */
[[nodiscard]] int parts_drop(sqlite3 *db, const struct load_command *step, struct error *e);

#endif
