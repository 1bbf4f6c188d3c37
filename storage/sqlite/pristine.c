#include "storage/sqlite/pristine.h"

#include <limits.h>
#include <stddef.h>

#include "base/object.h"
#include "storage/sqlite/dispatch.h"

#define OWN_VFS "unix"

enum {
    FIRST_ATTACHED = 2, /* after main and temp */
    /* Options of SQLite 3.49, whose header may be newer than that of the build. */
    DBCONFIG_ATTACH_CREATE = 1020,
    DBCONFIG_ATTACH_WRITE = 1021,
    DBCONFIG_COMMENTS = 1022,
};

static thread_local bool is_opening;

static const struct {
    int option, value;
} options[] = {
    {SQLITE_DBCONFIG_ENABLE_FKEY, 0},
    {SQLITE_DBCONFIG_ENABLE_TRIGGER, 1},
    {SQLITE_DBCONFIG_ENABLE_VIEW, 1},
    {SQLITE_DBCONFIG_ENABLE_QPSG, 0},
    {SQLITE_DBCONFIG_TRIGGER_EQP, 0},
    {SQLITE_DBCONFIG_RESET_DATABASE, 0},
    {SQLITE_DBCONFIG_DEFENSIVE, 0},
    {SQLITE_DBCONFIG_WRITABLE_SCHEMA, 0},
    {SQLITE_DBCONFIG_LEGACY_ALTER_TABLE, 0},
    {SQLITE_DBCONFIG_LEGACY_FILE_FORMAT, 0},
    {SQLITE_DBCONFIG_TRUSTED_SCHEMA, 1},
    {DBCONFIG_ATTACH_CREATE, 1},
    {DBCONFIG_ATTACH_WRITE, 1},
    {DBCONFIG_COMMENTS, 1},
};

/* A change of temp_store drops all temporary objects. */
static const char pragmas[] =
    "PRAGMA temp_store = MEMORY; PRAGMA temp_store = DEFAULT; PRAGMA locking_mode = NORMAL;"
    "PRAGMA automatic_index = ON; PRAGMA reverse_unordered_selects = OFF; PRAGMA analysis_limit = 0;"
    "PRAGMA ignore_check_constraints = OFF; PRAGMA defer_foreign_keys = OFF; PRAGMA recursive_triggers = OFF;"
    "PRAGMA full_column_names = OFF; PRAGMA short_column_names = ON; PRAGMA count_changes = OFF";

sqlite3_vfs *pristine_find_vfs(const char *name)
{
    return sqlite3_vfs_find(name != NULL ? name : OWN_VFS);
}

bool pristine_is_opening(void)
{
    return is_opening;
}

static void remove_hooks(sqlite3 *db)
{
    sqlite3_set_authorizer(db, NULL, NULL);
    sqlite3_progress_handler(db, 0, NULL, NULL);
    sqlite3_commit_hook(db, NULL, NULL);
    sqlite3_rollback_hook(db, NULL, NULL);
    sqlite3_update_hook(db, NULL, NULL);
    sqlite3_preupdate_hook(db, NULL, NULL);
}

/* Whether "x" can be a string is an option of the build, which all members share (build.h). */
static void reset_options(sqlite3 *db)
{
    bool never = sqlite3_compileoption_used("DQS=0");

    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        sqlite3_db_config(db, options[i].option, options[i].value, NULL); /* fails only if it is unknown */
    }
    /* A real as text keeps the digits that it had before 3.53. Any other SQLite keeps its own default, with
     * which earlier releases have written. Its compile options tell it from the pinned one (build.h). */
    if (dispatch_current() == LINKED_SQLITE) {
        sqlite3_db_config(db, SQLITE_DBCONFIG_FP_DIGITS, 15, NULL);
    }
    sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DDL, !never && !sqlite3_compileoption_used("DQS=1"), NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DML, !never && !sqlite3_compileoption_used("DQS=2"), NULL);
    for (int limit = SQLITE_LIMIT_LENGTH; limit < SQLITE_LIMIT_WORKER_THREADS; limit++) {
        sqlite3_limit(db, limit, INT_MAX); /* gives the limit of the build, which is the default */
    }
    sqlite3_limit(db, SQLITE_LIMIT_WORKER_THREADS, 0);
}

static int detach_all(sqlite3 *db)
{
    int rc = SQLITE_OK;

    while (rc == SQLITE_OK && sqlite3_db_name(db, FIRST_ATTACHED) != NULL) {
        char *sql = sqlite3_mprintf("DETACH %Q", sqlite3_db_name(db, FIRST_ATTACHED));

        rc = sql != NULL ? sqlite3_exec(db, sql, NULL, NULL, NULL) : SQLITE_NOMEM;
        sqlite3_free(sql);
    }
    return rc;
}

int pristine_reset(sqlite3 *db)
{
    remove_hooks(db);
    reset_options(db);
    int rc = sqlite3_get_autocommit(db) == 0 ? sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL) : SQLITE_OK;
    if (rc == SQLITE_OK) {
        rc = detach_all(db);
    }
    return rc == SQLITE_OK ? sqlite3_exec(db, pragmas, NULL, NULL, NULL) : rc;
}

static int hide_pages(sqlite3 *db)
{
    if (dispatch_current() == LINKED_SQLITE) {
        return sqlite3_create_module_v2(db, "sqlite_dbpage", NULL, NULL, NULL);
    }
    return SQLITE_OK;
}

int pristine_open(const char *path, int flags, const char *vfs, sqlite3 **ret_db)
{
    flags |= SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE | SQLITE_OPEN_PRIVATECACHE;
    is_opening = true;
    int rc = sqlite3_open_v2(path, ret_db, flags & ~PRISTINE_WITH_PAGES, vfs != NULL ? vfs : OWN_VFS);
    is_opening = false;
    if (rc == SQLITE_OK && (flags & PRISTINE_WITH_PAGES) == 0) {
        rc = hide_pages(*ret_db);
    }
    if (rc == SQLITE_OK) {
        rc = pristine_reset(*ret_db);
    }
    if (rc != SQLITE_OK) {
        return rc;
    }
    /* Settings that a connection's owner may change before an extension is loaded from a file. */
    sqlite3_busy_handler(*ret_db, NULL, NULL);
    sqlite3_db_config(*ret_db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 0, NULL);
    return sqlite3_exec(*ret_db, "PRAGMA query_only = OFF; PRAGMA cache_spill = ON", NULL, NULL, NULL);
}
