/* local_cluster: the files and ports of a cluster on this machine. local_nodes.h runs its processes.
 *
 * The directory D holds:
 *     cluster.json   {"quorated":PATH,"nodes":[{"id":1,"http":PORT,"peers":PORT},...],"flags":[...]}, by id.
 *                    "tls":true if its nodes have HTTPS and accounts.
 *                    "chosen":true if the program was chosen by --quorated.
 *                    "test_faults", "exec", "beside" and "cwd" as in struct local_cluster.
 *                    "cuts":[{"node":1,"peer":2,"fault":"cut-to"},...] are in force (local_cuts.h).
 *                    "member":ID is the Raft id of a node that has rejoined after a wipe.
 *                    The first members are 1 to N; higher ids that are missing belong to members that
 *                    joined from elsewhere. "joined":true marks those that are not among the first members,
 *                    "removed":true marks former members, which stay in the list since ids are not reused
 *     endpoints      and the folders @NAME, each of which is such a directory: databases.h
 *     secret         the shared secret of the nodes, mode 0600
 *     ca.*, http.*, accounts.json, admin/password, env
 *                    with HTTPS: as quorate setup makes them (setup_files.h)
 *     nodeN/         the data of node N
 *     nodeN.log      its output, appended
 *     nodeN.pid      its pid when it was last started (process.h)
 *     nodeN.conf     its options, with "exec"
 *     nodeN.beside.log, nodeN.beside.pid
 *                    the same for the program beside it
 *     check.pid      the same for the check of a chaos run */
#ifndef QUORATE_CLI_SETUP_LOCAL_CLUSTER_H
#define QUORATE_CLI_SETUP_LOCAL_CLUSTER_H

#include <limits.h>

#include "base/reporter.h"
#include "clients/c/client.h"

#define LOCAL_CHECK_PID "check.pid"

enum {
    LOCAL_FIRST_MAX = 9,  /* the maximum number of nodes in a new cluster */
    LOCAL_NODES_MAX = 16, /* the maximum number of nodes, including those added or removed later */
    LOCAL_ID_MAX = 1000000,
    LOCAL_FLAGS_MAX = 64,
    LOCAL_URLS_MAX = LOCAL_NODES_MAX * 40,
};

struct local_node {
    unsigned id; /* the number by which the user names the node */
    /* Its id in the cluster: the same, until it rejoins after a wipe. 0 while the new one is unknown. */
    uint64_t member;
    unsigned http_port, peer_port;
    bool joined, removed;
    bool started;      /* true if this process started the node; not saved in cluster.json */
    unsigned replaces; /* the member that the node replaces when it joins, or 0. Not in cluster.json */
    char dir[PATH_MAX], log[PATH_MAX], pid_file[PATH_MAX], config[PATH_MAX];
    char beside_log[PATH_MAX], beside_pid_file[PATH_MAX];
};

struct local_cluster {
    char dir[PATH_MAX], secret[PATH_MAX];
    char quorated[PATH_MAX]; /* The path of the server executable that the cluster was created with. */
    /* The quorated that nodes are started with from now on. It is not saved in cluster.json. */
    char program[PATH_MAX];
    bool chosen;      /* true if the user chose the server's executable with --quorated */
    bool tls;         /* true if the nodes use HTTPS and require a login */
    bool test_faults; /* true if the nodes accept faults, and rejoin after a lost disk */
    /* Shell commands that run as each node and beside each node, in the directory CWD; or NULL. Owned. */
    char *exec, *beside, *cwd;
    json_t *cuts; /* an array; owned */
    unsigned count;
    struct local_node nodes[LOCAL_NODES_MAX];
    const char *const *hosts;  /* as in the plan */
    json_t *flags;             /* extra arguments for every quorated; owned */
    struct reporter *reporter; /* gets the notes and the progress of local_nodes.h; may be NULL */
};

struct local_plan {
    unsigned nodes;
    /* The HTTP port of node 1; the other nodes get the next ports. 0 chooses any free ports. */
    unsigned http_port;
    /* The peer port of node 1. 0 chooses http_port + 1000, or any free ports if http_port is 0, too. */
    unsigned peer_port;
    /* For nodes in network namespaces: the IPv4 address of each, in place of 127.0.0.1. It is kept, and not
     * saved, so only this process can use or restart them, and it must add none. May be NULL. */
    const char *const *hosts;
    const char *quorated;
    bool tls; /* If true, the cluster gets HTTPS and an administrator's account. */
    /* True if the user chose the server's executable with --quorated. Later starts then use that path, even
     * if a newer quorated is installed elsewhere. */
    bool chosen;
    bool test_faults;
    /* A shell command that runs as each node, in place of quorated; or NULL. It implies TEST_FAULTS. {config}
     * in it stands for the path of the node's configuration file, and {node} for the node's number. */
    const char *exec;
    /* A shell command that runs beside each node, with its URL in QUORATE_ENDPOINT; or NULL. It may have
     * {node}. */
    const char *beside;
    json_t *flags; /* a JSON array of extra arguments for every quorated; borrowed */
    /* Unless it is NULL, local_directory_create() calls it to restore node 1, which the other nodes then
     * join. */
    int (*restore)(const void *ctx, const struct local_cluster *c, struct error *e);
    const void *ctx;
};

