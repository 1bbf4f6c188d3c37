/* silence: tells a node that hangs, and a connection that loses its bytes, from a long request. When no byte
 * of a request has moved for a second, the node is asked on a new connection whether the request still runs
 * (http/status/health_api.h). Then it is waited for, however long its work takes.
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
    /* The first three may change during a request. */
    uint64_t patience_ms; /* how long the node may leave the question unanswered */
    uint64_t stall_ms;    /* how long an answer that has begun may stand still, even at a live node */
    bool stays;   /* no other node can be asked: one that does not answer the question is waited for */
    bool is_lost; /* to be read: the request was given up because no node has it */
    /* Private. */
    char header[sizeof "Quorate-Attempt: 123456789abcdef"];
    unsigned misses;          /* questions in a row that did not find the request */
    unsigned losses;          /* attempts in a row that were lost */
    void *request, *question; /* handles of libcurl */
    uint64_t bytes, moved_ms, ask_ms;
};

/* Returns the header that names a new attempt. Borrowed from S. */
char *silence_name_attempt(struct silence *s);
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
