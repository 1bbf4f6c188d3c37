/* doctor_cluster: the checks of `quorate doctor` that need only the status of a cluster's nodes. */
#ifndef QUORATE_CLI_CLUSTER_DOCTOR_CLUSTER_H
#define QUORATE_CLI_CLUSTER_DOCTOR_CLUSTER_H

#include "cli/cluster/doctor_report.h"

enum { DOCTOR_NODES_MAX = 32 };

/* A member from the cluster's list of members, and the response at its URL. */
struct doctor_node {
    uint64_t id; /* the member's id, or 0 for an endpoint that belongs to no member */
    char url[300], peers[260], error[ERROR_TEXT_MAX];
    char told[ERROR_TEXT_MAX]; /* What is wrong with the URL that the node advertises to clients, or "". */
    json_t *status; /* The node's response to /status. If it is NULL, the field `error` says why. */
    int reason;     /* why the request for the node's status failed (enum error_reason), or 0 */
    bool denied;    /* true if this node refused a login that another node accepts */
    bool votes;
    /* The Unix time on this machine before and after the node was asked for its status. */
    int64_t asked_ms, answered_ms;
};

/* The caller fills in the nodes. */
struct doctor_cluster {
    unsigned count; /* the number of entries in nodes[] */
    struct doctor_node nodes[DOCTOR_NODES_MAX];
    struct doctor_report report;
};

/* Runs all checks, and adds their findings to the report of D. */
void doctor_cluster_look(struct doctor_cluster *d);
/* Returns a new object with two Unix times, which are 0 if unknown: "restore_tested_ms", of the last restore
 * test that succeeded, and "archive_complete_ms", up to which the archive of the Raft log can be restored. */
json_t *doctor_cluster_backup_times(const struct doctor_cluster *d);

/* True if NODE has answered with this STATE, such as "leader". */
bool doctor_cluster_has_state(const struct doctor_node *node, const char *state);
/* Returns "" if NODE reports none. */
const char *doctor_cluster_backup_dir(const struct doctor_node *node);
/* True if the node with this STATUS is connected to member ID. */
bool doctor_cluster_is_connected(const json_t *status, uint64_t id);
/* Returns the advice for a node that gives no status because of REASON, or NULL for the default advice. */
const char *doctor_cluster_cure_silence(int reason);

#endif
