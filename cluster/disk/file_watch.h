/* file_watch: finds that another program has deleted, moved or replaced a file of the running node. The node
 * then writes to an open file that its next start does not find.
 *
 * Such a node keeps running: its open files may be the last copy, so it still answers reads and dumps. It is
 * unfit to lead (fitness.h), and announces that. A leader refuses writes unless it is connected to a majority
 * of voters that have their files. All that ends when the files are back, or when the log no longer needs a
 * missing segment.
 *
 * Each node checks some of its files twice a second. A sole voter also checks those that it writes before
 * each entry, because no other node gets that entry.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_DISK_FILE_WATCH_H
#define QUORATE_CLUSTER_DISK_FILE_WATCH_H

#include "cluster/context/context.h"

enum { FILE_WATCH_TEXT_MAX = 320, FILE_WATCH_PATH_MAX = REPLICA_DIR_MAX + 32 };

/* The owner provides the memory, which starts zeroed, and sets CONTEXT. */
struct file_watch {
    struct context *context;

    char missing[FILE_WATCH_TEXT_MAX]; /* read-only: names a file that is not at its path; "" if all are */
    char path[FILE_WATCH_PATH_MAX];    /* read-only: the path of that file */
    uint64_t checked_ms;               /* private */
};

void file_watch_tick(struct file_watch *w); /* call about every 50 ms */
/* Call it before an entry runs. Returns true if it has just found a missing file. */
bool file_watch_before_entry(struct file_watch *w);
/* True if a stop and a start make up for the missing file PATH: the stop copies all applied entries into the
 * database file. */
bool file_watch_restart_cures(const char *path);
/* Returns Q_NO_SPACE if no majority could keep a write. */
[[nodiscard]] int file_watch_refuses(const struct file_watch *w, struct error *e);

#endif
