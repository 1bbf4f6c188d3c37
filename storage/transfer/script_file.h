/* script_file: runs a dump in an SQLite file of its own, so that its tables can be loaded as those of any
 * file are (load.h): beside other writes, and visible all at once. Any thread; blocking.
 *
 * A script is a dump if it does the same there as in the cluster, and its work is bounded by its size: it
 * only creates what has a new name, and inserts rows that it spells out into that, before any trigger. */
#ifndef QUORATE_STORAGE_TRANSFER_SCRIPT_FILE_H
#define QUORATE_STORAGE_TRANSFER_SCRIPT_FILE_H

#include <stdatomic.h>

#include "storage/transfer/script.h"

/* Makes the file PATH on VFS (NULL: the default one), which the caller removes, whatever is returned. TAKEN:
 * the names in the cluster's schema, each with a NUL behind it. RET_IS_DUMP false: the file is of no use.
 * Gives up (Q_TIMEOUT) when *GIVES_UP becomes true. Errors: Q_SQL names the line of a statement that would
 * fail in the cluster, too; those of SCRIPT; Q_NO_SPACE, Q_IO, Q_NOMEM. */
int script_file_make(struct script_reader *script, const char *path, const char *vfs, const struct buf *taken,
                     atomic_bool *gives_up, bool *ret_is_dump, struct error *e);

#endif
