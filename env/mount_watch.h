/* mount_watch: detects that a path leads this process to other storage than the rest of the machine.
 *
 * A systemd service has a mount namespace of its own, which follows the machine's mounts and unmounts. A pin
 * is a bind mount of a directory onto itself, as ReadWritePaths= makes one below a mount point. It keeps the
 * old file system in place when the machine unmounts it.
 *
 * A path is stale if a pin from the start serves it, and the newest mount on the path that still follows the
 * machine leads elsewhere. Only a pin shows that the path means the same to the process and to the machine.
 * So storage that the process has at another path, as in a container, is not watched.
 *
 * The table does not change if the machine unmounts storage that it keeps mounted elsewhere. Only a
 * replacement of such storage is detected.
 *
 * Threads: any. */
#ifndef QUORATE_ENV_MOUNT_WATCH_H
#define QUORATE_ENV_MOUNT_WATCH_H

#include <stddef.h>

#include "base/error.h"

#define MOUNT_WATCH_TABLE "/proc/self/mountinfo"

enum { MOUNT_WATCH_PINS_MAX = 2048 };

/* May be copied. */
struct mount_watch {
    const char *table;
    uint32_t pin[MOUNT_WATCH_PINS_MAX];
    size_t pin_count;
};

/* Records the pins in the file TABLE, which has the format of MOUNT_WATCH_TABLE. The string is kept; with
 * NULL, every path passes. Accesses no mounted file system, so storage that hangs does not block it. Errors:
 * Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int mount_watch_init(struct mount_watch *w, const char *table, struct error *e);
/* Resolves PATH, and so may block. A path that does not exist passes. Errors: Q_IO the machine has unmounted
 * or replaced the storage that PATH still leads to. */
[[nodiscard]] int mount_watch_check(const struct mount_watch *w, const char *path, struct error *e);

#endif
