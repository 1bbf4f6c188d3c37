/* ask: sends one request at a time to one node, over a persistent connection of clients/c/wire.h, and waits
 * for the response. Unlike clients/c/client.h it never retries, so the history has what the node has said.
 *
 * Threads: an asker belongs to one thread, which must stay in its network namespace. */
#ifndef QUORATE_TESTS_CHAOS_ASK_H
#define QUORATE_TESTS_CHAOS_ASK_H

#include <jansson.h>
#include <stdint.h>

#include "cli/setup/local_cluster.h"

enum { ASK_NOT_SENT = -1, ASK_LOST = 0 };

struct ask {
    const char *method, *target;
    const char *header, *body; /* each may be NULL */
    unsigned timeout_ms;
};

struct ask_response {
    int status;       /* of HTTP, or one of the two above */
    const char *body; /* terminated */
    size_t len;
    uint64_t version, index; /* the ETag and X-Quorate-Index, or 0 */
};

struct asker;

struct asker *asker_new(const struct local_cluster *c, const struct local_node *node);
void asker_free(struct asker *a);
/* The response is borrowed until the next call. */
const struct ask_response *ask(struct asker *a, struct ask request);
/* Returns the object "quorate" of /status, which the caller releases, or NULL. */
json_t *ask_status(struct asker *a, unsigned timeout_ms);

#endif
