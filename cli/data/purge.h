/* purge: removes deleted data from the files of all members and from the backups in --purge-backups, and
 * reports which other backups still have the data. docs/PRIVACY.md lists the steps that the nodes take. */
#ifndef QUORATE_CLI_DATA_PURGE_H
#define QUORATE_CLI_DATA_PURGE_H

#include "cli/terminal/args.h"
#include "clients/c/client.h"

/* Checks that each directory of --backups and --purge-backups can be read. Errors: as backup_open() and
 * cluster_view_fetch(). */
[[nodiscard]] int purge_check(const struct args *a, struct client *client, struct error *e);
/* Purges deleted data from members' files and from backups. Adds "purged" and "backups" to
 * FORGOTTEN, the answer of POST /v1/forget, and prints them unless --json is given. An error names the node
 * that failed; copies of the deleted data may then remain anywhere. IS_WHOLE is false if that request has
 * failed in part. */
[[nodiscard]] int purge_run(const struct args *a, struct client *client, json_t *forgotten, bool is_whole,
                            struct error *e);

#endif
