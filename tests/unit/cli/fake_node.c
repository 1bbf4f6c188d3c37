#include "tests/unit/cli/fake_node.h"

#include <arpa/inet.h>
#include <assert.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/lib/nowhere.h"

enum {
    NODES_MAX = 8,
    STEPS_MAX = 16,
    CONNECTIONS_MAX = 128,
    BYTES_MAX = 4 * 1024 * 1024,
    REQUESTS_MAX = 200000
};

struct connection {
    int fd;
    char *bytes; /* BYTES_MAX */
    size_t len;
};

struct fake_node {
    struct fake_step steps[STEPS_MAX];
    size_t count;
    int listener, stop;
    char url[64];
    pthread_t thread;
    pthread_mutex_t mutex;
    char *requests[REQUESTS_MAX];
    unsigned taken;
    struct connection connections[CONNECTIONS_MAX];
    unsigned open;
};

static struct fake_node *nodes[NODES_MAX];
static unsigned node_count;

static int listen_anywhere(unsigned *ret_port)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t n = sizeof a;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_true(fd >= 0 && bind(fd, (struct sockaddr *)&a, n) == 0 && listen(fd, 128) == 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&a, &n), 0);
    *ret_port = ntohs(a.sin_port);
    return fd;
}

/* The length of the first request, 0 if it is not whole. */
static size_t request_length(const struct connection *c)
{
    const char *end = c->len > 0 ? memmem(c->bytes, c->len, "\r\n\r\n", 4) : NULL;
    const char *length;
    size_t head, body = 0;

    if (end == NULL) {
        return 0;
    }
    head = (size_t)(end - c->bytes) + 4;
    length = memmem(c->bytes, head, "Content-Length: ", 16);
    if (length != NULL) {
        body = strtoul(length + 16, NULL, 10);
    }
    return c->len >= head + body ? head + body : 0;
}

static const struct fake_step *take(struct fake_node *f, const char *request, size_t n)
{
    static const char about_release[] = "GET /status?key=quorate.version", alive[] = "GET /healthz ";
    static const struct fake_step yes = {.body = "1"}, release = {.body = "\"0.6.0\""};

    if (n > sizeof alive && memcmp(request, alive, sizeof alive - 1) == 0) {
        return &yes;
    }
    if (n > sizeof about_release && memcmp(request, about_release, sizeof about_release - 1) == 0) {
        return &release;
    }
    pthread_mutex_lock(&f->mutex);
    assert(f->taken < REQUESTS_MAX);
    const struct fake_step *step = &f->steps[f->taken < f->count ? f->taken : f->count - 1];
    f->requests[f->taken++] = strndup(request, n);
    pthread_mutex_unlock(&f->mutex);
    return step;
}

/* False: the connection is to be closed. */
static bool serve(struct fake_node *f, struct connection *c)
{
    size_t n;

    while ((n = request_length(c)) > 0) {
        const struct fake_step *step = take(f, c->bytes, n);
        const char *body = step->body != NULL ? step->body : "";
        char *text;

        memmove(c->bytes, c->bytes + n, c->len - n);
        c->len -= n;
        if (step->action == FAKE_CLOSE) {
            return false;
        }
        if (step->action == FAKE_SILENT) {
            continue;
        }
        /* The test may be over as soon as it has the answer, so nothing of the step is read after that. */
        int len = asprintf(&text, "HTTP/1.1 %d Fake\r\nContent-Length: %zu\r\n%s\r\n%s",
                           step->status != 0 ? step->status : 200, strlen(body),
                           step->headers != NULL ? step->headers : "", body);
        bool sent = send(c->fd, text, (size_t)len, MSG_NOSIGNAL) >= 0;
        free(text);
        if (!sent) {
            return false;
        }
    }
    return true;
}

static bool read_some(struct fake_node *f, struct connection *c)
{
    ssize_t n = recv(c->fd, c->bytes + c->len, BYTES_MAX - c->len, 0);

    if (n <= 0) {
        return false;
    }
    c->len += (size_t)n;
    return serve(f, c);
}

