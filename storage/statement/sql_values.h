/* sql_values: the parameters and literals in the text of a statement. Threads: any. */
#ifndef QUORATE_STORAGE_STATEMENT_SQL_VALUES_H
#define QUORATE_STORAGE_STATEMENT_SQL_VALUES_H

#include "base/buf.h"

struct sql_parameter {
    struct cursor name;     /* ?, ?NUMBER, or a name with its :, @, $ or #; borrowed */
    bool follows_semicolon; /* True if a statement has ended since the parameter before. */
};

/* Gets the next parameter, and moves SQL past it. Returns false at the end. */
bool sql_values_next_parameter(struct cursor *sql, struct sql_parameter *ret_parameter);
/* Returns how many values the N bytes of SQL take by position: the sum of each statement's highest parameter
 * number. Repeated names are recognized among the first SQL_VALUES_NAMES_MAX of a statement; later names
 * count each time. */
enum { SQL_VALUES_NAMES_MAX = 1000 };
size_t sql_values_count(const char *sql, size_t n);
/* Fills the COUNT zeroed NAMES as sqlite3_bind_parameter_name() would for one STATEMENT. They are borrowed.
 */
void sql_values_names(struct cursor statement, struct cursor *names, size_t count);
/* True if the N bytes of SQL have a parameter such as $name('), after which a frozen check would miss words.
 */
bool sql_values_has_hiding_parameter(const char *sql, size_t n);

/* Writes the N bytes of SQL with ? in place of each value, without comments, and terminated; a text longer
 * than SIZE is truncated and ends with "...". SQLite treats "x" as a string if no column has that name, so it
 * is kept only where a name is likely. The audit stores the result, so it may not change. */
void sql_values_hide(const char *sql, size_t n, char *ret_sql, size_t size);
/* Returns a hash that is equal for statements that differ only in their values. */
uint64_t sql_values_shape(struct cursor sql);

#endif
