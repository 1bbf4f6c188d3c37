/* origin: writes into a client's command what every node must know of where it came from. The interface
 * (HTTP) only says what the client sent; which of it goes into the log is decided here.
 *
 *     rights    SQL of an account says what that account may do. While the first rules are in force the log
 *               cannot say it: then the command may be in an entry of those rules only.
 *     dry run   a command that can be one is only tried
 *     key       a write that is no dry run gets its idempotency key
 *     sender    a write names its sender for the audit
 *
 * A command keeps a key and a sender that it has, so it can be submitted again as it is.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_ORIGIN_H
#define QUORATE_CLUSTER_REQUESTS_ORIGIN_H

#include "cluster/requests/request.h"

/* All is borrowed. */
struct origin {
    const struct rights *rights; /* NULL: there are no accounts */
    bool dry;
    const char *key;           /* for idempotency; NULL: none */
    const char *method, *path; /* the key counts for these */
    bool only_rows;            /* as in struct command_key */
    /* A command that is equal for equal requests, if the command itself is not; it gets the key, too. NULL:
     * none. */
    struct buf *same;
    struct cursor sender; /* empty: there is no audit */
};

/* Checks COMMAND, adds ORIGIN to it, and makes it that of REQUEST, which is to be submitted next. RULES:
 * replica_next_command_version(). Errors: those of command_decode() and origin_check_key(); Q_TOO_BIG,
 * Q_NOMEM. */
int origin_apply(const struct origin *origin, uint8_t command_version, struct buf *command,
                 struct replica_request *request, enum command_op *ret_op, struct error *e);
/* Q_INVALID: KEY is empty or too long. */
int origin_check_key(const char *key, struct error *e);

#endif
