/* http_world: an event loop, an HTTP server in it, and raw clients, all in the test's one thread. A client's
 * calls turn the loop while they wait, and fail the test after WORLD_WAIT_MS. With WORLD_TLS=1 in the
 * environment, the server speaks HTTPS and its clients do so without knowing. */
#ifndef QUORATE_TESTS_UNIT_NODE_HTTP_WORLD_H
#define QUORATE_TESTS_UNIT_NODE_HTTP_WORLD_H

#include "env/env_uv.h"
#include "http/server/server.h"
#include "tests/unit/test.h"

enum { WORLD_WAIT_MS = 60000 };

struct http_world {
    uv_loop_t loop;
    struct http_server_config config; /* with short deadlines; a test changes it before world_open() */
    struct http_server *server;
    struct tls_context *tls; /* NULL: plain HTTP */
    struct env_uv *env;      /* runs the handshakes */
};

void world_init(struct http_world *w, const struct http_route *routes, unsigned count, void *ctx);
/* Opens the server, which otherwise opens for its first client. */
void world_open(struct http_world *w);
/* Closes the server and waits for it. */
void world_stop(struct http_world *w);
/* The same, unless it is done, and checks that nothing is left in the loop. */
void world_close(struct http_world *w);
/* One turn of the loop; waits up to a millisecond for something to happen. */
void world_turn(struct http_world *w);
/* Some turns, to see that nothing more comes. Wait for what must come with WORLD_UNTIL. */
void world_settle(struct http_world *w);
uint64_t world_ms(void);
/* Turns until CONDITION is true. */
#define WORLD_UNTIL(w, condition)                                                                            \
    do {                                                                                                     \
        uint64_t world_end_ms = world_ms() + WORLD_WAIT_MS;                                                  \
        while (!(condition)) {                                                                               \
            assert_true(world_ms() < world_end_ms);                                                          \
            world_turn(w);                                                                                   \
        }                                                                                                    \
    } while (0)

/* A connected socket. It is closed with the world, or by world_leave(). */
int world_dial(struct http_world *w);
/* The same, but what the test sends goes to the server as it is, also if that speaks HTTPS. */
int world_dial_raw(struct http_world *w);
void world_leave(int fd);
void world_send(struct http_world *w, int fd, const void *bytes, size_t n);
void world_say(struct http_world *w, int fd, const char *text);
/* Everything that came until NEEDLE, which is included; fails if the server closes before. The text is static
 * until the next call; zero bytes in it become '0'. */
const char *world_hear(struct http_world *w, int fd, const char *needle);
/* Everything that comes until the server closes. */
const char *world_hear_end(struct http_world *w, int fd);
/* Says TEXT on a connection of its own and returns all that is answered, without the Date header. TEXT must
 * make the server close. */
const char *world_ask(struct http_world *w, const char *text);

#endif
