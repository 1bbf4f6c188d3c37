#include "storage/engine/checkpoint.h"

#include <assert.h>
#include <stdlib.h>

#include "storage/integrity/state.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/page_vfs.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/vfs_layer.h"
#include "storage/sqlite/wal_chain.h"
#include "storage/sqlite/wal_index.h"
#include "storage/sqlite/wal_sums.h"

enum {
    SETTLE_FRAMES = 15, /* SQLite's VFS writes at most 128 KiB - 1 at once; more is a "full disk" */
    SETTLE_BYTES = SETTLE_FRAMES * (WAL_FRAME_HEADER_BYTES + PAGE_BYTES),
    TRIM_BYTES = 2 * 1024 * 1024, /* a file system frees them in about a millisecond */
    TRIM_SHARE = 32,              /* a step is at most this share of the bytes that are kept, plus a page */
};

struct checkpoint {
    struct vfs_layer *vfs; /* a clock layer (vfs_layer.h), used because it records failures */
    sqlite3 *db;
    sqlite3_stmt *index;

    bool has_run;
    int copied;        /* pages of the WAL that were in the file after the last run */
    uint64_t finished; /* the index at the last checkpoint_finish(), or when the database was opened */
};

static int open_connection(struct checkpoint *c, const struct connection_place *place, struct error *e)
{
    struct connection_place own = *place;

    TRY(vfs_layer_new_clock(place->vfs, &c->vfs, e));
    own.vfs = c->vfs->name;
    TRY(connection_open(&own, CONNECTION_CHECKPOINT, &c->db, e));
    TRY(statement_new(c->db, STATE_INDEX_SQL, &c->index, e));
    page_vfs_sync_often(c->db);
    return 0;
}

int checkpoint_new(const struct connection_place *place, struct checkpoint **ret_checkpoint, struct error *e)
{
    struct checkpoint *c = calloc(1, sizeof *c);

    if (c == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    int rv = open_connection(c, place, e);
    if (rv != 0) {
        checkpoint_free(c);
        return rv;
    }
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
    WITH_SQLITE(LINKED_SQLITE); /* the store calls this while it opens an older database */
    connection_keep_wal(c->db);
}

void checkpoint_ignore_bad_schema(struct checkpoint *c, bool ignores)
{
    connection_ignore_bad_schema(c->db, ignores);
}

static int read_index(struct checkpoint *c, uint64_t *ret_index, struct error *e)
{
    int rv = state_index(c->index, ret_index, e);

    statement_end(c->index);
    return rv;
}

/* Runs one SQLite checkpoint. SQLITE_BUSY is not an error: it means that some pages, or the restart of the
 * WAL, are left to do. */
static int checkpoint_copy(struct checkpoint *c, int mode, int *ret_pages, int *ret_copied, struct error *e)
{
    int rc = sqlite3_wal_checkpoint_v2(c->db, "main", mode, ret_pages, ret_copied);

    if ((rc == SQLITE_OK || (rc & 0xff) == SQLITE_BUSY) && *ret_copied >= 0) {
        c->has_run = true;
        /* After a RESTART that was not busy, the next commit restarts the WAL. */
        c->copied = mode == SQLITE_CHECKPOINT_RESTART && rc == SQLITE_OK ? 0 : *ret_copied;
    }
    return rc == SQLITE_OK || (rc & 0xff) == SQLITE_BUSY ? 0 : sql_error(c->db, rc, "checkpoint", e);
}

/* Returns an open file of this connection, or NULL. WHICH is SQLITE_FCNTL_FILE_POINTER for the database, and
 * SQLITE_FCNTL_JOURNAL_POINTER for the WAL. */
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
    sqlite3_int64 step = (sqlite3_int64)(keep_bytes / TRIM_SHARE) + PAGE_BYTES;
    int rc = wal != NULL ? wal->pMethods->xFileSize(wal, &size) : SQLITE_OK;

    assert(wal_pages > 0);
    step = step < TRIM_BYTES ? step : TRIM_BYTES;
    *ret_more = size - step > least;
    if (rc == SQLITE_OK && size > least) {
        rc = wal->pMethods->xTruncate(wal, *ret_more ? size - step : least);
    }
    return rc == SQLITE_OK ? 0 : sql_error(c->db, rc, "shortening the WAL", e);
}

/* Rewrites the WAL with the same bytes: first its header, then whole frames (wal_sums.h). */
static int rewrite(sqlite3_file *wal)
{
    sqlite3_int64 size = 0, at = 0;
    uint8_t *bytes = malloc(SETTLE_BYTES);
    int rc = bytes != NULL ? wal->pMethods->xFileSize(wal, &size) : SQLITE_NOMEM;

    while (rc == SQLITE_OK && at < size) {
        int n = at == 0 ? WAL_HEADER_BYTES : SETTLE_BYTES;

        n = size - at < n ? (int)(size - at) : n;
        rc = wal->pMethods->xRead(wal, bytes, n, at);
        if (rc == SQLITE_OK) {
            rc = wal->pMethods->xWrite(wal, bytes, n, at);
        }
        at += n;
    }
    free(bytes);
    if (rc != SQLITE_OK || size <= 0) {
        return rc;
    }
    return wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL);
}

