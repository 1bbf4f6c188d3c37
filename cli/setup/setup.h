/* setup: writes the configuration of one database's machines as files in a directory. It contacts no node.
 *
 *     DIR/nodes               a line for each node: ID NAME HOST PEER_PORT HTTP_PORT first|joins
 *     DIR/secret, accounts.json, ca.pem, ca.key   the shared files, and the CA that signs new certificates
 *     DIR/backup-credentials  a shared file too, if the operator has put it there
 *     DIR/key, backup.key     with --encrypt: the master keys of nodes and backups
 *     DIR/admin/{env,ca.pem,password}, endpoints  for the user of `quorate` (databases.h)
 *     DIR/trial               all nodes run on this machine, with their files in DIR/NAME
 *     DIR/NAME/               the files for /etc/quorate of that machine
 *     DIR/@DATABASE/          the same for a named database, without ca.key and trial, and with:
 *         cluster, source           its cluster-name; for a copy, the database that it was restored from
 *         dropping, NAME/dropped    a drop has begun; that machine has confirmed it
 *     DIR/@DATABASE.SUFFIX/   a dropped database: keeps its ports taken, and its backup.key
 *
 * Existing files are not rewritten, so an interrupted run can be repeated, and manual changes stay. Only the
 * machines' copies of the shared files are updated. --renew and --replace rewrite the files of nodes, and
 * --remove deletes them. A node that began the cluster alone gets the option join when it has peers. */
#ifndef QUORATE_CLI_SETUP_SETUP_H
#define QUORATE_CLI_SETUP_SETUP_H

#include "cli/setup/setup_accounts.h"
#include "clients/c/databases.h"
#include "node/options/options.h"

#define SETUP_ETC   "/etc/quorate"
#define SETUP_UNITS "/etc/systemd/system"

enum {
    SETUP_NODES_MAX = 63,
    SETUP_JOIN_MAX = 16,   /* the maximum number of addresses in a node's option `join` */
    SETUP_NAME_BYTES = 64, /* A machine's name must fit into the common name of a certificate. */
    SETUP_HOST_BYTES = 200,
    SETUP_MARK_BYTES = SETUP_HOST_BYTES + 32,
    SETUP_PLACE_BYTES = DATABASE_NAME_MAX + 32,
};

enum setup_action {
    SETUP_ADD,     /* creates the database, adds machines, or writes the files that are missing */
    SETUP_RENEW,   /* new certificates for the named machines, or for all */
    SETUP_REPLACE, /* new members in place of the named machines */
    SETUP_REMOVE,
    SETUP_ACCOUNT,
    SETUP_RESTORE, /* a new database begins as a copy; an existing one changes only by the steps (steps.h) */
    SETUP_DROP,    /* named machines confirm a drop that has begun */
    SETUP_LIST,
};

struct setup_port {
    unsigned number;
    bool is_chosen; /* false: NUMBER is only for a database that has no port yet */
};

/* What the operator asks for. All strings are borrowed, and NULL if they are not given. */
struct setup_request {
    const char *dir;
    enum setup_action action;
    const char *database;        /* NULL: the default one */
    bool is_for_one;             /* false: a change of machines is also for the named databases */
    const char *const *machines; /* each is NAME or NAME=HOST */
    unsigned machine_count;
    struct setup_port http_port, peer_port;
    unsigned days; /* how long new certificates are valid */
    bool trial, encrypt;
    struct account_change account; /* for SETUP_ACCOUNT */
    struct {
        const char *from, *history, *backups_of;
        const char *key_file, *credentials; /* in place of those in quorated.ini */
        char moment[64]; /* the options of `quorate restore` that choose the point in time, each after a space
                          */
    } restore;
};

enum setup_key { SETUP_NODE_KEY, SETUP_BACKUP_KEY, SETUP_KEYS };
extern const char *const setup_key_files[SETUP_KEYS];

struct setup_node {
    unsigned id;
    char name[SETUP_NAME_BYTES + 1],
        host[SETUP_HOST_BYTES + 1]; /* The host is written as in a URL, so an IPv6 address has brackets. */
    unsigned peer_port, http_port;
    unsigned replaces; /* the id of the member that this node replaces in this run of setup, or 0 */
    char replaced_mark[SETUP_MARK_BYTES]; /* setup_mark() of that member, whose files this run overwrites */
    bool joins;       /* true if the node is configured to join a cluster instead of bootstrapping one */
    bool added;       /* true if this run of setup adds the node */
    bool renewed;     /* true if this run of setup renews the node's certificate */
    bool moved;       /* true if this run of setup gives the node a new host */
    bool got_backups; /* true if this run of setup added backup-dir to the node's configuration */
    /* True if this run of setup added the option `join` to a node that bootstrapped the cluster alone. The
     * option keeps the node from bootstrapping a second cluster if it loses its disk. */
    bool got_join;
    /* True if the node that this one replaces was configured to join the cluster instead of bootstrapping it.
     * Setup cannot tell whether that old node ever became a member. */
    bool replaces_joiner;
    /* For each kind of encryption key (for data files, for backups): true if this run of `quorate setup`
     * added it to the node's configuration. */
    bool got_key[SETUP_KEYS];
};

enum setup_state { SETUP_NEW, SETUP_EXISTS, SETUP_DROPPING, SETUP_DROPPED };

