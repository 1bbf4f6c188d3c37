/* table_source: reads the schema and the rows of one table of an SQLite file. No process may write to the
 * file meanwhile. The module creates no file beside it. */
#ifndef QUORATE_CLI_IMPORT_TABLES_TABLE_SOURCE_H
#define QUORATE_CLI_IMPORT_TABLES_TABLE_SOURCE_H

#include "cli/import/records/insert.h"
#include "storage/sql/authorizer.h"
#include "storage/sql/schema_list.h"

enum table_content {
    TABLE_HAS_ROWS,
    /* The table is an FTS5 index with external content, and is rebuilt from its content table. */
    TABLE_IS_INDEX,
    TABLE_IS_VIEW, /* The table is an fts5vocab table, which has no rows of its own to copy. */
};

/* A reader for one table of an SQLite file. Callers may read all fields. */
struct table_source {
    struct schema_list list; /* All schema objects of the SQLite file, including those of other tables. */
    const struct schema_object *table;
    enum table_content content;
    /* The reader of the table's rows. It is set only if the table stores rows itself (TABLE_HAS_ROWS). */
    struct schema_rows rows;
    uint64_t rows_all, rows_read;
    bool at_end; /* True once the table's last batch of rows has been read. */
    bool autoincrement, has_counter;
    int64_t counter;
    /* An FTS5 table's configuration. Each setting is a NUL-terminated pair of SQL literals, "KEY,VALUE". */
    struct buf settings;
    /* The names of the tables that this table's foreign keys refer to, each NUL-terminated. */
    struct buf parents;
    struct insert batch; /* The rows that the latest table_source_next() has read. */
    sqlite3 *db;
    struct authorizer authorizer;
};

/* Opens the table NAME in the file PATH. S must not move until it is closed; close it also after an error.
 * Errors: Q_NOT_FOUND if the file or the table is missing (the message lists the existing tables); Q_INVALID
 * if NAME is a view, a shadow table or a contentless FTS5 table; those of sqlite_file_check_alone() and of
 * SQLite. */
[[nodiscard]] int table_source_open(struct table_source *s, const char *path, const char *name,
                                    struct error *e);
void table_source_close(struct table_source *s);

/* Reads the next rows, about 1 MiB, into S->batch, which must be empty, and stays so at the end. A row is a
 * list of values (command.h): the rowid if S->rows.rowid is set, then the columns. Errors: SQLite's; Q_NOMEM.
 */
[[nodiscard]] int table_source_next(struct table_source *s, struct error *e);

#endif
