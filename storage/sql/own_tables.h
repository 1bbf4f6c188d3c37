/* own_tables: hides the store's own tables (quorate_*) from clients that list the schema, so that a tool that
 * shows or drops all tables finds those of its user. By name they can be read as before; quorate_kv without
 * the keys that have expired.
 *
 * The tables of queues, logs and the other stores are hidden too, with their indexes and triggers. But a
 * statement finds what it names in quotes or in the value of a parameter, also by a pattern such as 'log_%'.
 * It finds all of them if it has the string 'quorate\_%': that is how the programs of every release leave
 * out the own tables themselves.
 *
 * A statement that reads sqlite_schema (or sqlite_master, pragma_table_list) is compiled with a common table
 * expression of that name in front, which has the other rows; PRAGMA table_list becomes a SELECT. Views that
 * read the schema are not changed: SQLite looks for their tables in the schema alone. */
#ifndef QUORATE_STORAGE_SQL_OWN_TABLES_H
#define QUORATE_STORAGE_SQL_OWN_TABLES_H

#include "storage/command/command.h"

/* With this condition, a SELECT from sqlite_schema also finds the tables of the stores. */
#define OWN_TABLES_WITH_STORES "tbl_name NOT LIKE 'quorate\\_%' ESCAPE '\\'"

/* What a statement does not see besides quorate_*. */
struct own_tables_hidden {
    bool expired_keys;
    /* Appends a SELECT of the names of the stores' tables. NULL: they are listed. */
    void (*put_stores)(struct buf *sql);
    /* The statement's parameters. NULL: it is a procedure's, which has names for them and stays compiled. */
    const struct command_sql *given;
};

/* Whether SQL, N bytes, may list the schema or read quorate_kv: only then is own_tables_hide() of use. */
bool own_tables_may_show(const char *sql, size_t n);

/* The first statement from *SQL to END. If it lists the schema, or reads quorate_kv and keys expire: true,
 * OUT is what to compile in its place, with a NUL behind it, and *SQL moves behind the statement. OUT may
 * have failed (buf_check()). Otherwise false. */
bool own_tables_hide(const char **sql, const char *end, const struct own_tables_hidden *hidden,
                     struct buf *out);

#endif
