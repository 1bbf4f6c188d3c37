/* cluster_view: asks each node in turn for its /status, and merges the answers into one view of the
 * cluster. */
#ifndef QUORATE_CLIENTS_C_CLUSTER_VIEW_H
#define QUORATE_CLIENTS_C_CLUSTER_VIEW_H

#include <stddef.h>
#include <stdint.h>

#include "clients/c/client.h"

enum { CLUSTER_VIEW_MAX = 32, CLUSTER_VIEW_PROBE_MS = 1500 };

struct node_view {
    uint64_t id;             /* the node's id; 0: unknown */
    char url[ENDPOINT_MAX];  /* the node's HTTP address; "" if unknown */
    char told[ENDPOINT_MAX]; /* the node's URL as the members advertise it to clients, or "" */
    char address[128];       /* the host:port at which other nodes connect to this node */
    char role[16];           /* this node's role as other nodes report it, such as "voter", or "" */
    bool answered;           /* true if the node has answered at URL */
    bool removed;
    bool connected; /* true if a node that has answered has a connection to this one */
    /* The node's /status and the object "quorate" in it, borrowed from the view, or NULL. A node without a
     * URL has them if another member has passed them on. */
    json_t *status;
    const json_t *own;
    /* The weakest encryption among the connections of other nodes to this node: "certificate", "tls" or
     * "none"; "" if no node reports it. */
    char encryption[16];
    char refusal[ERROR_TEXT_MAX]; /* why a peer refuses the node's connections or certificate, or "" */
    /* True if a peer refuses this node's connections. False if no peer reports a problem, or if the peer
     * rejects this node's certificate but can still reach the node. */
    bool refused;
    char error[160]; /* the error message if the node did not answer the request for /status */
};

struct cluster_view {
    unsigned count; /* the number of entries in nodes[], which is sorted by node id */
    struct node_view nodes[CLUSTER_VIEW_MAX];
    uint64_t leader; /* The leader's id, according to the node that reports the highest term; 0 if unknown. */
    uint64_t term;
    json_t *answers; /* array of the /status answers of all nodes */
};

/* Asks the client's endpoints and every node that they name, each once and for at most PROBE_MS. Errors:
 * Q_NO_LEADER or Q_DENIED, with the last reason, if no node answered. Close the view even after an error. */
[[nodiscard]] int cluster_view_fetch(struct client *c, uint64_t probe_ms, struct cluster_view *ret_view,
                                     struct error *e);
/* Calls cluster_view_fetch() with CLUSTER_VIEW_PROBE_MS. If no node answers, calls it again with the client's
 * timeout, because the nodes may only be slow. */
[[nodiscard]] int cluster_view_await(struct client *c, struct cluster_view *ret_view, struct error *e);
/* Calls cluster_view_fetch() with CLUSTER_VIEW_PROBE_MS, and a client of its own for ENDPOINTS. */
[[nodiscard]] int cluster_view_of(const struct endpoints *endpoints, struct cluster_view *ret_view,
                                  struct error *e);
/* Asks only the node at URL, for its own state and the addresses of the others. Errors: as client_call() for
 * a probe, Q_CORRUPT. */
[[nodiscard]] int cluster_view_ask(struct client *c, const char *url, uint64_t probe_ms,
                                   struct cluster_view *ret_view, struct error *e);
/* Asks each node that VIEW names, and that was not asked yet; one without a URL through another member. */
void cluster_view_ask_others(struct client *c, uint64_t probe_ms, struct cluster_view *view);
/* Returns the report of member ID in /v1/cluster/overview, with its events after the id AFTER, or NULL. The
 * caller releases it. */
json_t *cluster_view_report(struct client *c, const struct cluster_view *view, uint64_t id, uint64_t after);
/* Says why NODE has not answered, as a predicate: "does not answer", or that it has no URL. */
const char *cluster_view_silence(const struct node_view *node);
void cluster_view_close(struct cluster_view *view);
/* Copies the message of error E into RET_WHY without its closing advice (CURL_ADVICE), which applies only if
 * no node answers. */
void cluster_view_reason(const struct error *e, char *ret_why, size_t max);
/* Returns how a node's files are encrypted: "plain", "partly", or the id of the master key if all are. OWN is
 * the object "quorate" of the node's /status, and owns the result. Returns "" if OWN is NULL. */
const char *cluster_view_disk(const json_t *own);
/* Returns the leader, borrowed from VIEW, or NULL if VIEW knows no leader. */
const struct node_view *cluster_view_leader(const struct cluster_view *view);
/* Returns the leader's URL, or "". */
const char *cluster_view_leader_url(const struct cluster_view *view);

/* Fetches /v1/cluster/members within TIMEOUT_MS. Prefers the leader's answer, reached through any node, then
 * that of any member, then that of a removed node. With REMOVED_TOO the list includes removed members. The
 * caller releases RET_ROSTER. Errors: as client_call(); Q_CORRUPT if the server is not a node. */
[[nodiscard]] int roster_fetch(struct client *c, bool removed_too, uint64_t timeout_ms, json_t **ret_roster,
                               struct error *e);

#endif
