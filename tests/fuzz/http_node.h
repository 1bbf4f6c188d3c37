/* http_node: the HTTP interface of a node, whole: server and API over fake_uv, and behind them, in place of
 * the replica, something that answers each request when and as it is told to. */
#ifndef QUORATE_TESTS_FUZZ_HTTP_NODE_H
#define QUORATE_TESTS_FUZZ_HTTP_NODE_H

#include "base/buf.h"
#include "http/server/server.h"
#include "http/service.h"

struct http_node {
    struct api *api;
    struct http_server *server;
    struct metrics metrics;
    unsigned own_handles; /* of the API, not of the server */
};

/* CHOICES (borrowed) say in turn how requests are answered: an error's code; anything else is success. None:
 * all succeed. MEMORY: bytes that all clients may make the server keep. */
void http_node_open(struct http_node *d, struct cursor choices, size_t memory);
/* Answers what is under way, and closes. */
void http_node_close(struct http_node *d);

/* How many requests wait for their answer. */
unsigned http_node_pending(void);
/* Answers the WHICHth of them. */
void http_node_answer(unsigned which);

#endif
