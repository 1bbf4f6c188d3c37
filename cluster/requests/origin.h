/* origin: adds to a client's command the facts about its request that every node needs. The interface (HTTP)
 * passes on what the client sent; this module decides which of it goes into the log. It checks no permission.
 *
 *     rights    SQL of an account carries the account's permissions.
 *     dry run   a command that supports a dry run is marked as one
 *     key       a write that is not a dry run gets its idempotency key
 *     sender    a write names its sender for the audit
 *
 * A command that already has a key or a sender keeps it, so it can be submitted again unchanged.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_ORIGIN_H
#define QUORATE_CLUSTER_REQUESTS_ORIGIN_H

#include "cluster/requests/request.h"

/* All pointers are borrowed. */
struct origin {
    const struct rights *rights; /* NULL: there are no accounts */
    bool dry;
    const char *key;           /* for idempotency; NULL: none */
    const char *method, *path; /* the scope of the key */
    bool only_rows;            /* as in struct command_key */
    /* A substitute that is hashed for the key, if equal requests give different commands. The key is added to
     * it too. NULL: the command itself is hashed. */
    struct buf *same;
    struct cursor sender; /* empty: there is no audit */
};

/* Checks COMMAND, adds ORIGIN to it, and stores it in REQUEST, which the caller submits next. Errors: those
 * of command_decode() and origin_check_key(); Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int origin_apply(const struct origin *origin, struct buf *command,
                               struct replica_request *request, enum command_op *ret_op, struct error *e);
/* Q_INVALID: KEY is empty or too long. */
[[nodiscard]] int origin_check_key(const char *key, struct error *e);

#endif
