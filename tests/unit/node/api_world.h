/* api_world: the HTTP server with the node's API over the fake replica, and one call that asks it. */
#ifndef QUORATE_TESTS_UNIT_NODE_API_WORLD_H
#define QUORATE_TESTS_UNIT_NODE_API_WORLD_H

#include "http/service.h"
#include "tests/unit/node/fake_replica.h"
#include "tests/unit/node/http_world.h"
#include "tests/unit/test.h"

enum { API_WORLD_WAITING_MAX = 8 };

struct api_world {
    struct http_world http;
    struct replica replica;
    struct metrics metrics;
    struct api *api;
    struct http_route *routes; /* with another handler */
};

/* For the next api_world_open(): accounts, which are taken, and a handler in place of those of the routes.
 * NULL: none. */
extern struct accounts *api_world_accounts;
extern http_handler api_world_handler;
/* For the next one, too: how long a request's body may take; 0: as in world_init(). */
extern uint64_t api_world_body_ms;

struct reply {
    int status;
    const char *head, *body; /* static until the next ask() */
};

void api_world_open(struct api_world *w);
void api_world_close(struct api_world *w);
#define API_TEST(name) TEST_CASE_OPENED(name, struct api_world, w, api_world_open(w), api_world_close(w))

/* HEADERS: lines that end in \r\n; may be "". A body of NULL is none. */
struct reply ask(struct api_world *w, const char *method, const char *target, const char *headers,
                 const char *body);
struct reply get(struct api_world *w, const char *target);
struct reply post(struct api_world *w, const char *target, const char *body);
/* The value of a header of the reply, or NULL; static until the next call. */
const char *reply_header(struct reply r, const char *name);

/* These fail unless the reply has this status and exactly this body, or one with this PART, or this header.
 */
void expect(struct reply r, int status, const char *body);
void expect_part(struct reply r, int status, const char *part);
void expect_header(struct reply r, const char *name, const char *value);

#endif
