/* reads: tracks the running reads of a store, and stops or pauses them for checkpoints and swaps.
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
 * An *open* query has returned rows to its caller, so it cannot run again. Its owner is asked to *drain* it
 * instead: to read the remaining rows into a buffer at full speed.
 *
 * A long read also yields its processor every 25 us once entries are applied concurrently. A lower priority
 * would not work: a thread cannot raise its priority again without privileges, and the writer would wait for
 * SQLite's mutexes while a preempted reader holds them.
 *
 * Threads: any for reading_*(); one at a time for the rest. */
#ifndef QUORATE_STORAGE_EXECUTE_READS_H
#define QUORATE_STORAGE_EXECUTE_READS_H

#include "base/list.h"
#include "storage/command/store_types.h"
#include "storage/execute/timed_wait.h"

enum { READS_LONG_MS = 100 }; /* a query that has run this long is stopped only if necessary */

enum reading_kind {
    READING_QUERY,  /* a client's query; it can run again */
    READING_OPEN,   /* an open query; stopped only by a pause without a time limit, if it drains too slowly */
    READING_SCAN,   /* reads the whole content; stopped only by a pause without a time limit */
    READING_LOOKUP, /* compiles a statement, or reads a few rows; never stopped */
};

enum reads_state {
    READS_OPEN,
    READS_CLEARING,
    READS_PAUSED, /* only lookups run */
    READS_CLOSED, /* nothing runs */
};

/* The caller owns the memory; the fields are private. */
struct reads {
    const struct store_config *config;
    const struct store_shared *shared;
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t left, resumed;
    struct list running; /* struct reading */
    enum reads_state state;
    /* True if a scan blocked the last reads_stop_long(). The next scan then waits briefly for another
     * attempt. */
    bool was_blocked_by_scan;
    /* No query stays open before this time. Otherwise back-to-back queries could block each checkpoint. */
    uint64_t opens_from_ns;
};

/* The owner of reads that run on threads of the program. Any thread calls its functions. */
struct reading_caller {
    bool (*has_left)(void *ctx);    /* true if the running read must stop for good */
    void (*wants_drain)(void *ctx); /* an open query must drain; it may not call this module */
    void *ctx;
};

/* One read, across all its runs. Its thread owns the memory. */
struct reading {
    uint64_t began_ns; /* public: the start of the first run */
    bool stopped;      /* public: true if this run was interrupted, and its result is invalid */
    /* Public. Zeroed on a thread of the node. */
    struct reading_caller caller;
    atomic_bool must_drain; /* public, read-only: true if this open query is in the way */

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
/* True if R is a scan, or a query that began at least READS_LONG_MS before NOW_NS. */
bool reading_is_long(const struct reading *r, uint64_t now_ns);
/* Called before and after each run. reading_enter() waits until the state allows R to run. */
void reading_enter(struct reading *r);
void reading_leave(struct reading *r);
/* As reading_enter(), but returns false instead of waiting. */
[[nodiscard]] bool reading_try_enter(struct reading *r);
/* Call before an open query reads further rows: the time since the last ones is no reason to yield. */
void reading_continue(struct reading *r);
/* True if the read must stop. For SQLite's progress handler, where no mutex is held. May yield the
 * processor. */
bool reading_must_stop(struct reading *r);

/* If it returns true, the open queries begin to drain. So they do in the next two functions. */
bool reads_any_long(struct reads *rs);
/* Stops the long queries, and waits until they have left. Returns false if a query has not left within
 * TIMEOUT_MS, or if a scan is running. */
bool reads_stop_long(struct reads *rs, unsigned timeout_ms);
/* Stops all queries, and waits until only reads that STATE allows are running. Returns false after
 * TIMEOUT_MS. With TIMED_WAIT_NO_LIMIT, scans are stopped too. */
bool reads_pause(struct reads *rs, enum reads_state state, unsigned timeout_ms);
/* Must follow reads_stop_long() and reads_pause(), whatever they return. */
void reads_resume(struct reads *rs);

#endif
