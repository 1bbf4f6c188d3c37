/* table_wait: lets a thread sleep until a Raft log entry changes a table that the thread has read
 * (storage/command/touched.h).
 *
 * Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_TABLE_WAIT_H
#define QUORATE_LIBRARY_TABLE_WAIT_H

#include "library/call.h"

/* The parameters of a wait for a change of tables. Points in time use clock_ms(). */
struct table_wait {
    /* The thread waits for a change of the tables that this SQL reads. If SQL is NULL, the next field names
     * the tables. */
    const char *sql;
    struct touched_tables tables;
    /* The caller last read the tables at this Raft log index, and waits for a later change. */
    uint64_t index;
    /* The last read took this long. To limit the load, the pause before the next read is a multiple of it. */
    uint64_t read_ms;
    uint64_t until_ms;
};

/* Waits, and sets RET_AGAIN to true if the caller should read again: a table may have changed, or this node
 * has had no leader for a while and cannot know. RET_AGAIN is false if UNTIL_MS is reached. Errors: Q_TIMEOUT
 * if cancelled through LIMITS; those of call_wait(). */
[[nodiscard]] int table_wait(struct quorate *node, const struct call_limits *limits,
                             const struct table_wait *wait, bool *ret_again, struct error *e);

/* The same wait as a step of a call, on the loop. WAIT has no SQL. The owner zeroes the private fields. */
struct table_watch {
    struct call *call;
    struct table_wait wait;
    const atomic_bool *stops; /* ends the wait early, as call_ends_wait() does; may be NULL */
    /* Called once, perhaps inside table_watch_begin(). FAILED is NULL, or Q_CLOSED. */
    void (*done)(struct table_watch *, const struct error *failed);
    bool again; /* for DONE, as RET_AGAIN above */
    /* Private. */
    struct replica_wait entry;
    uint64_t pause_until_ms, led_ms, checked_ms;
};

void table_watch_begin(struct table_watch *w);

#endif
