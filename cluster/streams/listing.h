/* listing: shows an exclusive transaction among the long writes (long_writes.h) if it is a migration, or if
 * its COMMIT is long. An operator can end it there.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_LISTING_H
#define QUORATE_CLUSTER_STREAMS_LISTING_H

#include "cluster/streams/large_commit.h"
#include "storage/engine/open_transaction.h"

/* The caller embeds one in each transaction, starts it zeroed, and sets the first part. */
struct listing {
    struct context *context;
    /* Called if an operator ends the transaction before its COMMIT. */
    void (*stop)(struct listing *, enum stream_failure);
    char account[LONG_WRITE_ACCOUNT_MAX];
    struct trials_command *commit; /* NULL until the COMMIT begins */
    struct large_commit *large;    /* NULL unless COMMIT is sent in parts */

    struct long_write write; /* the caller ends the listing with long_writes_remove() */
};

/* Call about every 50 ms for the transaction OPEN, which began at SINCE_MS. STEPS are those of its request
 * while a thread runs that, else NULL. The list keeps the last statement that was seen running. */
void listing_poll(struct listing *l, const struct open_transaction *open, uint64_t since_ms,
                  const struct cursor *steps);

#endif
