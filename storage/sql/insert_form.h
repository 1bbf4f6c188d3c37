/* insert_form: parses an INSERT, and rewrites it so that a function supplies the ids of its rows:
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

#define INSERT_ID_FUNCTION "quorate_row_id"

/* All pointers are borrowed from the SQL. */
struct insert_form {
    struct cursor table; /* without quotes */
    enum { INSERT_VALUES, INSERT_DEFAULTS, INSERT_SELECT } source;
    uint32_t rows; /* for a SELECT: the number of terms joined by UNION */
    /* True for one row of VALUES, and for DEFAULT VALUES. Without an upsert, also for several rows, and for a
     * SELECT of only literals and parameters. The leader gives no ids to other statements. */
    bool is_plain;
    bool has_upsert;

    /* Private. */
    const char *begin, *end;
    const char *columns, *columns_end; /* between the parentheses; NULL: there is no list */
    const char *from, *to;             /* of the source */
};

/* The table that an INSERT fills. */
struct insert_target {
    const char *rowid;     /* the name of its rowid in SQL */
    struct cursor columns; /* the columns that an INSERT fills; each name ends with a NUL */
    int key;               /* the position of the INTEGER PRIMARY KEY among them; -1: none */
};

/* Returns false unless SQL is a single INSERT of one of these forms. */
bool insert_form_read(struct cursor sql, struct insert_form *ret_form);
/* Appends the rewritten text to OUT. Returns false if this statement cannot be rewritten. */
bool insert_form_rewrite(const struct insert_form *form, const struct insert_target *target, struct buf *out);
/* True if a row of VALUES has an id other than the word NULL. */
bool insert_form_gives_id(const struct insert_form *form, const struct insert_target *target);
/* CREATE is the SQL of a virtual table. Returns the last word in the name of the shadow table that has its
 * ids; NULL if there is none, as in a full-text table with the option content=. */
const char *insert_form_id_shadow(struct cursor create);

#endif
