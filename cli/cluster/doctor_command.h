/* doctor: what is wrong with a cluster, out of what its nodes say, and with the machine of a node, by its
 * configuration file. For the command, and for tests, which look without a cluster. */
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
    DOCTOR_CLOCK,
    DOCTOR_DISK_SPACE,
    DOCTOR_DISK_WAIT,
    DOCTOR_DISK_SYNC,
    DOCTOR_OPEN_FILES,
    DOCTOR_VERSION,
    DOCTOR_SQLITE,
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
    DOCTOR_CHECKS
};

struct doctor_finding {
    enum doctor_check check;
    char database[DATABASE_NAME_MAX + 1]; /* "": the one that was asked */
    uint64_t node;                        /* 0: the cluster, or this machine */
    char what[DOCTOR_WHAT_MAX], fix[DOCTOR_FIX_MAX];
};

/* A member, as the cluster names it, and what was heard at its URL. */
struct doctor_node {
    uint64_t id; /* 0: an endpoint that no member names */
    char url[300], peers[260], error[ERROR_TEXT_MAX];
    char told[ERROR_TEXT_MAX]; /* what is wrong at the URL that members tell clients; "": nothing */
    json_t *status;            /* of /status; NULL: no answer, and ERROR says why */
    int reason;                /* of ERROR; 0: none */
    bool denied;               /* it refused the login, which at least one other node accepts */
    bool votes;
    int64_t asked_ms, answered_ms;    /* this machine's clock around it, Unix time */
    uint64_t files_open, files_limit; /* 0: not known */
};

struct doctor {
    const struct args *args;
    struct client *client;
    unsigned count; /* nodes */
    struct doctor_node nodes[DOCTOR_NODES_MAX];
    unsigned other_nodes;        /* of the named databases */
    json_t *named;               /* for each of them, the times of its restore test and its archive */
    bool ignored[DOCTOR_CHECKS]; /* not wanted */
    unsigned found;
    struct doctor_finding finding[DOCTOR_FINDINGS_MAX];
};

/* All checks that need the nodes' answers alone. NOW_MS: Unix time. */
void doctor_look(struct doctor *d, uint64_t now_ms);
/* Unix time up to which the archive is complete; 0: no node knows, or it cannot be restored. */
uint64_t doctor_archived_ms(const struct doctor *d);

/* MACHINE has the options of its node, by name. RET_URL: where a program on the machine reaches it; "" if it
 * has no HTTP port. */
void doctor_machine_url(const json_t *machine, char ret_url[ENDPOINT_MAX]);
/* Writes a few blocks into a file without a name in its directory, to measure the disk. */
void doctor_machine_look(const json_t *machine, struct doctor *d);
/* Whether a node would start with the configuration file at PATH, and the files that it names. */
void doctor_config_look(const char *path, struct doctor *d);

#endif
