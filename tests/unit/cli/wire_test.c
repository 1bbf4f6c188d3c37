/* How wire finds the address of an endpoint. loader_test.c has the rest. */
#include "cli/net/wire.h"

#include <dlfcn.h>
#include <netdb.h>

#include "cli/common/clock.h"
#include "tests/unit/cli/fake_node.h"

enum { DEADLINE_MS = 60000 };

/* Stands in front of the C library's resolver. The nodes listen at 127.0.0.1.
 *   two.test   127.0.0.2 first, then 127.0.0.1
 *   late.test  has no address until it is set */
static const char *late_address;

int getaddrinfo(const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **ret)
{
    int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);

    *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (strcmp(name, "late.test") == 0) {
        return late_address != NULL ? real(late_address, port, hints, ret) : EAI_NONAME;
    }
    if (strcmp(name, "two.test") != 0) {
        return real(name, port, hints, ret);
    }
    int rc = real("127.0.0.2", port, hints, ret);
    return rc == 0 ? real("127.0.0.1", port, hints, &(*ret)->ai_next) : rc;
}

static struct wire *wire;
static unsigned done;
static struct error failure; /* of the last request; Q_OK: it was answered */

static void on_done(void *ctx, unsigned connection, void *tag, const struct reply *reply,
                    const struct error *why)
{
    done++;
    failure = reply != NULL ? (struct error){.code = Q_OK} : *why;
}

/* One node, under each of the HOSTS. */
static void open_wire(const char *const *hosts)
{
    const char *port = strrchr(fake_node_url(FAKE_NODE({.body = "{}"})), ':');
    struct endpoints endpoints = {0};
    const struct wire_config config = {
        .endpoints = &endpoints, .connections = 1, .depth = 1, .timeout_ms = DEADLINE_MS, .done = on_done};
    char url[ENDPOINT_MAX];
    struct error e;

    for (; *hosts != NULL; hosts++) {
        snprintf(url, sizeof url, "http://%s%s", *hosts, port);
        assert_int_equal(endpoints_add(&endpoints, url, &e), 0);
    }
    assert_int_equal(wire_new(&config, &wire, &e), 0);
}

static int close_wire(void **state)
{
    wire_free(wire);
    late_address = NULL;
    return fake_nodes_end(state);
}

#define WIRE_TEST(name) TEST_CASE_WITH(name, NULL, close_wire)

static enum error_code ask(void)
{
    struct error e;

    done = 0;
    assert_int_equal(wire_send(wire, 0, "GET", "/", NULL, NULL, NULL, 0, NULL, &e), 0);
    while (done == 0) {
        assert_int_equal(wire_poll(wire, 10, &e), 0);
    }
    return failure.code;
}

WIRE_TEST(each_address_of_a_name_is_tried)
{
    open_wire((const char *[]){"two.test", NULL});

    assert_int_equal(ask(), Q_OK);
}

WIRE_TEST(a_name_without_an_address_fails_only_its_own_requests)
{
    open_wire((const char *[]){"late.test", "127.0.0.1", NULL});

    assert_int_equal(ask(), Q_NO_LEADER);
    assert_non_null(strstr(failure.text, "late.test"));
    assert_int_equal(ask(), Q_OK);
}

WIRE_TEST(a_name_is_resolved_again)
{
    uint64_t deadline = clock_ms() + DEADLINE_MS;

    open_wire((const char *[]){"late.test", NULL});
    assert_int_equal(ask(), Q_NO_LEADER);

    late_address = "127.0.0.1";

    while (ask() != Q_OK) {
        assert_true(clock_ms() < deadline);
    }
}
