/* How wire finds the address of an endpoint, and waits for a slow answer. loader_test.c has the rest. */
#include "clients/c/wire.h"

#include <dlfcn.h>
#include <netdb.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "env/clock.h"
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

static _Atomic time_t ahead_s;

int clock_gettime(clockid_t clock, struct timespec *ret)
{
    int rc = (int)syscall(SYS_clock_gettime, clock, ret);

    ret->tv_sec += ahead_s;
    return rc;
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
    ahead_s = 0;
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

/* Opens a wire that waits for bytes, and sends a request. Returns the node's end of the connection. */
static int accept_request(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct endpoints endpoints = {0};
    const struct wire_config config = {.endpoints = &endpoints,
                                       .connections = 1,
                                       .depth = 1,
                                       .timeout_ms = DEADLINE_MS,
                                       .waits_for_bytes = true,
                                       .done = on_done};
    char url[ENDPOINT_MAX];
    struct error e;

    assert_int_equal(bind(listener, (struct sockaddr *)&address, len), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &len), 0);
    snprintf(url, sizeof url, "http://127.0.0.1:%u", ntohs(address.sin_port));
    assert_int_equal(endpoints_add(&endpoints, url, &e), 0);
    assert_int_equal(wire_new(&config, &wire, &e), 0);
    assert_int_equal(wire_send(wire, 0, "GET", "/", NULL, NULL, NULL, 0, NULL, &e), 0);
    assert_int_equal(wire_poll(wire, DEADLINE_MS, &e), 0);
    int node = accept(listener, NULL, NULL);
    close(listener);
    return node;
}

WIRE_TEST(an_answer_may_outlast_the_timeout_until_its_bytes_stop)
{
    static const char head[] = "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n";
    int node = accept_request();
    struct error e;

    done = 0;
    ahead_s += 2 * DEADLINE_MS / 1000;
    assert_int_equal(write(node, head, strlen(head)), strlen(head));
    assert_int_equal(wire_poll(wire, DEADLINE_MS, &e), 0);
    assert_int_equal(done, 0);

    ahead_s += 2 * DEADLINE_MS / 1000;
    assert_int_equal(wire_poll(wire, 0, &e), 0);

    assert_int_equal(done, 1);
    assert_int_equal(failure.code, Q_UNKNOWN);
    close(node);
}
