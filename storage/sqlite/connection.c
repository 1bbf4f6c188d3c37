#include "storage/sqlite/connection.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "storage/sqlite/pristine.h"
#include "storage/sqlite/statement.h"

enum {
    PROGRESS_STEPS = 200, /* SQLite instructions between two calls of the progress handler */
    CACHE_KIB = 32000,
    LOOKASIDE_SLOT_BYTES = 1200, /* these two are SQLite's defaults */
    LOOKASIDE_SLOTS_MIN = 40,
    CACHE_BYTES_PER_SLOT = 64 * 1024,
};

#define ALL_PAGES "PRAGMA max_page_count = 4294967294" /* the most that SQLite can number */

/* Page size and encoding apply only to a new database. The page size must be the same on all nodes, because
 * nodes send pages to each other. */
static const char write_settings[] = "PRAGMA page_size = 4096; PRAGMA encoding = 'UTF-8';"
                                     "PRAGMA cell_size_check = ON; PRAGMA auto_vacuum = NONE; " ALL_PAGES;
static const char read_settings[] = "PRAGMA cell_size_check = ON; PRAGMA query_only = ON";
/* secure_delete is off, because overwriting freed pages would count them as changed. */
static const char private_settings[] = "PRAGMA cell_size_check = ON; PRAGMA secure_delete = OFF;" ALL_PAGES;

/* Automatic checkpoints are off, because each would stop the writer for its whole duration. */
static int use_wal(sqlite3 *db, struct error *e)
{
    char mode[10];

    TRY(statement_ask_text(db, "PRAGMA journal_mode = WAL", NULL, mode, sizeof mode, e));
    if (strcmp(mode, "wal") != 0) {
        return error_set(e, Q_IO, "the file system cannot hold a WAL");
    }
    int rc = sqlite3_wal_autocheckpoint(db, 0);
    if (rc != SQLITE_OK) {
        return sql_error(db, rc, "wal_autocheckpoint", e);
    }
    return statement_once(db, "PRAGMA synchronous = NORMAL", e);
}

int connection_reserve(sqlite3 *db, int bytes, struct error *e)
{
    int rc = sqlite3_file_control(db, "main", SQLITE_FCNTL_RESERVE_BYTES, &bytes);

    return rc == SQLITE_OK ? 0 : sql_error(db, rc, "reserving bytes of each page", e);
}

/* An extension can fix the encoding of a new database before the node sets it. */
static int check_encoding(sqlite3 *db, struct error *e)
{
    char encoding[10];
    int64_t pages = 0;

    TRY(statement_ask_text(db, "PRAGMA encoding", NULL, encoding, sizeof encoding, e));
    if (strcmp(encoding, "UTF-8") == 0) {
        return 0;
    }
    TRY(statement_ask(db, "PRAGMA page_count", NULL, &pages, e));
    return pages > 0
               ? 0
               : error_set(e, Q_MISMATCH,
                           "an SQLite extension of this program has set the encoding %s: a node needs UTF-8",
                           encoding);
}

void connection_ignore_bad_schema(sqlite3 *db, bool ignores)
{
    sqlite3_db_config(db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, ignores ? 1 : 0, NULL);
}

static int configure(sqlite3 *db, const struct connection_place *place, enum connection_use use,
                     struct error *e)
{
    switch (use) {
    case CONNECTION_WRITE:
        TRY(statement_once(db, write_settings, e));
        TRY(check_encoding(db, e));
        TRY(connection_reserve(db, place->reserved, e));
        return use_wal(db, e);
    case CONNECTION_PAGES: /* it lacks the functions and modules that the schema may name */
        connection_ignore_bad_schema(db, true);
        TRY(statement_once(db, ALL_PAGES, e));
        return use_wal(db, e);
    case CONNECTION_READ: connection_keep_wal(db); return statement_once(db, read_settings, e);
    case CONNECTION_ASIDE:
    case CONNECTION_PRIVATE: connection_keep_wal(db); return statement_once(db, private_settings, e);
    case CONNECTION_CHECKPOINT:
        return statement_once(db, "PRAGMA synchronous = NORMAL; PRAGMA wal_autocheckpoint = 0", e);
    }
    return 0;
}

uint64_t connection_cache_bytes(const struct connection_place *place, enum connection_use use)
{
    static const unsigned divisors[] = {[CONNECTION_WRITE] = 1,   [CONNECTION_READ] = 4,
                                        [CONNECTION_PRIVATE] = 4, [CONNECTION_ASIDE] = 1,
                                        [CONNECTION_PAGES] = 4,   [CONNECTION_CHECKPOINT] = 16};

    return (place->cache_bytes > 0 ? place->cache_bytes : CACHE_KIB * UINT64_C(1024)) / divisors[use];
}

