/* schema_list: lists the objects that clients have created, in an order in which they can be recreated:
 * tables, then the sequence of AUTOINCREMENT, then indexes, views and triggers. It omits the store's own
 * objects (quorate_*) and those that SQLite creates by itself.
 *
 * The authorizer of the connection must trust the caller. */
#ifndef QUORATE_STORAGE_SQL_SCHEMA_LIST_H
#define QUORATE_STORAGE_SQL_SCHEMA_LIST_H

#include <sqlite3.h>
#include <stddef.h>

#include "base/buf.h"

struct value; /* of storage/command/command.h */

enum schema_kind {
    SCHEMA_TABLE,
    SCHEMA_VIRTUAL,  /* holds no rows of its own */
    SCHEMA_SHADOW,   /* holds the content of a virtual table */
    SCHEMA_SEQUENCE, /* sqlite_sequence: it has no statement */
    SCHEMA_OTHER,    /* an index, a view, a trigger */
};

struct schema_object {
    enum schema_kind kind;
    char *type, *name, *table, *sql; /* as in sqlite_schema; SQL "" for the sequence */
    bool has_rowid;
};

struct schema_list {
    struct schema_object *object;
    size_t count, cap;
};

/* Free the list with schema_list_close(). Errors: SQLite's; Q_NOMEM. */
[[nodiscard]] int schema_list_read(sqlite3 *db, struct schema_list *ret_list, struct error *e);
/* The same for a log entry. QUALIFIES is as in table_function.h. */
[[nodiscard]] int schema_list_read_in_entry(sqlite3 *db, bool qualifies, struct schema_list *ret_list,
                                            struct error *e);
/* A zeroed struct may be closed. */
void schema_list_close(struct schema_list *l);

/* True if NAME is in LIST, which has commas between its names. Case is ignored, as in SQL. */
bool schema_is_listed(const char *list, const char *name);
/* Returns Q_INVALID, with the table's name, if COLUMNS are too many. A whole row is read at once, including
 * its rowid, and SQLite limits the columns of a result. */
[[nodiscard]] int schema_check_width(sqlite3 *db, const char *table, int columns, struct error *e);

/* The names of the rowid. A copy uses the first one that no column hides. The stream of a load stores their
 * positions (load.h). */
enum { SCHEMA_ROWID_NAMES = 3 };
extern const char *const schema_rowid_names[SCHEMA_ROWID_NAMES];

/* How the rows of a table are read, and written again. */
struct schema_rows {
    /* One of schema_rowid_names[]. NULL if a column is its alias, or if the table has no rowid that can be
     * named. */
    const char *rowid;
    unsigned columns;     /* the writable columns, without generated columns */
    bool generated;       /* True if the table has generated columns. */
    char *columns_sql;    /* the quoted names, separated by commas */
    sqlite3_stmt *select; /* the rowid first, if there is one, then the columns; in the order of the key */
};

/* Call schema_rows_close() before DB is closed. Errors: SQLite's; Q_NOMEM; those of schema_check_width(). */
[[nodiscard]] int schema_rows_open(sqlite3 *db, const struct schema_object *table,
                                   struct schema_rows *ret_rows, struct error *e);
/* A zeroed struct may be closed. */
void schema_rows_close(struct schema_rows *r);
/* Appends the values of the current row of R, as schema_read_value() gives them. The caller checks OUT.
 * Errors: Q_NOMEM. */
[[nodiscard]] int schema_rows_put(const struct schema_rows *r, struct buf *out, struct error *e);
/* Gets the value in column I, borrowed from ROW. Text is UTF-8, whatever the file's encoding is. Errors:
 * Q_NOMEM. */
[[nodiscard]] int schema_read_value(sqlite3_stmt *row, int i, struct value *ret_value, struct error *e);

#endif
