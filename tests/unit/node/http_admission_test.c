/* Who may send what: each route with each permission, and what happens before and during a login. */
#include "http/api/admission.h"

#include <sodium.h>

#include "base/base64.h"
#include "http/access/login.h"
#include "tests/unit/node/api_world.h"
#include "tests/unit/node/tls_kit.h"
#include "tests/unit/node/tls_relay.h"

/* What each route needs. A new one has a row here, too, so that somebody has thought about it. */
static const struct {
    const char *needs, *routes;
} design[] = {
    {"", "GET /healthz, GET /, GET /ui, GET /v2, GET /v3, GET /v3-protobuf"},
    {"ready", "GET /readyz"},
    {"status", "GET /status, GET /nodes, GET /metrics, GET /debug/vars, GET /v1/cluster/members, "
               "GET /v1/cluster/overview, GET /v1/events, GET /v1/files"},
    {"query", "GET /db/query, POST /db/query, GET /db/sql, POST /db/sql, GET /v1/kv/{namespace}/{key}, "
              "GET /v1/kv/{namespace}, GET /v1/kv/, GET /v1/blobs/{name}, GET /v1/blobs, GET /v1/procedures, "
              "GET /v1/procedures/{name}, GET /v1/changes/{table}, GET /v1/follow/tables/{table}, GET "
              "/v1/follow/keys/{namespace}, GET /v1/follow/logs/{log}, GET /v1/follow/queues/{queue}, POST "
              "/v2/pipeline, POST /v3/pipeline, "
              "POST /v3/cursor"},
    {"execute", "POST /db/execute, PUT /v1/kv/{namespace}/{key}, PATCH /v1/kv/{namespace}/{key}, "
                "POST /v1/kv/{namespace}/{key}, DELETE /v1/kv/{namespace}/{key}, POST /v1/kv/{namespace}, "
                "PUT /v1/blobs/{name}, POST /v1/files/{name}, "
                "DELETE /v1/blobs/{name}"},
    {"query execute", "POST /db/request"},
    {"call", "POST /v1/call/{name}"},
    {"procedure", "PUT /v1/procedures/{name}, POST /v1/procedures, DELETE /v1/procedures/{name}"},
    {"privacy", "GET /v1/rules, GET /v1/rules/{name}, PUT /v1/rules/{name}, POST /v1/rules/{name}, "
                "DELETE /v1/rules/{name}, POST /v1/forget"},
    {"audit", "GET /v1/audit"},
    {"backup", "GET /db/backup, POST /v1/snapshots, GET /v1/snapshots, "
               "GET /v1/snapshots/{index}-{term}/manifest, GET /v1/chunks/{hash}, POST /v1/chunks/{hash}"},
    {"load", "POST /db/load, POST /boot"},
    {"snapshot",
     "POST /snapshot, POST /reap, POST /v1/wipe, POST /v1/key/rotate, POST /v1/verify, POST /v1/vacuum, GET "
     "/v1/vacuum, DELETE /v1/snapshots"},
    {"join", "POST /v1/cluster/members"},
    {"remove", "DELETE /v1/cluster/members/{id}, DELETE /remove"},
    {"join remove", "POST /v1/cluster/members/{id}/promote, POST /v1/cluster/members/{id}/demote, "
                    "POST /v1/cluster/members/{id}/auto, POST /v1/cluster/members/{id}/handover, "
                    "POST /v1/cluster/members/{id}/move, POST /v1/cluster/members/{id}/replace"},
    {"leader-ops", "GET /leader, POST /leader, POST /v1/cluster/transfer, DELETE /v1/writes/{id}"},
    {"all", "POST /faults, GET /faults"},
    {"ui", "GET /ui/account, GET /licenses"},
};

struct rig {
    struct api_world w;
    unsigned handled;
};

static struct rig rig;

static void on_handled(void *ctx, struct http_request *r)
{
    const struct account *account = http_client(r);

    rig.handled++;
    http_respond_text(r, 200, account != NULL && account->name != NULL ? account->name : "nobody");
}

static int set_up(void **state)
{
    rig = (struct rig){.handled = 0};
    api_world_handler = on_handled;
    return 0;
}

