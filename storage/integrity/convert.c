#include "storage/integrity/convert.h"

#include <stdio.h>
#include <string.h>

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

static const char first_words[16] = "SQLite format 3";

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

/* From the file itself, whatever the WAL has. ret_n: as much as there is. */
static int read_file(sqlite3 *db, uint8_t *p, int n, sqlite3_int64 offset, struct error *e)
{
    sqlite3_file *file = NULL;
    int rc = sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file);

    memset(p, 0, (size_t)n);
    rc = rc == SQLITE_OK ? file->pMethods->xRead(file, p, n, offset) : rc;
    return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ ? 0 : sql_error(db, rc, "reading the file", e);
}

/* Whether the file, as far as one can see without its WAL, is a database without the room. No statement is
 * run: it would open the WAL, and the end of the connection would copy that back without checksums. */
static int looks_old(const struct connection_place *plain, bool *ret_old, struct error *e)
{
    uint8_t header[HEADER_BYTES] = {0};
    sqlite3 *db = NULL;
    int rc = sqlite3_open_v2(plain->name, &db, SQLITE_OPEN_READONLY | SQLITE_OPEN_EXRESCODE, plain->vfs);

    rc = rc == SQLITE_OK ? read_file(db, header, sizeof header, 0, e) : sql_error(db, rc, plain->name, e);
    sqlite3_close(db);
    if (rc == 0) {
        *ret_old =
            memcmp(header, first_words, sizeof first_words) == 0 && header[RESERVED_AT] != PAGE_SUM_BYTES;
    }
    return rc;
}

/* A file whose pages have checksums, but whose header says otherwise, is damaged: a bit is enough. */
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

/* ret_empty: no tables at all. */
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
    int rc = state_check_content(db, found, &names, NULL, e);
    if (rc == 0 && names.len > 0) {
        rc = error_set(e, Q_CORRUPT, "converted, its rows differ from its digest: %.*s", (int)names.len,
                       (const char *)names.data);
    }
    buf_close(&names);
    return rc;
}

struct conversion {
    struct connection_place place; /* of the old one; its VFS has the clock */
    struct connection_place new_place;
    struct determinism *determinism;
    struct authorizer authorizer; /* of the new one's connection */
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
    int rc = connection_reserve(c->old, PAGE_SUM_BYTES, e);

    sqlite3_limit(c->old, SQLITE_LIMIT_ATTACHED, 1); /* the new one, meanwhile */
    return rc == 0 ? statement_run_with(c->old, "VACUUM INTO ?1", "converting it", e, "s", c->new_place.name)
                   : rc;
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
    if (reserved(c->old) == PAGE_SUM_BYTES) { /* in the WAL, by an earlier process */
        return remove_new(c, e);
    }
    TRY(check_not_damaged(c->old, c->place.name, e));
    TRY(statement_ask(c->old, "PRAGMA page_count", "counting its pages", &pages, e));
    snprintf(line, sizeof line, "converting database=%s bytes=%lld", c->place.name,
             (long long)pages * PAGE_BYTES);
    if (say != NULL) {
        say(ctx, line);
    }
    int rc = rewrite(c, empty, e);
    sqlite3_close(c->new);
    c->new = NULL;
    if (remove_new(c, rc == 0 ? e : NULL) != 0 && rc == 0) {
        rc = (int)e->code;
    }
    snprintf(line, sizeof line, "converted database=%s", c->place.name);
    if (rc == 0 && say != NULL) {
        say(ctx, line);
    }
    return rc;
}

/* The writer's kind of connection: indexes on expressions are built anew, too. */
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
    bool there = false, old = false;
    char *name;

    if (exists(plain, &there, e) || (there && looks_old(plain, &old, e))) {
        return (int)e->code;
    }
    if (!old) {
        return 0;
    }
    name = sqlite3_mprintf("%s-converted", plain->name);
    int rc = name != NULL ? determinism_new(plain->vfs, &c.determinism, e)
                          : error_set(e, Q_NOMEM, "out of memory");
    if (rc == 0) {
        c.place.vfs = determinism_vfs(c.determinism);
        c.new_place.name = name;
        rc = open_old(&c, e);
        rc = rc == 0 ? convert(&c, say, ctx, e) : rc;
    }
    determinism_detach(c.determinism);
    sqlite3_close(c.old);
    determinism_free(c.determinism);
    sqlite3_free(name);
    return rc;
}
