/* vfs_host: the functions of one of the copies of SQLite that a process may have. */
#ifndef QUORATE_CLIENTS_FILE_VFS_HOST_H
#define QUORATE_CLIENTS_FILE_VFS_HOST_H

#include <sqlite3.h>

#include "base/error.h"

struct vfs_host {
    typeof(sqlite3_vfs_find) *vfs_find;
    typeof(sqlite3_db_config) *db_config;
    typeof(sqlite3_exec) *exec;
    typeof(sqlite3_mprintf) *mprintf;
    typeof(sqlite3_uri_parameter) *uri_parameter;
    typeof(sqlite3_filename_journal) *filename_journal;
    typeof(sqlite3_filename_wal) *filename_wal;
    /* This function pointer is NULL if the program's SQLite lacks sqlite3_database_file_object(). */
    typeof(sqlite3_database_file_object) *file_object;
    typeof(sqlite3_get_autocommit) *get_autocommit;
    typeof(sqlite3_next_stmt) *next_stmt;
    typeof(sqlite3_stmt_busy) *stmt_busy;
    typeof(sqlite3_sql) *sql;
    /* Reports the message of an error to the user, because a VFS can return only a code to SQLite. */
    void (*report)(const char *name, const struct error *e);
};

#endif
