#include "storage/transfer/adopt.h"

#include <string.h>

#include "base/shorten.h"
#include "storage/functions/determinism.h"
#include "storage/integrity/computed_indexes.h"
#include "storage/integrity/state.h"
#include "storage/integrity/state_sum.h"
#include "storage/integrity/trigram_indexes.h"
#include "storage/sql/shadow_tables.h"
#include "storage/sqlite/connection.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/page_vfs.h"
#include "storage/sqlite/pristine.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/temp_vfs.h"
#include "storage/transfer/computed_rows.h"
#include "storage/transfer/source_vfs.h"
#include "storage/transfer/window_vfs.h"

enum { VALUE_MAX = 200, CACHE_SHARE = 8, CACHE_LEAST = 64 * 1024 * 1024, DEFAULT_CACHE_KIB = 2000 };

#define CORRECT_IT ": correct the rows or the table with the SQLite that wrote the file"

static const char virtual_sql[] = "SELECT sql FROM sqlite_schema WHERE sql LIKE 'CREATE VIRTUAL TABLE %'";

struct adopt {
    const char *from, *to, *vfs;
    sqlite3 *source, *made;
    struct authorizer authorizer; /* of MADE */
    struct page_vfs *writes;      /* of TO */
    bool has_sums;                /* true if the pages of FROM have the layout of a store's */
    uint64_t cache_max;
};

static int open_made(struct adopt *a, const char *path, const char *vfs, struct error *e)
{
    TRY(connection_open_file(path, vfs, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, path, &a->made, e));
    return statement_once(a->made, PAGE_NO_HOLES_SQL, e);
}

static void close_made(struct adopt *a)
{
    sqlite3_close(a->made);
    a->made = NULL;
}

/* Refuses a virtual table that a client could not create. The authorizer checks the module when CREATE is
 * compiled. */
static int check_module(sqlite3 *scratch, struct authorizer *authorizer, const char *create, struct error *e)
{
    sqlite3_stmt *statement = NULL;

    sqlite3_prepare_v2(scratch, create, -1, &statement, NULL);
    sqlite3_finalize(statement);
    const char *refused = authorizer_take_reason(authorizer);
    return refused != NULL ? error_set(e, Q_MISMATCH, "%s", refused) : 0;
}

static int check_modules(sqlite3 *db, struct error *e)
{
    struct authorizer authorizer;
    sqlite3 *scratch = NULL;
    sqlite3_stmt *rows = NULL;
    int rc = pristine_open(":memory:", SQLITE_OPEN_READWRITE, NULL, &scratch);
    int rv = rc == SQLITE_OK ? authorizer_attach(&authorizer, scratch, true, e)
                             : sql_error(scratch, rc, "looking at its virtual tables", e);

    if (rv == 0) {
        rv = statement_new(db, virtual_sql, &rows, e);
    }
    while (statement_next(rows, virtual_sql, &rv, e)) {
        rv = check_module(scratch, &authorizer, (const char *)sqlite3_column_text(rows, 0), e);
    }
    sqlite3_finalize(rows);
    sqlite3_close(scratch);
    return rv;
}

/* A cluster's own backup must stay usable. The new cluster can drop what this check would refuse. */
static int check_shadow_tables(sqlite3 *db, struct error *e)
{
    int64_t is_own;

    TRY(statement_ask(db, "SELECT count(*) FROM sqlite_schema WHERE name = 'quorate_state'", NULL, &is_own,
                      e));
    return is_own != 0 ? 0 : shadow_tables_check(db, e);
}

static int check_source(sqlite3 *db, struct error *e)
{
    char value[VALUE_MAX];

    TRY(statement_ask_text(db, "PRAGMA encoding", NULL, value, VALUE_MAX, e));
    if (strcmp(value, "UTF-8") != 0) {
        return error_set(e, Q_MISMATCH, "its text is %s, and a store's is UTF-8: dump it and load the dump",
                         value);
    }
    TRY(state_check_names(db, e));
    TRY(check_modules(db, e));
    return check_shadow_tables(db, e);
}

/* Gives DB up to MORE_BYTES beyond SQLite's default cache. */
static int set_cache(sqlite3 *db, uint64_t more_bytes, struct error *e)
{
    int64_t pages, page_bytes;
    char sql[VALUE_MAX];

    TRY(statement_ask(db, "PRAGMA page_count", NULL, &pages, e));
    TRY(statement_ask(db, "PRAGMA page_size", NULL, &page_bytes, e));
    uint64_t useful = CACHE_LEAST + (uint64_t)(pages * page_bytes) / CACHE_SHARE;
    uint64_t kib = (useful < more_bytes ? useful : more_bytes) / 1024 + DEFAULT_CACHE_KIB;
    sqlite3_snprintf(sizeof sql, sql, "PRAGMA cache_size = -%llu", (unsigned long long)kib);
    return statement_once(db, sql, e);
}

