#include "storage/integrity/page_scan.h"

#include <stdio.h>
#include <string.h>

#include "base/object.h"
#include "storage/integrity/findings.h"
#include "storage/sqlite/connection.h"
#include "storage/sqlite/idle_methods.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/vfs_layer.h"

enum { STEP_PAGES = 256 };

/* ---- a VFS whose files discard all writes ----
 *
 * Only a backup makes every build of SQLite read all pages of a snapshot, and it needs a destination. */

static int sink_read(UNUSED sqlite3_file *file, void *p, int n, UNUSED sqlite3_int64 offset)
{
    memset(p, 0, (size_t)n);
    return SQLITE_IOERR_SHORT_READ;
}

static int sink_write(UNUSED sqlite3_file *file, UNUSED const void *p, UNUSED int n,
                      UNUSED sqlite3_int64 offset)
{
    return SQLITE_OK;
}

static int sink_characteristics(UNUSED sqlite3_file *file)
{
    return 0;
}

static int sink_open(UNUSED sqlite3_vfs *vfs, UNUSED const char *name, sqlite3_file *file, int flags,
                     int *ret_flags)
{
    static const sqlite3_io_methods methods = {
        .iVersion = 1,
        .xClose = idle_close,
        .xRead = sink_read,
        .xWrite = sink_write,
        .xTruncate = idle_truncate,
        .xSync = idle_succeed,
        .xFileSize = idle_size,
        .xLock = idle_succeed,
        .xUnlock = idle_succeed,
        .xCheckReservedLock = idle_check_lock,
        .xFileControl = idle_control,
        .xSectorSize = idle_sector_size,
        .xDeviceCharacteristics = sink_characteristics,
    };

    file->pMethods = &methods;
    if (ret_flags != NULL) {
        *ret_flags = flags;
    }
    return SQLITE_OK;
}

static int sink_path(UNUSED sqlite3_vfs *vfs, const char *name, int n, char *ret_path)
{
    sqlite3_snprintf(n, ret_path, "%s", name);
    return SQLITE_OK;
}

/* ---- the scans ---- */

static int copy_to_sink(sqlite3 *db, sqlite3 *sink, int (*stops)(void *ctx), void *ctx, struct error *e)
{
    static const char what[] = "reading all pages";
    sqlite3_backup *backup = sqlite3_backup_init(sink, "main", db, "main");
    int rc = SQLITE_OK;

    if (backup == NULL) {
        return sql_error(sink, sqlite3_errcode(sink), what, e);
    }
    while (rc == SQLITE_OK) {
        rc = stops(ctx) ? SQLITE_INTERRUPT : sqlite3_backup_step(backup, STEP_PAGES);
    }
    sqlite3_backup_finish(backup);
    return rc == SQLITE_DONE ? 0 : sql_error(db, rc, what, e);
}

int page_scan_all(sqlite3 *db, const char *vfs, int (*stops)(void *ctx), void *ctx, struct error *e)
{
    static const sqlite3_io_methods unused = {.iVersion = 0};
    struct vfs_layer *layer;
    sqlite3 *sink = NULL;

    TRY(vfs_layer_new(sizeof *layer, vfs, "sink", sink_open, sizeof(sqlite3_file), &unused, &layer, e));
    layer->vfs.xDelete = idle_delete;
    layer->vfs.xAccess = idle_access;
    layer->vfs.xFullPathname = sink_path;
    int rv = connection_open_file("sink", layer->name, SQLITE_OPEN_READWRITE, "reading all pages", &sink, e);
    if (rv == 0) {
        rv = statement_once(sink, "PRAGMA journal_mode = OFF", e);
    }
    if (rv == 0) {
        rv = copy_to_sink(db, sink, stops, ctx, e);
    }
    sqlite3_close(sink);
    vfs_layer_free(layer);
    return rv;
}

/* Returns the name of the index if this line of PRAGMA integrity_check says that it differs from its table;
 * otherwise NULL. */
static const char *wrong_index_of(const char *line)
{
    static const char word[] = " index ";
    bool is_about_index = sqlite3_strglob("row [0-9]* missing from index *", line) == 0 ||
                          sqlite3_strglob("row [0-9]* values differ from index *", line) == 0 ||
                          sqlite3_strglob("wrong # of entries in index *", line) == 0;

    return is_about_index ? strstr(line, word) + strlen(word) : NULL;
}

static bool is_own_index(const char *name)
{
    return sqlite3_strglob("quorate_*", name) == 0 ||
           sqlite3_strglob("sqlite_autoindex_quorate_*", name) == 0;
}

struct wrong_index {
    char *name;
    size_t size;
};

/* Other lines are about UNIQUE constraints and virtual tables, which a client can break. */
static int judge_finding(void *ctx, const char *line, struct error *e)
{
    const struct wrong_index *first = ctx;
    const char *index = wrong_index_of(line);

    if (index != NULL ? is_own_index(index) : line[0] == '*') {
        return error_set(e, Q_CORRUPT, "the database is malformed: %s", line);
    }
    if (index != NULL && first->name[0] == '\0') {
        snprintf(first->name, first->size, "%s", index);
    }
    return 0;
}

int page_scan_structure(sqlite3 *db, char *ret_index, size_t size, struct error *e)
{
    ret_index[0] = '\0';
    return findings_visit(db, judge_finding, &(struct wrong_index){.name = ret_index, .size = size}, e);
}

int page_scan_table(sqlite3 *db, const char *name, size_t n, struct error *e)
{
    char *sql = sqlite3_mprintf("PRAGMA quick_check('%.*q')", (int)n, name);
    char line[200] = "";
    int rv = sql != NULL ? statement_ask_text(db, sql, "checking it", line, sizeof line, e)
                         : error_set(e, Q_NOMEM, "out of memory for a check");

    sqlite3_free(sql);
    if (rv == Q_CORRUPT || (rv == 0 && line[0] == '*')) {
        return error_set(e, Q_INVALID, "table %.*s is damaged: %s", (int)n, name,
                         rv == 0 ? line : "database disk image is malformed");
    }
    return findings_is_expression_error(rv) ? 0 : rv;
}
