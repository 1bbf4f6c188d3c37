/* cluster_view: what all nodes say about themselves and each other, asked from outside, one after the other.
 * It does not know how it is printed. */
#ifndef QUORATE_CLI_NET_CLUSTER_VIEW_H
#define QUORATE_CLI_NET_CLUSTER_VIEW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cli/net/client.h"

enum { CLUSTER_VIEW_MAX = 32, CLUSTER_VIEW_PROBE_MS = 1500 };

struct node_view {
    uint64_t id;             /* 0: never learned */
    char url[ENDPOINT_MAX];  /* of its HTTP port; "" if unknown */
    char told[ENDPOINT_MAX]; /* the URL that members tell clients; "" if none does */
    char address[128];       /* for its peers */
    char role[16];           /* "voter", "standby", ... as the others say; "" if nobody did */
    bool answered, removed;
    const json_t *own; /* "quorate" in its /status; NULL: it did not answer. Borrowed from the view */
    /* Of the connections that other nodes have to it, the weakest: "certificate", "tls", "none"; "" if no
     * node says. */
    char encryption[16];
    char refusal[ERROR_TEXT_MAX]; /* why another node refuses its connections or its certificate; "": none
                                     does */
    bool refused;                 /* its connections */
    char error[160];              /* why it did not answer */
};

struct cluster_view {
    unsigned count; /* nodes, by id */
    struct node_view nodes[CLUSTER_VIEW_MAX];
    uint64_t leader; /* as the answer of the highest term says; 0: unknown */
    uint64_t term;
    json_t *answers; /* of all nodes */
};

/* Asks the client's endpoints and every node that they name, each once and for PROBE_MS at most. Errors:
 * Q_NO_LEADER if nobody answered, with the last reason. The view is to be closed also after an error. */
int cluster_view_fetch(struct client *c, uint64_t probe_ms, struct cluster_view *ret_view, struct error *e);
/* The same for CLUSTER_VIEW_PROBE_MS, and if no node answers, again for the client's timeout: all may only be
 * slow. */
int cluster_view_await(struct client *c, struct cluster_view *ret_view, struct error *e);
/* Asks only the node at URL: what it says of itself, and where the others are. Errors: as client_call() for a
 * probe, Q_CORRUPT. */
int cluster_view_ask(struct client *c, const char *url, uint64_t probe_ms, struct cluster_view *ret_view,
                     struct error *e);
void cluster_view_close(struct cluster_view *view);
/* Why a node did not answer, without the advice for the case that none does. */
void cluster_view_reason(const struct error *e, char *ret_why, size_t max);
/* What OWN, of struct node_view, says of the node's files: "plain", "partly", or the id of the master key if
 * all are encrypted; "" if OWN is NULL. Borrowed from it. */
const char *cluster_view_disk(const json_t *own);
/* The node that leads, as far as VIEW knows; NULL if it does not. Borrowed. */
const struct node_view *cluster_view_leader(const struct cluster_view *view);
/* Its URL, or "". */
const char *cluster_view_leader_url(const struct cluster_view *view);

/* What one node says of its accounts: each decides with its own file. */
struct account_list {
    uint64_t id;
    const char *digest; /* "none": it has no accounts; "": it did not answer, or is older than this */
};

/* Whether the node at I has other accounts than most of LISTS, or, if as many nodes have one kind as
 * another, than the first of them. ret_why: how they differ, as the rest of a sentence about the node. */
bool account_list_differs(const struct account_list *lists, unsigned count, unsigned i, char *ret_why,
                          size_t max);

/* The answer of /v1/cluster/members: the members as the leader knows them, asked by way of any node, for up
 * to TIMEOUT_MS; if there is none, as any node that answers does, and as one that was removed only if no
 * other answers. With REMOVED_TOO those that were removed are in it as well. Errors: as client_call(),
 * Q_CORRUPT (what answers is no node). The roster is to be released by the caller. */
int roster_fetch(struct client *c, bool removed_too, uint64_t timeout_ms, json_t **ret_roster,
                 struct error *e);

#endif
