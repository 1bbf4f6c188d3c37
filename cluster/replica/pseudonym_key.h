/* pseudonym_key: the key of pseudonym(). It derives from a secret of the members, which no database contains
 * (docs/internals/decisions/0018-pseudonyms.md).
 *
 * Threads: any. */
#ifndef QUORATE_CLUSTER_REPLICA_PSEUDONYM_KEY_H
#define QUORATE_CLUSTER_REPLICA_PSEUDONYM_KEY_H

#include "cluster/replica/replica.h"
#include "storage/command/store_types.h"

struct pseudonym_key {
    uint8_t bytes[KEYED_HASH_BYTES];
};

/* Derives the key of this node's secret I; pseudonym() uses that of secret 0. Returns false if there is no
 * such secret, or no memory. */
bool pseudonym_key_of(struct replica *r, unsigned i, struct pseudonym_key *ret_key);
/* Returns false without memory. */
bool pseudonym_key_hash(const struct pseudonym_key *key, const void *p, size_t n,
                        uint8_t ret_hash[KEYED_HASH_BYTES]);

#endif
