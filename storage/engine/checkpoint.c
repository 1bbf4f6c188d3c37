#include "storage/engine/checkpoint.h"

#include <stdlib.h>

#include "storage/integrity/state.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/page_vfs.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/vfs_layer.h"
#include "storage/sqlite/wal_sums.h"

enum {
    SETTLE_FRAMES = 15, /* SQLite's own VFS writes at most 128 KiB - 1 at once, and calls more a full disk */
    SETTLE_BYTES = SETTLE_FRAMES * (WAL_FRAME_HEADER_BYTES + PAGE_BYTES),
    TRIM_BYTES = 2 * 1024 * 1024, /* a file system frees them in about a millisecond */
};

struct checkpoint {
    struct vfs_layer *vfs; /* a clock of vfs_layer.h, for what it remembers of failures */
    sqlite3 *db;
    sqlite3_stmt *index;

    bool ran;
    int copied;        /* by the last run: so many of the pages in the WAL are in the file */
    uint64_t finished; /* the index at the last checkpoint_finish(), or when the database was opened */
};

int checkpoint_new(const struct connection_place *place, struct checkpoint **ret_checkpoint, struct error *e)
{
    struct checkpoint *c = calloc(1, sizeof *c);
    struct connection_place own = *place;

    if (c == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    if (vfs_layer_new_clock(place->vfs, &c->vfs, e)) {
        checkpoint_free(c);
        return (int)e->code;
    }
    own.vfs = c->vfs->name;
    if (connection_open(&own, CONNECTION_CHECKPOINT, &c->db, e) ||
        statement_new(c->db, STATE_INDEX_SQL, &c->index, e)) {
        checkpoint_free(c);
        return (int)e->code;
    }
    page_vfs_sync_often(c->db);
    *ret_checkpoint = c;
    return 0;
}

void checkpoint_free(struct checkpoint *c)
{
    if (c != NULL) {
        sqlite3_finalize(c->index);
        sqlite3_close(c->db);
        vfs_layer_free(c->vfs);
        free(c);
    }
}

void checkpoint_keep_wal(struct checkpoint *c)
{
    connection_keep_wal(c->db);
}

static int read_index(struct checkpoint *c, uint64_t *ret_index, struct error *e)
{
    int rc = state_index(c->index, ret_index, e);

    statement_end(c->index);
    return rc;
}

/* One checkpoint; BUSY is none of its errors: then some pages, or the start of a new WAL, are left to do. */
static int checkpoint_copy(struct checkpoint *c, int mode, int *ret_pages, int *ret_copied, struct error *e)
{
    int rc = sqlite3_wal_checkpoint_v2(c->db, "main", mode, ret_pages, ret_copied);

    if ((rc == SQLITE_OK || (rc & 0xff) == SQLITE_BUSY) && *ret_copied >= 0) {
        c->ran = true;
        /* After a RESTART that is not busy the next commit starts the WAL anew. */
        c->copied = mode == SQLITE_CHECKPOINT_RESTART && rc == SQLITE_OK ? 0 : *ret_copied;
    }
    return rc == SQLITE_OK || (rc & 0xff) == SQLITE_BUSY ? 0 : sql_error(c->db, rc, "checkpoint", e);
}

/* A file that this connection has open: SQLITE_FCNTL_FILE_POINTER the database, _JOURNAL_POINTER the WAL.
 * NULL: there is none. */
static sqlite3_file *file_of(struct checkpoint *c, int which)
{
    sqlite3_file *file = NULL;

    sqlite3_file_control(c->db, "main", which, &file);
    return file != NULL && file->pMethods != NULL ? file : NULL;
}

static int sync_file(struct checkpoint *c, int which, struct error *e)
{
    sqlite3_file *file = file_of(c, which);
    int rc = file != NULL ? file->pMethods->xSync(file, SQLITE_SYNC_NORMAL) : SQLITE_OK;

    return rc == SQLITE_OK ? 0 : sql_error(c->db, rc, "checkpoint: sync", e);
}

int checkpoint_sync_wal(struct checkpoint *c, struct error *e)
{
    return sync_file(c, SQLITE_FCNTL_JOURNAL_POINTER, e);
}

int checkpoint_trim_wal(struct checkpoint *c, uint64_t keep_bytes, uint64_t wal_pages, bool *ret_more,
                        struct error *e)
{
    sqlite3_file *wal = file_of(c, SQLITE_FCNTL_JOURNAL_POINTER);
    uint64_t used = WAL_HEADER_BYTES + wal_pages * (WAL_FRAME_HEADER_BYTES + PAGE_BYTES);
    sqlite3_int64 size = 0, least = (sqlite3_int64)(used > keep_bytes ? used : keep_bytes);
    int rc = wal != NULL ? wal->pMethods->xFileSize(wal, &size) : SQLITE_OK;

    *ret_more = size - TRIM_BYTES > least;
    if (rc == SQLITE_OK && size > least) {
        rc = wal->pMethods->xTruncate(wal, *ret_more ? size - TRIM_BYTES : least);
    }
    return rc == SQLITE_OK ? 0 : sql_error(c->db, rc, "shortening the WAL", e);
}

/* Writes the WAL once more, byte by byte what it is: its header, then whole frames (wal_sums.h). */
static int rewrite(sqlite3_file *wal)
{
    sqlite3_int64 size = 0, at = 0;
    uint8_t *bytes = malloc(SETTLE_BYTES);
    int rc = bytes != NULL ? wal->pMethods->xFileSize(wal, &size) : SQLITE_NOMEM;

    while (rc == SQLITE_OK && at < size) {
        int n = at == 0 ? WAL_HEADER_BYTES : SETTLE_BYTES;

        n = size - at < n ? (int)(size - at) : n;
        rc = wal->pMethods->xRead(wal, bytes, n, at);
        rc = rc == SQLITE_OK ? wal->pMethods->xWrite(wal, bytes, n, at) : rc;
        at += n;
    }
    free(bytes);
    return rc == SQLITE_OK && size > 0 ? wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL) : rc;
}