/* Makes the directory, the secret and cluster.json. Errors: Q_CONFLICT (there is a cluster already),
 * Q_INVALID, Q_IO. Close RET_CLUSTER also after an error, as for local_cluster_load(). */
[[nodiscard]] int local_cluster_create(const char *dir, const struct local_plan *plan,
                                       struct local_cluster *ret_cluster, struct error *e);
/* Removes the files of local_cluster_create() after a failed start, so that the call may be repeated. Does
 * nothing if a node has made its data directory. */
void local_cluster_undo_create(const struct local_cluster *c);
/* Deletes the files of a cluster that is stopped. Other files, such as backups, stay. Errors: Q_IO. */
[[nodiscard]] int local_cluster_delete(const struct local_cluster *c, struct error *e);
/* Reads the local cluster in DIR. Errors: Q_NOT_FOUND if DIR has no cluster; Q_CORRUPT if its cluster.json is
 * invalid. */
[[nodiscard]] int local_cluster_load(const char *dir, struct local_cluster *ret_cluster, struct error *e);
void local_cluster_close(struct local_cluster *c);

/* Locks the directory DIR, so that no process of a node starts while its files are deleted. Waits for
 * another holder. The caller closes RET_FD. Errors: those of errno. */
[[nodiscard]] int local_cluster_lock(const char *dir, int *ret_fd, struct error *e);

/* Writes the files `cluster.json` and `endpoints` in C's directory. Errors: Q_IO, Q_INVALID. */
[[nodiscard]] int local_cluster_save(const struct local_cluster *c, struct error *e);

/* Replaces the command that runs beside each node, and saves cluster.json. No node may run. */
[[nodiscard]] int local_cluster_set_beside(struct local_cluster *c, const char *command, struct error *e);

/* Returns the value of NAME, such as "--config", among the FLAGS of quorated, or NULL if it is absent. */
const char *local_flags_value(const json_t *flags, const char *name);
/* True if FLAGS has --temporary. Such a node has no directory nodeN/, and is the cluster's only node. */
bool local_flags_are_temporary(const json_t *flags);

/* Adds a node that will join as ID, which must be higher than all earlier ids, and saves cluster.json.
 * Errors: Q_TOO_BIG, Q_IO. */
[[nodiscard]] int local_cluster_add(struct local_cluster *c, unsigned id, struct local_node **ret_node,
                                    struct error *e);
/* Undoes local_cluster_add() for a node that failed to join. */
[[nodiscard]] int local_cluster_undo_add(struct local_cluster *c, struct error *e);
/* Records in cluster.json that node ID is no longer a member. */
[[nodiscard]] int local_cluster_mark_removed(struct local_cluster *c, unsigned id, struct error *e);

/* Finds node ID. Errors: Q_NOT_FOUND if there is none, or it was removed. */
[[nodiscard]] int local_cluster_node(const struct local_cluster *c, int64_t id,
                                     const struct local_node **ret_node, struct error *e);
const char *local_node_host(const struct local_cluster *c, const struct local_node *node);
/* Writes the URL of NODE's HTTP port into URL, and returns URL. */
const char *local_node_url(const struct local_cluster *c, const struct local_node *node,
                           char url[ENDPOINT_MAX]);
/* Lists the URLs of all nodes that are not removed. The node LAST, if not NULL, comes last. */
void local_cluster_endpoints(const struct local_cluster *c, const struct local_node *last,
                             struct endpoints *ret_endpoints);
/* Writes the URLs of all nodes that are not removed into URLS, separated by commas. Returns URLS. */
const char *local_cluster_urls(const struct local_cluster *c, char urls[LOCAL_URLS_MAX]);

/* Fails with Q_CONFLICT if one of NODE's ports is in use. */
[[nodiscard]] int local_node_check_ports(const struct local_node *node, struct error *e);

enum { LOCAL_BLOCK_PORTS = 2 * LOCAL_NODES_MAX };

/* Finds a block of that many free TCP ports of the loopback address. No other call, in any process, gets that
 * block while this process runs, or while a node listens on one of its ports. Errors: Q_IO. */
[[nodiscard]] int local_ports_claim(unsigned *ret_first, struct error *e);

#endif