int checkpoint_settle(struct checkpoint *c, struct error *e)
{
    uint64_t index = 0;

    assert(!c->has_run);
    TRY(read_index(c, &index, e)); /* opens the WAL */
    /* The whole WAL may be copied already: SQLite keeps its WAL index while another program has the file
     * open. */
    c->finished = index;
    sqlite3_file *wal = file_of(c, SQLITE_FCNTL_JOURNAL_POINTER);
    int rc = wal != NULL ? rewrite(wal) : SQLITE_OK;
    return rc == SQLITE_OK ? 0 : sql_error(c->db, rc, "writing what was left in the WAL once more", e);
}

int checkpoint_find_foreign_commit(struct checkpoint *c, bool *ret_found, struct error *e)
{
    WITH_SQLITE(LINKED_SQLITE); /* the store calls this while it opens an older database */
    sqlite3_file *wal = file_of(c, SQLITE_FCNTL_JOURNAL_POINTER);
    uint32_t frames = wal != NULL ? wal_index_last_commit(c->db).frames : 0;
    uint8_t header[WAL_FRAME_HEADER_BYTES];
    bool has_state = false, found = false;
    int64_t state_page = 0;

    if (frames > 0) {
        TRY(statement_ask(c->db, STATE_PAGE_SQL, NULL, &state_page, e));
    }
    for (uint64_t at = 1; at <= frames && !found; at++) {
        int rc = wal->pMethods->xRead(wal, header, sizeof header, wal_frame_offset(at));

        if (rc != SQLITE_OK) {
            return sql_error(c->db, rc, "reading the WAL", e);
        }
        has_state = has_state || wal_frame_page(header) == state_page;
        if (wal_frame_commits(header)) {
            found = !has_state;
            has_state = false;
        }
    }
    *ret_found = found;
    return 0;
}

bool checkpoint_has_lost_index(struct checkpoint *c)
{
    bool is_lost = false;

    sqlite3_file_control(c->db, "main", VFS_LAYER_LOST_WAL_INDEX, &is_lost);
    return is_lost;
}

/* The VFS knows the checksum of each page that this process has written or recovered (wal_sums.h). */
int checkpoint_keep_own_frames(struct checkpoint *c, struct error *e)
{
    sqlite3_file *wal = file_of(c, SQLITE_FCNTL_JOURNAL_POINTER);
    uint32_t frames = wal != NULL ? wal_index_last_commit(c->db).frames : 0, own = 0;
    uint8_t page[PAGE_BYTES];
    int rc = SQLITE_OK;

    while (own < frames && rc == SQLITE_OK) {
        rc = wal->pMethods->xRead(wal, page, sizeof page, wal_frame_offset(own + 1) + WAL_FRAME_HEADER_BYTES);
        own += rc == SQLITE_OK;
    }
    if (wal != NULL && (rc == SQLITE_OK || rc == SQLITE_IOERR_DATA || rc == SQLITE_IOERR_SHORT_READ)) {
        rc = wal->pMethods->xTruncate(wal, own > 0 ? wal_frame_offset(own + 1) : 0);
    }
    return rc == SQLITE_OK ? 0
                           : sql_error(c->db, rc, "removing the writes of another program from the WAL", e);
}

uint64_t checkpoint_left(const struct checkpoint *c, uint64_t index, uint64_t wal_pages)
{
    bool copied_all = index == c->finished;

    if (copied_all || !c->has_run) {
        return copied_all ? 0 : CHECKPOINT_LEFT_UNKNOWN;
    }
    /* A WAL with fewer pages than were copied has been restarted. */
    uint64_t copied = (uint64_t)c->copied;
    return wal_pages >= copied ? wal_pages - copied : wal_pages;
}

/* SQLite does not sync the file if the writer commits during the step. The step syncs it, because that work
 * would otherwise be done while the writer is stopped. */
int checkpoint_step(struct checkpoint *c, struct error *e)
{
    int pages, copied;

    TRY(checkpoint_copy(c, SQLITE_CHECKPOINT_PASSIVE, &pages, &copied, e));
    return sync_file(c, SQLITE_FCNTL_FILE_POINTER, e);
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
    WITH_SQLITE(LINKED_SQLITE); /* the store calls this while it opens an older database */
    int pages, copied;
    struct checkpoint_end end = {.index = 0};

    TRY(read_index(c, &end.index, e));
    TRY(checkpoint_copy(c, SQLITE_CHECKPOINT_PASSIVE, &pages, &copied, e));
    sqlite3_busy_timeout(c->db, 0);
    int rv = checkpoint_copy(c, SQLITE_CHECKPOINT_RESTART, &pages, &copied, e);
    sqlite3_busy_timeout(c->db, CONNECTION_BUSY_MS);
    end.whole = copied >= 0 && copied == pages;
    end.restarts_wal = end.whole && c->copied == 0;
    c->finished = end.index;
    if (rv != 0) {
        return rv;
    }
    TRY(file_bytes(c, &end.bytes, e));
    *ret_end = end;
    return 0;
}
