/* private_pool: owns the private connections (private_connection.h) and the pins (pin.h) of one database.
 *
 *     lease   the handle through which a transaction or the validator has at most one connection
 *     run     the time between private_lease_enter() and private_lease_leave(). Otherwise a lease is idle.
 *     spare   an open connection or pin that is not in use
 *
 * A checkpoint may take the connection, and with it the snapshot, from an idle lease. So the owner of a lease
 * must check at the start of each run whether it still has one.
 *
 * Connections that begin between the same two commits share one pin, and only the first of them briefly
 * blocks the writer. Before the writer applies a long log entry, it takes a pin itself, so that no
 * transaction waits for that entry.
 *
 * Threads: any thread may use a lease, but only one at a time. Different leases run in parallel. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_PRIVATE_POOL_H
#define QUORATE_STORAGE_TRANSACTIONS_PRIVATE_POOL_H

#include "storage/execute/gate.h"
#include "storage/transactions/private_connection.h"

/* Bytes of cached pages that a connection keeps for its next run, if many connections are open. */
enum { PRIVATE_IDLE_BYTES = 512 * 1024 };

/* The store provides the memory, and sets the first group of fields. */
struct private_pool {
    const struct store_config *config;
    const struct connection_place *place;
    struct gate *writing;
    struct reads *reads;
    struct store_shared *shared;
    const struct store_position *position; /* this and the next are read with WRITING held exclusively */
    bool has_database;

    /* True if a lease with LEASE_KEEPS_BRIEFLY has blocked a checkpoint. The store reads and clears it. */
    atomic_bool was_in_the_way;
    atomic_uint leases; /* read-only: the number of leases with a connection */

    /* Private. */
    pthread_mutex_t lock;
    struct list connected;   /* struct private_lease */
    struct list spare;       /* struct private_connection; the most recently used is last */
    unsigned spares, unused; /* UNUSED: spares not used since private_pool_reclaim() */
    struct list spare_pins;
    struct pin *newest; /* NULL if the newest pin has ended */
};

void private_pool_init(struct private_pool *pool);
/* After private_pool_disconnect(). */
void private_pool_close(struct private_pool *pool);
/* For a checkpoint: takes the connections from the idle leases with LEASE_YIELDS. If FORCE is true, it takes
 * them from all idle leases but those with LEASE_INSISTS. Returns false if an idle lease keeps its
 * snapshot. */
bool private_pool_yield(struct private_pool *pool, bool force);
/* Closes the spare connections that were not used since the last call, or ALL of them, and likewise frees the
 * cached pages of idle leases. Returns false if there was nothing to free. Call it as a read (reads.h). */
bool private_pool_reclaim(struct private_pool *pool, bool all);
/* Returns the number of connections that are spare, or belong to a lease. */
unsigned private_pool_connections(struct private_pool *pool);
/* Closes all connections, because the database is being closed. No read may be running. */
void private_pool_disconnect(struct private_pool *pool);

/* Gets a pin of the newest snapshot, outside of a lease's run. Errors: failures of this node. */
[[nodiscard]] int private_pool_pin(struct private_pool *pool, struct pin **ret_pin, struct error *e);
void private_pool_unpin(struct private_pool *pool, struct pin *pin);

/* Whether an idle lease keeps its snapshot when a checkpoint is not forced. */
enum lease_policy {
    LEASE_YIELDS,
    LEASE_KEEPS,
    LEASE_KEEPS_BRIEFLY, /* its owner is a concurrent or deferred transaction, and will probably end soon */
    LEASE_INSISTS,       /* it keeps it even in a forced checkpoint: its owner is a migration */
};

/* The caller provides the memory. */
struct private_lease {
    struct private_pool *pool;
    atomic_int policy;                     /* set by the owner: enum lease_policy */
    struct private_connection *connection; /* read-only, during a run; NULL if it has no snapshot */
    bool may_hold; /* read-only, between runs: true if it has a connection, or a checkpoint has taken it */

    /* Private. */
    struct list link;
    bool running;
    bool has_run; /* since private_pool_reclaim() */
    struct reading reading;
};

void private_lease_init(struct private_lease *lease, struct private_pool *pool);
/* Call these two around each run, on the same thread. For a checkpoint, a run counts as a read (reads.h). */
void private_lease_enter(struct private_lease *lease);
void private_lease_leave(struct private_lease *lease);

/* As private_pool_pin(), during a run. The caller must release the pin in the same run. */
[[nodiscard]] int private_lease_pin(struct private_lease *lease, struct pin **ret_pin, struct error *e);
/* During a run: returns a connection that has begun on the newest snapshot, under COMMAND_VERSION or a higher
 * one. The lease may lose its own connection during the call. Pass the new one to private_lease_keep() or
 * private_pool_give_back() in the same run. Errors: failures of this node. */
[[nodiscard]] int private_lease_borrow(struct private_lease *lease, uint8_t command_version,
                                       struct private_connection **ret_connection, struct error *e);
/* Replaces the lease's connection by CONNECTION. */
void private_lease_keep(struct private_lease *lease, struct private_connection *connection);
/* Rolls CONNECTION back, and keeps it as a spare. If SOUND is false, it has had an error, and is closed. */
void private_pool_give_back(struct private_pool *pool, struct private_connection *connection, bool sound);
/* During a run: returns the lease's connection to the pool, if it has one. */
void private_lease_give_up(struct private_lease *lease, bool sound);
/* Moves the connection of FROM, with its changes, to TO, which has none. Neither is running. Returns false if
 * FROM has none, or if a setting of the cluster has changed since its snapshot. */
bool private_lease_pass_on(struct private_lease *from, struct private_lease *to);
/* During a run of LEASE: as private_lease_borrow(), but returns the connection of FROM, which is not running.
 * Returns NULL if FROM has none. */
struct private_connection *private_lease_borrow_from(struct private_lease *lease, struct private_lease *from);
/* As private_lease_give_up(), between two runs. */
void private_lease_close(struct private_lease *lease);

#endif
