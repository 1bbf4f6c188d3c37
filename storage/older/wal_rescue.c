#include "storage/older/wal_rescue.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/shorten.h"
#include "storage/integrity/page_check.h"
#include "storage/integrity/state.h"
#include "storage/sql/authorizer.h"
#include "storage/sql/build.h"
#include "storage/sqlite/page_vfs.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/vfs_layer.h"
#include "storage/sqlite/wal_chain.h"

enum { LINE_MAX_BYTES = 600 };

/* The possible ends of the WAL, as frames in rising order. The first is the one that SQLite finds. */
struct ends {
    uint64_t *frame;
    size_t n, cap;
    struct wal_chain start; /* before the first frame */
};

/* ---- step 1 ---- */

static int add_end(struct ends *ends, uint64_t frame)
{
    if (ends->n > 0 && ends->frame[ends->n - 1] == frame) {
        return SQLITE_OK;
    }
    if (!array_grow(&ends->frame, ends->n, &ends->cap, sizeof *ends->frame)) {
        return SQLITE_NOMEM;
    }
    ends->frame[ends->n++] = frame;
    return SQLITE_OK;
}

/* Reads only headers. Returns SQLITE_OK if the first frame without the WAL's salts is unsigned,
 * SQLITE_DONE if it is not, and otherwise the code of the read that failed. */
static int find_unsigned(sqlite3_file *wal, struct wal_chain *ret_start)
{
    uint8_t header[WAL_HEADER_BYTES];
    int rc = wal->pMethods->xRead(wal, header, WAL_HEADER_BYTES, 0);

    if (rc == SQLITE_OK && !wal_chain_begin(ret_start, header)) {
        return SQLITE_DONE;
    }
    for (uint64_t at = 1; rc == SQLITE_OK; at++) {
        rc = wal->pMethods->xRead(wal, header, WAL_FRAME_HEADER_BYTES, wal_frame_offset(at));
        if (rc == SQLITE_OK && !wal_chain_owns(ret_start, header)) {
            return wal_frame_is_unsigned(header) ? SQLITE_OK : SQLITE_DONE;
        }
    }
    return rc;
}

static int walk_frames(sqlite3_file *wal, struct ends *ends)
{
    uint8_t frame[WAL_FRAME_BYTES];
    struct wal_chain chain = ends->start;
    bool follows_unsigned = false;
    uint64_t commit = 0;
    int rc = SQLITE_OK;

    for (uint64_t at = 1; rc == SQLITE_OK; at++) {
        rc = wal->pMethods->xRead(wal, frame, WAL_FRAME_BYTES, wal_frame_offset(at));
        if (rc != SQLITE_OK) {
            break;
        }
        if (wal_frame_is_unsigned(frame)) {
            rc = follows_unsigned ? SQLITE_OK : add_end(ends, commit);
        } else if (follows_unsigned ? !wal_chain_owns(&chain, frame) : !wal_chain_fits(&chain, frame)) {
            break;
        }
        follows_unsigned = wal_frame_is_unsigned(frame);
        commit = wal_frame_commits(frame) ? at : commit;
        wal_chain_pass(&chain, frame);
    }
    return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ ? add_end(ends, commit) : rc;
}

static int read_ends(sqlite3_vfs *vfs, const char *name, struct ends *ends)
{
    sqlite3_file *wal = calloc(1, (size_t)vfs->szOsFile);
    int flags = SQLITE_OPEN_WAL | SQLITE_OPEN_READWRITE;
    int rc = wal != NULL ? vfs->xOpen(vfs, name, wal, flags, &flags) : SQLITE_NOMEM;

    if (rc == SQLITE_OK) {
        rc = find_unsigned(wal, &ends->start);
    }
    if (rc == SQLITE_OK) {
        rc = walk_frames(wal, ends);
    }
    if (wal != NULL && wal->pMethods != NULL) {
        wal->pMethods->xClose(wal);
    }
    free(wal);
    return rc == SQLITE_DONE || rc == SQLITE_IOERR_SHORT_READ ? SQLITE_OK : rc;
}

/* PATH is a full path. */
static int find_ends_at(sqlite3_vfs *vfs, const char *path, struct ends *ends)
{
    char *wal = sqlite3_mprintf("%s-wal", path);
    const char *names = wal != NULL ? sqlite3_create_filename(path, "", wal, 0, NULL) : NULL;
    int exists = 0;
    int rc = names != NULL ? vfs->xAccess(vfs, wal, SQLITE_ACCESS_EXISTS, &exists) : SQLITE_NOMEM;

    if (rc == SQLITE_OK && exists) {
        rc = vfs->xAccess(vfs, path, SQLITE_ACCESS_EXISTS, &exists);
    }
    if (rc == SQLITE_OK && exists) {
        rc = read_ends(vfs, sqlite3_filename_wal(names), ends);
    }
    sqlite3_free_filename(names);
    sqlite3_free(wal);
    return rc;
}