static void drop(struct fake_node *f, unsigned i)
{
    close(f->connections[i].fd);
    free(f->connections[i].bytes);
    f->connections[i] = f->connections[--f->open];
}

static void *run(void *arg)
{
    struct fake_node *f = arg;

    for (;;) {
        struct pollfd p[CONNECTIONS_MAX + 2] = {{f->stop, POLLIN, 0}, {f->listener, POLLIN, 0}};
        for (unsigned i = 0; i < f->open; i++) {
            p[i + 2] = (struct pollfd){f->connections[i].fd, POLLIN, 0};
        }
        poll(p, f->open + 2, -1);
        if (p[0].revents != 0) {
            return NULL;
        }
        for (unsigned i = f->open; i-- > 0;) {
            if (p[i + 2].revents != 0 && !read_some(f, &f->connections[i])) {
                drop(f, i);
            }
        }
        if (p[1].revents != 0) {
            assert(f->open < CONNECTIONS_MAX);
            f->connections[f->open++] =
                (struct connection){.fd = accept(f->listener, NULL, NULL), .bytes = malloc(BYTES_MAX)};
        }
    }
}

static struct fake_node *new_node(unsigned port)
{
    struct fake_node *f = calloc(1, sizeof *f);

    assert_non_null(f);
    assert_true(node_count < NODES_MAX);
    snprintf(f->url, sizeof f->url, "http://127.0.0.1:%u", port);
    nodes[node_count++] = f;
    return f;
}

struct fake_node *fake_node_new(const struct fake_step *steps, size_t count)
{
    unsigned port;
    int listener = listen_anywhere(&port);
    struct fake_node *f = new_node(port);

    assert_true(count <= STEPS_MAX);
    memcpy(f->steps, steps, count * sizeof *steps);
    f->count = count;
    f->listener = listener;
    f->stop = eventfd(0, EFD_CLOEXEC);
    pthread_mutex_init(&f->mutex, NULL);
    assert_int_equal(pthread_create(&f->thread, NULL, run, f), 0);
    return f;
}

struct fake_node *fake_node_absent(void)
{
    return new_node(nowhere_port());
}

static void stop_serving(struct fake_node *f)
{
    uint64_t one = 1;

    assert_int_equal(write(f->stop, &one, sizeof one), sizeof one);
    pthread_join(f->thread, NULL);
    while (f->open > 0) {
        drop(f, f->open - 1);
    }
    for (unsigned i = 0; i < f->taken; i++) {
        free(f->requests[i]);
    }
    close(f->listener);
    close(f->stop);
    pthread_mutex_destroy(&f->mutex);
}

void fake_node_free(struct fake_node *f)
{
    unsigned i = 0;

    while (nodes[i] != f) {
        i++;
    }
    for (node_count--; i < node_count; i++) {
        nodes[i] = nodes[i + 1];
    }
    if (f->count > 0) {
        stop_serving(f);
    }
    free(f);
}

int fake_nodes_end(void **state)
{
    while (node_count > 0) {
        fake_node_free(nodes[0]);
    }
    return 0;
}

const char *fake_nodes_urls(void)
{
    static char urls[NODES_MAX * sizeof nodes[0]->url];

    urls[0] = '\0';
    for (unsigned i = 0; i < node_count; i++) {
        size_t n = strlen(urls);
        snprintf(urls + n, sizeof urls - n, "%s%s", i > 0 ? "," : "", nodes[i]->url);
    }
    return urls;
}

const char *fake_node_url(const struct fake_node *f)
{
    return f->url;
}

unsigned fake_node_requests(struct fake_node *f)
{
    unsigned n;
    pthread_mutex_lock(&f->mutex);
    n = f->taken;
    pthread_mutex_unlock(&f->mutex);
    return n;
}

const char *fake_node_request(struct fake_node *f, unsigned i)
{
    const char *request;
    pthread_mutex_lock(&f->mutex);
    request = i < f->taken ? f->requests[i] : NULL;
    pthread_mutex_unlock(&f->mutex);
    return request;
}
