#include "storage/integrity/page_check.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/functions/determinism.h"
#include "storage/integrity/state.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/statement.h"

enum {
    PIECE_PAGES = 64,
    BITS_TRIED_MAX = 64, /* pages of which each bit is tried, some 10 ms for one */
    VALUE_MAX = 300,
    LINE_MAX_BYTES = 600,
};

#define CURE                                                                                                 \
    "the other members have the right content, or quorate restore --from FILE makes a new cluster of what "  \
    "is there"

struct check {
    const struct connection_place *place;
    uint64_t bytes;
    struct page_check_pages bad;
};

/* ---- pages ---- */

/* No statement is run: it would open the WAL. */
static int open_file(const struct connection_place *place, bool writes, sqlite3 **ret_db,
                     sqlite3_file **ret_file, struct error *e)
{
    int flags = writes ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY;
    sqlite3 *db;

    if (connection_open_file(place->name, place->vfs, flags, place->name, &db, e)) {
        return (int)e->code;
    }
    int rc = sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, ret_file);
    if (rc != SQLITE_OK) {
        rc = sql_error(db, rc, place->name, e);
        sqlite3_close(db);
        return rc;
    }
    *ret_db = db;
    return 0;
}

static void look_at_page(struct page_check_pages *bad, uint8_t *page, uint64_t number)
{
    if (page_sum_ok(page, number)) {
        return;
    }
    bad->first = bad->count == 0 ? number : bad->first;
    if (bad->count++ < BITS_TRIED_MAX && bad->flipped == 0 && page_sum_one_bit(page, number)) {
        bad->flipped = number;
    }
}

/* Looks at all pages; RENEW: gives those that fail it their checksum. */
static int walk(struct check *c, bool renew, struct error *e)
{
    uint8_t *piece = malloc((size_t)PIECE_PAGES * PAGE_BYTES);
    sqlite3_file *file = NULL;
    sqlite3 *db = NULL;
    sqlite3_int64 size = 0;
    int rc, rv = piece != NULL ? open_file(c->place, renew, &db, &file, e)
                               : error_set(e, Q_NOMEM, "out of memory");

    rc = rv == 0 ? file->pMethods->xFileSize(file, &size) : SQLITE_OK;
    c->bytes = (uint64_t)size;
    for (sqlite3_int64 at = 0; rv == 0 && rc == SQLITE_OK && at + PAGE_BYTES <= size;) {
        sqlite3_int64 left = (size - at) / PAGE_BYTES;
        int n = left < PIECE_PAGES ? (int)left : PIECE_PAGES;

        rc = file->pMethods->xRead(file, piece, n * PAGE_BYTES, at);
        for (int i = 0; rc == SQLITE_OK && i < n; i++, at += PAGE_BYTES) {
            uint8_t *page = piece + (size_t)i * PAGE_BYTES;
            uint64_t number = (uint64_t)at / PAGE_BYTES + 1;

            if (!renew) {
                look_at_page(&c->bad, page, number);
            } else if (!page_sum_ok(page, number)) {
                page_sum_set(page, number);
                rc = file->pMethods->xWrite(file, page, PAGE_BYTES, at);
            }
        }
    }
    rc = rv == 0 && rc == SQLITE_OK && renew ? file->pMethods->xSync(file, SQLITE_SYNC_NORMAL) : rc;
    rv = rv == 0 && rc != SQLITE_OK ? sql_error(db, rc, "reading all pages", e) : rv;
    sqlite3_close(db);
    free(piece);
    return rv;
}

/* ---- content ---- */

/* The first release counted some tables wrongly (digest_table.h): of those the digest proves nothing. */
static int compare_digest(const struct check *c, sqlite3 *db, struct error *e)
{
    uint8_t found[DIGEST_BYTES];
    struct digest_difference difference;
    struct buf names = {.max = SIZE_MAX};
    int64_t format;

    int rv = statement_ask(db, "SELECT value FROM quorate_state WHERE key = 'format'", NULL, &format, e);
    rv = rv == 0 ? state_check_content(db, found, &names, &difference, e) : rv;
    if (rv == 0 && names.len > 0 && !(format == 1 && difference.miscounted)) {
        rv = error_set(e, Q_CORRUPT,
                       "another program has changed %s: %.*s differ from what this node has written; " CURE,
                       c->place->name, (int)names.len, (const char *)names.data);
    }
    buf_close(&names);
    return rv;
}

