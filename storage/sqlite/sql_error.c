#include "storage/sqlite/sql_error.h"

#include <stddef.h>

#include "storage/sqlite/page_vfs.h"
#include "storage/sqlite/vfs_layer.h"

static enum error_code code_of(int rc)
{
    /* FTS5 and R-tree report inconsistencies that a client has caused (an external content table,
     * 'integrity-check'). These are the same on every node; damage on one node's disk shows in the digest. */
    if (rc == SQLITE_CORRUPT_VTAB) {
        return Q_SQL;
    }
    if (rc == SQLITE_IOERR_NOMEM) {
        return Q_NOMEM;
    }
    if (rc == SQLITE_IOERR_DATA) {
        return Q_CORRUPT;
    }
    switch (rc & 0xff) {
    case SQLITE_NOMEM: return Q_NOMEM;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
    case SQLITE_FORMAT: return Q_CORRUPT;
    case SQLITE_IOERR:
    case SQLITE_CANTOPEN:
    case SQLITE_PERM:
    case SQLITE_NOLFS:
    case SQLITE_READONLY: return Q_IO;
    case SQLITE_BUSY:
    case SQLITE_PROTOCOL: return Q_BUSY;
    case SQLITE_INTERRUPT: return Q_TIMEOUT;
    case SQLITE_TOOBIG: return Q_TOO_BIG;
    case SQLITE_AUTH: return Q_DENIED;
    }
    return Q_SQL;
}

/* SQLite also returns SQLITE_FULL for a table that has run out of row ids, which is the same on every
 * node. */
static enum error_code refine(int rc, bool watched, const struct file_failure *failure)
{
    bool failed = watched && failure->rc != SQLITE_OK;

    switch (rc & 0xff) {
    case SQLITE_FULL: return watched && !failed ? Q_SQL : Q_NO_SPACE;
    case SQLITE_IOERR:
    case SQLITE_CANTOPEN: return failed && failure->no_space ? Q_NO_SPACE : code_of(rc);
    }
    return code_of(rc);
}

int sql_error(sqlite3 *db, int rc, const char *what, struct error *e)
{
    /* The connection's message may belong to an earlier error: a direct call on one of its files does not set
     * it, and neither does a lack of memory. */
    bool has_message = db != NULL && (sqlite3_errcode(db) & 0xff) == (rc & 0xff);
    const char *message = has_message ? sqlite3_errmsg(db) : sqlite3_errstr(rc);
    message = rc == SQLITE_IOERR_NOMEM ? sqlite3_errstr(SQLITE_NOMEM) : message; /* not "disk I/O error" */
    struct file_failure failure = {.rc = SQLITE_OK};
    bool watched = db != NULL && vfs_layer_take_failure(db, &failure);
    enum error_code code = refine(rc, watched, &failure);
    char bad_page[PAGE_VFS_TEXT_MAX];

    if (rc == SQLITE_IOERR_DATA && db != NULL && page_vfs_last_bad(db, bad_page)) {
        error_set(e, code, "%s: %s", what, bad_page);
        error_because(e, REASON_BAD_PAGE, 0);
        return (int)code;
    }
    if (code == Q_NOMEM) { /* WHAT may be the node's own SQL, and is not to blame */
        return error_set(e, code, "%s", message);
    }
    if (code == Q_CORRUPT && db != NULL) {
        page_vfs_note_malformed(db);
    }
    if (sql_error_is_node_failure(code) && failure.rc != SQLITE_OK) {
        error_set(e, code, "%s: %s: %s", what, message, failure.text);
        error_because(e, REASON_ERRNO, (uint64_t)failure.errno_value);
        return (int)code;
    }
    return error_set(e, code, "%s: %s", what, message);
}

bool sql_error_is_node_failure(enum error_code code)
{
    return code == Q_NOMEM || code == Q_NO_SPACE || code == Q_CORRUPT || code == Q_IO || code == Q_BUSY;
}

int sql_error_code(enum error_code code)
{
    static const int codes[Q_CODES] = {
        [Q_TOO_BIG] = SQLITE_TOOBIG, [Q_NOMEM] = SQLITE_NOMEM,     [Q_IO] = SQLITE_IOERR,
        [Q_NO_SPACE] = SQLITE_FULL,  [Q_CORRUPT] = SQLITE_CORRUPT, [Q_DENIED] = SQLITE_AUTH,
        [Q_CONFLICT] = SQLITE_ABORT, [Q_BUSY] = SQLITE_BUSY,       [Q_TIMEOUT] = SQLITE_INTERRUPT,
    };

    return codes[code] != 0 ? codes[code] : SQLITE_ERROR;
}
