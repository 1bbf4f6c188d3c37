/* own_folders: the folders that a node creates, empties and renames in its data directory. Any other folder
 * there belongs to the operator.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_BACKUP_PLACE_OWN_FOLDERS_H
#define QUORATE_BACKUP_PLACE_OWN_FOLDERS_H

#include "base/env.h"

/* Terminated by NULL. */
extern const char *const own_folders[];

/* True if the N bytes of NAME are in that list. */
bool own_folders_include(const char *name, size_t n);
/* Fails with CODE if PATH names such a folder of any node, or something in one, also through symbolic links.
 * PATH need not exist. */
[[nodiscard]] int own_folders_refuse(struct env *env, const char *path, enum error_code code,
                                     struct error *e);

#endif
