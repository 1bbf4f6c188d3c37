#include "storage/sqlite/connection.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "storage/sqlite/statement.h"

enum { PROGRESS_STEPS = 200 }; /* of SQLite's virtual machine between two looks at whether to give up */

/* Page size and encoding count only for a database that is being made. The size of pages must be the same
 * everywhere, as what is sent between nodes are pages. */
static const char write_settings[] = "PRAGMA page_size = 4096; PRAGMA encoding = 'UTF-8';"
                                     "PRAGMA cell_size_check = ON; PRAGMA cache_size = -32000;"
                                     "PRAGMA recursive_triggers = OFF";
static const char read_settings[] =
    "PRAGMA cell_size_check = ON; PRAGMA cache_size = -8000; PRAGMA query_only = ON";
/* Pages that are freed would take memory if they were overwritten. */
static const char private_settings[] = "PRAGMA cell_size_check = ON; PRAGMA cache_size = -8000;"
                                       "PRAGMA cache_spill = OFF; PRAGMA secure_delete = OFF;"
                                       "PRAGMA recursive_triggers = OFF";

/* A checkpoint of its own would stop the writer for as long as it lasts. */
static int use_wal(sqlite3 *db, struct error *e)
{
    char mode[10];

    TRY(statement_ask_text(db, "PRAGMA journal_mode = WAL", NULL, mode, sizeof mode, e));
    if (strcmp(mode, "wal") != 0) {
        return error_set(e, Q_IO, "the file system cannot hold a WAL");
    }
    int rc = sqlite3_wal_autocheckpoint(db, 0);
    return rc == SQLITE_OK ? statement_once(db, "PRAGMA synchronous = NORMAL", e)
                           : sql_error(db, rc, "wal_autocheckpoint", e);
}

int connection_reserve(sqlite3 *db, int bytes, struct error *e)
{
    int rc = sqlite3_file_control(db, "main", SQLITE_FCNTL_RESERVE_BYTES, &bytes);

    return rc == SQLITE_OK ? 0 : sql_error(db, rc, "reserving bytes of each page", e);
}

static int configure(sqlite3 *db, const struct connection_place *place, enum connection_use use,
                     struct error *e)
{
    switch (use) {
    case CONNECTION_WRITE:
        TRY(statement_once(db, write_settings, e));
        return connection_reserve(db, place->reserved, e) ? (int)e->code : use_wal(db, e);
    case CONNECTION_READ: return statement_once(db, read_settings, e);
    case CONNECTION_PRIVATE: connection_keep_wal(db); return statement_once(db, private_settings, e);
    case CONNECTION_CHECKPOINT:
        return statement_once(db, "PRAGMA synchronous = NORMAL; PRAGMA wal_autocheckpoint = 0", e);
    }
    return 0;
}

int connection_open_file(const char *path, const char *vfs, int flags, const char *what, sqlite3 **ret_db,
                         struct error *e)
{
    sqlite3 *db = NULL;
    int rc = sqlite3_open_v2(path, &db, flags | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE, vfs);

    if (rc != SQLITE_OK) {
        rc = sql_error(db, rc, what, e);
        sqlite3_close(db);
        return rc;
    }
    *ret_db = db;
    return 0;
}

int connection_open(const struct connection_place *place, enum connection_use use, sqlite3 **ret_db,
                    struct error *e)
{
    int flags = use == CONNECTION_WRITE  ? SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE
                : use == CONNECTION_READ ? SQLITE_OPEN_READONLY
                                         : SQLITE_OPEN_READWRITE;
    sqlite3 *db = NULL;

    TRY(connection_open_file(place->name, place->vfs, flags, place->name, &db, e));
    sqlite3_busy_timeout(db, CONNECTION_BUSY_MS);
    /* An extension that the program around the node loads for all connections may have set some, and one of
     * them can refuse each commit. */
    sqlite3_commit_hook(db, NULL, NULL);
    sqlite3_rollback_hook(db, NULL, NULL);
    sqlite3_update_hook(db, NULL, NULL);
    if (configure(db, place, use, e)) {
        sqlite3_close(db);
        return (int)e->code;
    }
    *ret_db = db;
    return 0;
}

int connection_open_alone(const char *path, const char *vfs, sqlite3 **ret_db, struct error *e)
{
    int flags = SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE;
    sqlite3 *db = NULL;
    struct buf uri = {.max = SIZE_MAX};

    buf_printf(&uri, "file:");
    for (const char *p = path; *p != '\0'; p++) {
        buf_printf(&uri, strchr("%?#", *p) != NULL ? "%%%02x" : "%c", *p);
    }
    buf_printf(&uri, "?immutable=1");
    buf_put_u8(&uri, 0);
    int rc = buf_check(&uri, "the path", e);
    if (rc == 0 && (rc = sqlite3_open_v2((const char *)uri.data, &db, flags, vfs)) != SQLITE_OK) {
        bool absent = db != NULL && sqlite3_system_errno(db) == ENOENT;
        rc = absent ? error_set(e, Q_NOT_FOUND, "there is no such file") : sql_error(db, rc, "opening it", e);
        sqlite3_close(db);
    }
    buf_close(&uri);
    if (rc == 0) {
        *ret_db = db;
    }
    return rc;
}

static int on_progress(void *gives_up)
{
    return atomic_load((atomic_bool *)gives_up);
}

void connection_watch(sqlite3 *db, int (*stops)(void *ctx), void *ctx)
{
    sqlite3_progress_handler(db, PROGRESS_STEPS, stops, ctx);
}

void connection_may_give_up(sqlite3 *db, atomic_bool *gives_up)
{
    connection_watch(db, on_progress, gives_up);
}

void connection_keep_wal(sqlite3 *db)
{
    sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
}
