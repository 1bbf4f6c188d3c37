/* file_store: creates, lists and deletes the SQLite files stored in the cluster (clients/file/store.sql). The
 * files are built on ordinary tables and stored procedures. The nodes' only special support is to hide those
 * tables, and to protect them from being dropped or replaced. */
#ifndef QUORATE_CLI_FILE_FILE_STORE_H
#define QUORATE_CLI_FILE_FILE_STORE_H

#include "clients/c/client.h"

struct pages_state;

enum { FILE_STORE_TOGETHER_MAX = 64 }; /* files in one command */

/* Returns Q_INVALID if two of the COUNT names or paths in WORDS are equal. */
[[nodiscard]] int file_store_check_distinct(const char *const *words, unsigned count, struct error *e);
/* Checks that the file NAME exists. Needs only the permission to read that file. Errors: Q_NOT_FOUND. */
[[nodiscard]] int file_store_find(struct client *client, const char *name, struct error *e);
/* As file_store_find(), and returns the size of the file. */
[[nodiscard]] int file_store_size(struct client *client, const char *name, int64_t *ret_bytes,
                                  struct error *e);
/* Reads the states that the COUNT files of NAMES have at one moment. Needs only the permission to read them.
 */
[[nodiscard]] int file_store_read_states(struct client *client, const char *const *names, unsigned count,
                                         struct pages_state *ret_states, struct error *e);
/* Creates the empty file NAME, unless it exists. */
[[nodiscard]] int file_store_create(struct client *client, const char *name, bool *ret_is_new,
                                    struct error *e);
/* As file_store_create(), and gives a file that exists the procedures of this release. */
[[nodiscard]] int file_store_renew(struct client *client, const char *name, struct error *e);
/* Gives the file NAME the procedures of this release if it has those of 0.6.0 or earlier, and the account
 * may. Otherwise they stay: they work, but each empty transaction costs two log entries. */
[[nodiscard]] int file_store_upgrade(struct client *client, const char *name, struct error *e);
/* Takes the write lease of NAME from its owner, and keeps it for a new connection. */
[[nodiscard]] int file_store_fence(struct client *client, const char *name, struct error *e);
/* Sets RET_FILES to an array with an object for each file. The caller releases it. */
[[nodiscard]] int file_store_list(struct client *client, json_t **ret_files, struct error *e);
/* Deletes NAME in many small writes. An interrupted call leaves the file unusable; a second call deletes the
 * rest. */
[[nodiscard]] int file_store_delete(struct client *client, const char *name, struct error *e);
/* In all stored SQLite files, deletes the old versions of pages that were overwritten before this call.
 * Transactions that began earlier may fail. */
[[nodiscard]] int file_store_sweep(struct client *client, struct error *e);
/* If the cluster has stored files, warns that the operation WHAT does not apply to the rows in them. */
void file_store_warn(struct client *client, const char *what);

#endif