/* MADE must have the pages of the source: a vacuum makes a sound file of a damaged one, with fewer rows. The
 * check looks each row up in each index of its table. Its cache is freed afterwards, because a sorter may
 * take as much again. */
static int check_pages(struct adopt *a, struct error *e)
{
    char line[VALUE_MAX];

    TRY(set_cache(a->made, a->cache_max, e));
    TRY(computed_indexes_check_rest(a->made, line, sizeof line, e));
    if (sqlite3_strglob("CHECK constraint *", line) == 0 || sqlite3_strglob("NULL value *", line) == 0) {
        return error_set(e, Q_CORRUPT, "it is damaged: %s, or this SQLite computes other values" CORRECT_IT,
                         line);
    }
    return line[0] != '\0' ? error_set(e, Q_CORRUPT, "it is damaged: %s", line) : set_cache(a->made, 0, e);
}

/* A vacuum omits an object whose SQL a program has edited, so that it does not begin with CREATE. */
static int check_objects(const struct adopt *a, struct error *e)
{
    static const char sql[] = "SELECT count(*) FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'";
    int64_t had, has;

    TRY(statement_ask(a->source, sql, NULL, &had, e));
    TRY(statement_ask(a->made, sql, NULL, &has, e));
    return has == had
               ? 0
               : error_set(e, Q_MISMATCH,
                           "its schema was edited, and SQLite cannot copy it: dump it and load the dump");
}

/* Copies the pages unchanged. */
static int copy_pages(struct adopt *a, struct error *e)
{
    TRY(open_made(a, a->to, page_vfs_name(a->writes), e));
    sqlite3_backup *backup = sqlite3_backup_init(a->made, "main", a->source, "main");
    if (backup == NULL) {
        return sql_error(a->made, sqlite3_errcode(a->made), "copying it", e);
    }
    int rc = sqlite3_backup_step(backup, -1);
    int end = sqlite3_backup_finish(backup);
    if (rc == SQLITE_DONE && end == SQLITE_OK) {
        return 0;
    }
    return sql_error(a->made, end != SQLITE_OK ? end : rc, "copying it", e);
}

/* Opens the source as NAME on VFS, a source_vfs. The PRAGMAs apply to the new file. */
static int vacuum(struct adopt *a, const char *name, const char *vfs, struct error *e)
{
    TRY(open_made(a, name, vfs, e));
    TRY(determinism_attach_own(&a->authorizer, a->made, e));
    TRY(check_pages(a, e));
    TRY(statement_once(a->made, "PRAGMA page_size = 4096; PRAGMA auto_vacuum = NONE", e));
    TRY(connection_reserve(a->made, PAGE_SUM_BYTES, e));
    sqlite3_limit(a->made, SQLITE_LIMIT_ATTACHED, 1); /* for the new file */
    return statement_run_with(a->made, "VACUUM INTO ?1", "copying it", e, "s", a->to);
}

static int copy_rows(struct adopt *a, struct error *e)
{
    struct vfs_layer *vfs;

    TRY(source_vfs_new(page_vfs_name(a->writes), a->source, &vfs, e));
    char *name = sqlite3_mprintf("%s-copied", a->to);
    int rv = name != NULL ? vacuum(a, name, vfs->name, e) : error_set(e, Q_NOMEM, "out of memory");
    close_made(a);
    sqlite3_free(name);
    vfs_layer_free(vfs);
    TRY(rv);
    TRY(open_made(a, a->to, page_vfs_name(a->writes), e));
    TRY(statement_once(a->made, "PRAGMA journal_mode = OFF", e));
    return check_objects(a, e);
}

static int adopt_copy(struct adopt *a, struct error *e)
{
    int64_t page_bytes, auto_vacuum;
    int reserved = -1;
    int rc = sqlite3_file_control(a->source, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);

    if (rc != SQLITE_OK) {
        return sql_error(a->source, rc, "looking at its pages", e);
    }
    if (reserved > PAGE_SUM_BYTES) {
        return error_set(e, Q_MISMATCH,
                         "another program keeps %d bytes of its own in each page: dump it and load the dump",
                         reserved);
    }
    TRY(statement_ask(a->source, "PRAGMA page_size", NULL, &page_bytes, e));
    TRY(statement_ask(a->source, "PRAGMA auto_vacuum", NULL, &auto_vacuum, e));
    a->has_sums = reserved == PAGE_SUM_BYTES && page_bytes == PAGE_BYTES && auto_vacuum == 0;
    TRY(page_vfs_new(a->vfs, &a->writes, e));
    TRY(a->has_sums ? copy_pages(a, e) : copy_rows(a, e));
    /* Indexes are built, and checked, with the functions that a store has: some of SQLite's give other
     * decimals. */
    TRY(determinism_attach_own(&a->authorizer, a->made, e));
    TRY(a->has_sums ? check_pages(a, e) : 0);
    return computed_indexes_rebuild(a->made, e);
}