/* The API's routes, with handlers that only say who asks. */
static void open_rig(const char *accounts)
{
    struct error e;

    assert_int_equal(accounts_parse(accounts, strlen(accounts), "FILE", &api_world_accounts, &e), 0);
    api_world_open(&rig.w);
    api_world_accounts = NULL;
}

/* With an account a, whose password is p, and who may do PERMS. */
static void open_for_a(const char *perms)
{
    char accounts[200];

    snprintf(accounts, sizeof accounts, "[{\"username\":\"a\",\"password\":\"p\",\"perms\":[%s]}]", perms);
    open_rig(accounts);
}

static int tear_down(void **state)
{
    api_world_close(&rig.w);
    unsetenv("WORLD_TLS");
    relay_client = NULL;
    return 0;
}

#define RIG_TEST(name) TEST_CASE_WITH(name, set_up, tear_down)

static void set_accounts(const char *accounts)
{
    struct accounts *other;
    struct error e;

    assert_int_equal(accounts_parse(accounts, strlen(accounts), "FILE", &other, &e), 0);
    service_set_accounts(rig.w.api, other);
}

/* The header of this login; "" without NAME. Static. */
static const char *basic(const char *name, const char *password)
{
    static char header[300];
    char text[100];
    struct buf b;

    if (name == NULL) {
        return "";
    }
    buf_init(&b, sizeof header);
    snprintf(text, sizeof text, "%s:%s", name, password);
    base64_put(&b, text, strlen(text));
    snprintf(header, sizeof header, "Authorization: Basic %.*s\r\n", (int)b.len, b.data);
    buf_close(&b);
    return header;
}

/* Sends LINE, as "GET /status", with these headers and a blank line, on a connection of its own. */
static int say_alone(const char *line, const char *login, const char *more)
{
    char text[1000];
    int fd = world_dial(&rig.w.http);

    snprintf(text, sizeof text, "%s HTTP/1.1\r\nHost: h\r\n%s%s\r\n", line, login, more);
    world_say(&rig.w.http, fd, text);
    return fd;
}

/* The whole answer; static until the next one. */
static const char *send_request(const char *method, const char *target, const char *headers, const char *body)
{
    char text[1000];

    snprintf(text, sizeof text,
             "%s %s HTTP/1.1\r\nHost: h\r\nConnection: close\r\n%sContent-Length: %zu\r\n\r\n%s", method,
             target, headers, strlen(body), body);
    return world_ask(&rig.w.http, text);
}

static int status_with(const char *method, const char *target, const char *name, const char *password)
{
    const char *answer = send_request(method, target, basic(name, password), "");

    return (int)strtol(answer + strlen("HTTP/1.1 "), NULL, 10);
}

static const char *method_of(const struct http_route *route)
{
    return (route->methods & 1U << HTTP_METHOD_GET) != 0      ? "GET"
           : (route->methods & 1U << HTTP_METHOD_POST) != 0   ? "POST"
           : (route->methods & 1U << HTTP_METHOD_PUT) != 0    ? "PUT"
           : (route->methods & 1U << HTTP_METHOD_DELETE) != 0 ? "DELETE"
                                                              : "PATCH";
}

/* The permissions that ROUTE needs by the design. */
static const char *needs_of(const struct http_route *route)
{
    char name[200];

    snprintf(name, sizeof name, "%s %s", method_of(route), route->path);
    for (size_t i = 0; i < sizeof design / sizeof design[0]; i++) {
        const char *at = strstr(design[i].routes, name);
        size_t n = strlen(name);

        for (; at != NULL; at = strstr(at + 1, name)) {
            if ((at == design[i].routes || at[-1] == ' ') && (at[n] == ',' || at[n] == '\0')) {
                return design[i].needs;
            }
        }
    }
    fail_msg("%s has no permission in the table of this test", name);
    return NULL;
}

/* Whether HELD, one permission, is all that NEEDS says. */
static bool is_enough(const char *needs, const char *held)
{
    return *needs == '\0' || strcmp(held, "all") == 0 || strcmp(needs, held) == 0 ||
           (strcmp(needs, "call") == 0 && (strcmp(held, "query") == 0 || strcmp(held, "execute") == 0));
}

