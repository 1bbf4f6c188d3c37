/* file_store: creates, lists and deletes the files of clients/file/store.sql. Their tables and procedures are
 * ordinary ones, which the nodes only hide and guard. */
#ifndef QUORATE_CLI_FILE_FILE_STORE_H
#define QUORATE_CLI_FILE_FILE_STORE_H

#include "cli/net/client.h"

/* Errors: Q_NOT_FOUND. It needs only the permission to read this file. */
int file_store_find(struct client *client, const char *name, struct error *e);
/* Creates the empty file NAME, unless it exists. */
int file_store_create(struct client *client, const char *name, bool *ret_is_new, struct error *e);
/* An array of objects, to be released by the caller. */
int file_store_list(struct client *client, json_t **ret_files, struct error *e);
/* In many small writes. If it is interrupted, the file is unusable, and a second call ends the work. */
int file_store_delete(struct client *client, const char *name, struct error *e);
/* Deletes the old pages of all files, as of the start of this call. Transactions that began earlier may fail.
 */
int file_store_sweep(struct client *client, struct error *e);
/* If the cluster has files, warns that WHAT does not reach their rows. */
void file_store_warn(struct client *client, const char *what);

#endif
