/* file_restore: sets files of the cluster back to one earlier moment, in one commit.
 *
 * The commit is an ordinary one: it holds the write lease, and sends the pages that differ. It also carries
 * the mark of a restore (clients/file/store.sql), so that open connections fail instead of continuing on
 * other data. The pages are copied as they are, so the database may be encrypted or have any page size. */
#ifndef QUORATE_CLI_FILE_FILE_RESTORE_H
#define QUORATE_CLI_FILE_FILE_RESTORE_H

#include "cli/terminal/args.h"

struct env;

/* The handler of `quorate file restore`. After Q_UNKNOWN all files may have been restored; after other
 * errors their data is unchanged. */
[[nodiscard]] int file_restore_run(const struct args *a, struct env *env, struct error *e);

#endif
