/* fake_node: an HTTP server of one thread that answers by a script, for tests of what talks to nodes. */
#ifndef QUORATE_TESTS_UNIT_CLI_FAKE_NODE_H
#define QUORATE_TESTS_UNIT_CLI_FAKE_NODE_H

#include "tests/unit/test.h"

enum fake_action {
    FAKE_ANSWER,
    FAKE_CLOSE,  /* reads the request and closes the connection */
    FAKE_SILENT, /* reads the request and never answers, but says that it is alive */
};

struct fake_step {
    enum fake_action action;
    int status;          /* 0: 200 */
    const char *headers; /* "Name: value\r\n"...; NULL: none */
    const char *body;    /* NULL: empty */
};

struct fake_node;

/* A test at whose end all of its fake nodes are freed. */
#define NODE_TEST(name) TEST_CASE_WITH(name, NULL, fake_nodes_end)
int fake_nodes_end(void **state);

/* Requests take the steps in order, on whatever connection; the last step is for all that follow. Steps are
 * copied, but their texts are kept. */
#define FAKE_NODE(...)                                                                                       \
    fake_node_new((const struct fake_step[]){__VA_ARGS__},                                                   \
                  sizeof((const struct fake_step[]){__VA_ARGS__}) / sizeof(struct fake_step))
struct fake_node *fake_node_new(const struct fake_step *steps, size_t count);
/* A node that cannot be reached: it has only a URL. */
struct fake_node *fake_node_absent(void);
/* Before the end of the test. */
void fake_node_free(struct fake_node *f);
/* "http://127.0.0.1:port" */
const char *fake_node_url(const struct fake_node *f);
/* The URLs of all nodes, in the order in which they were made, with commas. Static. */
const char *fake_nodes_urls(void);
unsigned fake_node_requests(struct fake_node *f);
/* Request I as it came, head and body, terminated; NULL if there is none. Lives as long as F. */
const char *fake_node_request(struct fake_node *f, unsigned i);

#endif
