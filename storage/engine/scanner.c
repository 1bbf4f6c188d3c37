#include "storage/engine/scanner.h"

#include "base/shorten.h"
#include "storage/engine/reader_pool.h"
#include "storage/engine/readers.h"
#include "storage/integrity/page_scan.h"
#include "storage/integrity/state.h"
#include "storage/sqlite/page_vfs.h"
#include "storage/transfer/dump.h"
#include "storage/transfer/vacuum.h"

struct scan {
    struct scanner *scanner;
    struct reading reading;
};

static int must_stop(void *ctx)
{
    struct scan *scan = ctx;

    return atomic_load(&scan->scanner->is_cancelled) || reading_must_stop(&scan->reading);
}

/* Returns RV. If the scan failed because it was stopped, the error gives that reason. */
static int explain_scan(const struct reading *reading, int rv, struct error *e)
{
    return rv != 0 && reading->stopped
               ? error_set(e, Q_TIMEOUT, "this node has replaced its database by a snapshot: try again")
               : rv;
}

/* Returns a reader on a new snapshot whose index is *RET_INDEX, or NULL after an error. */
static struct sql *begin_scan(struct scan *scan, uint64_t *ret_index, struct error *e)
{
    struct readers *r = scan->scanner->readers;
    struct sql *reader = readers_borrow(r, &scan->reading, READING_SCAN, e);

    if (reader == NULL) {
        return NULL;
    }
    connection_watch(reader->db, must_stop, scan);
    sqlite3_db_release_memory(reader->db); /* the cache would hide what the disk has */
    if (reader_pool_begin_own(r->pool, reader, ret_index, e)) {
        readers_give_back(r, &scan->reading, reader);
        return NULL;
    }
    return reader;
}

static int check_pages(struct scan *scan, sqlite3 *db, bool malformed, struct store_check *found,
                       struct error *e)
{
    TRY(page_scan_all(db, page_vfs_name(scan->scanner->pages), must_stop, scan, e));
    if (!malformed) {
        return 0;
    }
    int rv = page_scan_structure(db, found->wrong_index, sizeof found->wrong_index, e);
    page_vfs_take_malformed(scan->scanner->pages); /* a virtual table may have made SQLite report it again */
    return rv;
}

int scanner_check(struct scanner *s, struct store_check *ret_check, struct error *e)
{
    struct store_check found = {.ok = false};
    struct digest_difference difference;
    struct buf names = {.max = SIZE_MAX};
    struct scan scan = {.scanner = s};
    bool malformed = page_vfs_take_malformed(s->pages);
    struct sql *reader = begin_scan(&scan, &found.index, e);

    if (reader == NULL) {
        return (int)e->code;
    }
    int rv = state_check_content(reader->db, found.digest, &names, &difference, e);
    if (rv == 0) {
        rv = check_pages(&scan, reader->db, malformed, &found, e);
    }
    readers_give_back(s->readers, &scan.reading, reader);
    if (rv == 0) {
        found.ok = names.len == 0;
        found.recount = found.ok ? found.recount : difference.recount;
        shorten_printf(found.differing, sizeof found.differing, "%.*s", (int)names.len,
                       names.len > 0 ? (const char *)names.data : "");
        *ret_check = found;
    }
    buf_close(&names);
    return explain_scan(&scan.reading, rv, e);
}

int scanner_dump(struct scanner *s, const char *tables, const struct dump_out *out, uint64_t *ret_index,
                 struct error *e)
{
    struct scan scan = {.scanner = s};
    struct sql *reader = begin_scan(&scan, ret_index, e);

    if (reader == NULL) {
        return (int)e->code;
    }
    int rv = dump_sql(reader->db, tables, out, false, e);
    readers_give_back(s->readers, &scan.reading, reader);
    return explain_scan(&scan.reading, rv, e);
}

int scanner_vacuum(struct scanner *s, const char *path, uint64_t room, uint64_t *ret_index, struct error *e)
{
    struct readers *r = s->readers;
    struct scan scan = {.scanner = s};

    reading_init(&scan.reading, &r->reads, READING_SCAN);
    reading_enter(&scan.reading);
    int rv = store_check_present(r->config, r->shared, e);
    if (rv == 0) {
        WITH_SQLITE(r->shared->sqlite); /* the built-in one may refuse the schema of an older database */
        rv = vacuum_into(r->place, path, room, must_stop, &scan, ret_index, e);
    }
    reading_leave(&scan.reading);
    return explain_scan(&scan.reading, rv, e);
}
