/* inbound: the connections that other nodes have dialled. They are half-open until they are authenticated;
 * then each member has one. When a member connects, this module also makes peer.h dial it at once.
 *
 * At most INBOUND_HALF_OPEN_MAX connections may be unauthenticated; one more drops the oldest. A handshake
 * takes one round trip, so a member gets through a flood unless that many connections arrive in this time. A
 * newly authenticated connection replaces the member's older one; rivals.h decides which process may connect.
 *
 * Guests, nodes that proved the secret and want to join, ask one question and get one answer
 * (join_message.h); any other frame closes the connection. At most INBOUND_GUESTS_MAX are connected at once,
 * each for at most SESSION_GUEST_MS.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSPORT_INBOUND_H
#define QUORATE_CLUSTER_TRANSPORT_INBOUND_H

#include "cluster/transport/transport.h"

enum {
    INBOUND_HALF_OPEN_MAX = 128,
    INBOUND_PONG_MS = 1000, /* interval of the PONGs that are sent while bytes arrive */
    INBOUND_GUESTS_MAX = 8,
};

/* Takes a connection from the listener. */
void inbounds_accept(struct peers *peers, struct env_conn *conn);
/* The connection that M has dialled, or NULL. */
struct session *inbounds_session(const struct peer *m);
/* Closes the connections that M has dialled. */
void inbounds_leave(const struct peer *m);
/* Closes the connections whose secret was removed: see session_keeps_secret(). */
void inbounds_keep_secrets(struct peers *peers, const unsigned now[PEERS_SECRETS_MAX]);
/* True if GUEST is connected, and has no answer yet. */
bool inbounds_guest_waits(struct peers *peers, uint64_t guest);
/* As peers_answer_guest(). */
void inbounds_answer_guest(struct peers *peers, uint64_t guest, const struct join_answer *answer);
/* Closes all connections. Each is freed when its session ends. */
void inbounds_close(struct peers *peers);
/* Frees the remaining connections, when the env will not call back any more. */
void inbounds_free(struct peers *peers);

#endif
