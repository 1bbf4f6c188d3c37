/* local: keeps a program under `quorate run` from using a local database where a link is missing.
 *
 * A local database can be read, and can be the target of a copy: of VACUUM INTO, or of SQLite's backup API,
 * which alone writes while the connection runs no statement. Any other write fails with SQLITE_READONLY.
 *
 * SQLite creates an empty file for a missing database. That can only be the target of a copy, because a dump
 * or backup of it would succeed without data. Any thread. */
#ifndef QUORATE_CLIENTS_FILE_LOCAL_H
#define QUORATE_CLIENTS_FILE_LOCAL_H

#include "clients/file/vfs_host.h"

/* Guards F, a database that the unix VFS has just opened as PATH, until it is closed. HOST and PATH are kept.
 * IS_NEW says that the file did not exist: a refusal then deletes it. Returns an SQLite result code, and
 * closes F on error. */
[[nodiscard]] int local_guard(const struct vfs_host *host, const char *path, bool is_new, sqlite3_file *f);
/* Opens any file but a database with UNIX_VFS's xOpen, to which VFS is passed. Guards the journal and the WAL
 * of a guarded database. Returns an SQLite result code. */
[[nodiscard]] int local_open_side_file(const sqlite3_vfs *unix_vfs, sqlite3_vfs *vfs, const char *path,
                                       sqlite3_file *f, int flags, int *ret_flags);

#endif
