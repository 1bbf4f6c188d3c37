/* statement: tells which statement an SQLite connection is running, which SQLite does not tell a VFS. Call it
 * only inside a method of that connection's file. */
#ifndef QUORATE_CLIENTS_FILE_STATEMENT_H
#define QUORATE_CLIENTS_FILE_STATEMENT_H

#include "clients/file/vfs_host.h"

/* True if a running statement of DB begins with KEYWORD. */
bool statement_is_running(const struct vfs_host *host, sqlite3 *db, const char *keyword);
/* True if the running statement is the one that SQLite itself runs within PRAGMA wal_checkpoint, to open a
 * WAL. */
bool statement_seeks_wal(const struct vfs_host *host, sqlite3 *db);
bool statement_any_is_running(const struct vfs_host *host, sqlite3 *db);

#endif
