/* leader_term: fencing. A write that demands a leader term commits in an entry of that term, or not at all.
 *
 * The term travels beside the command (cluster/context/requester.h). So it is neither in the log nor in the
 * hash of an idempotency key. The batcher enforces it, because it makes the entries: in any other term it
 * responds with Q_NOT_LEADER. The node of the client routes the write again, and learns the new term. It then
 * refuses the write as *deposed*: Q_CONFLICT with REASON_DEPOSED.
 *
 * A write with an idempotency key may be the retry of one that has committed. So a linearizable read looks up
 * the key first. That read follows the first entry of a later term, after which no entry of the demanded term
 * can commit.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_LEADER_TERM_H
#define QUORATE_CLUSTER_REQUESTS_LEADER_TERM_H

#include "cluster/requests/request.h"

/* True if REQUESTER demands a term other than that of this node. */
static inline bool leader_term_differs(const struct context *c, const struct requester *requester)
{
    return requester->leader_term != 0 && requester->leader_term != c->raft->term;
}
/* Sets E to the refusal of a write whose term differs, and returns Q_CONFLICT. */
int leader_term_refuse(const struct context *c, const struct requester *requester, struct error *e);
/* Call it before a request is forwarded. Errors: Q_MISMATCH if REQUESTER demands a term, and LEADER runs a
 * release that cannot enforce it. */
[[nodiscard]] int leader_term_check_leader(const struct context *c, const struct requester *requester,
                                           uint64_t leader, struct error *e);

/* Decides the outcome of WRITE, whose term differs. If it returns 0, it is added to LOOKUPS, and DONE is
 * called later. DONE gets the refusal, the error of the lookup, or a RESULT_REPLAY; or NULL if the term has
 * changed meanwhile, so that WRITE must be routed again. Errors: the refusal; Q_NOMEM. */
[[nodiscard]] int leader_term_resolve(struct list *lookups, const struct request_sender *by,
                                      struct replica_request *write,
                                      void (*done)(struct replica_request *, const struct replica_answer *),
                                      struct error *e);
/* Frees all of LOOKUPS without calling their DONE. */
void leader_term_forget(struct list *lookups);

#endif
