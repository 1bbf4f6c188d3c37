/* peers_config: limits of connections between nodes, and what their owner tells and is asked. */
#ifndef QUORATE_CLUSTER_TRANSPORT_PEERS_CONFIG_H
#define QUORATE_CLUSTER_TRANSPORT_PEERS_CONFIG_H

#include "raft_glue/log/meta.h"

struct join_ask;
struct join_answer;

enum {
    PEERS_MAX = 64,
    PEERS_ADDRESS_MAX = 255,
    PEERS_SECRET_MIN = 16, /* bytes */
    PEERS_SECRET_MAX = 1024,
    PEERS_SECRETS_MAX = 6,
    PEERS_FRAME_MAX = 24 * 1024 * 1024,
    PEERS_QUEUE_MAX = 64 * 1024 * 1024, /* bytes waiting for one member, per queue */
    /* Given to the network and not yet taken, before bulk frames are held back. */
    PEERS_WINDOW_BYTES = 256 * 1024,
};

enum peers_queue { PEERS_URGENT, PEERS_BULK };

struct peers_member {
    uint64_t id; /* from 1 */
    char address[PEERS_ADDRESS_MAX + 1];
};

struct peers_secret {
    uint8_t bytes[PEERS_SECRET_MAX];
    size_t len;
};

/* The first is proved to others, and all are accepted; see "Two secrets" in handshake.h. */
struct peers_secrets {
    unsigned count; /* 0: certificates only */
    struct peers_secret secret[PEERS_SECRETS_MAX];
};

/* What a node says of itself in a handshake, and asks its owner. */
struct peers_self {
    uint64_t id, incarnation;
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    const char *api_address; /* URL of its HTTP port */
    const char *address;     /* where the peers reach it. In struct peers_config NULL: the one in MEMBERS */
    bool certificates;       /* others need a certificate that this node accepts: see handshake.h */
    const struct peers_secrets *secrets; /* each has PEERS_SECRET_MIN to PEERS_SECRET_MAX bytes */
    /* Authenticated peer ID says it has INCARNATION: 0 admits it (after making that durable), an error
     * refuses it with its text on both sides (another directory has this id already). Asked in every
     * handshake, so usually twice for each peer. */
    int (*admit)(void *ctx, uint64_t id, uint64_t incarnation, struct error *e);
    /* For a handshake with ID: this node's life as it is now, and what it remembers of ID's (zeros: nothing).
     */
    void (*describe)(void *ctx, uint64_t id, struct meta_peer *ret_own, struct meta_peer *ret_seen);
    /* Authenticated node ID, a member or one that is not in the list yet, remembers SEEN of this node: an
     * error refuses the connection (this node's disk is an old copy). Before anything else of ID is heard. */
    int (*check)(void *ctx, uint64_t id, const struct meta_peer *seen, struct error *e);
    /* A handshake with ID is done, in which it said LIFE of itself. */
    void (*met)(void *ctx, uint64_t id, const struct meta_peer *life);
    /* The index of the log entry that removed ID from the cluster; 0: none did. Its handshake is refused, and
     * it is told so. */
    uint64_t (*removed)(void *ctx, uint64_t id);
    /* Node BY, which proved that it knows the secret, says that the log entry at INDEX removed this node. */
    void (*told_removed)(void *ctx, uint64_t by, uint64_t index);
    /* Node ID, which is not in the list, proved that it knows the secret and belongs to this cluster, and
     * says that it is at ADDRESS: it became a member while this node was away. The connection, whichever side
     * dialled it, is refused; once ID is in the list (peers_set_members(), also from here), the next is not.
     */
    void (*introduced)(void *ctx, uint64_t id, const char *address);
    void *ctx;

    /* Set by the peers. */
    bool guest;           /* this node wants to join: nothing but the secret is looked at */
    uint8_t *next_secret; /* HANDSHAKE_NEXT of them, by id: which an acceptor proves next; NULL: the first */
    bool closing; /* no callback but the last reaches the owner any more; it may close inside of one */
    bool (*member)(const void *peers, uint64_t id); /* is ID one of the other members? */
    const void *peers;
};

struct peers_config {
    struct env *env;
    struct peers_self self;             /* copied, with what it points to */
    const char *listen;                 /* "host:port" to listen on */
    const struct peers_member *members; /* copied; this node's own entry is skipped */
    unsigned count;
    /* The caller keeps it: further addresses at which members may listen. Dialled only while this node is
     * connected to no member. */
    const char (*elsewhere)[PEERS_ADDRESS_MAX + 1];
    unsigned elsewhere_count;
    void (*received)(void *ctx, uint64_t from, uint8_t type, const uint8_t *body, size_t n); /* borrowed */
    void (*up)(void *ctx, uint64_t id);   /* frames to it can be sent now */
    void (*down)(void *ctx, uint64_t id); /* no more */
    /* Member ID says that it is at ADDRESS, where it is dialled from now on. Said in every handshake, until
     * peers_set_members() says the same. */
    void (*moved)(void *ctx, uint64_t id, const char *address);
    /* A node that is not a member, but proved that it knows the secret, asks to become one: say something
     * with peers_answer_guest() within SESSION_GUEST_MS. GUEST is a number for it; ASK is borrowed. */
    void (*asked_to_join)(void *ctx, uint64_t guest, const struct join_ask *ask);
    /* ID, which may have been connected to this node before, is so now on another connection, and this is
     * heard for the first time: what it sent until now and has not come is lost. */
    void (*reconnected)(void *ctx, uint64_t id);
    /* For the log: a handshake that was refused, by us or by the other side; or a connection closed because
     * of a frame that was damaged or has no place. At most one a second for each cause, and the same again
     * and again with growing pauses. ID is what the other side claims to be, 0 if it did not say. */
    void (*refused)(void *ctx, const char *address, uint64_t id, const struct error *why);
    /* None of these is called inside a function of this header, and all get the CTX of SELF. They may send,
     * ask and close. */
};

#endif
