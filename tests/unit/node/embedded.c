#include "tests/unit/node/embedded.h"

#include "tests/lib/nowhere.h"
#include <arpa/inet.h>
#include <sys/socket.h>

enum { READY_MS = 120000 };

void embedded_open(struct embedded *n)
{
    memset(n, 0, sizeof *n);
    scratch_open(&n->scratch);
    n->options = quorate_options_new();
    assert_non_null(n->options);
    embedded_set(n, "id", "1");
    embedded_set(n, "dir", n->scratch.dir);
    embedded_set(n, "members", "1=127.0.0.1:7700");
    embedded_set(n, "listen", "127.0.0.1:0");
    embedded_set(n, "http", "");
    embedded_set(n, "secret", "correct horse battery staple");
    embedded_set(n, "segment-bytes", "1M");
    embedded_set(n, "request-max", "512K");
    embedded_set(n, "log-cache-bytes", "1M");
    embedded_set(n, "ballast-bytes", "0");
    embedded_set(n, "request-timeout", "2m"); /* a busy machine can take longer than the defaults */
    embedded_set(n, "transaction-timeout", "10m");
    if (getenv("EMBEDDED_NODE_READS") != NULL) {
        embedded_set(n, "caller-reads", "false");
    }
}

void embedded_stop(struct embedded *n)
{
    quorate_stop(n->node);
    n->node = NULL;
}

void embedded_close(struct embedded *n)
{
    quorate_limit_calls(0, NULL);
    embedded_forget(n);
    embedded_stop(n);
    quorate_options_free(n->options);
    scratch_close(&n->scratch);
}

void embedded_forget(struct embedded *n)
{
    quorate_result_free(n->result);
    n->result = NULL;
}

void expect_ok(const struct embedded *n, int rv)
{
    if (rv != 0) {
        fail_msg("%s", n->e.text);
    }
}

void expect_error(const struct embedded *n, int rv, enum quorate_code code, const char *text)
{
    assert_int_equal(rv, code);
    assert_int_equal(n->e.code, code);
    assert_says(n->e.text, text);
}

void expect_start_refused(struct embedded *n, enum quorate_code code, const char *text)
{
    struct quorate *node = NULL;

    expect_error(n, quorate_start(n->options, &node, &n->e), code, text);
    assert_null(node);
}

int embedded_reserve_port(char address[32])
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t n = sizeof a;
    int one = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_true(fd >= 0);
    assert_int_equal(bind(fd, (const struct sockaddr *)&a, sizeof a), 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&a, &n), 0);
    snprintf(address, 32, "127.0.0.1:%u", ntohs(a.sin_port));
    return fd;
}

void embedded_set(struct embedded *n, const char *name, const char *value)
{
    expect_ok(n, quorate_options_set(n->options, name, value, &n->e));
}

void embedded_start(struct embedded *n)
{
    expect_ok(n, quorate_start(n->options, &n->node, &n->e));
    expect_ok(n, quorate_wait_ready(n->node, READY_MS, &n->e));
}

void embedded_start_alone(struct embedded *n)
{
    char members[80];

    snprintf(members, sizeof members, "1=127.0.0.1:7701,2=%s", nowhere());
    embedded_set(n, "members", members);
    expect_ok(n, quorate_start(n->options, &n->node, &n->e));
}

void embedded_execute(struct embedded *n, const char *sql)
{
    embedded_forget(n);
    expect_ok(n, quorate_execute(n->node, sql, NULL, 0, &n->result, &n->e));
}

void embedded_query(struct embedded *n, enum quorate_level level, const char *sql)
{
    embedded_forget(n);
    expect_ok(n, quorate_query(n->node, level, sql, NULL, 0, &n->result, &n->e));
}

int64_t embedded_number(struct embedded *n, const char *sql)
{
    embedded_query(n, QUORATE_LINEARIZABLE, sql);
    assert_int_equal(quorate_result_rows(n->result), 1);
    return quorate_result_value(n->result, 0, 0).integer;
}
