/* local_cluster: a cluster of real quorated processes on this machine, in one directory. It does not know how
 * its commands are called.
 *
 * The directory D holds:
 *     cluster.json   {"quorated":PATH,"nodes":[{"id":1,"http":PORT,"peers":PORT},...],"flags":[...]}, by id.
 *                    "tls":true if its nodes have HTTPS and accounts.
 *                    "chosen":true if the program was chosen by --quorated.
 *                    The first members are 1 to N; ids that are missing behind them are of members that
 *                    joined from elsewhere. "joined":true marks those that are not among the first members,
 *                    "removed":true those that are members no more: they keep their line, as ids are not
 *                    used twice
 *     endpoints      and the folders @NAME, each of which is such a directory: databases.h
 *     secret         what the nodes prove to each other, mode 0600
 *     ca.*, http.*, accounts.json, admin/password, env
 *                    with HTTPS: as quorate setup makes them (setup_files.h)
 *     nodeN/         the data of node N
 *     nodeN.log      its output, appended
 *     nodeN.pid      its pid when it was last started
 *     nodeN.program  what it was started with then, if that is not "quorated"
 *
 * HOME/.quorate_local has the directory of the one with HTTPS that was started last: commands without an
 * endpoint ask it, accept its CA, and log in as its administrator. */
#ifndef QUORATE_CLI_LOCAL_LOCAL_CLUSTER_H
#define QUORATE_CLI_LOCAL_LOCAL_CLUSTER_H

#include <limits.h>

#include "cli/common/args.h"
#include "cli/net/client.h"

enum {
    LOCAL_FIRST_MAX = 9,  /* nodes of a new cluster */
    LOCAL_NODES_MAX = 16, /* with those that joined, and those that were removed */
    LOCAL_ID_MAX = 1000000,
    LOCAL_FLAGS_MAX = 64,
    LOCAL_WHY_MAX = 320,
    LOCAL_URLS_MAX = LOCAL_NODES_MAX * 40,
};

struct local_node {
    unsigned id;
    unsigned http_port, peer_port;
    bool joined, removed;
    bool started;      /* by this process. Not in the file */
    unsigned replaces; /* it is to join in the place of this one; 0: of none. Not in the file */
    char dir[PATH_MAX], log[PATH_MAX], pid_file[PATH_MAX], program_file[PATH_MAX];
};

struct local_cluster {
    char dir[PATH_MAX], secret[PATH_MAX];
    char quorated[PATH_MAX]; /* the first program of its nodes */
    char program[PATH_MAX];  /* what they are started with from now on. Not in the file */
    bool chosen;             /* by --quorated */
    bool tls;                /* HTTPS, and accounts */
    unsigned count;
    struct local_node nodes[LOCAL_NODES_MAX];
    json_t *flags; /* more for every quorated; owned */
};

struct local_plan {
    unsigned nodes;
    unsigned http_port; /* of node 1, the others follow; 0: free ones */
    unsigned peer_port; /* of node 1; 0: http_port + 1000, or free ones */
    const char *quorated;
    bool tls;      /* with HTTPS, and an administrator */
    bool is_copy;  /* node 1 gets a backup, and the others join it */
    bool chosen;   /* always this program, also after an upgrade */
    json_t *flags; /* an array of texts; borrowed */
};

/* Makes the directory, the secret and cluster.json. Errors: Q_CONFLICT (there is a cluster already),
 * Q_INVALID, Q_IO. Like that of load(), the cluster is to be closed also after an error. */
int local_cluster_create(const char *dir, const struct local_plan *plan, struct local_cluster *ret_cluster,
                         struct error *e);
/* It did not come to that: removes what create() made, so that it may be called again, unless a node has made
 * its directory. */
void local_cluster_undo_create(const struct local_cluster *c);
/* Deletes the files of a cluster that is stopped. Other files, such as backups, stay. Errors: Q_IO. */
int local_cluster_delete(const struct local_cluster *c, struct error *e);
/* Errors: Q_NOT_FOUND (no cluster there), Q_CORRUPT (cluster.json). */
int local_cluster_load(const char *dir, struct local_cluster *ret_cluster, struct error *e);
void local_cluster_close(struct local_cluster *c);

