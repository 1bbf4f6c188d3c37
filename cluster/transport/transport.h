/* transport: what all peer connections of one node share: the environment, this node's identity, the members,
 * the owner's callbacks and the counters. It is a part of peers.c.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSPORT_TRANSPORT_H
#define QUORATE_CLUSTER_TRANSPORT_TRANSPORT_H

#include "base/list.h"
#include "base/metrics.h"
#include "cluster/transport/handshake.h"
#include "cluster/transport/peers_config.h"

/* All metrics: X(ID, kind, name, labels, help). Those of one name stand together. */
#define TRANSPORT_METRICS(X)                                                                                 \
    X(CONNECTED, METRIC_GAUGE, "quorate_peers_connected", NULL, "Members that this node is connected to.")   \
    X(ENCRYPTED, METRIC_GAUGE, "quorate_peers_encrypted", NULL,                                              \
      "Members that this node is connected to by TLS.")                                                      \
    X(CERTIFIED, METRIC_GAUGE, "quorate_peers_certified", NULL,                                              \
      "Members whose certificate this node has accepted, and which have accepted its own.")                  \
    X(UP_DIALLED, METRIC_COUNTER, "quorate_peers_connections_total", "side=\"dialled\"",                     \
      "Connections established with other members.")                                                         \
    X(UP_ACCEPTED, METRIC_COUNTER, "quorate_peers_connections_total", "side=\"accepted\"", "")               \
    X(LOST, METRIC_COUNTER, "quorate_peers_connections_lost_total", NULL,                                    \
      "Connections to other members that were lost.")                                                        \
    X(REFUSED_HERE, METRIC_COUNTER, "quorate_peers_handshakes_refused_total", "by=\"here\"",                 \
      "Connections that either side refused.")                                                               \
    X(REFUSED_THERE, METRIC_COUNTER, "quorate_peers_handshakes_refused_total", "by=\"there\"", "")           \
    X(HALF_OPEN_DROPPED, METRIC_COUNTER, "quorate_peers_half_open_dropped_total", NULL,                      \
      "Connections closed because too many were not authenticated.")                                         \
    X(BAD_FRAMES, METRIC_COUNTER, "quorate_peers_bad_frames_total", NULL,                                    \
      "Connections closed because of a damaged, too large or unexpected message.")                           \
    X(GUESTS, METRIC_COUNTER, "quorate_peers_guests_total", NULL,                                            \
      "Connections of new machines that asked to join.")                                                     \
    X(FRAMES_SENT, METRIC_COUNTER, "quorate_peers_frames_total", "direction=\"sent\"",                       \
      "Messages sent to other members and received from them.")                                              \
    X(FRAMES_RECEIVED, METRIC_COUNTER, "quorate_peers_frames_total", "direction=\"received\"", "")           \
    X(BYTES_SENT, METRIC_COUNTER, "quorate_peers_bytes_total", "direction=\"sent\"",                         \
      "Bytes sent to other members and received from them.")                                                 \
    X(BYTES_RECEIVED, METRIC_COUNTER, "quorate_peers_bytes_total", "direction=\"received\"", "")             \
    X(DROPPED_URGENT, METRIC_COUNTER, "quorate_peers_frames_dropped_total", "queue=\"urgent\"",              \
      "Messages dropped for lack of a connection or room in its queue.")                                     \
    X(DROPPED_BULK, METRIC_COUNTER, "quorate_peers_frames_dropped_total", "queue=\"bulk\"", "")

enum transport_metric {
#define X(id, kind, name, labels, help) TRANSPORT_##id,
    TRANSPORT_METRICS(X)
#undef X
        TRANSPORT_METRICS_COUNT
};

enum { TRANSPORT_SECRET_GONE = 255 };

/* Between two reports of one cause: twice as long each time, as nodes go on trying for ever. */
enum { TRANSPORT_REPORT_MS = 1000, TRANSPORT_REPORT_MAX_MS = 60000 };

/* What was reported last of refusals of each code, by the role in which we had them. */
struct transport_reports {
    struct transport_report {
        uint64_t at_ms, wait_ms; /* until it is reported again; 0: it never was */
        uint32_t text;           /* its checksum */
        unsigned times;          /* it came since */
    } of[2][Q_CODES];
};

/* What all connections of one node share. A guest's has neither members nor a listener. */
struct peers {
    OBJECT_MAGIC;
    struct env *env;
    struct peers_self self;
    struct peers_secrets secrets;
    uint8_t next_secret[HANDSHAKE_NEXT];
    char api_address[PEERS_ADDRESS_MAX + 1], address[PEERS_ADDRESS_MAX + 1];
    struct list members;  /* struct peer */
    struct list gone;     /* as well: members no more, whose last connection has not ended yet */
    struct list inbounds; /* struct inbound */
    uint64_t last_guest;  /* number of the last one */
    struct transport_reports stranger_reports;
    struct peers_config config; /* for its callbacks and ELSEWHERE; the rest is gone */
    unsigned sessions;          /* that have not ended */
    struct env_listener *listener;
    struct env_timer *end; /* brings the last callback */
    void (*closed)(void *ctx);
    struct metric metrics[TRANSPORT_METRICS_COUNT];
};

/* Peers of a node that is no member and wants to be one, in the memory of the caller. Errors: Q_INVALID (the
 * secret). */
int transport_init_guest(struct peers *p, struct env *env, bool certificates,
                         const struct peers_secrets *secrets, struct error *e);

/* NULL if ID is not another member. */
struct peer *transport_member(const struct peers *p, uint64_t id);
/* A session has ended, which was counted in SESSIONS since its start. */
void transport_session_ended(struct peers *p);

/* Counts a refusal by BY, and reports it to the owner unless one of that code, ROLE and node ID (0: it did
 * not say; strangers count as one) was reported less than TRANSPORT_REPORT_MS ago; one with the same text,
 * with growing pauses. ROLE is ours. */
void transport_refused(struct peers *p, enum handshake_role role, enum transport_metric by,
                       const char *address, uint64_t id, const struct error *why);

static inline void transport_count(struct peers *p, enum transport_metric metric, size_t n)
{
    metric_add(&p->metrics[metric], (int64_t)n);
}

#endif
