/* stream_clients: clients that run transactions (transaction.h) on streams, each request at any node. They
 * send one statement or several, hold the write lock too long, disconnect, and retry a request after an
 * error, a silence or a lost answer, also while the first attempt is still under way. Checked at once:
 *   - a transaction that the server has ended refuses every statement until the client ends it;
 *   - a repeat tells the outcome of each COMMIT, and never takes back an acknowledgement;
 *   - a transaction sees all that were acknowledged before it began, and a reading one the right sum;
 *   - a node that stays up answers each request.
 * The rest is checked in the end, by transaction_oracle.h. */
#ifndef QUORATE_TESTS_SIM_STREAM_CLIENTS_H
#define QUORATE_TESTS_SIM_STREAM_CLIENTS_H

#include "tests/sim/invariants.h"

struct stream_clients;

/* LOCK_LIMIT_MS: the nodes' transaction_turn_ms. GROUP and COVERAGE are kept. */
struct stream_clients *stream_clients_new(struct group *group, const struct ledger *ledger,
                                          struct coverage *coverage, uint64_t seed, uint64_t lock_limit_ms,
                                          bool defers);
/* No new transactions; those under way end. */
void stream_clients_stop(struct stream_clients *all);
bool stream_clients_idle(const struct stream_clients *all);
/* Once all nodes have caught up: reads the content, and asks the oracle. Runs the simulation; group_fail() if
 * something is wrong. */
void stream_clients_judge(struct stream_clients *all, struct invariants *invariants);
/* All machines are off. NULL is fine. */
void stream_clients_free(struct stream_clients *all);

#endif
