/* peer: our connection to one other member: dialled, kept alive, dialled again, and the frames that wait for
 * it.
 *
 *   WAITING --- the delay is over ---> dialling (session.h) --- handshake done ---> up
 *      ^                                          |                                  |
 *      +----- the delay doubles, up to 1 s -------+---- the delay is 50 ms again ----+
 *
 * A member that says in a handshake that it is somewhere else is dialled there; when that fails, in turn
 * there and where it is known to be; and, as long as no member at all is reached, at the places that the
 * owner has named besides. What waits when the connection breaks is dropped.
 *
 * A frame leaves at once when the network holds nothing of ours. Otherwise it gathers in its send queue with
 * those that follow, until a piece (send_queue.h) is full or the network has taken everything; so a burst of
 * small ones leaves in a few pieces, and none waits for a timer. Urgent ones go first, and nothing goes while
 * the network holds PEERS_WINDOW_BYTES.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSPORT_PEER_H
#define QUORATE_CLUSTER_TRANSPORT_PEER_H

#include "cluster/transport/send_queue.h"
#include "cluster/transport/session.h"
#include "cluster/transport/transport.h"

enum { PEER_DELAY_MIN_MS = 50, PEER_DELAY_MAX_MS = 1000, PEER_PING_US = 1000000 };

enum peer_place {
    PEER_AT_TOLD,  /* where it says that it is, if that is somewhere else than */
    PEER_AT_KNOWN, /* where it is known to be */
    PEER_ELSEWHERE /* and more: at the first of the other places, the second, ... */
};

/* One of the other members, or one that is gone and whose last connection has not ended yet. */
struct peer {
    OBJECT_MAGIC;
    struct list link;
    struct peers *peers;
    uint64_t id;
    char address[PEERS_ADDRESS_MAX + 1];
    char told[PEERS_ADDRESS_MAX + 1]; /* the address that it says is its own, if that is another one; or "" */
    char api_address[PEERS_ADDRESS_MAX + 1]; /* what it told last */
    char refusal[ERROR_TEXT_MAX];            /* why the last connection was refused; "": it was not */
    uint64_t last_received_ms;
    struct transport_reports reports;
    bool gone;
    struct session session;  /* our connection to it */
    struct env_timer *timer; /* WAITING: dial; up: ping */
    unsigned delay_ms;
    unsigned place;                  /* enum peer_place: where it is dialled next */
    bool redial;                     /* at once, when this session has ended */
    struct send_queue send_queue[2]; /* by enum peers_queue */
};

/* Adds MEMBER to LIST. Errors: Q_NOMEM. */
int peer_new(struct peers *peers, const struct peers_member *member, struct list *list, struct error *e);
/* After its session or the world has ended. Leaves its list. */
void peer_free(struct peer *p);

/* Dials now if it waits to dial. Also the first time. */
void peer_dial(struct peer *p);
/* The member is somewhere else: dials it there, now. What is up is closed first only if CLOSE_UP. */
void peer_redial(struct peer *p, bool close_up);
/* Drops what waits and closes; it does not dial again (peers->self.closing is set, or the member is
 * gone). True if there is nothing to wait for. */
bool peer_close(struct peer *p);

/* A handshake with it has succeeded, dialled by either side: keeps what it told. True if it says that it is
 * at an address that was not known. */
bool peer_heard(struct peer *p, const struct handshake *h);
/* Tells the owner, if it says that it is somewhere else than it is known to be. */
void peer_tell_moved(const struct peer *p);

bool peer_up(const struct peer *p);
/* Where it is dialled, the next time at the latest. */
const char *peer_address(const struct peer *p);
/* As peers_send(). */
bool peer_send(struct peer *p, enum peers_queue queue, uint8_t type, const void *body, size_t n);

#endif
