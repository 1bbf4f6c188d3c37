/* status: what a node says of itself in /status, as numbers. It does not know how nodes are started. */
#ifndef QUORATE_TESTS_CHAOS_STATUS_H
#define QUORATE_TESTS_CHAOS_STATUS_H

#include <stdint.h>

#include "tests/chaos/http_client.h"

struct status {
    bool ready, leads;
    uint64_t term, log_last, applied;
    char digest[64];
};

/* False if the node does not answer in time. */
bool status_ask(struct http_client *client, const struct deadline *deadline, struct status *ret_status);

#endif
