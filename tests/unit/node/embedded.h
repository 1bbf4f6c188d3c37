/* embedded: one node inside the test, on loopback and in a temporary directory, through the public API. */
#ifndef QUORATE_TESTS_UNIT_NODE_EMBEDDED_H
#define QUORATE_TESTS_UNIT_NODE_EMBEDDED_H

#include "node/quorate.h"
#include "tests/unit/node/scratch.h"

struct embedded {
    struct scratch scratch;
    struct quorate_options *options;
    struct quorate *node; /* NULL: not started */
    struct quorate_error e;
    struct quorate_result *result; /* of the last question */
};

/* Options of a sole member without HTTP; nothing is started. With EMBEDDED_NODE_READS in the environment, its
 * reads run on the node's threads. */
void embedded_open(struct embedded *n);
/* Stops it if it runs. */
void embedded_close(struct embedded *n);
/* Tests with options of N, and with a node that runs. */
#define LIBRARY_TEST(name) TEST_CASE_OPENED(name, struct embedded, n, embedded_open(n), embedded_close(n))
#define STARTED_TEST(name)                                                                                   \
    TEST_CASE_OPENED(name, struct embedded, n, (embedded_open(n), embedded_start(n)), embedded_close(n))
/* Returns a socket. ADDRESS gets a port of loopback that is nobody else's for as long as that is open. */
int embedded_reserve_port(char address[32]);
void embedded_set(struct embedded *n, const char *name, const char *value);
/* Starts, and waits until it is ready; fails the test if it does not. */
void embedded_start(struct embedded *n);
/* Starts it as one of two members, of whom the other never comes. */
void embedded_start_alone(struct embedded *n);
void embedded_stop(struct embedded *n);

/* Fails unless RV, which a call returned with n->e, is 0. */
void expect_ok(const struct embedded *n, int rv);
/* Fails unless RV is CODE and n->e says TEXT. */
void expect_error(const struct embedded *n, int rv, enum quorate_code code, const char *text);
/* Fails unless a start is refused in these words, and returns no node. */
void expect_start_refused(struct embedded *n, enum quorate_code code, const char *text);

/* Frees the last result, as the next of these and embedded_close() do. */
void embedded_forget(struct embedded *n);
/* A failure fails the test. */
void embedded_execute(struct embedded *n, const char *sql);
void embedded_query(struct embedded *n, enum quorate_level level, const char *sql);
/* The only value of the only row. */
int64_t embedded_number(struct embedded *n, const char *sql);

#endif
