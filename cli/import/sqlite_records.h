/* sqlite_records: the tables of an SQLite file as records (records.h), whose line is the number of the row.
 * Errors of all functions: those of file_rows.h. */
#ifndef QUORATE_CLI_IMPORT_SQLITE_RECORDS_H
#define QUORATE_CLI_IMPORT_SQLITE_RECORDS_H

#include "cli/records/records.h"

/* Append names, each with a zero byte. The tables are those that import adds, each behind those that its
 * foreign keys refer to. */
int sqlite_records_list_tables(const char *path, struct buf *names, struct error *e);
int sqlite_records_list_views(const char *path, struct buf *names, struct error *e);

/* The rows of TABLE, without its generated columns. Records have no text. */
int sqlite_records_of_table(const char *path, const char *table, struct records **ret_records,
                            struct error *e);

/* The fields of an entry: its key, and the milliseconds until it expires, or NULL. */
#define SQLITE_RECORDS_KEY "key"
enum { SQLITE_RECORDS_TTL_AT = 1 };

/* The entries of the namespace NS in a dump of a cluster, without those that have expired. The text of a
 * record is the value. */
int sqlite_records_of_namespace(const char *path, const char *ns, struct records **ret_records,
                                struct error *e);

#endif
