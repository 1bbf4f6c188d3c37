/* replica_dump: writes the current content of this node's database to a new file: as SQL
 * (storage/transfer/dump.h), or as an SQLite file without unused pages (storage/transfer/vacuum.h).
 *
 * Threads: loop only. The file is written on ENV_SCAN. */
#ifndef QUORATE_CLUSTER_REPLICA_REPLICA_DUMP_H
#define QUORATE_CLUSTER_REPLICA_REPLICA_DUMP_H

#include "cluster/replica/replica.h"

struct replica_dump {
    bool vacuum;        /* true: an SQLite file of all tables; false: SQL */
    const char *path;   /* kept until DONE, like TABLES */
    const char *tables; /* as dump_sql(); NULL: all */
    /* Called once, never inside replica_dump(). If FAILED is NULL, INDEX and BYTES are set; else the dump
     * leaves no file. Errors: Q_NOT_FOUND (one of TABLES does not exist), Q_CONFLICT (the file exists),
     * Q_NO_SPACE (writes need the space); any other error is a failure of this node. */
    void (*done)(struct replica_dump *, const struct error *failed);
    uint64_t index, bytes;
    /* Private. */
    struct env_work work;
    struct replica *owner;
    struct env_file *file;
    uint64_t spare; /* bytes that stay free */
    struct error error;
};
/* DUMP is kept until DONE. Errors, without DONE: Q_CLOSED (this node is stopping), Q_CONFLICT (its database
 * is known to be wrong, or differs from the leader's), Q_NO_LEADER (it was removed from the cluster). */
[[nodiscard]] int replica_dump(struct replica *r, struct replica_dump *dump, struct error *e);

#endif
