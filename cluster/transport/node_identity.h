/* node_identity: the name of a node in its certificate, "quorate://CLUSTER/ID". CLUSTER is a word that all
 * certificates of one cluster have in common. It is known before the cluster exists, and stays when the
 * cluster is restored or recovered, unlike the cluster id. */
#ifndef QUORATE_CLUSTER_TRANSPORT_NODE_IDENTITY_H
#define QUORATE_CLUSTER_TRANSPORT_NODE_IDENTITY_H

#include <stddef.h>
#include <stdint.h>

#define NODE_IDENTITY_PREFIX "quorate://"

struct node_identity {
    const char *cluster; /* borrowed from the text; not terminated */
    size_t cluster_len;
    uint64_t id; /* from 1 */
};

/* Returns false if TEXT is not such a name, or if CLUSTER has blanks, quotes or non-ASCII characters. */
bool node_identity_read(const char *text, struct node_identity *ret_identity);
bool node_identity_same_cluster(const struct node_identity *a, const struct node_identity *b);

#endif
