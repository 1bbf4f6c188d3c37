/* A program that registers extensions for all its connections (sqlite3_auto_extension()) gives them to the
 * store's, too, and the programs of the other nodes may have none, or other versions. */
#include "storage/functions/functions.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/object.h"
#include "storage/sql/build.h"
#include "storage/sqlite/extension_copy.h"
#include "storage/sqlite/pristine.h"
#include "storage/sqlite/statement.h"

/* Functions that are not built in: of extensions, and of FTS5 and R-tree. */
#define ADDED_SQL "SELECT name, narg, flags FROM temp.pragma_function_list WHERE NOT builtin"

static void refuse_call(sqlite3_context *context, UNUSED int n, UNUSED sqlite3_value **arguments)
{
    function_fail(context, "function %s is not allowed in what is replicated: it is not SQLite's own",
                  (const char *)sqlite3_user_data(context));
}

/* What the schema calls must stay what it is to SQLite: an index takes deterministic functions only. */
static int hide_function(sqlite3 *db, const char *name, int arguments, int flags)
{
    const int kept = SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS | SQLITE_DIRECTONLY;
    char *copy = strdup(name);

    return copy == NULL ? SQLITE_NOMEM
                        : sqlite3_create_function_v2(db, copy, arguments, SQLITE_UTF8 | (flags & kept), copy,
                                                     refuse_call, NULL, NULL, free);
}

/* The list must have ended before the first of them is replaced. */
static int hide_functions(sqlite3 *db, bool for_reads)
{
    sqlite3_stmt *added;
    struct buf foreign = {.max = SIZE_MAX}; /* of each: u32 arguments, u32 flags, its name and a NUL */
    int rc = sqlite3_prepare_v2(db, ADDED_SQL, -1, &added, NULL);

    while (rc == SQLITE_OK && (rc = sqlite3_step(added)) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(added, 0);
        enum function_kind kind = name != NULL ? function_list_find(name) : FUNCTION_STORES;

        /* Those of SQLite are built in, and the store adds the newer ones afterwards. */
        if ((kind == FUNCTION_FOREIGN && !for_reads) || kind == FUNCTION_SQLITES || kind == FUNCTION_NEWER ||
            kind == FUNCTION_CLIENTS || kind == FUNCTION_LATER) {
            buf_put_u32(&foreign, (uint32_t)sqlite3_column_int(added, 1));
            buf_put_u32(&foreign, (uint32_t)sqlite3_column_int(added, 2));
            buf_put_bytes(&foreign, name, strlen(name) + 1);
        }
        rc = foreign.failed == Q_OK ? SQLITE_OK : SQLITE_NOMEM;
    }
    sqlite3_finalize(added);
    rc = rc == SQLITE_DONE ? SQLITE_OK : rc;
    for (struct cursor c = cursor_of(foreign.data, foreign.len); rc == SQLITE_OK && cursor_left(&c) > 0;) {
        int arguments = (int)cursor_u32(&c), flags = (int)cursor_u32(&c);
        const char *name = (const char *)c.p;

        cursor_bytes(&c, strlen(name) + 1);
        rc = hide_function(db, name, arguments, flags);
    }
    buf_close(&foreign);
    return rc;
}

/* Deletes COLLATION for text of each encoding, else SQLite makes it again of another one. */
static int remove_collation(sqlite3 *db, const char *name)
{
    static const int encodings[] = {SQLITE_UTF8, SQLITE_UTF16LE, SQLITE_UTF16BE};
    int rc = SQLITE_OK;

    for (size_t i = 0; rc == SQLITE_OK && i < sizeof encodings / sizeof encodings[0]; i++) {
        rc = sqlite3_create_collation_v2(db, name, encodings[i], NULL, NULL, NULL);
    }
    return rc;
}

/* The list must have ended: no statement may be running when a collation goes. */
static int hide_collations(sqlite3 *db)
{
    static const char foreign_sql[] =
        "SELECT name FROM temp.pragma_collation_list WHERE upper(name) NOT IN ('BINARY', 'NOCASE', 'RTRIM')";
    struct buf names = {.max = SIZE_MAX};
    int rc = sqlite3_collation_needed(db, NULL, NULL);

    if (rc == SQLITE_OK) {
        rc = statement_names(db, foreign_sql, &names);
    }
    for (size_t at = 0; rc == SQLITE_OK && at < names.len;) {
        const char *name = (const char *)names.data + at;

        rc = remove_collation(db, name);
        at += strlen(name) + 1;
    }
    buf_close(&names);
    return rc;
}

