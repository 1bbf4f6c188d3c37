/* function_list: lists the SQL functions that a replicated statement may call, and has helpers to define our
 * own. */
#ifndef QUORATE_STORAGE_SQL_FUNCTION_LIST_H
#define QUORATE_STORAGE_SQL_FUNCTION_LIST_H

#include <sqlite3.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/error.h"

/* A replicated statement may call only functions whose result depends on nothing but their arguments, the
 * content and the log entry. All other functions are refused there. */
enum function_kind {
    FUNCTION_FOREIGN, /* unknown: from an extension that the host program has loaded */
    FUNCTION_LOCAL,   /* SQLite's; it depends on the connection, the file or the build: refused */
    FUNCTION_SQLITES, /* SQLite's own */
    FUNCTION_NEWER,   /* from later releases of SQLite; the store defines them from COMMAND_VERSION_2 on */
    FUNCTION_CLIENTS, /* for client libraries and procedures; from COMMAND_VERSION_2 on */
    FUNCTION_LATER,   /* the same, from COMMAND_VERSION_7 on */
    FUNCTION_MODULES, /* of FTS5 and R-tree, which register theirs as extensions do */
    FUNCTION_STORES,  /* the store registers its own version over SQLite's */
};
/* Ignores the case of NAME. */
enum function_kind function_list_find(const char *name);

/* Flags for a function whose result depends only on its arguments. The schema may use it. */
#define FUNCTION_PURE (SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS)

/* An SQL function that Quorate defines. */
struct sql_function {
    const char *name;
    int arguments;
    void (*call)(sqlite3_context *, int, sqlite3_value **);
    const void *data; /* for CALL */
    int flags;        /* in addition to the flags of function_list_add() */
};
/* A CALL that always fails, with DATA as the message. */
void function_refuse(sqlite3_context *context, int n, sqlite3_value **arguments);
/* Adds COUNT functions to DB, with FLAGS for all of them. Errors: SQLite's. */
[[nodiscard]] int function_list_add(sqlite3 *db, const struct sql_function *functions, size_t count,
                                    int flags, struct error *e);

/* Returns an empty buffer for a result, limited to the maximum size of a value. */
struct buf function_result(sqlite3_context *context);
/* The bytes of B from FROM on become the result: a blob if TYPE is SQLITE_BLOB, else text. */
void function_answer(sqlite3_context *context, const struct buf *b, size_t from, int type);
/* Sets the result to an error with this text. Returns false. */
bool function_fail(sqlite3_context *context, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Sets the result to E: an error of the statement or, for Q_NOMEM, a failure of this node. */
void function_error(sqlite3_context *context, const struct error *e);
bool function_has_null(int n, sqlite3_value **arguments);

/* The names of the functions that SQLite has only for its own statements. */
#define FUNCTIONS_OF_ALTER_TABLE                                                                             \
    "sqlite_add_constraint", "sqlite_drop_column", "sqlite_drop_constraint", "sqlite_fail",                  \
        "sqlite_find_constraint", "sqlite_rename_column", "sqlite_rename_quotefix", "sqlite_rename_table",   \
        "sqlite_rename_test"

#endif
