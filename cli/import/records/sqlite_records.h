/* sqlite_records: reads the tables of an SQLite file as records (records.h). A record's `line` holds its row
 * number. No process may write to the file meanwhile, and no WAL or journal is created. Errors of all
 * functions: Q_INVALID with SQLite's message; Q_NOT_FOUND if the file does not exist; Q_NOMEM. */
#ifndef QUORATE_CLI_IMPORT_RECORDS_SQLITE_RECORDS_H
#define QUORATE_CLI_IMPORT_RECORDS_SQLITE_RECORDS_H

#include "cli/import/records/records.h"

/* These functions append the NUL-terminated names of the file's tables or views to NAMES. Internal tables are
 * omitted. Each table comes after the tables that its foreign keys refer to. */
[[nodiscard]] int sqlite_records_list_tables(const char *path, struct buf *names, struct error *e);
[[nodiscard]] int sqlite_records_list_views(const char *path, struct buf *names, struct error *e);
/* The same for the tables of the stores, which those lists omit. */
[[nodiscard]] int sqlite_records_list_store_tables(const char *path, struct buf *names, struct error *e);
/* The same for application_id and user_version, each as "NAME = VALUE", unless it is 0. */
[[nodiscard]] int sqlite_records_list_settings(const char *path, struct buf *settings, struct error *e);

/* Finds the items of the file (storage/stores/inventory.h). */
[[nodiscard]] int sqlite_records_inventory(const char *path, unsigned *ret_items, struct error *e);

/* A record for a key-value entry has two fields: the key, then the milliseconds until it expires (NULL:
 * never). The entry's value is in the record's `text`. */
#define SQLITE_RECORDS_KEY "key"
enum { SQLITE_RECORDS_TTL_AT = 1 };

/* Opens a reader for the rows of the table NAME, without generated columns and without a record's `text`.
 * With IS_NAMESPACE, it reads the unexpired entries of the namespace NAME in a dump of a cluster instead. */
[[nodiscard]] int sqlite_records_open(const char *path, const char *name, bool is_namespace,
                                      struct records **ret_records, struct error *e);

#endif
