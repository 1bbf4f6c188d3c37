/* script_file: runs a dump in a separate SQLite file, so that its tables can be loaded like those of any file
 * (load.h): concurrently with other writes, and visible all at once. Any thread; blocking.
 *
 * A script is a dump if it has the same effect in that file as in the cluster, and its size bounds its work.
 * It only creates objects with new names, and inserts literal rows into them before it creates any
 * trigger. */
#ifndef QUORATE_STORAGE_TRANSFER_SCRIPT_FILE_H
#define QUORATE_STORAGE_TRANSFER_SCRIPT_FILE_H

#include <stdatomic.h>

#include "storage/transfer/script.h"

/* Creates the file PATH on VFS (NULL: the default). The caller removes it, whatever is returned. TAKEN has
 * the NUL-terminated names in the cluster's schema. If *RET_IS_DUMP is false, the file is useless. Returns
 * Q_TIMEOUT when *IS_CANCELLED becomes true. Errors: Q_SQL with the line of a statement that would also fail
 * in the cluster; those of SCRIPT; Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int script_file_make(struct script_reader *script, const char *path, const char *vfs,
                                   const struct buf *taken, atomic_bool *is_cancelled, bool *ret_is_dump,
                                   struct error *e);

#endif