RIG_TEST(each_route_needs_its_permissions_and_no_other_one_is_enough)
{
    const struct right_row *rights = rights_table();
    char accounts[4096] = "[{\"username\":\"none\",\"password\":\"p\"}";
    unsigned count;
    const struct http_route *routes = api_routes(&count);

    for (unsigned i = 0; i < RIGHTS_COUNT; i++) {
        size_t n = strlen(accounts);
        snprintf(accounts + n, sizeof accounts - n,
                 ",{\"username\":\"%s\",\"password\":\"p\",\"perms\":[\"%s\"]}", rights[i].name,
                 rights[i].name);
    }
    assert_true(strlen(accounts) + 1 < sizeof accounts);
    accounts[strlen(accounts)] = ']';
    open_rig(accounts);
    for (unsigned i = 0; i < count; i++) {
        const char *needs = needs_of(&routes[i]), *method = method_of(&routes[i]);
        char target[200];

        snprintf(target, sizeof target, "%.*s%s", (int)strcspn(routes[i].path, "{"), routes[i].path,
                 strstr(routes[i].path, "{id}") == NULL ? "x" : strstr(routes[i].path, "{id}") + 4);
        target[routes[i].path[strcspn(routes[i].path, "{")] == '\0' ? strlen(routes[i].path)
                                                                    : strlen(target)] = '\0';
        for (unsigned k = 0; k < RIGHTS_COUNT; k++) {
            int status = status_with(method, target, rights[k].name, "p");
            int expected = is_enough(needs, rights[k].name) ? 200 : 401;

            if (status != expected) {
                fail_msg("%s %s with %s: %d instead of %d", method, target, rights[k].name, status, expected);
            }
        }
        int open = *needs == '\0' ? 200 : 401;
        assert_int_equal(status_with(method, target, "none", "p"), open);
        assert_int_equal(status_with(method, target, NULL, NULL), open);
    }
}

RIG_TEST(a_wrong_password_is_told_after_a_pause_that_grows)
{
    uint64_t times[3];

    open_for_a("\"all\"");
    times[0] = uv_hrtime();
    assert_int_equal(status_with("GET", "/status", "a", "q"), 401);
    times[1] = uv_hrtime();
    assert_int_equal(status_with("GET", "/status", "nobody", "q"), 401);
    times[2] = uv_hrtime();

    assert_true(times[1] - times[0] >= (LOGIN_PAUSE_MS - 1) * UINT64_C(1000000));
    assert_true(times[2] - times[1] >= (2 * LOGIN_PAUSE_MS - 1) * UINT64_C(1000000));
    assert_int_equal(status_with("GET", "/status", "a", "p"), 200);
}

RIG_TEST(a_login_that_takes_long_is_no_late_request)
{
    api_world_body_ms = LOGIN_PAUSE_MS / 10;
    open_for_a("\"all\"");
    api_world_body_ms = 0;

    assert_int_equal(status_with("GET", "/status", "a", "q"), 401);
}

RIG_TEST(an_open_connection_remembers_one_login_and_only_for_the_present_accounts)
{
    static const char new[] = "[{\"username\":\"a\",\"password\":\"q\",\"perms\":[\"all\"]}]";
    static const struct {
        const char *accounts, *password, *heard;
    } steps[] = {{NULL, "p", "\r\n\r\na\n"}, {NULL, "p", "\r\n\r\na\n"},  {NULL, "q", "HTTP/1.1 401 "},
                 {NULL, "p", "\r\n\r\na\n"}, {new, "p", "HTTP/1.1 401 "}, {NULL, "q", "\r\n\r\na\n"}};

    open_for_a("\"all\"");
    int fd = world_dial(&rig.w.http);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        char text[600];

        if (steps[i].accounts != NULL) {
            set_accounts(steps[i].accounts);
        }
        snprintf(text, sizeof text, "GET /status HTTP/1.1\r\nHost: h\r\n%s\r\n",
                 basic("a", steps[i].password));
        world_say(&rig.w.http, fd, text);
        world_hear(&rig.w.http, fd, steps[i].heard);
        if (steps[i].heard[0] == 'H') {
            world_hear(&rig.w.http, fd, "\r\n\r\n");
        }
    }
    world_leave(fd);
}

static char logged[300];

static void on_log(void *ctx, const char *line)
{
    snprintf(logged, sizeof logged, "%s", line);
}

