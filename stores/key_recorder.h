/* key_recorder: the leader keeps the rows of key_chain.h up to date. It records a key before a rule uses it,
 * and copies the earlier keys as soon as it has a new secret beside the old one.
 *
 * Threads: loop only. */
#ifndef QUORATE_STORES_KEY_RECORDER_H
#define QUORATE_STORES_KEY_RECORDER_H

#include "cluster/replica/replica.h"
#include "cluster/requests/request.h"

/* The owner provides the memory, which starts zeroed. */
struct key_recorder {
    struct replica *replica; /* set by the owner */
    bool has_accounts;       /* the same */
    /* Private. */
    bool is_busy;
    uint64_t wanted, recorded; /* hashes of the secrets and the rules */
    uint64_t retry_ms;
    struct replica_request request;
    struct buf command;
};

/* Call it on each tick of a leader. RULES changes with the confirmed rules, and is 0 if there are none.
 * Returns true while jobs must wait. */
bool key_recorder_tick(struct key_recorder *k, uint64_t rules, uint64_t now_ms);
void key_recorder_close(struct key_recorder *k);

#endif
