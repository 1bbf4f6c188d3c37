/* settings: derives a node's configuration from its options. It parses the member list and the secret, fills
 * in addresses, and refuses options that contradict each other. It starts nothing. */
#ifndef QUORATE_NODE_OPTIONS_SETTINGS_H
#define QUORATE_NODE_OPTIONS_SETTINGS_H

#include "backup/backup_roles.h"
#include "cluster/replica/replica.h"
#include "node/options/options.h"
#include "node/options/secret.h"

/* Bytes of one result. It decides results, so it is the same on every node and not to be set. */
enum { SETTINGS_RESULT_MAX = 64 * 1024 * 1024, SETTINGS_BODY_MAX = 8 * 1024 * 1024, SETTINGS_JOIN_MAX = 16 };

struct settings {
    struct peers_member members[PEERS_MAX];
    bool settled;   /* the directory is a node's already: it knows its cluster, and joins none */
    unsigned joins; /* members to ask; 0: it does not join */
    char join[SETTINGS_JOIN_MAX][PEERS_ADDRESS_MAX + 1];
    uint64_t replaces; /* the member whose place it takes; 0: none */
    struct peers_secrets secrets;
    const char *unprotected; /* options that clients on other machines need, and that are missing; or NULL */
    enum backup_role backup_role;
    /* Strings borrow from the options and from here; env and callbacks are not set. */
    struct replica_config replica;
};

/* Looks whether the directory is a node's already: then members, id and what it joined are known there. Only
 * a new one needs either members, among which it is, or join. One that is there takes the places in join for
 * those where the others may be.
 *
 * Errors: Q_INVALID (a required option is missing, options do not go together, a member or address is
 * malformed, heartbeat-interval is not well below election-timeout, the secret's file is not there, ...),
 * Q_IO (it cannot be read), Q_DENIED (others may read it). */
/* Bytes of one request's body that may wait in memory: longer ones go to a file, where the node has any. */
int64_t settings_body_max(const struct options *o);
/* The secrets alone, which may have changed. From any thread. */
int settings_secrets(const struct options *o, struct peers_secrets *ret_secrets, struct error *e);
int settings_make(const struct options *o, struct settings *ret_settings, struct error *e);

#endif
