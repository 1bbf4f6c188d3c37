/* connection: opens SQLite connections to one store's database, each set up for its use. */
#ifndef QUORATE_STORAGE_SQLITE_CONNECTION_H
#define QUORATE_STORAGE_SQLITE_CONNECTION_H

#include <sqlite3.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "base/error.h"

/* Where the database is. Strings are borrowed. */
struct connection_place {
    const char *name; /* path */
    const char *vfs;  /* of SQLite; NULL for its default */
    int reserved;     /* bytes at the end of each page of a database that is made */
};

enum connection_use {
    CONNECTION_WRITE, /* makes the database if need be; WAL, synchronous=NORMAL, no checkpoints by itself */
    CONNECTION_READ,  /* cannot write */
    CONNECTION_CHECKPOINT,
    CONNECTION_PRIVATE, /* keeps all that it changes in memory, and never commits */
};

enum { CONNECTION_BUSY_MS = 10000 }; /* how long to wait for another process that holds SQLite's locks */

/* Opens PATH as FLAGS say; nothing is set up. sqlite3_close() it. Errors: SQLite's, about WHAT. */
int connection_open_file(const char *path, const char *vfs, int flags, const char *what, sqlite3 **ret_db,
                         struct error *e);
/* One thread may use it at a time. sqlite3_close() it. Errors: SQLite's (sql_error.h). */
int connection_open(const struct connection_place *place, enum connection_use use, sqlite3 **ret_db,
                    struct error *e);
/* A foreign file, only to be read: it is all there is, no WAL, no journal and no lock, whatever its
 * header says. Nothing is made beside it. VFS as above. Errors: Q_NOT_FOUND; SQLite's. */
int connection_open_alone(const char *path, const char *vfs, sqlite3 **ret_db, struct error *e);
/* From now on what DB makes (a new database, VACUUM, VACUUM INTO) keeps BYTES free at the end of each page.
 * Errors: SQLite's. */
int connection_reserve(sqlite3 *db, int bytes, struct error *e);
/* Its statements call STOPS as they run, and end with SQLITE_INTERRUPT when that is not 0. */
void connection_watch(sqlite3 *db, int (*stops)(void *ctx), void *ctx);
/* The same, once *GIVES_UP, which is kept, is true. */
void connection_may_give_up(sqlite3 *db, atomic_bool *gives_up);
/* Its end then leaves database file and WAL as they are, even if it is the last connection. */
void connection_keep_wal(sqlite3 *db);

#endif
