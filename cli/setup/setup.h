/* setup: the configuration of one database on its machines, as files of a directory. It asks no node.
 *
 *     DIR/nodes               a line for each node: ID NAME HOST PEER_PORT HTTP_PORT first|joins
 *     DIR/secret, accounts.json, ca.pem, ca.key   what all have, and what signs new certificates
 *     DIR/key, backup.key     with --encrypt: the master keys of nodes and backups
 *     DIR/admin/{env,ca.pem,password}, endpoints  for the user of `quorate` (databases.h)
 *     DIR/trial               all nodes run on this machine, with their files in DIR/NAME
 *     DIR/NAME/               what goes to /etc/quorate of that machine
 *     DIR/@DATABASE/          the same for a named database, without ca.key and trial, and with:
 *         cluster, source           its cluster-name; of a copy, the database that it began with
 *         dropping, NAME/dropped    a drop has begun; that machine has confirmed it
 *     DIR/@DATABASE.SUFFIX/   a dropped database: keeps its ports taken, and its backup.key
 *
 * What exists is not written again, so an interrupted run is repeated, and what a person has changed stays.
 * Only the copies of what all have follow a change of it. --renew and --replace write files of nodes again,
 * and --remove deletes them. */
#ifndef QUORATE_CLI_SETUP_SETUP_H
#define QUORATE_CLI_SETUP_SETUP_H

#include "cli/net/databases.h"
#include "cli/setup/setup_files.h"
#include "node/options/options.h"

#define SETUP_ETC   "/etc/quorate"
#define SETUP_UNITS "/etc/systemd/system"

enum {
    SETUP_NODES_MAX = 63,
    SETUP_NAME_BYTES = 64, /* of a certificate's common name */
    SETUP_HOST_BYTES = 200,
    SETUP_PLACE_BYTES = DATABASE_NAME_MAX + 32,
};

enum setup_key { SETUP_NODE_KEY, SETUP_BACKUP_KEY, SETUP_KEYS };
extern const char *const setup_key_files[SETUP_KEYS];

struct setup_node {
    unsigned id;
    char name[SETUP_NAME_BYTES + 1],
        host[SETUP_HOST_BYTES + 1]; /* as in a URL: an IPv6 address has brackets */
    unsigned peer_port, http_port;
    unsigned replaces;        /* by this run: the member whose place it takes; 0: none */
    bool joins;               /* a cluster that was there before it */
    bool added;               /* by this run */
    bool renewed;             /* its certificate, by this run */
    bool moved;               /* to a new host, by this run */
    bool got_backups;         /* its configuration has got backup-dir, by this run */
    bool got_key[SETUP_KEYS]; /* its configuration has got the option, by this run */
};

enum setup_state { SETUP_NEW, SETUP_EXISTS, SETUP_DROPPING, SETUP_DROPPED };

struct setup {
    const struct args *args;
    struct setup_files files;
    char dir[PATH_MAX];
    char database[DATABASE_NAME_MAX + 1]; /* "": the default one */
    char cluster[SETUP_PLACE_BYTES];
    char etc[SETUP_PLACE_BYTES], data[SETUP_PLACE_BYTES], unit[SETUP_PLACE_BYTES]; /* on a machine */
    enum setup_state state;                                                        /* before this run */
    struct setup_node node[SETUP_NODES_MAX];
    unsigned count, removed;           /* those that this run removes are behind the others */
    unsigned last_id;                  /* of all nodes, also of removed ones: a cluster takes no id twice */
    unsigned http_port, peer_port;     /* of a node that is added */
    const struct setup *model;         /* a new named database gets the options of this one */
    bool is_copy;                      /* a new named database that begins with a backup */
    char source[DATABASE_CLUSTER_MAX]; /* the line of DATABASE_SOURCE; "": it is no copy */
    bool trial;
    bool certified; /* the nodes prove their identity by certificates: not in directories of older releases */
};

/* Reads the database in FOLDER ("@shop") of the directory that A names; NULL: the default one. It need not
 * exist. Errors: Q_CORRUPT, and those of the files. */
int setup_read(struct setup *s, const struct args *a, const char *folder, struct error *e);
/* By its name, or with BY_ID also by its id; NULL: there is none. */
struct setup_node *setup_find(struct setup *s, const char *name, bool by_id);
/* WORD is NAME or NAME=HOST. Errors: Q_INVALID. */
int setup_read_word(const char *word, struct setup_node *ret_node, struct error *e);
/* Adds, renews, replaces or removes the machine NODE, as the options say. Without HAS_HOST, a known machine
 * keeps its host. Writes nothing. Errors: Q_INVALID, Q_CONFLICT, Q_TOO_BIG. */
int setup_take(struct setup *s, struct setup_node node, bool has_host, struct error *e);
/* Whether the master keys that setup_write() needs are there. Errors: Q_NOT_FOUND. */
int setup_check_keys(const struct setup *s, struct error *e);
/* Errors: those of setup_files.h. */
int setup_write(struct setup *s, struct error *e);
/* After setup_write() of a named database that makes no backups and is no copy: it gets the options for
 * backups of MODEL, and a folder in its backup-dir. Errors: also as setup_options(). */
int setup_add_backups(struct setup *s, const struct setup *model, struct error *e);
/* Only the files for the user of `quorate`. */
int setup_write_admin(struct setup *s, struct error *e);

/* The options in the configuration of NODE, to be closed also after an error. Errors: as options_file(). */
int setup_options(const struct setup *s, const struct setup_node *node, struct options *ret_options,
                  struct error *e);
/* The backup-dir of NODE without slashes at its end; "": none, or the options cannot be read. Returns DIR. */
const char *setup_backup_dir(const struct setup *s, const struct setup_node *node, char dir[PATH_MAX]);
bool setup_node_has(const struct setup *s, const struct setup_node *node, const char *file);
/* Whether this run writes master keys. */
bool setup_encrypts(const struct setup *s);

#endif
