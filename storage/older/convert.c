#include "storage/older/convert.h"

#include <stdio.h>
#include <string.h>

#include "base/shorten.h"
#include "storage/functions/determinism.h"
#include "storage/integrity/digest.h"
#include "storage/integrity/state.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/sql_error.h"
#include "storage/sqlite/statement.h"

enum {
    HEADER_BYTES = 100,
    RESERVED_AT = 20, /* in the header: how many bytes each page reserves */
    LINE_MAX_BYTES = 600,
};

static const char file_magic[16] = "SQLite format 3";

static int exists(const struct connection_place *plain, bool *ret_exists, struct error *e)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(plain->vfs);
    int found = 0;

    if (vfs == NULL) {
        return error_set(e, Q_NOT_FOUND, "there is no SQLite VFS named %s", plain->vfs);
    }
    int rc = vfs->xAccess(vfs, plain->name, SQLITE_ACCESS_EXISTS, &found);
    *ret_exists = found != 0;
    return rc == SQLITE_OK ? 0 : sql_error(NULL, rc, plain->name, e);
}

/* Reads from the file itself, ignoring the WAL. Bytes beyond its end read as zeros. */
static int read_file(sqlite3 *db, uint8_t *p, int n, sqlite3_int64 offset, struct error *e)
{
    sqlite3_file *file = NULL;
    int rc = sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file);

    memset(p, 0, (size_t)n);
    if (rc == SQLITE_OK) {
        rc = file->pMethods->xRead(file, p, n, offset);
    }
    return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ ? 0 : sql_error(db, rc, "reading the file", e);
}

/* Finds out whether the file, without its WAL, is a database with no room for checksums. It runs no
 * statement: that would open the WAL, and closing the connection would then checkpoint it without
 * checksums. */
static int looks_old(const struct connection_place *plain, bool *ret_old, struct error *e)
{
    uint8_t header[HEADER_BYTES] = {0};
    sqlite3 *db = NULL;

    TRY(connection_open_file(plain->name, plain->vfs, SQLITE_OPEN_READONLY, plain->name, &db, e));
    int rv = read_file(db, header, sizeof header, 0, e);
    sqlite3_close(db);
    if (rv == 0) {
        *ret_old =
            memcmp(header, file_magic, sizeof file_magic) == 0 && header[RESERVED_AT] != PAGE_SUM_BYTES;
    }
    return rv;
}

/* A file is damaged if its pages have checksums but its header reserves no room for them. One flipped bit can
 * cause that. */
static int check_not_damaged(sqlite3 *db, const char *name, struct error *e)
{
    uint8_t first[PAGE_BYTES], second[PAGE_BYTES];
    static const uint8_t none[PAGE_BYTES];

    TRY(read_file(db, first, PAGE_BYTES, 0, e));
    TRY(read_file(db, second, PAGE_BYTES, PAGE_BYTES, e));
    first[RESERVED_AT] = PAGE_SUM_BYTES;
    bool has_sums =
        page_sum_ok(first, 1) || (memcmp(second, none, PAGE_BYTES) != 0 && page_sum_ok(second, 2));
    return has_sums ? error_set(e, Q_CORRUPT, "page 1 of %s fails its checksum", name) : 0;
}

/* *RET_EMPTY is true if there are no tables at all. */
static int check_is_store(sqlite3 *db, bool *ret_empty, struct error *e)
{
    int64_t all, own;

    TRY(statement_ask(db, "SELECT count(*) FROM sqlite_schema", "reading the schema", &all, e));
    TRY(statement_ask(db, "SELECT count(*) FROM sqlite_schema WHERE name = 'quorate_state'",
                      "reading the schema", &own, e));
    *ret_empty = all == 0;
    return all == 0 || own > 0 ? 0 : error_set(e, Q_MISMATCH, "it has tables, but not those of a store");
}

static int reserved(sqlite3 *db)
{
    int bytes = -1;
    return sqlite3_file_control(db, "main", SQLITE_FCNTL_RESERVE_BYTES, &bytes) == SQLITE_OK ? bytes : 0;
}

static int compare(sqlite3 *db, struct error *e)
{
    uint8_t found[DIGEST_BYTES];
    struct buf names;

    buf_init(&names, SIZE_MAX);
    int rv = state_check_content(db, found, &names, NULL, e);
    if (rv == 0 && names.len > 0) {
        rv = error_set(e, Q_CORRUPT, "converted, its rows differ from its digest: %.*s", (int)names.len,
                       (const char *)names.data);
    }
    buf_close(&names);
    return rv;
}