uint64_t connection_schema_bytes(sqlite3 *db)
{
    int bytes = 0, highest;

    sqlite3_db_status(db, SQLITE_DBSTATUS_SCHEMA_USED, &bytes, &highest, 0);
    return (uint32_t)bytes;
}

static int set_cache(sqlite3 *db, const struct connection_place *place, enum connection_use use,
                     struct error *e)
{
    char sql[64];

    snprintf(sql, sizeof sql, "PRAGMA cache_size = -%" PRIu64, connection_cache_bytes(place, use) / 1024);
    return statement_once(db, sql, e);
}

/* Lookaside is SQLite's fast memory for small objects. A writer's kept statements would fill its default
 * size, and each changed row would then call malloc() several times. A failure only costs that time. */
static void widen_lookaside(sqlite3 *db, uint64_t cache_bytes)
{
    uint64_t slots = (cache_bytes < CACHE_KIB * UINT64_C(1024) ? cache_bytes : CACHE_KIB * UINT64_C(1024)) /
                     CACHE_BYTES_PER_SLOT;

    if (slots > LOOKASIDE_SLOTS_MIN) {
        sqlite3_db_config(db, SQLITE_DBCONFIG_LOOKASIDE, NULL, LOOKASIDE_SLOT_BYTES, (int)slots);
    }
}

int connection_open_file(const char *path, const char *vfs, int flags, const char *what, sqlite3 **ret_db,
                         struct error *e)
{
    sqlite3 *db = NULL;
    int rc = pristine_open(path, flags, vfs, &db);

    if (rc != SQLITE_OK) {
        int rv = sql_error(db, rc, what, e);
        sqlite3_close(db);
        return rv;
    }
    *ret_db = db;
    return 0;
}

/* Readers have query_only instead of SQLITE_OPEN_READONLY. With that flag SQLite omits the CHECK constraints
 * from the schema, and PRAGMA integrity_check finds no row that breaks one. */
static int open_flags(enum connection_use use)
{
    if (use == CONNECTION_WRITE) {
        return SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
    }
    return use == CONNECTION_PAGES ? SQLITE_OPEN_READWRITE | PRISTINE_WITH_PAGES : SQLITE_OPEN_READWRITE;
}

int connection_open(const struct connection_place *place, enum connection_use use, sqlite3 **ret_db,
                    struct error *e)
{
    int flags = open_flags(use);
    sqlite3 *db = NULL;

    TRY(connection_open_file(place->name, place->vfs, flags, place->name, &db, e));
    sqlite3_busy_timeout(db, CONNECTION_BUSY_MS);
    connection_ignore_bad_schema(db, place->ignores_bad_schema);
    if (use == CONNECTION_WRITE || use == CONNECTION_ASIDE) {
        widen_lookaside(db, connection_cache_bytes(place, use));
    }
    if (configure(db, place, use, e) || set_cache(db, place, use, e)) {
        sqlite3_close(db);
        return (int)e->code;
    }
    *ret_db = db;
    return 0;
}

static int open_uri(const char *uri, const char *vfs, sqlite3 **ret_db, struct error *e)
{
    sqlite3 *db = NULL;
    int rc = pristine_open(uri, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI, vfs, &db);

    if (rc != SQLITE_OK) {
        bool absent = db != NULL && sqlite3_system_errno(db) == ENOENT;
        int rv =
            absent ? error_set(e, Q_NOT_FOUND, "there is no such file") : sql_error(db, rc, "opening it", e);
        sqlite3_close(db);
        return rv;
    }
    *ret_db = db;
    return 0;
}

int connection_open_immutable(const char *path, const char *vfs, sqlite3 **ret_db, struct error *e)
{
    struct buf uri = {.max = SIZE_MAX};

    buf_printf(&uri, "file:%s", path[0] == '/' ? "//" : ""); /* or //a/b would name the host a */
    for (const char *p = path; *p != '\0'; p++) {
        buf_printf(&uri, strchr("%?#", *p) != NULL ? "%%%02x" : "%c", *p);
    }
    buf_printf(&uri, "?immutable=1");
    buf_put_u8(&uri, 0);
    int rv = buf_check(&uri, "the path", e);
    if (rv == 0) {
        rv = open_uri((const char *)uri.data, vfs, ret_db, e);
    }
    buf_close(&uri);
    return rv;
}

static int on_progress(void *is_cancelled)
{
    return atomic_load((atomic_bool *)is_cancelled);
}

void connection_watch(sqlite3 *db, int (*stops)(void *ctx), void *ctx)
{
    sqlite3_progress_handler(db, PROGRESS_STEPS, stops, ctx);
}

void connection_may_give_up(sqlite3 *db, atomic_bool *is_cancelled)
{
    connection_watch(db, on_progress, is_cancelled);
}

void connection_keep_wal(sqlite3 *db)
{
    sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
}
