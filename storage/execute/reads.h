/* reads: the reads that run on a store, and how they make way for writes.
 *
 * SQLite can neither empty the WAL nor complete the database file while a read has an older snapshot. The
 * writer does not wait for such a read. Either the WAL grows, or the read is stopped, and its thread runs it
 * again on a new snapshot:
 *
 *     OPEN --- reads_stop_long() --> CLEARING --- reads_pause() --> PAUSED or CLOSED
 *      ^       queries that were stopped wait;                      |
 *      |       new ones run                                         |
 *      `------------------------------ reads_resume() --------------'
 *
 * A long read also gives up its processor every 25 us once entries are applied beside it. A lower priority
 * would not do: a thread cannot raise it again without privileges, and the writer would wait for SQLite's
 * mutexes that a preempted reader holds.
 *
 * Threads: any for reading_*(); one at a time for the rest. */
#ifndef QUORATE_STORAGE_EXECUTE_READS_H
#define QUORATE_STORAGE_EXECUTE_READS_H

#include "base/list.h"
#include "storage/command/store_types.h"
#include "storage/execute/timed_wait.h"

enum { READS_LONG_MS = 100 }; /* a query that has run for so long is not stopped without need */

enum reading_kind {
    READING_QUERY,  /* of a client; it can run again */
    READING_SCAN,   /* of the whole content; only the end of the database stops it */
    READING_LOOKUP, /* compiles a statement, or reads a few rows; never stopped */
};

enum reads_state {
    READS_OPEN,
    READS_CLEARING,
    READS_PAUSED, /* only lookups run */
    READS_CLOSED, /* nothing runs */
};

/* Memory of the owner; private. */
struct reads {
    const struct store_config *config;
    const struct store_shared *shared;
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t left, resumed;
    struct list running; /* struct reading */
    enum reads_state state;
    bool scan_in_the_way; /* of the last reads_stop_long(): the next scan waits a moment for another try */
};

/* One read, through all its runs. Memory of its thread. */
struct reading {
    uint64_t began_ns; /* to be read: of the first run */
    bool stopped;      /* to be read: this run was cut short, and its result is void */

    /* Private. */
    struct reads *owner;
    struct list link;
    enum reading_kind kind;
    atomic_bool must_stop;
    uint64_t changes; /* of the store when the read began */
    uint64_t yield_ns;
};

/* CONFIG and SHARED are kept. */
void reads_init(struct reads *rs, const struct store_config *config, const struct store_shared *shared);
void reads_close(struct reads *rs);

void reading_init(struct reading *r, struct reads *rs, enum reading_kind kind);
/* Whether it is a scan, or a query that began READS_LONG_MS before NOW_NS. */
bool reading_is_long(const struct reading *r, uint64_t now_ns);
/* Around each run. The first waits while the state lets R not run. */
void reading_enter(struct reading *r);
void reading_leave(struct reading *r);
/* For SQLite's progress handler, where no mutex is held: whether to stop. May give up the processor. */
bool reading_stops(struct reading *r);

bool reads_any_long(struct reads *rs);
/* Stops the long queries, and waits until they have left. False: one has not within PATIENCE_MS, or a scan
 * runs. */
bool reads_stop_long(struct reads *rs, unsigned patience_ms);
/* Stops all queries, and waits until nothing runs that STATE does not allow. False: PATIENCE_MS have passed.
 * With TIMED_WAIT_NO_LIMIT, scans are stopped, too. */
bool reads_pause(struct reads *rs, enum reads_state state, unsigned patience_ms);
/* After each of the last two, whatever it has returned. */
void reads_resume(struct reads *rs);

#endif