static int check_foreign_keys(sqlite3 *db, struct error *e)
{
    char value[VALUE_MAX];

    TRY(statement_ask_text(db, "PRAGMA foreign_key_check", NULL, value, VALUE_MAX, e));
    return value[0] != '\0' ? error_set(e, Q_INVALID, "table %s breaks a foreign key", value) : 0;
}

/* If the file is a copy of a store that another program has written to, records in NOTES which pages and
 * tables have changed. */
static int note_pages(struct adopt *a, struct adopt_notes *notes, struct error *e)
{
    struct connection_place place = {.name = a->from, .vfs = a->vfs};
    uint8_t found[DIGEST_BYTES];
    struct buf names = {.max = SIZE_MAX};
    int64_t store = 0;

    if (a->has_sums) {
        TRY(statement_ask(a->source, STATE_EXISTS_SQL, NULL, &store, e));
    }
    if (store > 0) {
        TRY(page_check_find(&place, &notes->pages, e));
    }
    if (notes->pages.count == 0) {
        return 0;
    }
    int rv = state_check_content(a->made, found, &names, NULL, e);
    if (rv == 0 && (rv = state_sum_check(a->made, NULL, e)) == Q_CORRUPT) {
        buf_printf(&names, "%squorate_state", names.len > 0 ? ", " : "");
    }
    shorten_printf(notes->differing, sizeof notes->differing, "%.*s", (int)names.len,
                   names.len > 0 ? (const char *)names.data : "");
    buf_close(&names);
    return rv == Q_CORRUPT ? 0 : rv; /* the checksums themselves may have been changed */
}

static int renew_rows(struct adopt *a, struct adopt_notes *notes, struct error *e)
{
    struct buf names = {.max = SIZE_MAX};
    int rv = computed_rows_renew(a->made, &names, e);

    if (rv == Q_SQL) {
        error_append(e, CORRECT_IT);
    }
    shorten_printf(notes->renewed, sizeof notes->renewed, "%.*s", (int)names.len,
                   names.len > 0 ? (const char *)names.data : "");
    buf_close(&names);
    return rv;
}

/* The caller closes the connections of A, also after an error. */
static int copy_and_check(struct adopt *a, bool foreign_keys, struct adopt_notes *notes, struct error *e)
{
    TRY(connection_open_immutable(a->from, a->vfs, &a->source, e));
    TRY(check_source(a->source, e));
    TRY(adopt_copy(a, e));
    if (foreign_keys) {
        TRY(set_cache(a->made, a->cache_max, e));
        TRY(check_foreign_keys(a->made, e));
    }
    TRY(note_pages(a, notes, e));
    TRY(renew_rows(a, notes, e));
    TRY(trigram_indexes_rebuild(a->made, e));
    return state_adopt(a->made, ADOPT_INDEX, ADOPT_TERM, e);
}

int store_adopt(const char *from, const char *to, const char *vfs, bool foreign_keys, uint64_t cache_max,
                struct adopt_notes *ret_notes, struct error *e)
{
    struct adopt a = {.from = from, .to = to, .cache_max = cache_max};
    struct adopt_notes notes = {.differing = ""};
    struct vfs_layer *windows, *temps = NULL;

    TRY(window_vfs_new(vfs, &windows, e));
    int rv = temp_vfs_new(windows->name, to, &temps, e);
    if (rv == 0) {
        a.vfs = temps->name;
        rv = copy_and_check(&a, foreign_keys, &notes, e);
    }
    sqlite3_close(a.source);
    sqlite3_close(a.made);
    page_vfs_free(a.writes);
    vfs_layer_free(temps);
    vfs_layer_free(windows);
    if (ret_notes != NULL) {
        *ret_notes = notes;
    }
    return rv == 0 ? 0 : error_wrap(e, "SQLite file %s", from);
}

int store_peek(const char *path, const char *vfs, bool wal, struct store_position *ret_position,
               struct error *e)
{
    struct store_position at;
    struct buf digest = {.max = SIZE_MAX};
    sqlite3 *db = NULL;
    int rv = wal ? connection_open_file(path, vfs, SQLITE_OPEN_READWRITE, "opening the database", &db, e)
                 : connection_open_immutable(path, vfs, &db, e);

    if (rv == 0 && wal) {
        connection_keep_wal(db);
        /* With an exclusive lock SQLite keeps the index of the WAL in memory, not in a file. */
        rv = statement_once(db, "PRAGMA locking_mode = EXCLUSIVE; PRAGMA query_only = ON", e);
    }
    if (rv == 0) {
        rv = state_read(db, &at, &digest, NULL, e);
    }
    if (rv == 0) {
        digest_saved_value(digest.data, digest.len, at.digest);
        *ret_position = at;
    }
    buf_close(&digest);
    sqlite3_close(db);
    return rv;
}
