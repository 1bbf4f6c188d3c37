/* lost_files: writes small files of the node's directory again from memory, if another program deletes them
 * while the node runs. cluster/disk/file_watch.h handles the files that hold data.
 *
 * Nothing is written while the database or `meta` is missing: the directory may be another one by then.
 *
 * Threads: loop only. A check costs one stat() for each file; writing a file blocks. */
#ifndef QUORATE_NODE_WATCH_LOST_FILES_H
#define QUORATE_NODE_WATCH_LOST_FILES_H

#include "env/env_disk.h"

struct encryption;
struct events;
struct replica;

/* The owner provides the memory and sets the first part, which is kept; the rest starts zeroed. */
struct lost_files {
    struct env_disk *disk;
    const char *dir;
    struct replica *replica;
    struct encryption *encryption;
    struct events *events;
    void (*log)(void *ctx, const char *line);
    void *ctx;

    unsigned seen; /* private: one bit for each file that has existed */
};

/* Call it when the replica is open, and then about twice a second until the replica stops. */
void lost_files_tick(struct lost_files *l);

#endif