/* Table-valued functions are modules, too: INSERT INTO t SELECT value FROM generate_series(1, 9). */
static int hide_modules(sqlite3 *db)
{
    static const char *known[] = {
        "bytecode",  "dbstat",        "fts3",        "fts3tokenize", "fts4",
        "fts4aux",   "fts5",          "fts5vocab",   "geopoly",      "json_each",
        "json_tree", "jsonb_each",    "jsonb_tree",  "quorate_void", "rtree",
        "rtree_i32", "sqlite_dbpage", "sqlite_stmt", "tables_used",  NULL,
    };

    return sqlite3_drop_modules(db, known);
}

int extensions_hide(sqlite3 *db, bool for_reads, struct error *e)
{
    int rc = hide_modules(db);
    if (rc == SQLITE_OK) {
        rc = hide_functions(db, for_reads);
    }
    if (rc == SQLITE_OK) {
        rc = hide_collations(db);
    }
    return rc == SQLITE_OK ? 0 : sql_error(db, rc, "hiding the functions of extensions", e);
}

/* Such an extension would crash with the built-in SQLite. SQLite also tries the name with ".so". */
static int check_file(const char *name, size_t n, struct error *e)
{
    char file[PATH_MAX];

    for (int attempt = 0; attempt < 2; attempt++) {
        snprintf(file, sizeof file, "%.*s%s", (int)n, name, attempt > 0 ? ".so" : "");
        if (extension_copy_calls_directly(file)) {
            return error_set(e, Q_INVALID,
                             "cannot load %s (option extensions): it calls the system's SQLite directly, and "
                             "the node has its own; compile it with sqlite3ext.h",
                             file);
        }
    }
    return 0;
}

static int load_file(sqlite3 *db, const char *name, size_t n, struct error *e)
{
    TRY(check_file(name, n, e));
    char *file = strndup(name, n), *why = NULL;
    int rc = file != NULL ? sqlite3_load_extension(db, file, NULL, &why) : SQLITE_NOMEM;
    int rv = 0;

    if (rc != SQLITE_OK) {
        rv = why == NULL ? error_set(e, Q_NOMEM, "out of memory for an extension")
                         : error_set(e, Q_INVALID, "cannot load %s (option extensions): %s", file, why);
    }
    sqlite3_free(why);
    free(file);
    return rv;
}

int extensions_load(sqlite3 *db, const char *files, struct error *e)
{
    int rv = 0;

    if (files == NULL || files[0] == '\0') {
        return 0;
    }
    /* This does not enable SQL's load_extension(). */
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 1, NULL);
    for (files += strspn(files, ", "); rv == 0 && *files != '\0'; files += strspn(files, ", ")) {
        size_t n = strcspn(files, ",");

        while (files[n - 1] == ' ') {
            n--;
        }
        rv = load_file(db, files, n, e);
        files += n;
    }
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0, NULL);
    int rc = rv == 0 ? pristine_reset(db) : SQLITE_OK;
    return rc == SQLITE_OK ? rv : sql_error(db, rc, "undoing the settings of extensions", e);
}

static int compare_nocase(UNUSED void *context, int a_bytes, const void *a, int b_bytes, const void *b)
{
    int difference = sqlite3_strnicmp(a, b, a_bytes < b_bytes ? a_bytes : b_bytes);

    return difference != 0 ? difference : a_bytes - b_bytes;
}

static int without_blanks(const char *text, int bytes)
{
    while (bytes > 0 && text[bytes - 1] == ' ') {
        bytes--;
    }
    return bytes;
}

static int compare_rtrim(UNUSED void *context, int a_bytes, const void *a, int b_bytes, const void *b)
{
    a_bytes = without_blanks(a, a_bytes);
    b_bytes = without_blanks(b, b_bytes);
    int bytes = a_bytes < b_bytes ? a_bytes : b_bytes;
    int difference = bytes > 0 ? memcmp(a, b, (size_t)bytes) : 0;
    return difference != 0 ? difference : a_bytes - b_bytes;
}

int extensions_restore_collations(sqlite3 *db, struct error *e)
{
    int rc = sqlite3_create_collation_v2(db, "NOCASE", SQLITE_UTF8, NULL, compare_nocase, NULL);

    if (rc == SQLITE_OK) {
        rc = sqlite3_create_collation_v2(db, "RTRIM", SQLITE_UTF8, NULL, compare_rtrim, NULL);
    }
    return rc == SQLITE_OK ? 0 : sql_error(db, rc, "restoring the collations", e);
}
