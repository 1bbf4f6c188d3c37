/* connection: opens SQLite connections to one store's database, each set up for its use. */
#ifndef QUORATE_STORAGE_SQLITE_CONNECTION_H
#define QUORATE_STORAGE_SQLITE_CONNECTION_H

#include <sqlite3.h>
#include <stdatomic.h>
#include <stdint.h>

#include "base/error.h"

/* Where the database is. Strings are borrowed. */
struct connection_place {
    const char *name; /* path */
    const char *vfs;  /* of SQLite; NULL for its own */
    int reserved;     /* bytes at the end of each page of a new database */
    /* SQLite's page cache of the writer, which spills further changed pages into the WAL. Other connections
     * get a share of it. 0: 32,000 KiB. */
    uint64_t cache_bytes;
    bool ignores_bad_schema; /* for connection_ignore_bad_schema() */
};

enum connection_use {
    CONNECTION_WRITE, /* creates a missing database; WAL, synchronous=NORMAL, no autocheckpoint */
    CONNECTION_READ,  /* cannot write */
    CONNECTION_CHECKPOINT,
    CONNECTION_PRIVATE, /* on a private_vfs: it never commits */
    CONNECTION_ASIDE,   /* on a private_vfs or a speculative_vfs, with the cache of CONNECTION_WRITE */
    CONNECTION_PAGES,   /* as CONNECTION_WRITE, for page_writer.h */
};

enum { CONNECTION_BUSY_MS = 10000 }; /* how long to wait for another process that holds SQLite's locks */

/* Opens PATH with FLAGS and the defaults of SQLite (pristine.h). The caller calls sqlite3_close(). Errors:
 * SQLite's, prefixed with WHAT. */
[[nodiscard]] int connection_open_file(const char *path, const char *vfs, int flags, const char *what,
                                       sqlite3 **ret_db, struct error *e);
/* Opens and configures a connection, for one thread at a time. The caller calls sqlite3_close(). Errors:
 * SQLite's (sql_error.h). */
[[nodiscard]] int connection_open(const struct connection_place *place, enum connection_use use,
                                  sqlite3 **ret_db, struct error *e);
/* The size of the page cache that such a connection gets. */
uint64_t connection_cache_bytes(const struct connection_place *place, enum connection_use use);
/* Returns the memory of the schema that DB has parsed. The call visits all of that schema. */
uint64_t connection_schema_bytes(sqlite3 *db);
/* Opens a file as immutable: without WAL, journal or lock, whatever its header says. No other file is
 * created. VFS is as above. Errors: Q_NOT_FOUND; SQLite's. */
[[nodiscard]] int connection_open_immutable(const char *path, const char *vfs, sqlite3 **ret_db,
                                            struct error *e);
/* Reserves BYTES at the end of each page in the files that DB creates from now on (a new database, VACUUM,
 * VACUUM INTO). Errors: SQLite's. */
[[nodiscard]] int connection_reserve(sqlite3 *db, int bytes, struct error *e);
/* DB's statements call STOPS while they run, and end with SQLITE_INTERRUPT when it returns nonzero. */
void connection_watch(sqlite3 *db, int (*stops)(void *ctx), void *ctx);
/* DB's statements end with SQLITE_INTERRUPT once *IS_CANCELLED is true. The pointer is kept. */
void connection_may_give_up(sqlite3 *db, atomic_bool *is_cancelled);
/* After this call, closing DB leaves the database file and the WAL unchanged, even if it is the last
 * connection. */
void connection_keep_wal(sqlite3 *db);
/* While IGNORES is true, DB skips the definitions that it cannot read, such as those that only an older
 * SQLite accepts. */
void connection_ignore_bad_schema(sqlite3 *db, bool ignores);

#endif
