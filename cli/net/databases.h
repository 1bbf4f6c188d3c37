/* databases: the databases of one directory of quorate setup or quorate local, and how a command reaches one
 * of them. Each is a cluster of its own.
 *
 * The default database has its files in the directory, and the database NAME in the folder @NAME. This module
 * reads these: endpoints, and if they exist ca.pem, admin/password and backup.key.
 *
 * The directory is QUORATE_DIRECTORY, or else that of the named local database that was started last
 * (HOME/.quorate_databases). It counts only if QUORATE_ENDPOINT is not set or belongs to it. */
#ifndef QUORATE_CLI_NET_DATABASES_H
#define QUORATE_CLI_NET_DATABASES_H

#include <dirent.h>
#include <limits.h>

#include "cli/common/args.h"
#include "cli/net/client.h"

#define DATABASE_DEFAULT   "default"
#define DATABASE_ENDPOINTS "endpoints" /* one line: URLs with commas between them */
#define DATABASES_LAST     ".quorate_databases"

enum {
    DATABASE_NAME_MAX = 32,
    DATABASE_HEADROOM_MIB = 256, /* a named database refuses writes this much earlier than the default one */
};

/* The value of --database; NULL if that is not given, or is DATABASE_DEFAULT. */
const char *databases_chosen(const struct args *a);
/* NAME may be NULL. Errors: Q_INVALID. */
int databases_check_name(const char *name, struct error *e);

struct database_folders {
    struct dirent **entry; /* by name; d_name begins with @ */
    unsigned count;
};

/* The folders in DIR; none if it cannot be read. DROPPED_TOO: also those of dropped databases. */
void databases_scan(const char *dir, bool dropped_too, struct database_folders *ret_folders);
void databases_close(struct database_folders *folders);

/* With --database: sets the variables of admin/env for that database, before they are read. Errors:
 * Q_INVALID, Q_NOT_FOUND. */
int databases_take(const struct args *a, struct error *e);

/* If A names no database, endpoint or login, and CLIENT asks the default database of the directory: calls
 * VISIT for each named database, with a client that is logged in there. Errors: VISIT's, and those of the
 * files. */
int databases_visit(const struct args *a, const struct client *client,
                    int (*visit)(void *ctx, const char *name, struct client *client, struct error *e),
                    void *ctx, struct error *e);

#endif
