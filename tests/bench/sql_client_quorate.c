/* Hrana over HTTP/1.1, as libSQL's clients speak it. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/bench/sql_client.h"

struct hrana {
    int fd;
    char baton[512]; /* as JSON */
    char answer[16384];
};

static void *connect_quorate(const char *address)
{
    struct hrana *h = calloc(1, sizeof *h);

    if (h == NULL) {
        sql_die("out of memory");
    }
    h->fd = sql_connect_socket(address);
    snprintf(h->baton, sizeof h->baton, "null");
    return h;
}

/* Returns the body. */
static const char *receive_answer(struct hrana *h)
{
    for (size_t n = 0;;) {
        ssize_t more = read(h->fd, h->answer + n, sizeof h->answer - 1 - n);

        if (more <= 0) {
            sql_die("the node has closed the connection");
        }
        h->answer[n += (size_t)more] = '\0';
        const char *body = strstr(h->answer, "\r\n\r\n"), *length = strcasestr(h->answer, "content-length:");
        if (body != NULL && length != NULL &&
            strlen(body + 4) >= strtoul(strchr(length, ':') + 1, NULL, 10)) {
            return body + 4;
        }
    }
}

static enum sql_end run_quorate(void *connection, const struct sql_statement *statement,
                                const int64_t *values, int64_t *ret_value)
{
    struct hrana *h = connection;
    char args[256] = "", body[2048], request[2304];
    size_t n = 0;

    for (unsigned i = 0; i < statement->values; i++) {
        n += (size_t)snprintf(args + n, sizeof args - n, "%s{\"type\":\"integer\",\"value\":\"%" PRId64 "\"}",
                              i > 0 ? "," : "", values[i]);
    }
    int len = snprintf(
        body, sizeof body,
        "{\"baton\":%s,\"requests\":[{\"type\":\"execute\",\"stmt\":{\"sql\":\"%s\",\"args\":[%s]}}]}",
        h->baton, statement->sql, args);
    len =
        snprintf(request, sizeof request,
                 "POST /v2/pipeline HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len, body);
    sql_send(h->fd, request, (unsigned long)len);

    const char *answer = receive_answer(h), *baton = strstr(answer, "\"baton\":\""),
               *value = strstr(answer, "\"value\":\"");
    if (baton == NULL ||
        (strstr(answer, "\"type\":\"error\"") != NULL && strstr(answer, "SQLITE_BUSY") == NULL)) {
        sql_die("%s: %s", statement->sql, answer);
    }
    baton = strchr(baton, ':') + 1;
    snprintf(h->baton, sizeof h->baton, "%.*s", (int)strcspn(baton + 1, "\"") + 2, baton);
    *ret_value = value != NULL ? strtoll(strchr(value, ':') + 2, NULL, 10) : 0;
    return strstr(answer, "SQLITE_BUSY") != NULL ? SQL_CONFLICT : SQL_DONE;
}

const struct sql_client quorate_client = {connect_quorate, run_quorate};
