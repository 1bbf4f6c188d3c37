#include "storage/sqlite/journal_vfs.h"

#include "storage/sqlite/write_quota.h"

struct journal_vfs {
    struct vfs_layer layer;
    sqlite3 *db;
    bool is_short;
    sqlite3_int64 end;     /* of the last write; SQLite writes a journal in order */
    uint64_t missed_bytes; /* journal_vfs_end_short() */
};

static struct vfs_layer_file *self(sqlite3_file *f)
{
    return (struct vfs_layer_file *)(void *)f;
}

static struct journal_vfs *vfs_of(sqlite3_file *f)
{
    return (struct journal_vfs *)(void *)self(f)->layer;
}

static bool is_left_out(const struct journal_vfs *v, int n, sqlite3_int64 offset)
{
    return v->is_short && offset + n > JOURNAL_SHORT_BYTES;
}

static int journal_write(sqlite3_file *f, const void *p, int n, sqlite3_int64 offset)
{
    struct journal_vfs *v = vfs_of(f);

    v->end = offset + n;
    if (is_left_out(v, n, offset)) {
        return write_quota_take((uint64_t)n) ? SQLITE_OK : WRITE_QUOTA_REFUSED;
    }
    return self(f)->below->pMethods->xWrite(self(f)->below, p, n, offset);
}

/* After a failed read, the cached pages that are not dirty are dropped. Otherwise:
 * 1. A statement writes a changed page to the WAL, and later reads it back into the cache.
 * 2. Its rollback cuts that frame from the WAL, and fails before it has restored the page.
 * 3. The rollback of the transaction drops only dirty pages, and those that have a frame.
 * 4. The next transaction finds the changed page in the cache. */
static int journal_read(sqlite3_file *f, void *p, int n, sqlite3_int64 offset)
{
    struct journal_vfs *v = vfs_of(f);
    int rc = SQLITE_IOERR_READ;

    if (is_left_out(v, n, offset)) {
        v->missed_bytes = (uint64_t)(v->end > offset + n ? v->end - offset : n);
    } else {
        rc = self(f)->below->pMethods->xRead(self(f)->below, p, n, offset);
    }
    if (rc != SQLITE_OK) {
        sqlite3_db_release_memory(v->db);
    }
    return rc;
}

static int vfs_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    struct vfs_layer *layer = (struct vfs_layer *)(void *)vfs;

    return (flags & SQLITE_OPEN_SUBJOURNAL) != 0 ? vfs_layer_open(layer, name, self(file), flags, ret_flags)
                                                 : vfs_layer_pass(layer, name, file, flags, ret_flags);
}

int journal_vfs_new(const char *under, struct journal_vfs **ret_vfs, struct error *e)
{
    static const sqlite3_io_methods own = {.xRead = journal_read, .xWrite = journal_write};
    struct vfs_layer *layer;

    TRY(vfs_layer_new(sizeof(struct journal_vfs), under, "journal", vfs_open, sizeof(struct vfs_layer_file),
                      &own, &layer, e));
    *ret_vfs = (struct journal_vfs *)(void *)layer;
    return 0;
}

void journal_vfs_free(struct journal_vfs *v)
{
    if (v != NULL) {
        vfs_layer_free(&v->layer);
    }
}

const char *journal_vfs_name(const struct journal_vfs *v)
{
    return v->layer.name;
}

void journal_vfs_attach(struct journal_vfs *v, sqlite3 *db)
{
    v->db = db;
}

void journal_vfs_begin_short(struct journal_vfs *v)
{
    v->is_short = true;
}

uint64_t journal_vfs_end_short(struct journal_vfs *v)
{
    uint64_t missed_bytes = v->missed_bytes;
    struct file_failure ignored; /* it would explain a later error */

    v->is_short = false;
    v->missed_bytes = 0;
    if (missed_bytes > 0) {
        vfs_layer_take_failure(v->db, &ignored);
    }
    return missed_bytes;
}