RIG_TEST(the_log_says_who_was_refused)
{
    open_for_a("\"query\"");
    rig.w.api->config.log = on_log;
    logged[0] = '\0';
    assert_int_equal(status_with("POST", "/db/execute", NULL, NULL), 401);
    assert_string_equal(logged, "");
    assert_int_equal(status_with("POST", "/db/execute", "a", "p"), 401);
    assert_says(logged, "request_refused client=\"a@127.0.0.1\"");
    assert_says(logged, "execute");
    assert_int_equal(status_with("POST", "/db/execute", "a", "q"), 401);
    assert_says(logged, "request_refused client=\"127.0.0.1\"");
}

RIG_TEST(all_clients_lose_the_permissions_of_everybody_when_that_account_expires)
{
    static const char accounts[] =
        "[{\"username\":\"*\",\"perms\":[\"status\",\"call:shared\"],\"expires\":\"2100-01-01\"},"
        "{\"username\":\"a\",\"password\":\"p\",\"perms\":[\"ready\",\"call:own\"]}]";
    const uint64_t years_us = UINT64_C(150) * 365 * 24 * 3600 * 1000000;

    open_rig(accounts);
    assert_int_equal(status_with("GET", "/status", NULL, NULL), 200);
    assert_int_equal(status_with("POST", "/v1/call/shared", "a", "p"), 200);
    rig.w.replica.clock_goes_from_us = uv_hrtime() / 1000 - years_us;
    for (int reloads = 0; reloads < 2; reloads++) {
        assert_int_equal(status_with("GET", "/status", NULL, NULL), 401);
        assert_says(send_request("GET", "/v1/events", "", ""), "log in");
        assert_int_equal(status_with("GET", "/status", "a", "wrong"), 401);
        assert_int_equal(status_with("GET", "/status", "a", "p"), 401);
        assert_int_equal(status_with("POST", "/v1/call/shared", "a", "p"), 401);
        assert_int_equal(status_with("POST", "/v1/call/own", "a", "p"), 200);
        assert_int_equal(status_with("GET", "/readyz", "a", "p"), 200);
        set_accounts(accounts);
    }
}

RIG_TEST(a_special_permission_is_enough_to_call_its_procedures_and_no_others)
{
    open_for_a("\"audit\",\"privacy\"");
    assert_int_equal(status_with("POST", "/v1/call/audit.configure", "a", "p"), 200);
    assert_int_equal(status_with("POST", "/v1/call/rule.add", "a", "p"), 200);
    assert_int_equal(status_with("POST", "/v1/call/auditor", "a", "p"), 401);
    assert_says(send_request("POST", "/v1/call/job.add", basic("a", "p"), ""), "permission: procedure");
}

/* ---- certificates ---- */

/* The API over HTTPS, and clients that show a certificate for NAMES, valid until EXPIRES days from now. */
static void open_certified(const char *const *names, int expires, const char *accounts)
{
    static struct identity client;

    kit_make(kit_ca(), -1, expires, names, &client);
    relay_client = &client;
    setenv("WORLD_TLS", "1", 1);
    open_rig(accounts);
}

RIG_TEST(a_certificate_is_a_login_unless_there_is_a_password)
{
    static const char *const names[] = {"DNS:app.example.com", "email:app@example.com", NULL};

    open_certified(names, 1,
                   "[{\"username\":\"a\",\"perms\":[\"status\"],\"certificate\":\"email:app@example.com\"},"
                   "{\"username\":\"b\",\"perms\":[\"query\"],\"password\":\"p\"}]");

    assert_says(send_request("GET", "/status", "", ""), "\r\n\r\na\n");
    assert_int_equal(status_with("GET", "/db/query", NULL, NULL), 401);
    assert_says(send_request("GET", "/v1/procedures", "", ""), "of this certificate may not");
    assert_int_equal(status_with("GET", "/db/query", "b", "p"), 200);
    assert_int_equal(status_with("GET", "/status", "b", "p"), 401);
    assert_int_equal(status_with("GET", "/status", "b", "q"), 401);
}

