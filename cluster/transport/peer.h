/* peer: the outgoing connection to one other member, and the frames queued for it. This module dials, sends
 * pings, and dials again after a failure.
 *
 *   WAITING --- the delay is over ---> dialling (session.h) --- handshake done ---> up
 *      ^                                          |                                  |
 *      +----- the delay doubles, up to 1 s -------+---- the delay is 50 ms again ----+
 *
 * After the handshake, the connection is up only when the member's command version is known (peer_version.h).
 *
 * If a member reports a new address in a handshake, it is dialled there. If that fails, the reported and the
 * known address are tried in turn. While no member at all is connected, the addresses in
 * peers_config.elsewhere are tried too. Queued frames are dropped when the connection breaks.
 *
 * A frame is sent at once if the connection has no unsent bytes. Otherwise it waits in its send queue until a
 * piece (send_queue.h) is full or the network has taken all bytes. So a burst of small frames is sent in a
 * few pieces, and no frame waits for a timer. Urgent frames go first. No frame is sent while the connection
 * has PEERS_WINDOW_BYTES unsent.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSPORT_PEER_H
#define QUORATE_CLUSTER_TRANSPORT_PEER_H

#include "cluster/transport/peer_version.h"
#include "cluster/transport/send_queue.h"
#include "cluster/transport/session.h"
#include "cluster/transport/transport.h"

enum { PEER_DELAY_MIN_MS = 50, PEER_DELAY_MAX_MS = 1000, PEER_PING_US = 1000000 };

enum peer_place {
    PEER_AT_REPORTED, /* the address that the member has reported, if it differs from the known one */
    PEER_AT_KNOWN,    /* the address in the member list */
    PEER_ELSEWHERE    /* PEER_ELSEWHERE + i is peers_config.elsewhere[i] */
};

enum { PEER_REPORT_ITEM_BYTES = 8 + 4 };

/* The processes that live at a node, in the format of rivals.h. */
struct peer_report {
    size_t len;
    uint8_t bytes[PEERS_MAX * PEER_REPORT_ITEM_BYTES];
};

/* A second process of a member that was refused; see rivals.h. */
struct peer_rival {
    bool exists;
    uint32_t mark;
    uint64_t first_ms, last_ms; /* of its refusals */
};

/* Another member, or a former member whose last connection has not ended yet. */
struct peer {
    OBJECT_MAGIC;
    struct list link;
    struct peers *peers;
    uint64_t id;
    char address[PEERS_ADDRESS_MAX + 1];
    char reported_address[PEERS_ADDRESS_MAX + 1]; /* from its handshake if it differs from ADDRESS; else "" */
    char api_address[PEERS_ADDRESS_MAX + 1];      /* from its last handshake */
    char refusal[ERROR_TEXT_MAX];                 /* why the last connection was refused; "": it was not */
    bool was_too_old;                             /* true if the reason was its command version */
    uint64_t last_received_ms;
    uint64_t foreign_until_ms; /* see peer_is_foreign() */
    struct transport_reports reports;
    struct peer_report report, told; /* the last that came from the member, and that went to it */
    uint64_t told_us;                /* when TOLD was sent */
    struct peer_rival rival, copy;   /* the last one, and the last one that a probe has proved to be a copy */
    struct peer_announcement announcement;
    uint32_t mark;            /* of the process whose frames arrive */
    uint32_t banned_mark;     /* of the process that peers_refuse() has refused */
    char ban[ERROR_TEXT_MAX]; /* the reason for that; "": none is refused */
    bool gone;
    bool has_come_up;        /* true if up() was called for SESSION */
    struct session session;  /* the outgoing connection */
    struct env_timer *timer; /* WAITING: dial; up: ping */
    unsigned delay_ms;
    unsigned place;                  /* enum peer_place: where it is dialled next */
    bool redial;                     /* true if the next dial follows the close without a delay */
    struct send_queue send_queue[2]; /* by enum peers_queue */
};

/* Adds MEMBER to LIST. Errors: Q_NOMEM. */
[[nodiscard]] int peer_new(struct peers *peers, const struct peers_member *member, struct list *list,
                           struct error *e);
/* Frees P and removes it from its list. Its session must have ended, or the env must not call back any
 * more. */
void peer_free(struct peer *p);

/* True if a node of another cluster has answered at the address of member ID in the last few seconds. That
 * node has proved nothing. PEERS may be NULL. */
bool peer_is_foreign(const struct peers *peers, uint64_t id);

/* Dials now, unless P has a session or is closed. Also starts the first attempt. */
void peer_dial(struct peer *p);
/* Dials again now, starting with the first address. An established connection is closed first if CLOSE_UP is
 * true; otherwise it stays, and nothing is dialled. */
void peer_redial(struct peer *p, bool close_up);
/* Drops the queued frames and closes the connection. P does not dial again, because peers->self.closing or
 * GONE is set. True if P has no session whose end must be awaited. */
bool peer_close(struct peer *p);

/* Records the addresses from a successful handshake, dialled by either side. True if the member has reported
 * a peer address that was not known. */
bool peer_record_handshake(struct peer *p, const struct handshake *h);
/* Calls moved() if the member has reported an address that differs from the member list. */
void peer_notify_moved(const struct peer *p);

/* Brings the connection up, if it only waits for the member's command version, and that is known now. */
void peer_come_up(struct peer *p);

/* True if peers_refuse() has refused the process that has sent OTHER. */
bool peer_is_banned(const struct peer *p, const struct hello *other);
bool peer_up(const struct peer *p);
/* Returns the address of the current or the next attempt. */
const char *peer_address(const struct peer *p);
/* As peers_send(). */
bool peer_send(struct peer *p, enum peers_queue queue, uint8_t type, const void *body, size_t n);

#endif
