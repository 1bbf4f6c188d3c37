/* sql_error: translates SQLite's result codes into the product's error space, once, at the edge that saw
 * them. */
#ifndef QUORATE_STORAGE_SQLITE_SQL_ERROR_H
#define QUORATE_STORAGE_SQLITE_SQL_ERROR_H

#include <sqlite3.h>

#include "base/error.h"

/* Translates RC, sets E to that code and to "WHAT: SQLite's message", and returns the code. RC may be an
 * extended code; it is not SQLITE_OK, SQLITE_ROW or SQLITE_DONE. If DB is NULL, the message is the generic
 * one for RC.
 *
 * If the VFS of DB has recorded a file failure since the last call (vfs_layer.h), the text continues with
 * operation, offset, file and the system's message, and a mere lack of disk space is Q_NO_SPACE. On such a
 * VFS, SQLITE_FULL without a file failure is the statement's error. A page that fails its checksum
 * (page_vfs.h) is Q_CORRUPT, and the text names it.
 *
 * Q_SQL means that the statement is at fault. Q_NOMEM, Q_NO_SPACE, Q_CORRUPT, Q_IO and Q_BUSY (another
 * process holds a lock) are failures of this node. Q_TIMEOUT means an interrupt, Q_TOO_BIG a limit, and
 * Q_DENIED the authorizer. */
int sql_error(sqlite3 *db, int rc, const char *what, struct error *e);

/* True if CODE is a failure of this node: the same statement may succeed on another node, or on this one
 * later. Other codes are the statement's own, and the same on every node. */
bool sql_error_is_node_failure(enum error_code code);

/* The reverse mapping: returns SQLite's code for an error of the product with CODE. */
int sql_error_code(enum error_code code);

#endif
