/* join: how a node becomes a member of a cluster.
 *
 * The node that joins (struct join) dials the addresses that it was given, in turn and again and again,
 * proves that it knows the secret, sends JOIN (join_message.h) and waits for JOINED:
 *
 *   WAITING --- the delay is over ---> ASKING (session.h) --- a final answer ---------> OVER --> done()
 *      ^                                   |                                             ^
 *      |   no connection, no answer, or    |             the deadline is over            |
 *      +-- one that says to try again -----+---------------------------------------------+
 *
 * Final are: that it is a member now, and Q_CONFLICT, Q_MISMATCH, Q_INVALID, Q_DENIED and Q_TOO_BIG, also
 * from the handshake. A member that asks again gets the same answer again.
 *
 * The member that it asks (struct join_server) checks that the node fits the cluster, asks the leader for the
 * change (changes.h), and answers when its own member list has the new member.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_MEMBERSHIP_JOIN_H
#define QUORATE_CLUSTER_MEMBERSHIP_JOIN_H

#include "base/env.h"
#include "cluster/transport/join_message.h"

struct changes;
struct context;
struct join;

enum { JOIN_AGAIN_MS = 500, JOIN_ADDRESSES_MAX = 16 };

struct join_config {
    struct env *env;
    const char *const *addresses; /* of members; copied, 1 to JOIN_ADDRESSES_MAX */
    unsigned count;
    bool certificates;                   /* as in struct peers_self */
    const struct peers_secrets *secrets; /* copied */
    const struct join_ask *ask;          /* copied */
    uint64_t deadline_ms;                /* env_now_ms(); UINT64_MAX: none */
    bool once;                           /* the first attempt decides, whatever comes of it */
    /* Once, not inside join_new(); then comes join_free(), also inside. FAILED NULL: this node is a member as
     * ANSWER says. Otherwise ANSWER says no more than whose cluster refused, if a node answered (else its
     * cluster id is all zeros), and whether the member to replace answers (join_message.h). Q_TIMEOUT: names
     * the last trouble. Both are borrowed. */
    void (*done)(void *ctx, const struct join_answer *answer, const struct error *failed);
    void *ctx;
};

/* Errors: Q_INVALID (no or too many addresses, or one that is none; the secret; an ASK to be let in without
 * an address, or with one that is none), Q_NOMEM. */
int join_new(const struct join_config *config, struct join **ret_join, struct error *e);
/* Why there is no answer yet, as a sentence; "" if nothing went wrong. What a member said comes before that
 * another one cannot be reached. Borrowed until the next callback. */
const char *join_trouble(const struct join *j);
/* Before DONE, which does not come any more: CLOSED comes once, with the config's ctx, when the object has
 * been freed. */
void join_close(struct join *j, void (*closed)(void *ctx));
/* After DONE, or when the env will not call back any more. NULL is fine. */
void join_free(struct join *j);

/* The member's side. Memory of the owner, which sets the first part. */
struct join_server {
    struct context *context;
    struct changes *changes;
    bool (*answers)(void *ctx, uint64_t id); /* whether a member does; CTX is the context */

    struct list requests; /* private */
};

void join_server_init(struct join_server *s);
void join_server_close(struct join_server *s);
/* JOIN has come from GUEST; see peers_answer_guest(). */
void join_server_asked(struct join_server *s, uint64_t guest, const struct join_ask *ask);
/* Answers those whose change this node has seen. Call when the member list has changed, and every 50 ms. */
void join_server_poll(struct join_server *s);

#endif
