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

/* All metrics: X(ID, kind, name, labels, help). Metrics with the same name must be adjacent. */
#define TRANSPORT_METRICS(X)                                                                                 \
    X(CONNECTED, METRIC_GAUGE, "quorate_peers_connected", NULL, "Members that this node is connected to.")   \
    X(ENCRYPTED, METRIC_GAUGE, "quorate_peers_encrypted", NULL,                                              \
      "Members that this node is connected to by TLS.")                                                      \
    X(CERTIFIED, METRIC_GAUGE, "quorate_peers_certified", NULL,                                              \
      "Members that this node is connected to with mutually accepted certificates.")                         \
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
      "Messages dropped because there was no connection, or its queue was full.")                            \
    X(DROPPED_BULK, METRIC_COUNTER, "quorate_peers_frames_dropped_total", "queue=\"bulk\"", "")

enum transport_metric {
#define X(id, kind, name, labels, help) TRANSPORT_##id,
    TRANSPORT_METRICS(X)
#undef X
        TRANSPORT_METRICS_COUNT
};

enum { TRANSPORT_SECRET_GONE = 255 };

/* Interval between two reports of one cause. It doubles each time, because nodes retry forever. */
enum { TRANSPORT_REPORT_MS = 1000, TRANSPORT_REPORT_MAX_MS = 60000 };

/* The last reported refusal, by this node's handshake role and by error code. */
struct transport_reports {
    struct transport_report {
        uint64_t at_ms, wait_ms; /* time of the report, and interval until the next (0: never reported) */
        uint32_t text;           /* checksum of the error text */
        unsigned times;          /* refusals since the report */
    } of[2][Q_CODES];
};

/* The state that all connections of one node share. A guest has neither members nor a listener. */
struct peers {
    OBJECT_MAGIC;
    struct env *env;
    struct peers_self self;
    struct peers_secrets secrets;
    uint8_t next_secret[HANDSHAKE_NEXT];
    char api_address[PEERS_ADDRESS_MAX + 1], address[PEERS_ADDRESS_MAX + 1];
    struct list members;  /* struct peer */
    struct list gone;     /* struct peer: former members whose last connection has not ended yet */
    struct list inbounds; /* struct inbound */
    struct probe *probe;  /* see rivals.h; NULL: none runs */
    uint64_t last_guest;  /* number of the latest guest */
    struct transport_reports stranger_reports;
    struct peers_config config; /* only its callbacks and ELSEWHERE stay valid */
    unsigned sessions;          /* number of sessions that have not ended */
    struct env_listener *listener;
    struct env_timer *end; /* calls CLOSED */
    void (*closed)(void *ctx);
    struct metric metrics[TRANSPORT_METRICS_COUNT];
};

/* Initialises P, in the caller's memory, for a node that wants to join. Errors: Q_INVALID (the secret). */
[[nodiscard]] int transport_init_guest(struct peers *p, struct env *env, bool certificates,
                                       const struct peers_secrets *secrets, struct error *e);

/* NULL if ID is not another member. */
struct peer *transport_member(const struct peers *p, uint64_t id);
/* Records that a node of another cluster has answered at the address of member ID. */
void transport_note_foreign(struct peers *p, uint64_t id);
/* Call it when a session ends that is counted in SESSIONS. */
void transport_session_ended(struct peers *p);

/* Counts a refusal in the metric BY, and reports it to the owner. ROLE is this node's. Reports with the same
 * code, ROLE and member ID are at least TRANSPORT_REPORT_MS apart; the interval grows while the text stays
 * the same. All nodes that are not members, or gave no id (0), count as one. */
void transport_refused(struct peers *p, enum handshake_role role, enum transport_metric by,
                       const char *address, uint64_t id, const struct error *why);

static inline void transport_count(struct peers *p, enum transport_metric metric, size_t n)
{
    metric_add(&p->metrics[metric], (int64_t)n);
}

#endif
