/* private_pool: the private connections (private_connection.h) of one store, and how they make way for
 * checkpoints. A lease has at most one of them, with its snapshot. Between two runs of its owner, a
 * checkpoint may take that away. Connections that begin between the same two commits share one pin, and only
 * the first of them stops the writer.
 *
 * Threads: any for one lease, one at a time; many leases at once. */
#ifndef QUORATE_STORAGE_ENGINE_PRIVATE_POOL_H
#define QUORATE_STORAGE_ENGINE_PRIVATE_POOL_H

#include "storage/engine/gate.h"
#include "storage/engine/private_connection.h"

enum {
    PRIVATE_IDLE_BYTES = 512 * 1024
}; /* of pages that a connection keeps for its next run, if many are open */

/* Memory of the store, which fills the first part. */
struct private_pool {
    const struct store_config *config;
    const struct connection_place *place;
    struct gate *writing;
    struct reads *reads;
    const struct store_shared *shared;
    const struct store_position *position; /* read while WRITING is held alone, as is the next */
    bool has_database;

    /* To be read and cleared: a lease of LEASE_KEEPS_BRIEFLY was in the way of a checkpoint. */
    atomic_bool was_in_the_way;
    atomic_uint leases; /* to be read: those that have a connection */

    /* Private. */
    pthread_mutex_t lock;
    struct list connected;   /* struct private_lease */
    struct list spare;       /* struct private_connection; the warmest is the last */
    unsigned spares, unused; /* UNUSED: since private_pool_trim() */
    struct list spare_pins;
    struct pin *newest; /* NULL: that pin has ended */
};

void private_pool_init(struct private_pool *pool);
/* After private_pool_disconnect(). */
void private_pool_close(struct private_pool *pool);
/* The leases that yield give up their snapshots; with INSISTS all do. False: one keeps it. */
bool private_pool_make_way(struct private_pool *pool, bool insists);
/* Closes most of the connections that were not used since the last call. */
void private_pool_trim(struct private_pool *pool);
/* The database is closed: closes all connections. No read may run. */
void private_pool_disconnect(struct private_pool *pool);

/* What a lease does if a checkpoint does not insist. */
enum lease_habit {
    LEASE_YIELDS,
    LEASE_KEEPS,
    LEASE_KEEPS_BRIEFLY, /* its owner is a concurrent transaction, which will probably end soon */
};

/* Memory of the caller. */
struct private_lease {
    struct private_pool *pool;
    atomic_int habit;                      /* to be set: enum lease_habit */
    struct private_connection *connection; /* to be read during a run; NULL: it has no snapshot */

    /* Private. */
    struct list link;
    bool running;
    struct reading reading;
};

void private_lease_init(struct private_lease *lease, struct private_pool *pool);
/* Around each run. It counts as a read (reads.h). */
void private_lease_enter(struct private_lease *lease);
void private_lease_leave(struct private_lease *lease);

/* During a run: a connection that has begun on the newest snapshot, for statements that run by RULES or by
 * higher ones. The lease may lose its own meanwhile. Give it to one of the next two functions in this run.
 * Errors: this node's. */
int private_lease_borrow(struct private_lease *lease, uint8_t command_version,
                         struct private_connection **ret_connection, struct error *e);
/* CONNECTION takes the place of the lease's own. */
void private_lease_keep(struct private_lease *lease, struct private_connection *connection);
/* SOUND: the connection has had no error. */
void private_pool_give_back(struct private_pool *pool, struct private_connection *connection, bool sound);
/* During a run: gives its own connection back, if it has one. */
void private_lease_give_up(struct private_lease *lease, bool sound);
/* The same between two runs. */
void private_lease_close(struct private_lease *lease);

#endif
