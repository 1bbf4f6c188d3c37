/* mount_watch: detects that a path leads this process to other storage than the rest of the machine.
 *
 * A systemd service has a mount namespace of its own, which follows the machine's mounts and unmounts. But
 * each ReadWritePaths= is a bind mount, and one below a mount point keeps the old file system in place when
 * the machine unmounts it. The table of mounts shows that in two ways: the mount that serves the path no
 * longer follows one of the machine, or the machine has added a mount on the path that stays hidden.
 *
 * A namespace that follows no mounts, as in most containers, shows neither.
 *
 * Threads: any. */
#ifndef QUORATE_ENV_MOUNT_WATCH_H
#define QUORATE_ENV_MOUNT_WATCH_H

#include "base/error.h"

#define MOUNT_WATCH_TABLE "/proc/self/mountinfo"

enum { MOUNT_WATCH_IDS = 8192 }; /* a mount with a higher id is not watched */

/* May be copied. */
struct mount_watch {
    const char *table;
    uint8_t at_start[MOUNT_WATCH_IDS];
};

/* Records the mounts in the file TABLE, which has the format of MOUNT_WATCH_TABLE. The string is kept;
 * with NULL, every path passes. Accesses no mounted file system, so storage that hangs does not block it. */
void mount_watch_init(struct mount_watch *w, const char *table);
/* Resolves PATH, and so may block. A path that does not exist passes. Errors: Q_IO the machine has unmounted
 * or replaced the storage that PATH still leads to. */
int mount_watch_check(const struct mount_watch *w, const char *path, struct error *e);

#endif
