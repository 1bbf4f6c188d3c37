/* unreported_reads: finds in the text of a statement the tables that SQLite may read without calling the
 * authorizer. It may find too many: in a statement with USING or NATURAL, each table counts as joined so.
 *
 * The text of a statement does not show the views and triggers that it uses. So their definitions are checked
 * when they are created. */
#ifndef QUORATE_STORAGE_SQL_UNREPORTED_READS_H
#define QUORATE_STORAGE_SQL_UNREPORTED_READS_H

enum unreported_way {
    UNREPORTED_JOIN,   /* the columns that USING or NATURAL compares; a FULL JOIN also returns them */
    UNREPORTED_COPY,   /* INSERT INTO t SELECT * FROM table copies whole rows */
    UNREPORTED_RENAME, /* RENAME TO table puts the name into views and triggers that are already checked */
};

enum { UNREPORTED_NAME_MAX = 64 };

struct unreported_read {
    enum unreported_way way;
    char table[UNREPORTED_NAME_MAX]; /* a longer name is truncated */
    bool has_root_page;              /* true if a column named rootpage may be read */
    bool is_stored;                  /* true in the definition of a view or a trigger */
};

/* Calls ALLOWS for each such read of SQL, one statement that SQLite has compiled. Returns false as soon as
 * ALLOWS does. */
bool unreported_reads_check(const char *sql, bool (*allows)(void *ctx, const struct unreported_read *read),
                            void *ctx);

#endif
