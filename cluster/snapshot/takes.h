/* takes: snapshots of this node's database that were asked for: for backups, and for other members. One that
 * was taken since the last change does for all; else snapshots.h takes one.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_SNAPSHOT_TAKES_H
#define QUORATE_CLUSTER_SNAPSHOT_TAKES_H

#include "cluster/context/context.h"

/* Takes a snapshot of this node's database as it is now or later, or finds one that was taken since the last
 * change. It can be had in DIR/manifests and DIR/chunks (snapshots/catalog.h, chunk_store.h) for KEEP_MS from
 * when it is there or was touched last. */
struct replica_take {
    uint64_t keep_ms;
    /* FAILED NULL: INDEX and TERM are there. Comes once, not inside replica_take(). */
    void (*done)(struct replica_take *, const struct error *failed);
    uint64_t index, term;
    /* Private. */
    uint64_t at_least;
    struct list link;
};

/* A snapshot of the database on its way to this node, or from it. */
struct replica_snapshot_transfer {
    const char *role; /* "target", "source", or "" if there is none */
    /* Of a target: "asking", "scanning", "fetching", "verifying", "staged", "installing". */
    const char *state;
    char waits[ERROR_TEXT_MAX]; /* "asking": why no member has given one so far; else "" */
    uint64_t peer;              /* the other node */
    uint64_t index, term;
    uint64_t bytes_all, bytes_wire, bytes_per_s;
    uint32_t chunks_all, chunks_reused, chunks_fetched; /* of a source: FETCHED are those that it sent */
    uint64_t eta_ms;                                    /* UINT64_MAX: not known */
};

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct takes {
    struct context *context;

    struct list waiting;       /* struct replica_take; made by the owner, to be read */
    struct error no_room;      /* why the last snapshot did not fit on the disk; */
    uint64_t no_room_until_ms; /* none is taken before */
};

/* As replica_take(). */
int takes_ask(struct takes *t, struct replica_take *take, struct error *e);
/* Whether one could be taken now: 0, or why the last one did not fit. */
int takes_check_room(const struct takes *t, struct error *e);
/* As the DONE of snapshots. */
void takes_ended(void *ctx, const struct error *failed);
void takes_tick(struct takes *t); /* about every 50 ms */
void takes_stop(struct takes *t); /* tells all that wait */

#endif
