/* doctor: diagnoses a cluster from the status of its nodes, and checks a node's machine against the node's
 * configuration file. This header lets tests run the checks without a cluster. */
#ifndef QUORATE_CLI_CLUSTER_DOCTOR_COMMAND_H
#define QUORATE_CLI_CLUSTER_DOCTOR_COMMAND_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "cli/net/databases.h"
#include "cli/net/endpoints.h"

enum {
    DOCTOR_NODES_MAX = 32,
    DOCTOR_FINDINGS_MAX = 128,
    DOCTOR_WHAT_MAX = 2 * ERROR_TEXT_MAX + 100,
    DOCTOR_FIX_MAX = 400,
};

enum doctor_check {
    DOCTOR_UNREACHABLE,
    DOCTOR_ADDRESS,
    DOCTOR_PEERS,
    DOCTOR_LEADER,
    DOCTOR_READY,
    DOCTOR_STUCK_ENTRY,
    DOCTOR_CLOCK,
    DOCTOR_DISK_SPACE,
    DOCTOR_DISK_WAIT,
    DOCTOR_DISK_SYNC,
    DOCTOR_OPEN_FILES,
    DOCTOR_VERSION,
    DOCTOR_SQLITE,
    DOCTOR_SQLITE_KEPT,
    DOCTOR_BEHIND_OTHERS,
    DOCTOR_BACKUP,
    DOCTOR_CERTIFICATE,
    DOCTOR_ACCOUNTS,
    DOCTOR_SECRETS,
    DOCTOR_OPEN_PORT,
    DOCTOR_SECRET_FILE,
    DOCTOR_CONFIG,
    DOCTOR_FILES,
    DOCTOR_TRANSACTION,
    DOCTOR_RULE,
    DOCTOR_ENCRYPTION,
    DOCTOR_KEY_AGE,
    DOCTOR_KEY_FILE,
    DOCTOR_KEY_DISK,
    DOCTOR_LEADERS,
    DOCTOR_MEMORY,
    DOCTOR_VOTERS,
    DOCTOR_DATA,
    DOCTOR_HISTORY,
    DOCTOR_JOBS,
    DOCTOR_CONDITION, /* of a later release */
    DOCTOR_CHECKS
};

struct doctor_finding {
    enum doctor_check check;
    /* The database in which `quorate doctor` found a problem; "" means the one that the command connects
     * to. */
    char database[DATABASE_NAME_MAX + 1];
    /* The id of the node that has the problem; 0 means the whole cluster, or this machine. */
    uint64_t node;
    char what[DOCTOR_WHAT_MAX], why[DOCTOR_FIX_MAX], fix[DOCTOR_FIX_MAX];
    char condition[40]; /* its name, if the finding is one (conditions.h) */
    uint64_t since_ms;  /* Unix time; 0: unknown */
};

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

struct doctor {
    const struct args *args;
    struct client *client;
    unsigned count; /* the number of entries in nodes[] */
    struct doctor_node nodes[DOCTOR_NODES_MAX];
    unsigned other_nodes; /* the total number of nodes in all databases other than the default one */
    /* This JSON object maps each database other than the default one to two times: when its backups were last
     * restored as a test, and up to when its Raft log is archived. */
    json_t *named;
    bool ignored[DOCTOR_CHECKS]; /* the checks that --ignore names */
    unsigned found;
    struct doctor_finding finding[DOCTOR_FINDINGS_MAX];
};

/* Runs all checks that need only the responses of the nodes. */
void doctor_look(struct doctor *d);
/* Returns the Unix time up to which the backups' archive of the Raft log is complete. Returns 0 if that is
 * unknown, or if the archive cannot be restored. */
uint64_t doctor_archived_ms(const struct doctor *d);

/* Sets RET_URL to the URL at which a program on a node's own machine reaches the node, or to "" if it has no
 * HTTP port. The JSON object MACHINE maps the node's option names to their values. */
void doctor_machine_url(const json_t *machine, char ret_url[ENDPOINT_MAX]);
/* Checks the port, secrets, keys and disk that the node configuration MACHINE names. Measures the latency of
 * a few writes to an unnamed file in the node's data directory. */
void doctor_machine_look(const json_t *machine, struct doctor *d);
/* Checks that a node would start with the configuration file at PATH and the files that it names. */
void doctor_config_look(const char *path, struct doctor *d);

#endif