/* Opens no connection: it would recover the WAL. */
static int find_ends(const struct connection_place *plain, struct ends *ends, struct error *e)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(plain->vfs);
    char *path = malloc((size_t)vfs->mxPathname + 1);
    int rc = path != NULL ? SQLITE_OK : SQLITE_NOMEM;

    /* Without a full path the database does not open either, and that reports the cause. */
    if (path != NULL &&
        (vfs->xFullPathname(vfs, plain->name, vfs->mxPathname + 1, path) & 0xff) == SQLITE_OK) {
        rc = find_ends_at(vfs, path, ends);
    }
    free(path);
    return rc == SQLITE_OK ? 0 : sql_error(NULL, rc, "reading the WAL", e);
}

/* ---- the view ---- */

struct view {
    struct vfs_layer layer;
    struct wal_chain start, chain;
    uint64_t end;
};

/* Only a recovery reads whole frames, and it reads them in their order. */
static int view_read(sqlite3_file *file, void *p, int n, sqlite3_int64 offset)
{
    const struct vfs_layer_file *f = (struct vfs_layer_file *)(void *)file;
    struct view *v = (struct view *)(void *)f->layer;
    uint64_t frame = wal_frame_at((uint64_t)offset);
    int rc = f->below->pMethods->xRead(f->below, p, n, offset);

    if (rc != SQLITE_OK || n != WAL_FRAME_BYTES) {
        return rc;
    }
    v->chain = frame == 1 ? v->start : v->chain;
    if (frame <= v->end) {
        wal_chain_sign(&v->chain, p);
    } else {
        memset(p, 0, WAL_FRAME_HEADER_BYTES);
    }
    return SQLITE_OK;
}

/* A view asks for the exclusive lock only to keep the WAL's index in memory. A program that reads the
 * database must not keep the node from starting, and the node's VFS keeps writers out. */
static int view_lock(sqlite3_file *file, int level)
{
    sqlite3_file *below = ((struct vfs_layer_file *)(void *)file)->below;

    return below->pMethods->xLock(below, level < SQLITE_LOCK_SHARED ? level : SQLITE_LOCK_SHARED);
}

static int view_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    struct vfs_layer *layer = (struct vfs_layer *)(void *)vfs;

    return (flags & (SQLITE_OPEN_WAL | SQLITE_OPEN_MAIN_DB)) != 0
               ? vfs_layer_open(layer, name, (struct vfs_layer_file *)(void *)file, flags, ret_flags)
               : vfs_layer_pass(layer, name, file, flags, ret_flags);
}

/* The linked SQLite may not understand a schema that the system's has written. */
enum schema_use { SCHEMA_CHECKED, SCHEMA_IGNORED };

/* With an exclusive lock SQLite keeps the index of the WAL in memory, so each connection recovers anew. */
static int open_view(const char *name, const char *vfs, enum schema_use schema, sqlite3 **ret_db,
                     struct error *e)
{
    TRY(connection_open_file(name, vfs, SQLITE_OPEN_READWRITE, name, ret_db, e));
    connection_keep_wal(*ret_db);
    sqlite3_db_config(*ret_db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, schema == SCHEMA_IGNORED, NULL);
    return statement_once(*ret_db, "PRAGMA locking_mode = EXCLUSIVE", e);
}

/* ---- step 2 ---- */

/* What a view shows. */
struct shown {
    int64_t index, format;
    int reserved;                /* bytes of each page */
    char sqlite[BUILD_TEXT_MAX]; /* the build that has written it */
};

static int read_view(const struct connection_place *view, struct shown *shown, struct error *e)
{
    sqlite3 *db = NULL;
    int rv = open_view(view->name, view->vfs, SCHEMA_IGNORED, &db, e);

    *shown = (struct shown){.reserved = -1};
    if (rv == 0) {
        rv = statement_ask(db, STATE_INDEX_SQL, NULL, &shown->index, e);
    }
    if (rv == 0) {
        rv = statement_ask(db, STATE_FORMAT_SQL, NULL, &shown->format, e);
        sqlite3_file_control(db, "main", SQLITE_FCNTL_RESERVE_BYTES, &shown->reserved);
    }
    if (rv == 0) {
        rv = statement_ask_text(db, STATE_SQLITE_SQL, NULL, shown->sqlite, sizeof shown->sqlite, e);
    }
    sqlite3_close(db);
    return rv;
}

static int check_content(const struct connection_place *view, enum which_sqlite which, struct error *e)
{
    struct vfs_layer *bridge = NULL;
    struct authorizer authorizer;
    sqlite3 *db = NULL;

    if (which == LOADED_SQLITE) {
        TRY(vfs_layer_new_bridge(view->vfs, &bridge, e));
    }
    WITH_SQLITE(which);
    int rv = open_view(view->name, view->vfs, SCHEMA_CHECKED, &db, e);
    if (rv == 0) {
        rv = page_check_content(db, view, &authorizer, e);
    }
    sqlite3_close(db);
    vfs_layer_free(bridge);
    return rv;
}

