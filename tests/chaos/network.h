/* network: the faults that only the kernel's TCP can suffer: packets that are lost, repeated, reordered,
 * corrupt or slow. Each node gets a network namespace, and so do the clients and the observers (the runner
 * and its checks). A switch connects them; the observers' cables are always good.
 *
 * Threads: the runner's, except for network_enter_clients(). */
#ifndef QUORATE_TESTS_CHAOS_NETWORK_H
#define QUORATE_TESTS_CHAOS_NETWORK_H

#include "cli/chaos/chaos_run.h"

enum { NETWORK_NODES_MAX = 5 };

struct network;

/* A table for chaos_kinds_add(). The ctx of the run's configuration is a struct workload with a network. */
extern const struct chaos_kind network_faults[];

/* Moves the calling thread into the observers' namespace, and lets PLAN start each node in its own. Errors:
 * Q_IO, also where namespaces or /dev/net/tun are not permitted. */
[[nodiscard]] int network_new(struct local_plan *plan, uint64_t seed, struct network **ret_network,
                              struct error *e);

/* These do nothing if N is NULL. */
void network_free(struct network *n);
/* Moves the calling thread into the clients' namespace. Errors: Q_IO. */
[[nodiscard]] int network_enter_clients(const struct network *n, struct error *e);
void network_put_counts(const struct network *n, struct buf *out);

#endif
