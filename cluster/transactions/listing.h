/* listing: shows a transaction in the list of long writes (long_writes.h), where an operator can cancel it.
 * A transaction of any kind is listed once it has held the write lock for write_lock_limit_ms(). A migration,
 * or a transaction whose COMMIT is a long write, is listed earlier.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_LISTING_H
#define QUORATE_CLUSTER_TRANSACTIONS_LISTING_H

#include "cluster/transactions/large_commit.h"
#include "storage/transactions/open_transaction.h"

/* The caller embeds one in each transaction, starts it zeroed, and sets the first part. */
struct listing {
    struct context *context;
    /* Called if an operator cancels the transaction while trials.h does not have its COMMIT. */
    void (*stop)(struct listing *, enum stream_failure);
    char account[LONG_WRITE_ACCOUNT_MAX];
    struct trials_command *commit; /* from its push until its DONE; else NULL */
    struct large_commit *large;    /* NULL unless COMMIT is sent in parts */

    struct long_write write; /* the caller ends the listing with long_writes_remove() */

    /* Private. */
    bool has_lock;      /* at the last poll */
    uint64_t locked_ms; /* with HAS_LOCK: the first poll at which it held the write lock */
};

/* The state of a transaction at a poll. */
struct listing_state {
    const struct open_transaction *open;
    uint64_t since_ms;          /* when it began */
    bool has_lock;              /* true if SQL writes wait for it */
    bool commits;               /* true if its COMMIT has begun */
    const struct cursor *steps; /* of its request while a thread runs that; else NULL */
};

/* Call about every 50 ms. The list keeps the last statement that was seen running. */
void listing_poll(struct listing *l, struct listing_state state);

#endif