/* Fails if the view's index is below LEAST, or its content is wrong. The SQLite that has written the content
 * checks it, if this program has that one: another may compute other index entries. */
static int check_view(const struct connection_place *view, int64_t least, struct shown *shown,
                      struct error *e)
{
    enum which_sqlite which = LINKED_SQLITE;

    TRY(read_view(view, shown, e));
    if (shown->index < least) {
        return error_set(e, Q_CORRUPT, "it is of an earlier use of the WAL");
    }
    int rv = build_check(shown->sqlite, &which, e);
    if (rv != 0 && rv != Q_MISMATCH) {
        return rv;
    }
    return check_content(view, which, e);
}

/* Any other failure may come from pages of two states. */
static bool is_of_machine(int rv)
{
    return rv != 0 && rv != Q_CORRUPT && rv != Q_SQL && rv != Q_MISMATCH;
}

/* Sets the end of V to that of the right view. LEAST is the index that SQLite finds by itself. */
static int choose_end(struct view *v, const struct connection_place *view, const struct ends *ends,
                      int64_t least, struct shown *ret_shown, struct error *e)
{
    for (size_t i = ends->n; i-- > 0;) {
        v->end = ends->frame[i];
        int rv = check_view(view, least, ret_shown, e);
        if (rv == 0 || is_of_machine(rv)) {
            return rv;
        }
    }
    const char *writer = ret_shown->sqlite;
    if (build_check(writer, NULL, e) == Q_MISMATCH) {
        return error_set(
            e, Q_MISMATCH,
            "its WAL has commits without checksums, and needs the build of SQLite %.*s that wrote them%s",
            (int)strcspn(writer, " "), writer, build_advice(writer));
    }
    return error_set(e, Q_CORRUPT,
                     "%s-wal is damaged: it has commits without checksums, and none of them fits the "
                     "file; " PAGE_CHECK_WAL_ADVICE,
                     view->name);
}

/* ---- step 3 ---- */

/* The files of the first release have no room for checksums. */
static int copy_view(const struct connection_place *view, bool has_sums, struct error *e)
{
    struct page_vfs *pages = NULL;
    sqlite3 *db = NULL;

    if (has_sums) {
        TRY(page_vfs_new(view->vfs, &pages, e));
    }
    int rv = open_view(view->name, has_sums ? page_vfs_name(pages) : view->vfs, SCHEMA_IGNORED, &db, e);
    if (rv == 0) {
        rv = statement_once(db, "PRAGMA synchronous = NORMAL; PRAGMA wal_checkpoint(TRUNCATE)", e);
    }
    sqlite3_close(db);
    page_vfs_free(pages);
    return rv;
}

static int rescue(struct view *v, const char *name, const struct ends *ends,
                  const struct store_config *config, struct error *e)
{
    const struct connection_place view = {.name = name, .vfs = v->layer.name};
    char line[LINE_MAX_BYTES];
    struct shown first, chosen;

    v->start = ends->start;
    v->end = ends->frame[0];
    int rv = read_view(&view, &first, e);
    if (is_of_machine(rv)) {
        return rv;
    }
    /* Since that command version, only a crash in the middle of a commit leaves such frames. */
    if (first.format > 0 && command_version_has((unsigned)(first.format - 1), ABILITY_SIGNED_WAL)) {
        return 0;
    }
    TRY(choose_end(v, &view, ends, first.index, &chosen, e));
    TRY(copy_view(&view, chosen.reserved == PAGE_SUM_BYTES, e));
    if (config->say != NULL) {
        shorten_printf(line, sizeof line, "wal_rescued database=%s signed_until=%" PRId64 " index=%" PRId64,
                       name, first.index, chosen.index);
        config->say(config->say_ctx, line);
    }
    return 0;
}

int wal_rescue(const struct connection_place *plain, const struct store_config *config, struct error *e)
{
    static const sqlite3_io_methods methods = {.xRead = view_read, .xLock = view_lock};
    struct ends ends = {.frame = NULL};
    struct vfs_layer *layer = NULL;
    int rv = find_ends(plain, &ends, e);

    if (rv == 0 && ends.n > 1) {
        rv = vfs_layer_new(sizeof(struct view), plain->vfs, "rescue", view_open,
                           sizeof(struct vfs_layer_file), &methods, &layer, e);
    }
    if (layer != NULL) {
        rv = rescue((struct view *)(void *)layer, plain->name, &ends, config, e);
    }
    vfs_layer_free(layer);
    free(ends.frame);
    return rv;
}
