/* peer_probe: which node answers at a peer address, by the first message of the handshake, over TLS if
 * the node knows it. It needs no secret, proves nothing, and changes nothing on either side. */
#ifndef QUORATE_CLI_CLUSTER_PEER_PROBE_H
#define QUORATE_CLI_CLUSTER_PEER_PROBE_H

#include "cluster/transport/peers.h"

enum peer_answer {
    PEER_SILENT,  /* no connection, or no answer in time */
    PEER_FOREIGN, /* another program, another cluster or another node */
    PEER_RUNS,    /* the node that was asked for */
};

struct peer_probe {
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    /* As which member it is asked; not the one that answers. 0: it is not asked, and PEER_RUNS if anything
     * listens: no node logs that. */
    uint64_t self;
    uint64_t timeout_ms;
};

struct peer_found {
    enum peer_answer answer;
    uint64_t term, index; /* of a committed entry that it has; 0: not known. PEER_RUNS only */
    uint64_t incarnation; /* PEER_RUNS only */
    char why[256];        /* else: what happened, as a sentence without a subject */
};

/* Blocking. Asks ADDRESS ("host:port") for member ID. */
void peer_probe(const struct peer_probe *probe, uint64_t id, const char *address,
                struct peer_found *ret_found);

#endif
