/* load_file: replaces the database with an SQLite file, or runs a file of SQL as one transaction. */
#ifndef QUORATE_CLI_IMPORT_LOAD_FILE_H
#define QUORATE_CLI_IMPORT_LOAD_FILE_H

#include "clients/c/client.h"

/* What an SQLite file may delete. Each includes the ones before it. */
enum load_file_scope { REPLACES_NOTHING, REPLACES_TABLES, REPLACES_FILES, REPLACES_ALL };

struct load_file_options {
    const char *path;     /* "-" is standard input */
    const char *encoding; /* of SQL, as for text_reader_start() */
    enum load_file_scope scope;
    uint64_t timeout_ms;       /* how long the node may work on the file; 0: its default */
    struct reporter *reporter; /* may be NULL */
};

struct load_file_totals {
    uint64_t bytes;
    /* The numbers of tables and views before and after the load. Both are 0 if it has replaced none, or if
     * the second count has failed. */
    int64_t tables_before, tables;
};

/* Blocks until the file is loaded. Errors: those of upload.h and text_input_open(); Q_CONFLICT if the load
 * would delete more than its scope; Q_INVALID for a file of another kind, or for SQL that is to replace
 * tables. */
[[nodiscard]] int load_file(struct client *client, const struct load_file_options *options,
                            struct load_file_totals *ret_totals, struct error *e);

#endif
