/* chaos_digests: compares the digests of a local cluster's nodes. Clients may be writing, so the nodes need
 * not rest at one index. */
#ifndef QUORATE_CLI_CHAOS_CHAOS_DIGESTS_H
#define QUORATE_CLI_CHAOS_CHAOS_DIGESTS_H

#include "cli/setup/local_cluster.h"

/* Zero it before the first call. */
struct chaos_digests {
    uint64_t index; /* what was committed at the first call; a comparison before it does not count */
};

/* Asks once. Returns 0 if each node has the digest of the first at some index. Errors: Q_CORRUPT if two
 * differ; Q_BUSY and those of the client mean: try again. */
[[nodiscard]] int chaos_digests_compare(struct chaos_digests *d, const struct local_cluster *c,
                                        struct error *e);

#endif
