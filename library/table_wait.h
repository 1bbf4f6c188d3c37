/* table_wait: lets a thread sleep until an entry changes a table that it has read
 * (storage/command/touched.h).
 *
 * Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_TABLE_WAIT_H
#define QUORATE_LIBRARY_TABLE_WAIT_H

#include "library/call.h"

/* Times are those of call_now_ms(). */
struct table_wait {
    const char *sql; /* its tables are waited for; NULL: TABLES */
    struct touched_tables tables;
    uint64_t index;   /* what the last read reflects */
    uint64_t read_ms; /* how long that took: the next one follows after a longer pause */
    uint64_t until_ms;
};

/* RET_AGAIN: read again, as a table may have changed, or this node has had no leader for a while and cannot
 * know. False: UNTIL_MS has come. Errors: Q_TIMEOUT, it was cancelled by LIMITS; those of call_wait(). */
int table_wait(struct quorate *node, const struct call_limits *limits, const struct table_wait *wait,
               bool *ret_again, struct error *e);

#endif
