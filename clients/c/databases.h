/* databases: finds the databases in a directory of quorate setup or quorate local, and connects a command to
 * one of them. Each database is a separate cluster.
 *
 * The default database has its files in the directory, and the database NAME in the folder @NAME. This module
 * reads these files of a database: endpoints, and if they exist ca.pem, admin/password, backup.key, cluster
 * and source.
 *
 * The directory is QUORATE_DIRECTORY, or else the one in which `quorate local` last started a non-default
 * database (stored in HOME/.quorate_databases). It is used only if QUORATE_ENDPOINT is unset or names one of
 * its nodes. */
#ifndef QUORATE_CLIENTS_C_DATABASES_H
#define QUORATE_CLIENTS_C_DATABASES_H

#include <dirent.h>
#include <limits.h>

#include "clients/c/client.h"

#define DATABASE_DEFAULT "default"
/* This file in a database's folder lists the URLs of its nodes, separated by commas. */
#define DATABASE_ENDPOINTS "endpoints"
/* This file in the folder of a non-default database has one line: the name of that database's cluster. */
#define DATABASE_CLUSTER "cluster"
/* In the folder of a database created from another's backup, this file names the original database. */
#define DATABASE_SOURCE "source"
/* A database that was restored from a backup names the original database in its file "source". If the
 * original is unknown, the file contains this placeholder instead. */
#define DATABASE_ANY_SOURCE "*"
#define DATABASES_LAST      ".quorate_databases"

enum {
    DATABASE_NAME_MAX = 32,
    DATABASE_CLUSTER_MAX = 256, /* the size in bytes of a buffer for a cluster name */
    /* A database refuses writes when free disk space falls below a minimum. For non-default databases that
     * minimum is this many MiB higher, so that the default database keeps working if they fill the disk. */
    DATABASE_HEADROOM_MIB = 256,
};

/* Returns Q_INVALID unless NAME is a valid database name or NULL. */
[[nodiscard]] int databases_check_name(const char *name, struct error *e);

/* Makes the cluster name for the new database NAME: NAME, a dot, and 8 random hex digits. */
void databases_name_cluster(const char *name, char *ret_cluster, size_t max);
/* Derives a database's name from the cluster name CLUSTER. Returns true for a generated name: "shop.1a2b3c4d"
 * gives "shop". Otherwise returns false; the default cluster name gives DATABASE_DEFAULT, and any other is
 * copied. */
bool databases_of_cluster(const char *cluster, char ret_name[DATABASE_CLUSTER_MAX]);

struct database_folders {
    struct dirent **entry; /* the databases' folders, sorted by name; each is called @NAME */
    unsigned count;
};

/* Lists the database folders in DIR, or none if DIR is unreadable. DROPPED_TOO includes dropped databases. */
void databases_scan(const char *dir, bool dropped_too, struct database_folders *ret_folders);
void databases_close(struct database_folders *folders);

/* Reads the first line of FILE in the folder of the database NAME. Returns false if there is none. */
bool databases_read(const char *name, const char *file, char ret_line[DATABASE_CLUSTER_MAX]);
/* True if QUORATE_ENDPOINT points to the nodes of a database other than the default. RET_NAME then gets the
 * database's name. */
bool databases_of_environment(char ret_name[DATABASE_NAME_MAX + 1]);

/* Points this process's environment variables at the database NAME (NULL: the default), as sourcing its
 * script admin/env would. The login changes only if AS_ADMIN. Errors: Q_INVALID, Q_NOT_FOUND. */
[[nodiscard]] int databases_select(const char *name, bool as_admin, struct error *e);

/* Calls VISIT for each non-default database that was set up beside CLIENT's database, with a client that is
 * logged in to it, and reports the progress. Does nothing if CLIENT is not for the default database. Errors:
 * those of VISIT, and those from reading a database's folder. */
[[nodiscard]] int databases_each(const struct client *client,
                                 int (*visit)(void *ctx, const char *name, struct client *client,
                                              struct error *e),
                                 void *ctx, struct error *e);

#endif
