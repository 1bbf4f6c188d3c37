/* link: ties a local path to a file of the cluster. A link is a text file with the name of the cluster's file
 * and the link's own path, so a copy at another path is not a valid link:
 *
 *     quorate-file 1 NAME
 *     path /srv/shop/shop.db
 *
 * A program can delete or replace a link. So each link also has a mark, the file .shop.db.quorate beside it,
 * and a path with a mark is never opened as a local database. The content of the mark is ignored.
 *
 * Links of release 0.3.0 have no second line, get no mark, and work at any path. Any thread. */
#ifndef QUORATE_CLIENTS_FILE_LINK_H
#define QUORATE_CLIENTS_FILE_LINK_H

#include "clients/file/calls.h"

#define LINK_NAME "quorate-file 1 "
#define LINK_PATH "path "

enum { LINK_PATH_MAX = 512 /* SQLite's longest path */, LINK_BYTES = 640 /* link file buffer size */ };

struct link {
    /* NAME is the cluster's file that the link points to, and PATH is the link file's own path. PATH is NULL
     * in a link file of release 0.3.0. */
    const char *name, *path;
};

/* Parses TEXT, the beginning of a file; returns false if it is not a link. Modifies TEXT, and RET_LINK points
 * into it. */
bool link_parse(char *text, struct link *ret_link);
/* Returns Q_MISMATCH if L, the link at PATH, was made for another path. */
[[nodiscard]] int link_check_path(const struct link *l, const char *path, struct error *e);
/* Returns Q_CONFLICT if an old WAL or journal lies beside the link at PATH. An SQLite without this library
 * would treat it as the database's content. */
[[nodiscard]] int link_check_alone(const char *path, struct error *e);

bool link_has_mark(const char *path);
/* Creates the file that marks PATH as a link (.shop.db.quorate for shop.db), unless it exists. Errors: those
 * of error_errno(). */
[[nodiscard]] int link_add_mark(const char *path, struct error *e);
[[nodiscard]] int link_remove_mark(const char *path, struct error *e);

#endif
