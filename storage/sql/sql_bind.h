/* sql_bind: gives the parameters of a command to SQLite's statements. Which one takes which: see sql.h. */
#ifndef QUORATE_STORAGE_SQL_SQL_BIND_H
#define QUORATE_STORAGE_SQL_SQL_BIND_H

#include <sqlite3.h>

#include "storage/command/command.h"

/* What one string of SQL was given, and how far its positional parameters are used up. */
struct sql_bind {
    struct command_sql given;
    struct cursor next; /* the first parameter that may still be taken by position */
    uint32_t left;      /* parameters from NEXT on */
};

struct sql_bind sql_bind_of(const struct command_sql *sql);

/* Gives parameter AT the value V, without copying. Returns SQLite's code. */
int sql_bind_value(sqlite3_stmt *statement, int at, const struct value *v);
/* The value in column I, borrowed from ROW. False when SQLite had no memory for it. */
bool sql_bind_column(sqlite3_stmt *row, int i, struct value *ret_value);

/* Gives each parameter of STATEMENT the next value of ROWS. Returns SQLite's code; SQLITE_RANGE: they end
 * early, or the statement takes none. */
int sql_bind_row(sqlite3_stmt *statement, struct cursor *rows);

/* Binds STATEMENT, the next one of the string. The bytes stay borrowed from the command. Returns SQLite's
 * code; SQLITE_RANGE: too few were given: ret_wanted says how many the statement has, ret_got how many of
 * them have a value, and ret_name which has none, or NULL, if that has no name. */
int sql_bind(struct sql_bind *b, sqlite3_stmt *statement, int *ret_wanted, int *ret_got,
             const char **ret_name);
/* Whether a positional value is left. */
bool sql_bind_has_more(const struct sql_bind *b);

#endif
