/* rewrite: rewrites this node's database file without the pages that nothing uses any more, while the node
 * works:
 *
 *     WAITING    until the database file may be kept as it is (snapshots.h): from here on no checkpoint
 *                writes
 *       |        to it, and no entry behind it leaves the log
 *     WRITING    VACUUM INTO a new file, as of one index
 *     CHECKING   the rows of the new file are those that its digest names
 *     FOLLOWING  entries that came meanwhile are applied to the new file as well, then a checkpoint of it
 *     STOPPING   both databases go up to the same entry, and no further
 *     SWAPPING   the new file takes the name of the old one; reads and entries wait
 *     CLEANING   what is left over is removed
 *
 * Until the rename the old file alone, without its WAL, is a database behind which the log goes on; after it
 * the new one is. So a crash at any moment costs nothing but the work.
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
    VACUUM_FAILED,  /* its file is as it was */
    VACUUM_SKIPPED, /* it was not asked: it does not answer, or runs an older release */
    VACUUM_STATES
};

/* How far member ID is. BEFORE and AFTER are the bytes of its database file, AFTER of the new one as far as
 * it is written; WHY says what failed, or "". */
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
    REWRITE_SETTLING, /* the checkpoint of FOLLOWING */
    REWRITE_STOPPING,
    REWRITE_SWAPPING,
    REWRITE_CLEANING,
    REWRITE_STEPS
};

enum { REWRITE_METRICS = 5 };

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct rewrite {
    struct context *context;
    const unsigned *dumps; /* how many read the database */

    /* To be read. */
    enum rewrite_step step;
    uint64_t run; /* for which it works, or did last; 0: none since the start */
    struct vacuum_node report;

    /* Private. */
    char path[REPLICA_DIR_MAX + 16]; /* of the new file */
    struct file_loan loan;
    bool lent; /* the database file stays as it is */
    bool on_thread;
    struct env_work work;
    struct env_work look; /* how much of the new file is there */
    bool looking;
    uint64_t look_ms, written;
    struct store *fresh;      /* of the new file; NULL: it is not open */
    struct applier *follower; /* applies entries to FRESH */
    struct store_check found;
    struct env_file *old; /* open while it is replaced: its blocks are freed when it is closed */
    uint64_t spare;       /* bytes of the disk that stay free */
    uint64_t last;        /* STOPPING: the entry at which both databases stop */
    uint64_t since_ms, wait_until_ms, again_ms, stop_us, pause_us;
    unsigned rounds, tries;
    int rc; /* of the work on the thread */
    struct error error;
    struct error why; /* of the failure that ends it */
    struct metric metrics[REWRITE_METRICS];
    struct histogram pause;
};

/* Before the database is opened: removes what a crash has left. */
void rewrite_sweep(const struct context *c);
void rewrite_init(struct rewrite *w);
void rewrite_close(struct rewrite *w); /* idle, or the world has crashed */
/* RUN is of which this is a part. Errors: Q_BUSY it does so already; Q_CLOSED. */
int rewrite_begin(struct rewrite *w, uint64_t run, struct error *e);
void rewrite_advanced(void *rewrite); /* entries were applied, here or to the new file */
void rewrite_tick(struct rewrite *w); /* about every 50 ms */

#endif
