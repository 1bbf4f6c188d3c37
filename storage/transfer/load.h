/* load: replaces the whole content of the database with new content, which arrives in pieces through the log
 * (load_source.h). The steps are:
 *
 *     BEGIN   creates the table quorate_load. It replaces the table of an unfinished earlier load; until
 *             then, the pieces of a load whose sender has died stay there
 *     PIECE   stores a piece there; in any order, and possibly twice. From COMMAND_VERSION_1 on, its rows
 *             are written at once, to tables that no client sees
 *     FINISH  drops the old tables, indexes, views and triggers, and installs the new content, all in one
 *             entry. If that fails, nothing changes. With ABILITY_PROTECTED_FILES it fails if the database
 *             has stored files, unless the stream begins with FILES. With ABILITY_WHOLE_LOAD it fails if the
 *             database has any other store, unless the stream begins with ALL, and it brings the keys of a
 *             dump (load_hidden.h)
 *     ADD     in place of FINISH, from COMMAND_VERSION_2 on: drops nothing, so the names must be new.
 *             sqlite_sequence keeps its rows, and a setting that is 0 in the HEADER keeps its value
 *     ABORT   discards the pieces
 *
 * So readers see either the whole old content or the whole new content. Every step may be sent again if its
 * outcome is unknown. The load that begins later wins: the next step of the earlier load fails with
 * Q_CONFLICT.
 *
 * The concatenated pieces are a stream of records. Each has u8 kind, u32 length, and that many bytes:
 *     FILES   empty; only before HEADER, from COMMAND_VERSION_4 on: FINISH may delete the stored files
 *     ALL     empty; in place of FILES, from COMMAND_VERSION_7 on: FINISH may delete all stores and keys
 *     HEADER  the first of the others: u8 version 1, u32 user_version, u32 application_id
 *     SCHEMA  text: one statement that begins with CREATE
 *     TABLE   blob name, u8 name of the rowid (0 none, 1 rowid, 2 _rowid_, 3 oid), u16 columns, for each a
 *             blob with its name. The table is emptied, and receives the rows that follow
 *     ROW     values (command.h): the rowid if it has a name, then the columns
 *     END     the last record; empty
 *
 * Tables come before their rows. Indexes, views and triggers come after all rows. The rows of a virtual table
 * are those of its shadow tables. The statements have a client's restrictions: no quorate_ names, and only
 * the known modules. Only a TABLE record may name a table of load_hidden.h. With foreign_keys on, a load that
 * violates a key is refused at the end.
 *
 *     quorate_load (number INTEGER PRIMARY KEY, data BLOB)
 *         0            u64 load, u8 1 if it is finished; there are no pieces then
 *         1, 2, ...    the pieces. From COMMAND_VERSION_1 on: the unprocessed rest of the pieces before the
 *                      first gap, and the pieces after that gap
 *         -1           from COMMAND_VERSION_1 on: u64 the last piece before the first gap, u64 unprocessed
 *                      bytes of those pieces, u64 bytes that the next record needs, u64 kept rows, u8 1 if
 *                      END has arrived, blob the TABLE record whose rows are being written
 *         -2, -3, ...  records that are deferred to the end, in the order of the stream
 *
 * The pages of the old content are reused, but the file does not shrink. */
#ifndef QUORATE_STORAGE_TRANSFER_LOAD_H
#define QUORATE_STORAGE_TRANSFER_LOAD_H

#include "storage/execute/sql.h"

enum { LOAD_STREAM_VERSION = 1, LOAD_RECORD_MAX = DETERMINISM_LENGTH_MAX + 1024 * 1024 };

enum load_record : uint8_t {
    LOAD_HEADER = 1,
    LOAD_SCHEMA = 2,
    LOAD_TABLE = 3,
    LOAD_ROW = 4,
    LOAD_END = 5,
    LOAD_FILES = 6,
    LOAD_ALL = 7
};

/* Runs a step of a COMMAND_LOAD, except the steps of parts.h, on the writer W. The caller sets and settles a
 * savepoint around it. As with sql_run(), the transaction may be lost on return. *RET_CHANGED is false if the
 * step had been done already. Errors: failures of this node, and errors of the client. */
[[nodiscard]] int load_run(struct sql *w, const struct load_command *command, bool *ret_changed,
                           struct error *e);
/* True if PIECE may build an index, which passes over a whole table, or create tables, each of which passes
 * over the whole schema. A guess: it looks only for the words. */
bool load_piece_has_schema(struct cursor piece);

#endif
