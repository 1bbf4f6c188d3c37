/* table_source: one table of an SQLite file: its schema, and its rows one after the other. No process may
 * write to the file meanwhile, and nothing is written beside it. */
#ifndef QUORATE_CLI_BACKUP_TABLE_SOURCE_H
#define QUORATE_CLI_BACKUP_TABLE_SOURCE_H

#include "storage/sql/authorizer.h"
#include "storage/sql/schema_list.h"

enum table_content {
    TABLE_HAS_ROWS,
    TABLE_IS_INDEX, /* FTS5 with content=TABLE: it is rebuilt from that table */
    TABLE_IS_VIEW,  /* fts5vocab: it shows another table */
};

/* All of it may be read. */
struct table_source {
    struct schema_list list; /* of the whole file */
    const struct schema_object *table;
    enum table_content content;
    struct schema_rows rows; /* with TABLE_HAS_ROWS */
    uint64_t rows_all, rows_read;
    bool at_end; /* no row follows BATCH */
    bool autoincrement, has_counter;
    int64_t counter;
    struct buf settings; /* of FTS5: "KEY,VALUE" as SQL, each with a NUL behind it */
    struct buf parents;  /* the tables that its foreign keys name, each with a NUL behind it */
    struct buf batch;    /* the rows that were read last */
    sqlite3 *db;
    struct authorizer authorizer;
};

/* S must not move until it is closed, which is needed also after an error. Errors: Q_NOT_FOUND there is no
 * such file or table, with the tables that there are; Q_INVALID NAME is a view or a part of another table, or
 * has no text to copy; as input_check_alone(); SQLite's. */
int table_source_open(struct table_source *s, const char *path, const char *name, struct error *e);
void table_source_close(struct table_source *s);

/* Reads the next rows, about 1 MiB, into BATCH, which is empty at the end. A row is values (command.h): the
 * rowid if rows.rowid names one, and then the columns. Errors: SQLite's; Q_NOMEM. */
int table_source_next(struct table_source *s, struct error *e);

#endif