RIG_TEST(a_certificate_without_an_account_may_do_what_everybody_may)
{
    static const char *const names[] = {"DNS:other.example.com", NULL};

    open_certified(names, 1,
                   "[{\"username\":\"*\",\"perms\":[\"ready\"]},"
                   "{\"username\":\"a\",\"perms\":[\"all\"],\"certificate\":\"DNS:example.com\"}]");

    assert_int_equal(status_with("GET", "/readyz", NULL, NULL), 200);
    assert_int_equal(status_with("GET", "/status", NULL, NULL), 401);
    assert_says(send_request("GET", "/v1/procedures", "", ""), "no account has a name of this");
}

RIG_TEST(the_certificate_of_a_node_is_no_account)
{
    static const char *const names[] = {"DNS:db1.example.com", "URI:quorate://abc/1", NULL};

    open_certified(names, 1,
                   "[{\"username\":\"a\",\"perms\":[\"all\"],\"certificate\":\"DNS:db1.example.com\"}]");

    assert_int_equal(status_with("GET", "/status", NULL, NULL), 401);
}

RIG_TEST(an_expired_certificate_is_no_login_on_an_open_connection)
{
    static const char *const names[] = {"URI:app", NULL};
    static const char request[] = "GET /status HTTP/1.1\r\nHost: h\r\n\r\n";
    const uint64_t years_us = UINT64_C(20) * 365 * 24 * 3600 * 1000000;

    open_certified(names, 1, "[{\"username\":\"a\",\"perms\":[\"all\"],\"certificate\":\"URI:app\"}]");
    int fd = world_dial(&rig.w.http);
    world_say(&rig.w.http, fd, request);
    world_hear(&rig.w.http, fd, "\r\n\r\na\n");

    rig.w.replica.clock_goes_from_us = uv_hrtime() / 1000 - years_us;
    world_say(&rig.w.http, fd, request);
    world_hear(&rig.w.http, fd, "HTTP/1.1 401 ");
    world_leave(fd);
}

RIG_TEST(an_open_connection_has_the_rights_of_the_present_accounts)
{
    static const char *const names[] = {"URI:app", NULL};
    static const char request[] = "GET /status HTTP/1.1\r\nHost: h\r\n\r\n";
    static const char with[] = "[{\"username\":\"a\",\"perms\":[\"all\"],\"certificate\":\"URI:app\"}]";
    static const struct {
        const char *accounts, *heard;
    } steps[] = {{NULL, "\r\n\r\na\n"}, {"[]", "HTTP/1.1 401 "}, {with, "\r\n\r\na\n"}};

    open_certified(names, 1, with);
    int fd = world_dial(&rig.w.http);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        if (steps[i].accounts != NULL) {
            set_accounts(steps[i].accounts);
        }
        world_say(&rig.w.http, fd, request);
        world_hear(&rig.w.http, fd, steps[i].heard);
        if (i == 1) {
            world_hear(&rig.w.http, fd, "\r\n\r\n");
        }
    }
    world_leave(fd);
}

/* ---- hashes ---- */

/* A hash that takes a while to compare, or none. */
static void open_hashed(bool slow)
{
    char hash[crypto_pwhash_STRBYTES], text[400];

    assert_true(sodium_init() >= 0);
    assert_int_equal(crypto_pwhash_str(hash, "p", 1, slow ? 4 : 1, slow ? 64 << 20 : 8192), 0);
    snprintf(text, sizeof text,
             "[{\"username\":\"a\",\"password\":\"%s\",\"perms\":[\"query\",\"execute\"]}]", hash);
    open_rig(text);
}

RIG_TEST(a_body_is_not_wanted_before_its_client_is_known)
{
    static const char more[] = "Expect: 100-continue\r\nContent-Length: 2\r\n";

    open_hashed(false);
    int fd = say_alone("POST /db/execute", basic("a", "p"), more);
    assert_non_null(world_hear(&rig.w.http, fd, "100 Continue\r\n\r\n"));
    world_say(&rig.w.http, fd, "[]");
    assert_non_null(world_hear(&rig.w.http, fd, "\r\n\r\na\n"));
    world_leave(fd);

    fd = say_alone("POST /db/execute", basic("a", "q"), more);
    const char *answer = world_hear_end(&rig.w.http, fd);
    assert_memory_equal(answer, "HTTP/1.1 401 ", 13);
    assert_null(strstr(answer, "100 Continue"));
    world_leave(fd);
}

