/* databases: the databases of one directory of quorate setup or quorate local, and how a command reaches one
 * of them. Each is a cluster of its own.
 *
 * The default database has its files in the directory, and the database NAME in the folder @NAME. This module
 * reads these: endpoints, and if they exist ca.pem, admin/password, backup.key, cluster and source.
 *
 * The directory is QUORATE_DIRECTORY, or else that of the named local database that was started last
 * (HOME/.quorate_databases). It counts only if QUORATE_ENDPOINT is not set or belongs to it. */
#ifndef QUORATE_CLI_NET_DATABASES_H
#define QUORATE_CLI_NET_DATABASES_H

#include <dirent.h>
#include <limits.h>

#include "cli/common/args.h"
#include "cli/net/client.h"

#define DATABASE_DEFAULT    "default"
#define DATABASE_ENDPOINTS  "endpoints" /* one line: URLs with commas between them */
#define DATABASE_CLUSTER    "cluster"   /* one line: the cluster-name of a named database */
#define DATABASE_SOURCE     "source"    /* one line, only in a copy: the database that it is a copy of */
#define DATABASE_ANY_SOURCE "*"         /* that line, if the source is not known */
#define DATABASES_LAST      ".quorate_databases"

enum {
    DATABASE_NAME_MAX = 32,
    DATABASE_CLUSTER_MAX = 256,  /* size of the name of a cluster */
    DATABASE_HEADROOM_MIB = 256, /* a named database refuses writes this much earlier than the default one */
};

/* The value of --database; NULL if that is not given, or is DATABASE_DEFAULT. */
const char *databases_chosen(const struct args *a);
/* NAME may be NULL. Errors: Q_INVALID. */
int databases_check_name(const char *name, struct error *e);

/* Makes the name for the cluster of the new database NAME: that, a dot, and 8 random hex digits. */
void databases_name_cluster(const char *name, char *ret_cluster, size_t max);
/* Returns whether CLUSTER is such a name. RET_NAME is then its database. Else it is DATABASE_DEFAULT for a
 * cluster with the default name, or CLUSTER itself. */
bool databases_of_cluster(const char *cluster, char ret_name[DATABASE_CLUSTER_MAX]);

struct database_folders {
    struct dirent **entry; /* by name; d_name begins with @ */
    unsigned count;
};

/* The folders in DIR; none if it cannot be read. DROPPED_TOO: also those of dropped databases. */
void databases_scan(const char *dir, bool dropped_too, struct database_folders *ret_folders);
void databases_close(struct database_folders *folders);

/* Reads the line in FILE of the named database NAME in the directory. False: there is none. */
bool databases_read(const char *name, const char *file, char ret_line[DATABASE_CLUSTER_MAX]);
/* Whether A has no endpoint, and QUORATE_ENDPOINT is of a named database, as after its admin/env or
 * databases_take(). */
bool databases_of_shell(const struct args *a, char ret_name[DATABASE_NAME_MAX + 1]);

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
