/* chain: the transactions that have inherited each other's connection (open_transaction.h), from the oldest
 * pending COMMIT to the transaction that runs.
 *
 *     pending COMMIT <── pending COMMIT <── the successor that runs
 *
 * A client learns nothing from a pending COMMIT but counts of changes and new ids. So an answer waits for the
 * predecessors if it has an error or ends the transaction, or if it has rows that may depend on one of them.
 * A transaction is an *orphan* if a COMMIT before it has failed, or its outcome is unknown.
 *
 * No stored result depends on this module: each COMMIT names its predecessor, and every node refuses the
 * COMMIT if it does not follow that one.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_CHAIN_H
#define QUORATE_CLUSTER_TRANSACTIONS_CHAIN_H

#include "storage/transactions/open_transaction.h"

/* The caller embeds one in each transaction, and sets OPEN. The rest starts zeroed, and is read-only. */
struct chain_link {
    struct open_transaction *open;

    struct chain_link *predecessor, *successor; /* PREDECESSOR is NULL once no earlier COMMIT is pending */
    bool has_inherited, is_orphan;
};

/* Makes NEXT the successor of LINK, whose COMMIT is pending. Returns false if it cannot be. */
bool chain_pass_on(struct chain_link *link, struct chain_link *next);
/* Call when the transaction of LINK ends. Returns true if a successor may have waited for that. */
bool chain_leave(struct chain_link *link, bool has_committed);
/* True if the outcomes of RUN after MARK must not reach the client yet. The transaction is not running. */
bool chain_withholds(const struct chain_link *link, const struct stream_run *run,
                     const struct stream_run_mark *mark);

#endif
