/* replica_dump: writes the current content of this node's database to a new file: as SQL
 * (storage/transfer/dump.h), or as an SQLite file without unused pages (storage/transfer/vacuum.h).
 *
 * Threads: loop only. The file is written on ENV_SCAN. */
#ifndef QUORATE_CLUSTER_REPLICA_REPLICA_DUMP_H
#define QUORATE_CLUSTER_REPLICA_REPLICA_DUMP_H

#include "cluster/replica/replica.h"

struct replica_dump {
    bool vacuum;        /* an SQLite file of all tables */
    const char *path;   /* kept until DONE, as is the next */
    const char *tables; /* as dump_sql(); NULL: all */
    /* FAILED NULL: INDEX and BYTES are there; else there is no file. Comes once, not inside replica_dump().
     * Q_NOT_FOUND: one of TABLES is not there; Q_CONFLICT: there is a file; Q_NO_SPACE: it would take room
     * that writes need; others are this node's. */
    void (*done)(struct replica_dump *, const struct error *failed);
    uint64_t index, bytes;
    /* Private. */
    struct env_work work;
    struct replica *owner;
    struct env_file *file;
    uint64_t spare; /* bytes that stay free */
    struct error error;
};
/* DUMP is kept until DONE. Errors, without DONE: Q_CLOSED this node stops; Q_CONFLICT its database is known
 * to be wrong; Q_NO_LEADER it was removed from the cluster. */
int replica_dump(struct replica *r, struct replica_dump *dump, struct error *e);

#endif
