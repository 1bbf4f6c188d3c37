/* disk_wait: how long the calls to a node's files that are in progress have waited for the disk.
 * env/disk_calls.h measures it, and cluster/disk/disk_watch.h judges it. */
#ifndef QUORATE_BASE_DISK_WAIT_H
#define QUORATE_BASE_DISK_WAIT_H

#include <stdint.h>

/* A call is late once it has had the time that its bytes need on a very slow disk. Zeros: no call waits. */
struct disk_wait {
    uint64_t late_us;        /* of the call that is latest */
    const char *call, *file; /* of that call, if LATE_US is not 0; static: "sync", "db.sqlite" */
    /* Only of the writes for which a commit waits, to the log and to the WAL: the highest age and delay. */
    uint64_t commit_us, commit_late_us;
};

#endif
