/* peers_config: the limits, settings and callbacks of the connections between nodes. */
#ifndef QUORATE_CLUSTER_TRANSPORT_PEERS_CONFIG_H
#define QUORATE_CLUSTER_TRANSPORT_PEERS_CONFIG_H

#include "raft_glue/log/meta.h"

struct hello;
struct join_ask;
struct join_answer;
struct link_faults;

enum {
    PEERS_MAX = 64,
    PEERS_ADDRESS_MAX = 255,
    PEERS_SECRET_MIN = 16, /* bytes */
    PEERS_SECRET_MAX = 1024,
    PEERS_SECRETS_MAX = 6,
    PEERS_FRAME_MAX = 24 * 1024 * 1024,
    PEERS_QUEUE_MAX = 64 * 1024 * 1024, /* bytes waiting for one member, per queue */
    /* Queued frames are held back while the network has this many unsent bytes. */
    PEERS_WINDOW_BYTES = 256 * 1024,
};

enum peers_queue { PEERS_URGENT, PEERS_BULK };

struct peers_member {
    uint64_t id; /* from 1 */
    char address[PEERS_ADDRESS_MAX + 1];
};

/* Returns NULL if none of the COUNT MEMBERS has ID. */
static inline const struct peers_member *peers_find(const struct peers_member *members, unsigned count,
                                                    uint64_t id)
{
    for (unsigned i = 0; i < count; i++) {
        if (members[i].id == id) {
            return &members[i];
        }
    }
    return NULL;
}

struct peers_secret {
    uint8_t bytes[PEERS_SECRET_MAX];
    size_t len;
};

/* A node proves the first secret by default, and accepts all; see "Two secrets" in handshake.h. */
struct peers_secrets {
    unsigned count; /* 0: certificates only */
    struct peers_secret secret[PEERS_SECRETS_MAX];
};

/* This node's identity in a handshake, and the callbacks that a handshake uses. */
struct peers_self {
    uint64_t id, incarnation;
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    const char *api_address; /* URL of its HTTP port */
    const char *address;     /* its peer address; in struct peers_config, NULL: the one in MEMBERS */
    bool certificates;       /* true if peers need an accepted certificate; see handshake.h */
    uint8_t command_version; /* stated in its hellos; 0: none is, as in release 0.6.0 */
    const struct peers_secrets *secrets; /* each has PEERS_SECRET_MIN to PEERS_SECRET_MAX bytes */
    /* The authenticated peer ID reports INCARNATION. Return 0 to admit it, after making that durable. An
     * error refuses it (another directory already has this id), and both sides get its text. Called in every
     * handshake, so usually twice for each peer. */
    int (*admit)(void *ctx, uint64_t id, uint64_t incarnation, struct error *e);
    /* For a handshake with ID: returns this node's current state, and the state of ID that it remembers
     * (zeros: none). */
    void (*describe)(void *ctx, uint64_t id, struct meta_peer *ret_own, struct meta_peer *ret_seen);
    /* The authenticated node ID, which need not be in the member list, remembers the state SEEN of this node.
     * An error refuses the connection (this node's disk is an old copy). Called before any frame of ID is
     * delivered. */
    int (*check)(void *ctx, uint64_t id, const struct meta_peer *seen, struct error *e);
    /* A handshake with ID has succeeded. LIFE is the state that ID reported. */
    void (*met)(void *ctx, uint64_t id, const struct meta_peer *life);
    /* Returns the index of the log entry that removed ID from the cluster, or 0. The handshake of a removed
     * node is refused with REMOVED. */
    uint64_t (*removed)(void *ctx, uint64_t id);
    /* Node BY, which proved that it knows the secret, reports that the log entry at INDEX removed this
     * node. */
    void (*removal_reported)(void *ctx, uint64_t by, uint64_t index);
    /* Node ID at ADDRESS has proved the secret and belongs to this cluster, but is not in the member list: it
     * joined while this node was offline. This connection is refused, whichever side dialled it. The next one
     * is accepted if ID is in the list by then; this callback may call peers_set_members(). */
    void (*introduced)(void *ctx, uint64_t id, const char *address);
    void *ctx;

    /* Set by peers.c. */
    bool guest; /* true if this node wants to join; only the secret is checked */
    /* HANDSHAKE_NEXT slots, by id: the secret that an acceptor proves next. NULL: always the first. */
    uint8_t *next_secret;
    bool closing; /* true after peers_close(), which a callback may call; only CLOSED follows */
    bool (*member)(const void *peers, uint64_t id); /* true if ID is another member */
    /* Both may be NULL. The first returns Q_BUSY if the authenticated sender of OTHER is a second process of
     * a living member. The second is true if that process is proved to be a copy. See rivals.h. */
    int (*refuse_rival)(const void *peers, const struct hello *other, struct error *e);
    bool (*is_copy)(const void *peers, const struct hello *other);
    /* May be NULL. Returns Q_MISMATCH if the sender of OTHER is known to be too old (peer_version.h), or is
     * refused by peers_refuse(). */
    int (*refuse_old)(const void *peers, const struct hello *other, struct error *e);
    const void *peers;
};

struct peers_config {
    struct env *env;
    struct peers_self self;             /* copied, with what it points to */
    const char *listen;                 /* "host:port" to listen on */
    const struct peers_member *members; /* copied; this node's own entry is skipped */
    unsigned count;
    /* The caller keeps it: further addresses at which members may listen. Dialled only while this node is
     * connected to no member, or NEEDS_ALL returns true. */
    const char (*elsewhere)[PEERS_ADDRESS_MAX + 1];
    unsigned elsewhere_count;
    bool (*needs_all)(void *ctx); /* may be NULL */
    struct link_faults *faults;   /* kept; see faulty_link.h; may be NULL */
    uint8_t version_frame_type;   /* of the frame whose one byte announces a member's command version */
    void (*received)(void *ctx, uint64_t from, uint8_t type, const uint8_t *body, size_t n); /* borrowed */
    /* Optional. The bytes that have arrived from member FROM end inside a frame. */
    void (*arriving)(void *ctx, uint64_t from);
    void (*up)(void *ctx, uint64_t id);   /* frames can be sent to ID now */
    void (*down)(void *ctx, uint64_t id); /* frames can no longer be sent to ID */
    /* Member ID reports the new ADDRESS, where it is dialled from now on. Called after every handshake, until
     * peers_set_members() sets the same address. */
    void (*moved)(void *ctx, uint64_t id, const char *address);
    /* A node that is not a member, but has proved the secret, asks to join. Answer with peers_answer_guest()
     * within SESSION_GUEST_MS. GUEST identifies the connection; ASK is borrowed. */
    void (*asked_to_join)(void *ctx, uint64_t guest, const struct join_ask *ask);
    /* The first frame from ID has arrived on a new connection. Frames that ID sent on an earlier connection,
     * and that have not arrived, are lost. */
    void (*reconnected)(void *ctx, uint64_t id);
    /* For the log: either side has refused a handshake, or a connection was closed because of a damaged or
     * unexpected frame. Called at most once a second for each cause, and at growing intervals if the text
     * repeats. ID is the id that the other side claims, or 0. */
    void (*refused)(void *ctx, const char *address, uint64_t id, const struct error *why);
    /* None of these callbacks is called inside a function of peers.h. All get the CTX of SELF. They may send
     * frames, query the peers and close them. */
};

#endif
