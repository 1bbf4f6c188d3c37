/* file_source: reads the pages of one state of a file, from the cluster or from a dump. A dump is an SQLite
 * file with the cluster's tables. To read from the cluster, call run_pass_settings() first. Calls block. */
#ifndef QUORATE_CLI_FILE_FILE_SOURCE_H
#define QUORATE_CLI_FILE_FILE_SOURCE_H

#include "clients/file/pages.h"

struct file_source {
    int64_t size; /* in bytes; 0 when the source is closed. The other fields are private. */
    struct pages *pages;
    struct sqlite3 *dump;
    struct sqlite3_stmt *select;
};

/* Opens the file NAME in DUMP, or in the cluster if DUMP is NULL. Close S also after an error. Errors:
 * Q_NOT_FOUND if there is no such file; Q_INVALID if DUMP is no database; those of pages_begin(). */
[[nodiscard]] int file_source_open(struct file_source *s, const char *name, const char *dump,
                                   struct error *e);
/* Makes an open source of the cluster read the state AT, which is a recent one. */
void file_source_rewind(struct file_source *s, const struct pages_state *at);
/* Reads the file's origin (file_origin.h). */
[[nodiscard]] int file_source_read_origin(const struct file_source *s, uint8_t ret_page[PAGES_BYTES],
                                          struct error *e);
/* Reads the page at the offset AT. Errors: Q_CORRUPT if it is missing; those of pages_read(). */
[[nodiscard]] int file_source_read(const struct file_source *s, int64_t at, uint8_t ret_page[PAGES_BYTES],
                                   struct error *e);
/* May be repeated. */
void file_source_close(struct file_source *s);

#endif
