/* link: what makes a path the cluster's. A link is a text file that names its file and its own path, so a
 * copy of it is no link:
 *
 *     quorate-file 1 NAME
 *     path /srv/shop/shop.db
 *
 * A program can delete or replace it. So each such path also has a mark, the file .shop.db.quorate beside it,
 * and a path with a mark is never opened as a local database. Only the name of the mark counts.
 *
 * Links of release 0.3.0 have no second line, get no mark, and work at any path. Any thread. */
#ifndef QUORATE_CLIENTS_FILE_LINK_H
#define QUORATE_CLIENTS_FILE_LINK_H

#include "clients/file/calls.h"

#define LINK_NAME "quorate-file 1 "
#define LINK_PATH "path "

enum { LINK_PATH_MAX = 512 /* as SQLite */, LINK_BYTES = 640 /* hold both lines */ };

struct link {
    const char *name, *path; /* PATH NULL: the link has none */
};

/* TEXT: the beginning of a file. It is changed, and RET_LINK points into it. False: it is no link. */
bool link_parse(char *text, struct link *ret_link);
/* Errors: Q_MISMATCH the link at PATH was made for another path. */
int link_check_path(const struct link *l, const char *path, struct error *e);
/* An SQLite without the library would take an old WAL or journal for the content of the link at PATH.
 * Errors: Q_CONFLICT there is one. */
int link_check_alone(const char *path, struct error *e);

bool link_has_mark(const char *path);
/* A mark that exists stays. Errors: those of error_errno(). */
int link_add_mark(const char *path, struct error *e);
int link_remove_mark(const char *path, struct error *e);

#endif
