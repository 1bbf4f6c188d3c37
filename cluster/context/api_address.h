/* api_address: the URL at which clients reach the HTTP port of a node. */
#ifndef QUORATE_CLUSTER_CONTEXT_API_ADDRESS_H
#define QUORATE_CLUSTER_CONTEXT_API_ADDRESS_H

#include "cluster/transport/peers_config.h"

/* Copies URL ("http://host:port", or empty), and replaces a wildcard host such as 0.0.0.0, to which no client
 * can connect. The new host is that of PEERS_ADDRESS ("host:port"), the peer address of the same node. If
 * that is a wildcard too, it is the loopback address. */
void api_address_reachable(const char *url, const char *peers_address, char ret_url[PEERS_ADDRESS_MAX + 1]);

#endif
