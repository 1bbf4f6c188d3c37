/* join: how a node becomes a member of a cluster.
 *
 * The node that joins (struct join) dials the given addresses in turn, until it gets a final answer. On each
 * connection it proves that it knows the secret, sends JOIN (join_message.h) and waits for JOINED:
 *
 *   WAITING --- the delay is over ---> ASKING (session.h) --- a final answer ---------> OVER --> done()
 *      ^                                   |                                             ^
 *      |   no connection, no answer, or    |             the deadline is over            |
 *      +-- one that says to try again -----+---------------------------------------------+
 *
 * Final answers are success and the errors Q_CONFLICT, Q_MISMATCH, Q_INVALID, Q_DENIED and Q_TOO_BIG, also
 * from the handshake. A node that has joined and asks again gets the same answer.
 *
 * A member that states no command version (peer_version.h) runs release 0.6.0 or an older one, which would
 * admit this node too. So the first JOIN is a version test, which changes nothing: it names a version below
 * COMMAND_VERSION_MIN, and asks to replace a member that cannot exist. A cluster that has reached the minimum
 * refuses the version. An older one refuses the replacement, and the join fails with Q_MISMATCH.
 *
 * The member that it asks (struct join_server) checks that the node fits the cluster, asks the leader for the
 * change (changes.h), and answers when its own member list has the new member. It withdraws the change if the
 * connection ends first. If the node rejoins after a lost disk, the change replaces the member at its
 * address.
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
    bool once;                           /* true: make only one attempt, whatever its result */
    /* Called once, never inside join_new(). The caller then calls join_free(), which it may do in the
     * callback. If FAILED is NULL, this node is a member, as ANSWER describes. Otherwise ANSWER has only the
     * cluster that refused (its id is all zeros if no node answered), and whether the member to replace
     * answers (join_message.h). The text of Q_TIMEOUT includes the last error. ANSWER and FAILED are
     * borrowed. */
    void (*done)(void *ctx, const struct join_answer *answer, const struct error *failed);
    void *ctx;
};

/* Errors: Q_INVALID (no addresses, too many, or an invalid address; an invalid secret; an ASK to join whose
 * own address is missing or invalid), Q_NOMEM. */
[[nodiscard]] int join_new(const struct join_config *config, struct join **ret_join, struct error *e);
/* Returns why the join has not succeeded yet, or "" if no attempt has failed. A member's refusal takes
 * precedence over another address that cannot be reached. Borrowed until the next callback. */
const char *join_last_error(const struct join *j);
/* Cancels a join before DONE, which is then not called. CLOSED is called once, with the config's ctx, after J
 * was freed. */
void join_close(struct join *j, void (*closed)(void *ctx));
/* After DONE, or when the env will not call back any more. NULL is fine. */
void join_free(struct join *j);

/* The member's side of a join. The owner allocates this struct, and sets the first group of fields. */
struct join_server {
    struct context *context;
    struct changes *changes;
    bool (*answers)(void *ctx, uint64_t id); /* true if member ID answers; CTX is the context */

    struct list requests; /* private */
};

void join_server_init(struct join_server *s);
void join_server_close(struct join_server *s);
/* Handles a JOIN from GUEST; see peers_answer_guest(). */
void join_server_asked(struct join_server *s, uint64_t guest, const struct join_ask *ask);
/* Answers the guests whose change this node has applied. Call when the member list has changed, and every 50
 * ms. */
void join_server_poll(struct join_server *s);

#endif
