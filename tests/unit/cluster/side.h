/* side: one end of a handshake without a network: messages are carried by hand. For the tests of cluster/. */
#ifndef QUORATE_TESTS_UNIT_CLUSTER_SIDE_H
#define QUORATE_TESTS_UNIT_CLUSTER_SIDE_H

#include "cluster/transport/handshake.h"
#include "tests/unit/test.h"

/* One node's side: what it knows of itself, and whom it admitted. */
struct side {
    struct peers_self self;
    bool has_tried_tls; /* its nonce says so */
    struct peers_secrets secrets;
    uint64_t members[4];
    uint64_t admitted_id, admitted_incarnation;
    bool full;                   /* admit refuses */
    struct meta_peer own, seen;  /* what it describes */
    struct meta_peer heard, met; /* what check and met were given */
    bool stale;                  /* check refuses */
    uint64_t gone, gone_at;      /* a member that was removed, and the index of that */
    uint64_t told_by, told_at;   /* who told this one that it was removed */
    uint64_t introduced;         /* who introduced itself, and where it is */
    char introduced_at[PEERS_ADDRESS_MAX + 1];
    struct env_protection protection; /* of its connection */
    struct handshake h;
    struct error why;
};

/* One frame on its way; len 0: none. */
struct message {
    uint8_t bytes[FRAME_HEADER_BYTES + HANDSHAKE_READ_MAX];
    size_t len;
};

/* Node ID, whose members are 1, 2 and 3. */
struct side side_of(uint64_t id);
/* A new handshake with a new nonce. */
void side_begin(struct side *s, enum handshake_role role, uint64_t wanted);
/* Begins one on both sides; message WHICH of it, from 0, when those before it have arrived. */
struct message side_message(struct side *dialler, struct side *acceptor, uint64_t wanted, unsigned which);
/* S takes IN and puts its answer into RET_OUT; what handshake_receive() returned. */
int side_deliver(struct side *s, const struct message *in, struct message *ret_out);
/* Carries messages between the two until neither has more to say. */
void side_converse(struct side *dialler, struct side *acceptor, uint64_t wanted);
/* S has another secret than all others. */
void side_take_wrong_secret(struct side *s);
/* A control frame with any body. */
struct message message_of(uint8_t type, const void *body, size_t n);

#endif