int checkpoint_settle(struct checkpoint *c, struct error *e)
{
    uint64_t index = 0;

    if (read_index(c, &index, e)) { /* opens the WAL */
        return (int)e->code;
    }
    /* All of it may be copied: what SQLite knows of it is kept while another program has the file open. */
    c->finished = index;
    sqlite3_file *wal = file_of(c, SQLITE_FCNTL_JOURNAL_POINTER);
    int rc = wal != NULL ? rewrite(wal) : SQLITE_OK;
    return rc == SQLITE_OK ? 0 : sql_error(c->db, rc, "writing what was left in the WAL once more", e);
}

uint64_t checkpoint_left(const struct checkpoint *c, uint64_t index, uint64_t wal_pages)
{
    bool copied_all = index == c->finished;

    if (copied_all || !c->ran) {
        return copied_all ? 0 : CHECKPOINT_LEFT_UNKNOWN;
    }
    /* With fewer pages than were copied it is a new WAL. */
    uint64_t copied = (uint64_t)c->copied;
    return wal_pages >= copied ? wal_pages - copied : wal_pages;
}

/* A step during which the writer commits does not sync the file. Its sync would otherwise be part of the time
 * for which the writer is stopped. */
int checkpoint_step(struct checkpoint *c, struct error *e)
{
    int pages, copied;

    return checkpoint_copy(c, SQLITE_CHECKPOINT_PASSIVE, &pages, &copied, e) ||
                   sync_file(c, SQLITE_FCNTL_FILE_POINTER, e)
               ? (int)e->code
               : 0;
}

static int file_bytes(struct checkpoint *c, uint64_t *ret_bytes, struct error *e)
{
    sqlite3_file *file = file_of(c, SQLITE_FCNTL_FILE_POINTER);
    sqlite3_int64 size = 0;
    int rc = file != NULL ? file->pMethods->xFileSize(file, &size) : SQLITE_OK;

    *ret_bytes = (uint64_t)size;
    return rc == SQLITE_OK ? 0 : sql_error(c->db, rc, "checkpoint: size", e);
}

int checkpoint_finish(struct checkpoint *c, struct checkpoint_end *ret_end, struct error *e)
{
    int pages, copied;
    struct checkpoint_end end = {.index = 0};

    TRY(read_index(c, &end.index, e));
    TRY(checkpoint_copy(c, SQLITE_CHECKPOINT_PASSIVE, &pages, &copied, e));
    sqlite3_busy_timeout(c->db, 0);
    int rc = checkpoint_copy(c, SQLITE_CHECKPOINT_RESTART, &pages, &copied, e);
    sqlite3_busy_timeout(c->db, CONNECTION_BUSY_MS);
    end.whole = copied >= 0 && copied == pages;
    end.anew = end.whole && c->copied == 0;
    c->finished = end.index;
    rc = rc == 0 ? file_bytes(c, &end.bytes, e) : rc;
    if (rc == 0) {
        *ret_end = end;
    }
    return rc;
}
