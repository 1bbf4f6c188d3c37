/* faulty_link: holds back the bytes of one connection while a test has cut or delayed the link to its peer.
 * It lies above TLS, because only the handshake tells which peer has dialled.
 *
 * As with TCP, held bytes arrive in order when the cut ends, unless the connection has timed out by then, and
 * no connection is established while either direction is cut. Each direction holds FAULTY_LINK_BYTES. Further
 * outgoing bytes count as unsent, so the sender stops. Further incoming bytes are lost, so nothing more is
 * delivered, and the connection breaks when the cut ends.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSPORT_FAULTY_LINK_H
#define QUORATE_CLUSTER_TRANSPORT_FAULTY_LINK_H

#include "base/env.h"

enum { FAULTY_LINK_BYTES = 4 * 1024 * 1024 };

struct link_fault {
    bool cuts_to, cuts_from;
    uint64_t delay_ms; /* of outgoing bytes */
};

/* The faults of all links of a node. Its owner sets the callbacks, and initializes LINKS as empty. */
struct link_faults {
    struct link_fault (*find)(struct link_faults *, uint64_t peer);         /* PEER is 0 for a guest */
    void (*hit)(struct link_faults *, uint64_t peer, struct link_fault by); /* bytes were held */
    struct list links;
};

/* Call it when the results of FIND have changed. */
void link_faults_changed(struct link_faults *faults);

struct faulty_link {
    /* The owner keeps these up to date. */
    struct env_conn *conn; /* NULL once it closes */
    uint64_t peer;
    bool knows_peer, is_established;

    /* The owner sets these once. No callback comes inside faulty_link_send(). */
    void (*received)(void *owner, const uint8_t *bytes, size_t n);
    void (*broken)(void *owner); /* bytes are lost: close the connection */
    void *owner;

    /* Private. */
    struct link_faults *faults;
    struct list item;
    struct env *env;
    struct env_timer *timer;
    struct faulty_link_queue {
        struct list pieces;
        size_t bytes;
    } out, in;
    bool has_gap;
};

/* Returns NULL if out of memory. */
struct faulty_link *faulty_link_new(struct link_faults *faults, struct env *env);
/* Drops the held bytes. Accepts NULL. */
void faulty_link_free(struct faulty_link *l);

/* Like env_send() and env_unsent(). */
void faulty_link_send(struct faulty_link *l, uint8_t *bytes, size_t n);
size_t faulty_link_unsent(const struct faulty_link *l);
/* Passes the borrowed BYTES to received(), now or later. */
void faulty_link_receive(struct faulty_link *l, const uint8_t *bytes, size_t n);
bool faulty_link_holds_bytes(const struct faulty_link *l);

#endif
