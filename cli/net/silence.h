/* silence: tells a node that hangs from one that works on a long request. When no byte of a request has moved
 * for a second, the node is asked on another connection whether it is alive. A node that answers is waited
 * for, however long its work takes.
 *
 * The process remembers the nodes that were silent, so that the next step of a command begins elsewhere. */
#ifndef QUORATE_CLI_NET_SILENCE_H
#define QUORATE_CLI_NET_SILENCE_H

#include <stdint.h>

#include "cli/net/endpoints.h"

/* The patience with a node if another one can take the request. */
enum { SILENCE_BRIEF_MS = 2000 };

/* Begins as zeros. */
struct silence {
    /* Both may change during a request. */
    uint64_t patience_ms; /* how long the node may leave the question unanswered */
    uint64_t stall_ms;    /* how long an answer that has begun may stand still, even at a live node */
    /* Private. */
    void *request, *question; /* handles of libcurl */
    uint64_t bytes, moved_ms, ask_ms;
};

/* CURL is about to send a request. Kept. */
void silence_begin(struct silence *s, void *curl);
void silence_close(struct silence *s);
/* For libcurl's progress callback: whether to give up the request, of which so many bytes have moved. Blocks
 * for SILENCE_BRIEF_MS at most. */
bool silence_lasts(struct silence *s, uint64_t sent, uint64_t received);
/* Before a request that cannot be repeated: whether the node of URL leaves the question unanswered for
 * SILENCE_BRIEF_MS. A refused connection is no silence. */
bool silence_node_hangs(struct silence *s, const char *url);
/* The index of the first endpoint that was never silent; 0 if all were. */
unsigned silence_first_endpoint(const struct endpoints *endpoints);

#endif
