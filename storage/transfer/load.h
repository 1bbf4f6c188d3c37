/* load: replaces the whole content of the database by another one, which came in pieces through the log
 * (load_source.h).
 *
 *     BEGIN     makes the table quorate_load, in place of that of an earlier load that never ended: until
 *               then, the pieces of one whose sender died stay
 *     PIECE     keeps a piece there; in any order, also twice. From COMMAND_VERSION_1 on its rows are written
 * at once, to tables that no client sees FINISH    the old tables, indexes, views and triggers go, what the
 * pieces say comes, all in this one entry; or, if that fails, nothing changes ADD       in place of FINISH,
 * from COMMAND_VERSION_2 on: nothing goes, so the names must be new. sqlite_sequence keeps its rows, and a
 * setting of the HEADER that is 0 its value ABORT     throws the pieces away
 *
 * So readers see the old content, all of it, and then the new one, all of it. Every step may be sent again
 * when it is not known whether it was done. The load that begins later wins: the other one's next step is
 * Q_CONFLICT.
 *
 * The pieces, one after the other, are a stream of records, each u8 kind, u32 length, and so many bytes:
 *     HEADER  the first one: u8 version 1, u32 user_version, u32 application_id
 *     SCHEMA  text: one statement that begins with CREATE
 *     TABLE   blob name, u8 name of the rowid (0 none, 1 rowid, 2 _rowid_, 3 oid), u16 columns, for each a
 *             blob with its name. What the table holds goes; the rows that follow are its
 *     ROW     values (command.h): the rowid if it has a name, then the columns
 *     END     the last one: nothing
 *
 * Tables come before their rows, indexes, views and triggers behind all rows. Rows of a virtual table are
 * those of its shadow tables. The statements have a client's restrictions: no quorate_ names, and only the
 * known modules. With foreign_keys on, what breaks them is refused at the end.
 *
 *     quorate_load (number INTEGER PRIMARY KEY, data BLOB)
 *         0            u64 load, u8 1 when it is finished, and then there are no pieces
 *         1, 2, ...    the pieces; from COMMAND_VERSION_1 on what is left of those up to the last one without
 * a gap, and pieces behind a gap -1           by COMMAND_VERSION_1: u64 the last piece of those without a
 * gap, u64 bytes that are left of them, u64 bytes that the next record needs, u64 kept rows, u8 1 when END
 * came, blob the TABLE record whose rows are under way -2, -3, ...  records that wait for the end, in the
 * order of the stream
 *
 * The old content's pages are used again, but the file does not get smaller. */
#ifndef QUORATE_STORAGE_TRANSFER_LOAD_H
#define QUORATE_STORAGE_TRANSFER_LOAD_H

#include "storage/execute/sql.h"

enum { LOAD_STREAM_VERSION = 1, LOAD_RECORD_MAX = DETERMINISM_LENGTH_MAX + 1024 * 1024 };

enum load_record { LOAD_HEADER = 1, LOAD_SCHEMA = 2, LOAD_TABLE = 3, LOAD_ROW = 4, LOAD_END = 5 };

/* Runs a step of a COMMAND_LOAD, but for those of parts.h, on the writer W within a savepoint, which the
 * caller settles. As sql_run(): the transaction may be lost at return. RET_CHANGED: it was not so already.
 * Errors: this node's, and the client's. */
int load_run(struct sql *w, const struct load_command *command, bool *ret_changed, struct error *e);

#endif
