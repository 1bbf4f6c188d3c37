/* client_faults: the hook by which a test makes the next writes or transactions of clients fail. The node's
 * own writes never ask it. Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_CLIENT_FAULTS_H
#define QUORATE_CLUSTER_CONTEXT_CLIENT_FAULTS_H

#include "base/error.h"

enum client_fault { CLIENT_LOSES_REQUEST, CLIENT_LOSES_RESPONSE, CLIENT_LOSES_TRANSACTION };

struct client_faults {
    bool (*take)(struct client_faults *, enum client_fault);
};

/* True if the fault KIND is in force, which then counts a hit. FAULTS is NULL unless the node accepts faults.
 */
static inline bool client_faults_take(struct client_faults *faults, enum client_fault kind)
{
    return faults != NULL && faults->take(faults, kind);
}

/* Both losses have the same error, so that a program cannot tell them apart. */
static inline struct error client_faults_loss(void)
{
    return (struct error){.code = Q_UNKNOWN,
                          .reason = REASON_LOST_BY_TEST,
                          .text =
                              "the outcome is unknown: an injected fault lost the request or its response"};
}

#endif
