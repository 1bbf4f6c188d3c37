/* controls: the file controls that programs send with sqlite3_file_control(). A file of the cluster responds
 * as a file of the unix VFS does. It has no WAL and maps no memory, so those settings are only stored. One
 * thread at a time. */
#ifndef QUORATE_CLIENTS_FILE_CONTROLS_H
#define QUORATE_CLIENTS_FILE_CONTROLS_H

#include "clients/file/vfs_host.h"

struct controls {
    const struct vfs_host *host;
    /* VFS has opened the file. OPEN_LOCAL is its original xOpen. */
    sqlite3_vfs *vfs;
    typeof(((sqlite3_vfs *)nullptr)->xOpen) open_local;
    bool persists_wal, is_powersafe;
    sqlite3_int64 mmap_limit;
};

/* Handles the file control OP for a file whose lock level is LOCK. Returns an SQLite code. */
int controls_handle(struct controls *c, int lock, int op, void *arg);
/* Stores the VALUE of PRAGMA mmap_size, which SQLite passes on only to files that can map memory. */
void controls_set_mmap_size(struct controls *c, const char *value);

#endif
