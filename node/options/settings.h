/* settings: derives a node's configuration from its options. It parses the member list and the secret, fills
 * in addresses, and refuses options that contradict each other. It starts nothing. */
#ifndef QUORATE_NODE_OPTIONS_SETTINGS_H
#define QUORATE_NODE_OPTIONS_SETTINGS_H

#include "backup/make/backup_roles.h"
#include "cluster/replica/replica.h"
#include "node/options/options.h"
#include "node/options/secret.h"
#include "storage/functions/zone_rules.h"

/* SETTINGS_RESULT_MAX limits the bytes of one result. It affects the outcome of commands, so it must be the
 * same on every node, and is not an option. */
enum { SETTINGS_RESULT_MAX = 64 * 1024 * 1024, SETTINGS_BODY_MAX = 8 * 1024 * 1024, SETTINGS_JOIN_MAX = 16 };

struct settings {
    struct peers_member members[PEERS_MAX];
    /* True if the data directory is already initialized, so the node need not join a cluster. */
    bool settled;
    unsigned joins; /* number of member addresses in the array JOIN; 0 if the node does not join a cluster */
    char join[SETTINGS_JOIN_MAX][PEERS_ADDRESS_MAX + 1];
    uint64_t replaces; /* id of the member that this node replaces; 0: none */
    char own_address[PEERS_ADDRESS_MAX +
                     1]; /* from the option members, if the node rejoins with join; else "" */
    struct peers_secrets secrets;
    /* UNPROTECTED names the security options that are missing although HTTP is open to other hosts. It is
     * NULL if there is nothing to warn about. */
    const char *unprotected;
    enum backup_role backup_role;
    char time_zone[ZONE_RULES_TEXT_MAX];
    /* The replica's configuration. Its strings point into the options and into this struct. Its env and
     * callbacks are not set. */
    struct replica_config replica;
};

/* Returns the size of the largest request body that stays in memory. Larger ones go to a file, unless the
 * option storage is memory. */
int64_t settings_body_max(const struct options *o);
/* Reads only the cluster's shared secrets, which may have changed since the node started. Any thread. */
[[nodiscard]] int settings_secrets(const struct options *o, struct peers_secrets *ret_secrets,
                                   struct error *e);
/* Derives the settings from O. An initialized directory already stores the node's id, cluster and members;
 * the addresses in the option join then only help to find the other members. A new directory needs either the
 * option members, which must include this node, or join.
 *
 * Errors: Q_INVALID (a required option is missing, options contradict each other, a member or address is
 * malformed, heartbeat-interval is not well below election-timeout, the secret's file is missing, ...), Q_IO
 * (that file cannot be read), Q_DENIED (other users can read it). */
[[nodiscard]] int settings_make(const struct options *o, struct settings *ret_settings, struct error *e);
/* Gives the node's HTTP URL; "" without HTTP. If the configured port is 0, the URL has PORT instead: the port
 * that was bound, or 0 before the bind. */
void settings_http_url(const struct options *o, int port, char ret_url[PEERS_ADDRESS_MAX + 1]);

#endif
