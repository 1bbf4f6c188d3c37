/* insert_form: reads the words of an INSERT, and writes it again so that a function gives the ids of its
 * rows:
 *
 *     INSERT INTO t (a) VALUES (1), (2)       INSERT INTO t (a, rowid) VALUES (1, F(NULL)), (2, F(NULL))
 *     INSERT INTO t (id, a) VALUES (?, ?)     INSERT INTO t (id, a) VALUES (F(?), ?)
 *     INSERT INTO t DEFAULT VALUES            INSERT INTO t (rowid) VALUES (F(NULL))
 *     INSERT INTO t (a) SELECT ...            INSERT INTO t (a, rowid) SELECT *, F(NULL) FROM (SELECT ...)
 *
 * F is INSERT_ID_FUNCTION. Parameters keep their numbers. Every node does this for entries of the log, so a
 * change needs a new command version (abilities.h). Any thread. */
#ifndef QUORATE_STORAGE_SQL_INSERT_FORM_H
#define QUORATE_STORAGE_SQL_INSERT_FORM_H

#include "base/buf.h"
#include "storage/command/token.h"

#define INSERT_ID_FUNCTION "quorate_row_id"

/* All of it is borrowed from the SQL. */
struct insert_form {
    struct token table; /* without quotes */
    enum { INSERT_VALUES, INSERT_DEFAULTS, INSERT_SELECT } source;
    uint32_t rows; /* of a SELECT: how many are joined by UNION */

    /* Private. */
    const char *begin, *end;
    const char *columns, *columns_end; /* between the brackets; NULL: there is no list */
    const char *from, *to;             /* of the source */
};

/* What the table has. */
struct insert_target {
    const char *rowid;     /* SQL's name for it */
    struct cursor columns; /* the names of those that an INSERT fills, each with a NUL behind it */
    int key;               /* the place of the INTEGER PRIMARY KEY among them; -1: it has none */
};

/* False: SQL is not one such statement. */
bool insert_form_read(struct cursor sql, struct insert_form *ret_form);
/* Appends the new text to OUT. False: there is none for this statement. */
bool insert_form_rewrite(const struct insert_form *form, const struct insert_target *target, struct buf *out);

#endif
