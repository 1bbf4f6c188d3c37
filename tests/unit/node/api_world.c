#include "tests/unit/node/api_world.h"

#include <unistd.h>

#include "http/api/admission.h"
#include "tests/unit/test.h"

struct accounts *api_world_accounts;
http_handler api_world_handler;
uint64_t api_world_body_ms;

void api_world_open(struct api_world *w)
{
    struct error e;
    unsigned count;
    const struct http_route *routes = api_routes(&count);

    if (api_world_handler != NULL) {
        w->routes = calloc(count, sizeof *routes);
        assert_non_null(w->routes);
        for (unsigned i = 0; i < count; i++) {
            w->routes[i] = routes[i];
            w->routes[i].handler = api_world_handler;
        }
        routes = w->routes;
    }
    world_init(&w->http, routes, count, NULL);
    fake_replica_open(&w->replica, &w->http.loop);
    metrics_init(&w->metrics);
    struct api_config config = {.replica = &w->replica,
                                .metrics = &w->metrics,
                                .env = &w->replica.env,
                                .command_max = 512 * 1024,
                                .reply_max = 1024 * 1024,
                                .waiting_max = API_WORLD_WAITING_MAX,
                                .accounts = api_world_accounts,
                                .loop = &w->http.loop,
                                .ctx = w};
    assert_int_equal(service_new(&config, &w->api, &e), 0);
    assert_ptr_equal(api_owner(w->api), w);
    w->http.config.ctx = w->api;
    w->http.config.gate = service_gate;
    w->http.config.prepare = service_prepare;
    w->http.config.sink = api_world_handler == NULL ? service_sink : NULL;
    w->http.config.admit = api_world_accounts != NULL ? admission_admit : NULL;
    w->http.config.deny = admission_deny;
    w->http.config.body_ms = api_world_body_ms != 0 ? api_world_body_ms : w->http.config.body_ms;
    world_open(&w->http);
    http_server_metrics(w->http.server, &w->metrics);
}

void api_world_close(struct api_world *w)
{
    world_stop(&w->http);
    service_free(w->api);
    world_close(&w->http);
    fake_replica_close(&w->replica);
    free(w->routes);
}

struct reply ask(struct api_world *w, const char *method, const char *target, const char *headers,
                 const char *body)
{
    size_t n = body != NULL ? strlen(body) : 0, max = strlen(target) + strlen(headers) + n + 200;
    char *text = malloc(max), *split;
    struct reply r;

    snprintf(text, max, "%s %s HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: %zu\r\n%s\r\n%s",
             method, target, n, headers, body != NULL ? body : "");
    r.head = world_ask(&w->http, text);
    free(text);
    assert_memory_equal(r.head, "HTTP/1.1 ", 9);
    r.status = (int)strtol(r.head + 9, NULL, 10);
    split = (char *)strstr(r.head, "\r\n\r\n");
    assert_non_null(split);
    split[2] = '\0';
    r.body = split + 4;
    /* What rule 1.1 asks of every answer whatever. */
    expect_header(r, "X-RQLITE-VERSION", API_VERSION);
    expect_header(r, "Access-Control-Allow-Methods", "OPTIONS, GET, POST");
    expect_header(r, "Access-Control-Allow-Headers", "Content-Type");
    assert_non_null(reply_header(r, "X-Quorate-Index"));
    return r;
}

struct reply get(struct api_world *w, const char *target)
{
    return ask(w, "GET", target, "", NULL);
}

struct reply post(struct api_world *w, const char *target, const char *body)
{
    return ask(w, "POST", target, "", body);
}

const char *reply_header(struct reply r, const char *name)
{
    static char value[4096];
    char wanted[100];
    const char *line;

    snprintf(wanted, sizeof wanted, "\r\n%s: ", name);
    line = strcasestr(r.head, wanted);
    if (line == NULL) {
        return NULL;
    }
    snprintf(value, sizeof value, "%s", line + strlen(wanted));
    value[strcspn(value, "\r")] = '\0';
    return value;
}

void expect(struct reply r, int status, const char *body)
{
    if (r.status != status || strcmp(r.body, body) != 0) {
        fail_msg("%d %s instead of %d %s", r.status, r.body, status, body);
    }
}

void expect_part(struct reply r, int status, const char *part)
{
    if (r.status != status || strstr(r.body, part) == NULL) {
        fail_msg("%d %s, not %d with %s", r.status, r.body, status, part);
    }
}

void expect_header(struct reply r, const char *name, const char *value)
{
    const char *found = reply_header(r, name);

    if (found == NULL || strcmp(found, value) != 0) {
        fail_msg("%s: %s instead of %s", name, found != NULL ? found : "none", value);
    }
}