struct conversion {
    struct connection_place place; /* of the old database; its VFS has the clock */
    struct connection_place new_place;
    struct determinism *determinism;
    struct authorizer authorizer; /* of the new database's connection */
    sqlite3 *old, *new;
};

static int remove_new(struct conversion *c, struct error *e)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(c->place.vfs);
    int rc = vfs->xDelete(vfs, c->new_place.name, 1);

    return rc == SQLITE_OK || rc == SQLITE_IOERR_DELETE_NOENT ? 0 : sql_error(NULL, rc, c->new_place.name, e);
}

static int write_new(struct conversion *c, struct error *e)
{
    int rv = connection_reserve(c->old, PAGE_SUM_BYTES, e);

    sqlite3_limit(c->old, SQLITE_LIMIT_ATTACHED, 1); /* VACUUM INTO attaches the new database */
    if (rv != 0) {
        return rv;
    }
    return statement_run_with(c->old, "VACUUM INTO ?1", "converting it", e, "s", c->new_place.name);
}

static int open_new(struct conversion *c, struct error *e)
{
    TRY(connection_open(&c->new_place, CONNECTION_READ, &c->new, e));
    TRY(determinism_attach_reader(&c->authorizer, c->new, e));
    authorizer_trust(&c->authorizer, true);
    return 0;
}

static int copy_over(struct conversion *c, struct error *e)
{
    sqlite3_backup *backup = sqlite3_backup_init(c->old, "main", c->new, "main");

    if (backup != NULL) {
        sqlite3_backup_step(backup, -1);
        sqlite3_backup_finish(backup);
    }
    int rc = sqlite3_extended_errcode(c->old);
    return rc == SQLITE_OK ? 0 : sql_error(c->old, rc, "copying what was converted", e);
}

static int rewrite(struct conversion *c, bool empty, struct error *e)
{
    TRY(remove_new(c, e));
    TRY(write_new(c, e));
    TRY(open_new(c, e));
    if (!empty) {
        TRY(compare(c->new, e));
    }
    return copy_over(c, e);
}

static int convert(struct conversion *c, void (*say)(void *ctx, const char *line), void *ctx, struct error *e)
{
    char line[LINE_MAX_BYTES];
    int64_t pages;
    bool empty = false;

    TRY(check_is_store(c->old, &empty, e));
    if (reserved(c->old) == PAGE_SUM_BYTES) { /* an earlier process has converted it, in the WAL */
        return remove_new(c, e);
    }
    TRY(check_not_damaged(c->old, c->place.name, e));
    TRY(statement_ask(c->old, "PRAGMA page_count", "counting its pages", &pages, e));
    shorten_printf(line, sizeof line, "converting database=%s bytes=%lld", c->place.name,
                   (long long)pages * PAGE_BYTES);
    if (say != NULL) {
        say(ctx, line);
    }
    int rv = rewrite(c, empty, e);
    sqlite3_close(c->new);
    c->new = NULL;
    if (remove_new(c, rv == 0 ? e : NULL) != 0 && rv == 0) {
        rv = (int)e->code;
    }
    shorten_printf(line, sizeof line, "converted database=%s", c->place.name);
    if (rv == 0 && say != NULL) {
        say(ctx, line);
    }
    return rv;
}

/* Opens the same kind of connection as the writer, because indexes on expressions are rebuilt too. */
static int open_old(struct conversion *c, struct error *e)
{
    TRY(connection_open(&c->place, CONNECTION_WRITE, &c->old, e));
    connection_keep_wal(c->old);
    TRY(determinism_attach(c->determinism, c->old, e));
    authorizer_trust(determinism_authorizer(c->determinism), true);
    return 0;
}

int convert_if_needed(const struct connection_place *plain, void (*say)(void *ctx, const char *line),
                      void *ctx, struct error *e)
{
    struct conversion c = {.place = *plain, .new_place = *plain};
    bool is_present = false, old = false;
    char *name;

    TRY(exists(plain, &is_present, e));
    if (is_present) {
        TRY(looks_old(plain, &old, e));
    }
    if (!old) {
        return 0;
    }
    name = sqlite3_mprintf("%s-converted", plain->name);
    int rv = name != NULL ? determinism_new(plain->vfs, &c.determinism, e)
                          : error_set(e, Q_NOMEM, "out of memory");
    if (rv == 0) {
        c.place.vfs = determinism_vfs(c.determinism);
        c.new_place.name = name;
        rv = open_old(&c, e);
    }
    if (rv == 0) {
        rv = convert(&c, say, ctx, e);
    }
    determinism_detach(c.determinism);
    sqlite3_close(c.old);
    determinism_free(c.determinism);
    sqlite3_free(name);
    return rv;
}
