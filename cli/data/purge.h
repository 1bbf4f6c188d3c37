/* purge: removes deleted data from the files of all members and from the backups of --purge-backups, and says
 * which other backups still have it. It asks the nodes for the steps that docs/PRIVACY.md lists. */
#ifndef QUORATE_CLI_DATA_PURGE_H
#define QUORATE_CLI_DATA_PURGE_H

#include "cli/common/args.h"
#include "cli/net/client.h"

/* Whether each directory of --backups and --purge-backups can be read. Errors: as backup_open() and
 * cluster_view_fetch(). */
int purge_check(const struct args *a, struct client *client, struct error *e);
/* FORGOTTEN is the answer of POST /v1/forget; it gets "purged", "audit" and "backups", which are printed
 * unless A has --json. After an error, which names the node, copies may be left anywhere. */
int purge_run(const struct args *a, struct client *client, json_t *forgotten, struct error *e);

#endif