/* Another program may have made the file anew. */
static int check_pages(const struct check *c, sqlite3 *db, struct error *e)
{
    int64_t tables, page_bytes;
    int reserved = -1;

    if (statement_ask(db, STATE_EXISTS_SQL, NULL, &tables, e) ||
        statement_ask(db, "PRAGMA page_size", NULL, &page_bytes, e)) {
        return (int)e->code;
    }
    if (tables == 0) {
        return error_set(e, Q_MISMATCH, "it has tables, but not those of a store");
    }
    if (page_bytes != PAGE_BYTES) {
        return error_set(e, Q_CORRUPT, "another program has given %s pages of %d bytes instead of %d; " CURE,
                         c->place->name, (int)page_bytes, PAGE_BYTES);
    }
    int rc = sqlite3_file_control(db, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);
    return rc != SQLITE_OK ? sql_error(db, rc, "looking at its pages", e)
           : reserved == PAGE_SUM_BYTES
               ? 0
               : error_set(e, Q_CORRUPT,
                           "another program has left no room for checksums in the pages of %s; " CURE,
                           c->place->name);
}

static int check_content(const struct check *c, sqlite3 *db, struct error *e)
{
    char value[VALUE_MAX];

    if (check_pages(c, db, e) ||
        statement_ask_text(db, "PRAGMA integrity_check(1)", NULL, value, VALUE_MAX, e)) {
        return (int)e->code;
    }
    if (strcmp(value, "ok") != 0) {
        return error_set(e, Q_CORRUPT, "%s is damaged: %s", c->place->name, value);
    }
    return compare_digest(c, db, e);
}

static int check_state_page(const struct check *c, sqlite3 *db, struct error *e)
{
    int64_t page;

    if (statement_ask(db, "SELECT rootpage FROM sqlite_schema WHERE name = 'quorate_state'", NULL, &page,
                      e)) {
        return (int)e->code;
    }
    return (uint64_t)page == c->bad.first ? error_set(e, Q_CORRUPT, "it holds quorate_state; " CURE) : 0;
}

/* Reads through the WAL, if there is one, and leaves it as it is. */
static int open_content(const struct check *c, struct authorizer *authorizer, sqlite3 **ret_db,
                        struct error *e)
{
    sqlite3 *db = NULL;

    if (connection_open_file(c->place->name, c->place->vfs, SQLITE_OPEN_READWRITE, c->place->name, &db, e) ||
        determinism_attach_own(authorizer, db, e)) {
        sqlite3_close(db);
        return (int)e->code;
    }
    connection_keep_wal(db);
    *ret_db = db;
    return 0;
}

int page_check(const struct connection_place *plain, bool doubted, void (*say)(void *ctx, const char *line),
               void *ctx, struct error *e)
{
    struct check c = {.place = plain};
    struct authorizer authorizer;
    char line[LINE_MAX_BYTES];
    sqlite3 *db = NULL;

    if (walk(&c, false, e)) {
        return (int)e->code;
    }
    if (c.bad.flipped != 0) {
        return error_set(e, Q_CORRUPT, "page %" PRIu64 " of %s fails its checksum: one bit has changed",
                         c.bad.flipped, plain->name);
    }
    if (say != NULL) {
        snprintf(line, sizeof line,
                 "database_checked_whole database=%s bytes=%" PRIu64 " pages_without_checksum=%" PRIu64,
                 plain->name, c.bytes, c.bad.count);
        say(ctx, line);
    }
    int rv = open_content(&c, &authorizer, &db, e);
    rv = rv == 0 ? check_content(&c, db, e) : rv;
    rv = rv == 0 && doubted && c.bad.count == 1 ? check_state_page(&c, db, e) : rv;
    if (rv == Q_CORRUPT && db != NULL) { /* so that the file is all there is, if it is copied */
        sqlite3_wal_checkpoint_v2(db, "main", SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
    }
    sqlite3_close(db);
    rv = rv == 0 && c.bad.count > 0 ? walk(&c, true, e) : rv;
    if (rv == 0 && c.bad.count > 0 && say != NULL) {
        snprintf(line, sizeof line,
                 "checksums_written database=%s pages=%" PRIu64
                 " reason=\"another SQLite program wrote them; the content is right\"",
                 plain->name, c.bad.count);
        say(ctx, line);
    }
    if (rv != 0 && rv != Q_MISMATCH && c.bad.count > 0 && e->reason != REASON_BAD_PAGE) {
        return error_wrap(e, "page %" PRIu64 " of %s fails its checksum", c.bad.first, plain->name);
    }
    return rv;
}

int page_check_find(const struct connection_place *plain, struct page_check_pages *ret_pages, struct error *e)
{
    struct check c = {.place = plain};
    int rv = walk(&c, false, e);

    *ret_pages = c.bad;
    return rv;
}

int page_check_write(const struct connection_place *plain, struct error *e)
{
    return walk(&(struct check){.place = plain}, true, e);
}