struct setup {
    const struct setup_request *request;
    struct setup_files files;
    char dir[PATH_MAX];
    char database[DATABASE_NAME_MAX + 1]; /* the database's name, or "" for the default database */
    char cluster[SETUP_PLACE_BYTES];
    /* The database's configuration directory, data directory and systemd unit on each server. */
    char etc[SETUP_PLACE_BYTES], data[SETUP_PLACE_BYTES], unit[SETUP_PLACE_BYTES];
    /* Whether the database was new, existing, being dropped or dropped when this run of `quorate setup`
     * began. */
    enum setup_state state;
    struct setup_node node[SETUP_NODES_MAX];
    /* node[] holds the COUNT remaining nodes, followed by the REMOVED nodes that this run of setup
     * removes. */
    unsigned count, removed;
    unsigned last_id;              /* the highest node id ever assigned, kept because ids are never reused */
    unsigned http_port, peer_port; /* the ports that newly added nodes of this database will listen on */
    /* If this database is being added beside others: the existing one whose options it inherits. */
    const struct setup *model;
    bool is_copy; /* true for a new named database that is restored from a backup */
    /* For a restored copy, the name of the original database; otherwise "". */
    char source[DATABASE_CLUSTER_MAX];
    bool trial;
    /* True if the nodes authenticate each other with certificates. It is false for a cluster that an older
     * release set up. */
    bool certified;
};

/* Reads the database in FOLDER ("@shop") of the request's directory, or the default database if FOLDER is
 * NULL. The database need not exist. REQUEST is kept. Errors: Q_CORRUPT, and those of reading files. */
[[nodiscard]] int setup_read(struct setup *s, const struct setup_request *request, const char *folder,
                             struct error *e);
/* Returns the name of the database S, which is DATABASE_DEFAULT for the default one. */
const char *setup_name(const struct setup *s);
/* Returns the node called NAME, or NULL. With BY_ID, NAME may also be the node's id. */
struct setup_node *setup_find(struct setup *s, const char *name, bool by_id);
/* Parses WORD, which is NAME or NAME=HOST. Errors: Q_INVALID. */
[[nodiscard]] int setup_read_word(const char *word, struct setup_node *ret_node, struct error *e);
/* Adds, replaces or removes the machine NODE in the database S, or marks it for a new certificate, as the
 * request says. Unless HAS_HOST is true, a known machine keeps its host. Writes no file. Errors:
 * Q_INVALID, Q_CONFLICT, Q_TOO_BIG. */
[[nodiscard]] int setup_take(struct setup *s, struct setup_node node, bool has_host, struct error *e);
/* Checks that the keys and accounts that setup_write() needs exist. Errors: Q_NOT_FOUND. */
[[nodiscard]] int setup_check_keys(const struct setup *s, struct error *e);
/* Writes the shared configuration files of the database S, and those for each of its machines. Errors: those
 * of setup_files.h. */
[[nodiscard]] int setup_write(struct setup *s, struct error *e);
/* Turns on backups for the named database S, with the backup options of the database MODEL and a folder in
 * MODEL's backup-dir. Does nothing if S already makes backups, or was restored from another database's
 * backups. Call it after setup_write(). Errors: as setup_write() and setup_options(). */
[[nodiscard]] int setup_add_backups(struct setup *s, const struct setup *model, struct error *e);
/* Writes only the files with which the `quorate` client connects to the database S: admin/ca.pem, admin/env
 * and endpoints. */
[[nodiscard]] int setup_write_admin(struct setup *s, struct error *e);

/* Reads NODE's configuration file. Close RET_OPTIONS also after an error. Errors: as options_file(). */
[[nodiscard]] int setup_options(const struct setup *s, const struct setup_node *node,
                                struct options *ret_options, struct error *e);

struct setup_value {
    bool is_read; /* false if the configuration is missing or invalid; TEXT is then "" */
    char text[PATH_MAX];
};

/* Returns the value of one text OPTION in NODE's configuration. */
struct setup_value setup_option(const struct setup *s, const struct setup_node *node, enum option option);
/* Sets RET_LINE to the line of a configuration, without blanks, that tells NODE's machine from the others:
 * its address for the other nodes, or else its id. If NODE replaces a member, it is the line of that member.
 */
void setup_mark(const struct setup *s, const struct setup_node *node, char ret_line[SETUP_MARK_BYTES]);
/* Returns NODE's backup-dir, without final slashes. */
struct setup_value setup_backup_dir(const struct setup *s, const struct setup_node *node);
/* Appends "join = " and the addresses of the nodes listed before NODE. For the first node, it uses those
 * listed after it. */
void setup_put_join(const struct setup *s, const struct setup_node *node, struct buf *text);
bool setup_node_has(const struct setup *s, const struct setup_node *node, const char *file);
/* True if the directory of S, or NODE's folder in it, has a master key for the node's files. */
bool setup_has_node_key(const struct setup *s, const struct setup_node *node);
/* Returns the time zone that `quorate setup` gives S: this machine's. Its name is empty if S exists, or if
 * other machines could not find the zone by its name. */
struct zone_id setup_time_zone(const struct setup *s);
/* True if `quorate setup` writes the option "transactions = deferred", which it does for a new cluster.
 * Machines and databases that are added later inherit the option. */
bool setup_chooses_deferred(const struct setup *s);
/* True if this run of `quorate setup` writes master keys for encryption. */
bool setup_encrypts(const struct setup *s);

#endif