/* Writes cluster.json and endpoints. Errors: Q_IO, Q_INVALID. */
int local_cluster_save(const struct local_cluster *c, struct error *e);

/* Whether FLAGS for quorated make a temporary node, which has no nodeN/ and is the only one. */
bool local_flags_are_temporary(const json_t *flags);

/* One more node, that is to join as ID, which is higher than all before; cluster.json has it when this
 * returns. Errors: Q_TOO_BIG, Q_IO. */
int local_cluster_add(struct local_cluster *c, unsigned id, struct local_node **ret_node, struct error *e);
/* It did not come to that: takes the last node out again. */
int local_cluster_undo_add(struct local_cluster *c, struct error *e);
/* The node with this id is a member no more. */
int local_cluster_mark_removed(struct local_cluster *c, unsigned id, struct error *e);

/* The node with this id; Q_NOT_FOUND: there is none, or it was removed. */
int local_cluster_node(const struct local_cluster *c, int64_t id, const struct local_node **ret_node,
                       struct error *e);
/* Where NODE answers HTTP. Returns URL. */
const char *local_node_url(const struct local_cluster *c, const struct local_node *node,
                           char url[ENDPOINT_MAX]);
/* Those of all nodes that are not removed. LAST, if not NULL, is behind the others. */
void local_cluster_endpoints(const struct local_cluster *c, const struct local_node *last,
                             struct endpoints *ret_endpoints);
/* The same with commas between them. Returns URLS. */
const char *local_cluster_urls(const struct local_cluster *c, char urls[LOCAL_URLS_MAX]);

/* The node's process, verified. Errors: Q_NOT_FOUND (it does not run). RET_FD, if not NULL, is a pidfd to be
 * closed by the caller. */
int local_node_find(const struct local_cluster *c, const struct local_node *node, pid_t *ret_pid, int *ret_fd,
                    struct error *e);
/* Q_CONFLICT if somebody has one of its ports. */
int local_node_check_ports(const struct local_node *node, struct error *e);
/* Starts the process; does not wait until it is ready. Errors: Q_CONFLICT (it runs, or a port is in use),
 * Q_NOT_FOUND, Q_IO. */
int local_node_start(const struct local_cluster *c, struct local_node *node, struct error *e);
/* Whether /readyz says 200 now; if not, why, as far as the node says so itself, or "". Errors: Q_CLOSED the
 * process has ended; the text is the last line of its log. Q_CONFLICT it was removed from the cluster, and
 * never will be. Q_DENIED it has accounts, and this process logs in to none that may ask. */
int local_node_ready(const struct local_cluster *c, const struct local_node *node, bool *ret_ready,
                     char ret_why[LOCAL_WHY_MAX], struct error *e);

/* All requests of this process go to C. Nothing without HTTPS. Errors: those of its files. */
int local_access_take(const struct local_cluster *c, struct error *e);
/* The same for the cluster that was started last, unless A names another one. RET_ENDPOINTS stays as it is if
 * there is none with HTTPS. The environment does so, too: other programs that a command starts find the
 * cluster themselves, with its certificate and account. */
void local_access_find(const struct args *a, struct endpoints *ret_endpoints);
/* C was started: it is found from now on. One without HTTPS is found at the default endpoint, if it has that.
 */
void local_access_remember(const struct local_cluster *c);
/* --database looks into DIR from now on. */
void local_access_remember_databases(const char *dir);
/* C was stopped. */
void local_access_forget(const struct local_cluster *c);

/* Writes a text over what PATH held, for its owner alone. */
int local_write_file(const char *path, struct error *e, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

enum { LOCAL_PORTS_MAX = 64 };

/* COUNT different TCP ports of the loopback address that are free now. Errors: Q_IO. */
int local_ports_free(unsigned count, unsigned *ret_ports, struct error *e);

#endif
