/* file_link: writes and removes link files, which tie a local path to an SQLite file stored in the cluster. A
 * hidden marker file beside each keeps the path from being opened locally (clients/file/link.h). */
#ifndef QUORATE_CLI_FILE_FILE_LINK_H
#define QUORATE_CLI_FILE_FILE_LINK_H

#include <limits.h>
#include <sys/stat.h>

#include "clients/c/client.h"

/* Makes PATH a link to the cluster's SQLite file NAME, and creates that file if needed. PATH may already be a
 * link to NAME, even one that was copied, moved, or written by an older release; or an empty file. Errors:
 * Q_CONFLICT if PATH is something else, is in use as a local database, or has a WAL or journal beside it. */
[[nodiscard]] int file_link_make(struct client *client, const char *name, const char *path, bool *ret_is_new,
                                 struct error *e);
/* Fails as file_link_make() would for PATH, and changes nothing. */
[[nodiscard]] int file_link_check(const char *name, const char *path, struct error *e);
/* Finds the link to NAME that PATH is or leads to. Errors: Q_CONFLICT if there is none, or if it has a WAL or
 * journal beside it. */
[[nodiscard]] int file_link_find(const char *name, const char *path, char ret_real[PATH_MAX],
                                 struct stat *ret_link, struct error *e);
/* Removes the marks of PATH and REAL, after a database has replaced the link that file_link_find() found. */
[[nodiscard]] int file_link_unmark(const char *path, const char *real, struct error *e);
/* Removes the link file at PATH, which names an SQLite file in the cluster, and the hidden marker file that
 * keeps PATH from being opened locally (clients/file/link.h). Removes no other kind of file. Errors:
 * Q_NOT_FOUND if neither exists. */
[[nodiscard]] int file_link_remove(const char *path, struct error *e);

#endif
