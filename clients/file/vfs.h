/* vfs: makes SQLite open a database file stored in the cluster when it is given a link, a local text file
 * that names that database (link.h). The URI parameter quorate=NAME does the same without a link. The unix
 * VFS still handles all other files. It is patched in place, so the change survives sqlite3_shutdown(), and
 * no symbol is replaced.
 *
 *     SQLite                       pages.h
 *     SHARED lock                  begin
 *     RESERVED lock or higher      reserve
 *     second phase of a commit     commit
 *     back to SHARED or none       roll back
 *
 * SQLite holds no lock between transactions, even with locking_mode = EXCLUSIVE. With a lock it would read
 * its own cache without calling the VFS, even after the connection has lost its lease, the right to write the
 * file (lease.h). In that mode the connection keeps the lease instead.
 *
 * The journal is a temporary file: only its own connection ever needs it. Any thread. */
#ifndef QUORATE_CLIENTS_FILE_VFS_H
#define QUORATE_CLIENTS_FILE_VFS_H

#include <sqlite3.h>

#include "base/error.h"

/* One of the copies of SQLite that a process may have. */
struct vfs_host {
    __typeof__(sqlite3_vfs_find) *vfs_find;
    __typeof__(sqlite3_db_config) *db_config;
    __typeof__(sqlite3_exec) *exec;
    __typeof__(sqlite3_mprintf) *mprintf;
    __typeof__(sqlite3_uri_parameter) *uri_parameter;
    __typeof__(sqlite3_filename_journal) *filename_journal;
    __typeof__(sqlite3_filename_wal) *filename_wal;
    /* This function pointer is NULL if the program's SQLite lacks sqlite3_database_file_object(). */
    __typeof__(sqlite3_database_file_object) *file_object;
    /* These four are not needed if IS_IMPORT is true. */
    __typeof__(sqlite3_get_autocommit) *get_autocommit;
    __typeof__(sqlite3_next_stmt) *next_stmt;
    __typeof__(sqlite3_stmt_busy) *stmt_busy;
    __typeof__(sqlite3_sql) *sql;
    /* Reports the message of an error to the user, because a VFS can return only a code to SQLite. */
    void (*report)(const char *name, const struct error *e);
    /* True if the program is `quorate file import`. It stacks no other VFS on this one, and may open any path
     * as a local file, even a path that is reserved for a link to the cluster (link.h). */
    bool is_import;
};

/* Patches the unix VFS of the SQLite library that HOST describes. *HOST need not outlive the call. A second
 * call for the same SQLite does nothing. Returns false if the process has too many copies of SQLite, or this
 * one has no unix VFS. */
bool vfs_install(const struct vfs_host *host);

#endif