RIG_TEST(a_client_that_leaves_during_its_login_is_forgotten)
{
    char password[10];

    open_hashed(false);
    for (unsigned i = 0; i < 3; i++) {
        snprintf(password, sizeof password, "%u", i);
        int fd = say_alone("GET /db/query", basic("a", password), "");
        world_turn(&rig.w.http);
        world_leave(fd);
    }
    uint64_t until = world_ms() + UINT64_C(2) * LOGIN_PAUSE_MS;
    WORLD_UNTIL(&rig.w.http, world_ms() > until);

    assert_int_equal(rig.handled, 0);
}

RIG_TEST(more_logins_than_may_wait_are_refused_and_equal_ones_count_once)
{
    char password[10];
    int fd[4 * LOGIN_QUEUE_EACH];
    unsigned busy = 0;

    open_hashed(true);
    for (unsigned i = 0; i < 4 * LOGIN_QUEUE_EACH; i++) {
        snprintf(password, sizeof password, "%u", i < 2 * LOGIN_QUEUE_EACH ? 0 : i);
        fd[i] = say_alone("GET /db/query", basic("a", password), "Connection: close\r\n");
    }
    for (unsigned i = 0; i < 4 * LOGIN_QUEUE_EACH; i++) {
        const char *answer = world_hear_end(&rig.w.http, fd[i]);

        if (i < 2 * LOGIN_QUEUE_EACH) {
            assert_memory_equal(answer, "HTTP/1.1 401 ", 13);
        }
        busy += strstr(answer, "HTTP/1.1 503 ") != NULL;
        world_leave(fd[i]);
    }
    assert_true(busy > 0);
}

RIG_TEST(a_request_that_waits_ends_when_its_account_does)
{
    char more[200];

    api_world_handler = NULL;
    open_for_a("\"query\"");
    const char *login = basic("a", "p");
    assert_memory_equal(send_request("GET", "/v1/kv/n/k?level=none", login, ""), "HTTP/1.1 404 ", 13);
    const char *tag = strstr(send_request("GET", "/db/query?level=none&q=SELECT+1", login, ""), "ETag: ");
    assert_non_null(tag);
    snprintf(more, sizeof more, "Connection: close\r\nIf-None-Match: %.*s\r\n", (int)strcspn(tag + 6, "\r"),
             tag + 6);
    int fd = say_alone("GET /db/query?level=none&q=SELECT+1&wait=1m", login, more);
    uint64_t until = world_ms() + 50;
    WORLD_UNTIL(&rig.w.http, world_ms() > until);

    set_accounts("[]");
    assert_memory_equal(world_hear_end(&rig.w.http, fd), "HTTP/1.1 401 ", 13);
    world_leave(fd);
}

RIG_TEST(a_write_is_refused_if_its_permission_is_withdrawn_before_its_body_arrives)
{
    api_world_handler = NULL;
    open_for_a("\"execute\"");
    int fd = say_alone("PUT /v1/kv/n/k", basic("a", "p"),
                       "Connection: close\r\nExpect: 100-continue\r\nContent-Length: 1\r\n");
    world_hear(&rig.w.http, fd, "100 Continue\r\n\r\n");

    set_accounts("[{\"username\":\"a\",\"password\":\"p\",\"perms\":[\"query\"]}]");
    world_say(&rig.w.http, fd, "x");
    assert_non_null(strstr(world_hear_end(&rig.w.http, fd), "HTTP/1.1 401 "));
    assert_int_equal(rig.w.replica.submitted, 0);
    world_leave(fd);
}

RIG_TEST(a_blob_is_not_stored_when_its_account_has_ended_and_its_client_has_left)
{
    const struct linger reset = {.l_onoff = 1};

    api_world_handler = NULL;
    open_for_a("\"execute\"");
    rig.w.replica.holds = true;
    int fd = say_alone("PUT /v1/blobs/b", basic("a", "p"), "Content-Length: 1\r\n");
    world_say(&rig.w.http, fd, "x");
    WORLD_UNTIL(&rig.w.http, rig.w.replica.held_count == 1);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset), 0);
    world_leave(fd);
    world_settle(&rig.w.http);

    set_accounts("[]");
    fake_replica_release(&rig.w.replica);
    WORLD_UNTIL(&rig.w.http, rig.w.api->upload_count == 0);
    assert_int_equal(rig.w.replica.submitted, 1); /* its piece alone */
}
