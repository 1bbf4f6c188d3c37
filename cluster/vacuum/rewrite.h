/* rewrite: rewrites this node's database file without its unused pages, while the node serves requests.
 *
 *     WAITING    borrows the database file (cluster/disk/snapshots.h). From then on no checkpoint writes
 *       |        to the file, and the log keeps all entries that the file lacks
 *     WRITING    VACUUM INTO a new file, as of one index
 *     CHECKING   checks the rows of the new file against its digest
 *     FOLLOWING  applies the entries that arrived meanwhile to the new file too, and checkpoints it
 *     STOPPING   both databases apply entries up to the same index, and no further
 *     SWAPPING   renames the new file to the old name; reads and entries wait
 *     CLEANING   removes leftover files
 *
 * Until the rename, the old file without its WAL is a database that the log continues. After the rename, the
 * new file is. So a crash at any moment loses only the work of the rewrite.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_VACUUM_REWRITE_H
#define QUORATE_CLUSTER_VACUUM_REWRITE_H

#include "base/metrics.h"
#include "cluster/context/context.h"
#include "cluster/disk/snapshots.h"
#include "storage/engine/store.h"

enum vacuum_state {
    VACUUM_PENDING,
    VACUUM_RUNNING,
    VACUUM_DONE,
    VACUUM_FAILED,  /* its file is unchanged */
    VACUUM_SKIPPED, /* it was not asked, because it is unreachable */
    VACUUM_STATES
};

/* The progress of member ID. BEFORE is the size of its old file in bytes, AFTER the size of the new file so
 * far. WHY is the reason of a failure, or "". */
struct vacuum_node {
    uint64_t id;
    enum vacuum_state state;
    uint64_t before, after;
    char why[ERROR_TEXT_MAX];
};

enum rewrite_step {
    REWRITE_IDLE,
    REWRITE_WAITING,
    REWRITE_WRITING,
    REWRITE_CHECKING,
    REWRITE_FOLLOWING,
    REWRITE_CHECKPOINTING, /* the checkpoint of FOLLOWING */
    REWRITE_STOPPING,
    REWRITE_SWAPPING,
    REWRITE_CLEANING,
    REWRITE_STEPS
};

enum { REWRITE_METRICS = 5 };

/* The owner allocates this struct, sets the first group of fields, and zeroes the rest. */
struct rewrite {
    struct context *context;

    /* Read-only for other modules. */
    enum rewrite_step step;
    uint64_t run; /* id of the current or last vacuum run; 0 if there was none since the start */
    struct vacuum_node report;

    /* Private. */
    char path[REPLICA_DIR_MAX + 16]; /* of the new file */
    struct file_loan loan;
    bool lent; /* True while the database file is borrowed, and so does not change. */
    bool on_thread;
    struct env_work work;
    struct env_work measure; /* measures and syncs the new file */
    bool measuring;
    uint64_t measure_at_ms, written;
    struct store *fresh;      /* the new database; NULL if it is not open */
    struct applier *follower; /* applies entries to FRESH */
    struct store_check found;
    uint64_t spare;       /* bytes of the disk that stay free */
    uint64_t final_bytes; /* CLEANING: the file's size. The loop reads REPORT meanwhile */
    uint64_t last;        /* STOPPING: the entry at which both databases stop */
    uint64_t since_ms, wait_until_ms, retry_at_ms, stop_us, pause_us;
    unsigned rounds, tries;
    int rc; /* result of the work on the thread */
    struct error error;
    struct error why;   /* the failure that ends the rewrite; Q_OK if there is none */
    const char *broken; /* see transitions.h */
    struct metric metrics[REWRITE_METRICS];
    struct histogram pause;
};

/* Removes the files of a rewrite that a crash interrupted. Call before the database is opened. */
void rewrite_sweep(const struct context *c);
void rewrite_init(struct rewrite *w);
void rewrite_close(struct rewrite *w); /* it must be idle, unless the simulated node has crashed */
/* Starts a rewrite as part of the vacuum RUN. Errors: Q_BUSY if a rewrite is running; Q_CLOSED. */
[[nodiscard]] int rewrite_begin(struct rewrite *w, uint64_t run, struct error *e);
void rewrite_advanced(void *rewrite); /* call when either database has applied entries */
void rewrite_tick(struct rewrite *w); /* about every 50 ms */
/* As replica_check_state(). */
const char *rewrite_check_state(const struct rewrite *w);

#endif
