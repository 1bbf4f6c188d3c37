/* chain: links the transactions that have passed the write lock on to each other (exclusive.h), and decides
 * which responses must wait.
 *
 *     successor     a transaction that has inherited the connection of one whose COMMIT is pending
 *     predecessor   that earlier transaction; its own predecessors count, too
 *     orphan        a successor of a COMMIT that has failed, or whose outcome is unknown
 *
 *     pending COMMIT <── pending COMMIT <── the successor that runs
 *
 * A client must learn nothing from a pending COMMIT except numbers of changes and new row ids. So a response
 * waits for the predecessors if it contains an error, ends the transaction, or has rows that may depend on a
 * predecessor. The caller must fail an orphan.
 *
 * The stored data does not depend on this module: each COMMIT names its base, and every node refuses the
 * COMMIT if it does not directly follow that base.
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

/* Makes NEXT the successor of LINK, whose COMMIT is pending. Returns false if NEXT cannot inherit the
 * connection. */
bool chain_pass_on(struct chain_link *link, struct chain_link *next);
/* Call when the transaction of LINK ends. Returns true if a successor may have waited for that. */
bool chain_leave(struct chain_link *link, bool has_committed);
/* True if the outcomes of RUN after MARK must not reach the client yet. Call it between two runs. */
bool chain_withholds(const struct chain_link *link, const struct stream_run *run,
                     const struct stream_run_mark *mark);

#endif
