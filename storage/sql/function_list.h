/* function_list: which SQL functions a replicated statement may call, and the means to add one of our own. */
#ifndef QUORATE_STORAGE_SQL_FUNCTION_LIST_H
#define QUORATE_STORAGE_SQL_FUNCTION_LIST_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/error.h"

/* What is replicated may call the functions whose answer is decided by their arguments, by the content and by
 * the log entry alone. All others are refused there, whatever they do. */
enum function_kind {
    FUNCTION_FOREIGN, /* not known: of an extension that the program around the node has loaded */
    FUNCTION_LOCAL,   /* SQLite's; it depends on the connection, the file or the build: refused */
    FUNCTION_SQLITES, /* SQLite's own */
    FUNCTION_NEWER,   /* of later releases of SQLite; from COMMAND_VERSION_2 on the store has them itself */
    FUNCTION_CLIENTS, /* for client libraries and procedures; the store has them from COMMAND_VERSION_2 on */
    FUNCTION_MODULES, /* of FTS5 and R-tree, which register theirs as extensions do */
    FUNCTION_STORES,  /* the store registers its own version over SQLite's */
};
/* In any case of letters. */
enum function_kind function_list_find(const char *name);

/* Of functions that give the same for the same arguments, also in what the schema holds. */
#define FUNCTION_PURE (SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS)

/* One of ours. */
struct sql_function {
    const char *name;
    int arguments;
    void (*call)(sqlite3_context *, int, sqlite3_value **);
    const void *data; /* for CALL */
    int flags;        /* besides those of all */
};
/* CALL of one that fails, with DATA as the text. */
void function_refuse(sqlite3_context *context, int n, sqlite3_value **arguments);
/* Adds COUNT functions to DB, with FLAGS for all of them. Errors: SQLite's. */
int function_list_add(sqlite3 *db, const struct sql_function *functions, size_t count, int flags,
                      struct error *e);

/* For a result: as large as a value may be. */
struct buf function_result(sqlite3_context *context);
/* The bytes of B from FROM on become the result: a blob if TYPE is SQLITE_BLOB, else text. */
void function_answer(sqlite3_context *context, const struct buf *b, size_t from, int type);
/* The result is an error with this text. Returns false. */
bool function_fail(sqlite3_context *context, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The result is E: an error of the statement, or with Q_NOMEM one of this node. */
void function_error(sqlite3_context *context, const struct error *e);
bool function_has_null(int n, sqlite3_value **arguments);

#endif
