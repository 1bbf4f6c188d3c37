/* vfs_host: the functions of one of the copies of SQLite that a process may have. */
#ifndef QUORATE_CLIENTS_FILE_VFS_HOST_H
#define QUORATE_CLIENTS_FILE_VFS_HOST_H

#include <sqlite3.h>

#include "base/error.h"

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

#endif
