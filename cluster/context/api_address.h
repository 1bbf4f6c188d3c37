/* api_address: the URL at which clients reach the HTTP port of a node. */
#ifndef QUORATE_CLUSTER_CONTEXT_API_ADDRESS_H
#define QUORATE_CLUSTER_CONTEXT_API_ADDRESS_H

#include "cluster/transport/peers_config.h"

/* Copies URL ("http://host:port", or empty). A host that means "every address of this machine", such as
 * 0.0.0.0, is good to listen on alone: PEERS_ADDRESS ("host:port"), at which the members reach the same node,
 * gives its host instead, or, if that is such a one too, the loopback address does. */
void api_address_reachable(const char *url, const char *peers_address, char ret_url[PEERS_ADDRESS_MAX + 1]);

#endif
