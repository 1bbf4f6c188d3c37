/* takes: queues requests for a snapshot of this node's database, which backups need. A
 * snapshot that was taken since the last change satisfies all requests. Otherwise cluster/disk/snapshots.h
 * takes a new one. Dumps wait here for a loan of the database file.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_SNAPSHOT_TAKES_H
#define QUORATE_CLUSTER_SNAPSHOT_TAKES_H

#include "cluster/context/context.h"

struct file_loan;

/* A request for a snapshot. The snapshot is kept for KEEP_MS after it is ready or was last touched. */
struct replica_take {
    uint64_t at_least; /* an applied index that the snapshot must have; 0 is replaced by the last one */
    uint64_t keep_ms;
    /* Called once, never inside replica_take(). If FAILED is NULL, INDEX and TERM are set. */
    void (*done)(struct replica_take *, const struct error *failed);
    uint64_t index, term;
    /* Private. */
    struct list link;
};

/* The progress of a snapshot transfer to or from this node. */
struct replica_snapshot_transfer {
    const char *role; /* "target", "source", or "" if there is none */
    /* Of a target: "asking", "scanning", "fetching", "verifying", "staged", "installing". */
    const char *state;
    char waits[ERROR_TEXT_MAX]; /* in "asking", why no member has sent a manifest yet; otherwise "" */
    uint64_t peer;              /* the other node */
    uint64_t index, term;
    uint64_t bytes_all, bytes_wire, bytes_per_s;
    uint32_t chunks_all, chunks_reused, chunks_fetched; /* for a source, FETCHED counts the chunks sent */
    uint64_t eta_ms;                                    /* UINT64_MAX: not known */
};

/* The owner allocates this struct, sets the first group of fields, and zeroes the rest. */
struct takes {
    struct context *context;

    struct list waiting; /* struct replica_take; the owner initializes it, and may read it */
    struct list loans;   /* struct file_loan; the owner initializes it */
};

/* Implements replica_take(). */
[[nodiscard]] int takes_ask(struct takes *t, struct replica_take *take, struct error *e);
/* Implements replica_lend_file(). */
[[nodiscard]] int takes_ask_loan(struct takes *t, struct file_loan *loan, struct error *e);
/* The callback done() of struct snapshots_config. */
void takes_ended(void *ctx, const struct error *failed);
void takes_tick(struct takes *t); /* about every 50 ms */
void takes_stop(struct takes *t); /* fails all waiting requests */

#endif
