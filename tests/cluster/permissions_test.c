/* Each route with each permission, on nodes in each state: a client that may not use a route gets 401, and
 * one that may never does, whatever else the node cannot do. Routes and permissions come from the product's
 * own tables. */
#include <arpa/inet.h>
#include <sodium.h>
#include <sys/stat.h>

#include "http/access/accounts.h"
#include "http/api/routes.h"
#include "tests/cluster/damage.h"
#include "tests/cluster/scene.h"

enum { LOGINS_MAX = 64, HEADER_MAX = 200, TARGET_MAX = 200, ROWS_MAX = 900, ANSWER_MS = 20000 };

#define NO_DISK_IS_SO_LARGE "1000000000000000"
#define TYPE                "Content-Type: application/json\r\n"

/* An account and what it may do. */
struct login {
    char name[40];
    uint32_t bits;
    bool wrong; /* the password */
    char headers[HEADER_MAX];
};

struct rig {
    struct login logins[LOGINS_MAX]; /* the first one has no account */
    unsigned logins_count, routes_count;
    const struct http_route *routes;
    unsigned addresses; /* of clients so far */
};

static struct rig rig;

/* ---- accounts ---- */

static void write_headers(char headers[HEADER_MAX], const char *name, const char *password)
{
    char text[80], letters[HEADER_MAX / 2];

    snprintf(text, sizeof text, "%s:%s", name, password);
    sodium_bin2base64(letters, sizeof letters, (const unsigned char *)text, strlen(text),
                      sodium_base64_VARIANT_ORIGINAL);
    snprintf(headers, HEADER_MAX, TYPE "Authorization: Basic %s\r\n", letters);
}

/* The name is that of the permission, or of several in a row. */
static void add_login(FILE *accounts, uint32_t bits)
{
    const struct right_row *rights = rights_table();
    struct login *login = &rig.logins[rig.logins_count];
    size_t n = 0;

    for (unsigned i = 0; i < rig.logins_count; i++) {
        if (i > 0 && rig.logins[i].bits == bits) {
            return;
        }
    }
    assert_true(rig.logins_count < LOGINS_MAX - 1);
    *login = (struct login){.name = "none", .bits = bits};
    fprintf(accounts, "%s{\"perms\":[", rig.logins_count == 1 ? "[" : ",");
    for (unsigned i = 0; i < RIGHTS_COUNT; i++) {
        if ((bits & 1U << i) != 0) {
            fprintf(accounts, "%s\"%s\"", n > 0 ? "," : "", rights[i].name);
            n += (size_t)snprintf(login->name + n, sizeof login->name - n, "%s%s", n > 0 ? "+" : "",
                                  rights[i].name);
        }
    }
    fprintf(accounts, "],\"username\":\"%s\",\"password\":\"p\"}", login->name);
    write_headers(login->headers, login->name, "p");
    rig.logins_count++;
}

/* An account for each permission, for none, and for those that a route needs together. */
static void write_accounts(const char *path)
{
    FILE *accounts = fopen(path, "we");

    assert_non_null(accounts);
    assert_int_equal(fchmod(fileno(accounts), 0600), 0);
    rig.logins[0] = (struct login){.name = "nobody", .headers = TYPE};
    rig.logins_count = 1;
    add_login(accounts, 0);
    for (unsigned i = 0; i < RIGHTS_COUNT; i++) {
        add_login(accounts, 1U << i);
    }
    for (unsigned i = 0; i < rig.routes_count; i++) {
        if ((rig.routes[i].needs & (NEEDS_NOTHING | NEEDS_CALL)) == 0) {
            add_login(accounts, rig.routes[i].needs);
        }
    }
    rig.logins[rig.logins_count] = (struct login){.name = "all with a wrong password", .wrong = true};
    write_headers(rig.logins[rig.logins_count++].headers, "all", "wrong");
    fputs("]", accounts);
    assert_int_equal(fclose(accounts), 0);
}

static struct processes *start(void **state, const char *option)
{
    static char everything[HEADER_MAX]; /* for the questions of the scene itself */
    const char *const options[] = {option, NULL};
    struct processes *ps = scene_prepare(*state, options);
    char path[PROCESS_PATH_MAX];

    rig = (struct rig){.addresses = 0};
    rig.routes = api_routes(&rig.routes_count);
    snprintf(path, sizeof path, "%s/accounts", ps->dir);
    write_accounts(path);
    for (unsigned i = 0; i < ps->count; i++) {
        process_add_argument(&ps->node[i].process, "--auth=%s", path);
    }
    write_headers(everything, "all", "p");
    http_client_use_headers(everything);
    processes_start(ps);
    return ps;
}

/* ---- requests ---- */

static const char *method_of(const struct http_route *route)
{
    static const char *const names[] = {[HTTP_METHOD_GET] = "GET",
                                        [HTTP_METHOD_POST] = "POST",
                                        [HTTP_METHOD_PUT] = "PUT",
                                        [HTTP_METHOD_DELETE] = "DELETE",
                                        [HTTP_METHOD_PATCH] = "PATCH"};

    for (unsigned i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (names[i] != NULL && (route->methods & 1U << i) != 0) {
            return names[i];
        }
    }
    fail_msg("%s has no method", route->path);
    return NULL;
}

/* The path with x for each name in braces. */
static void write_target(const struct http_route *route, char target[TARGET_MAX])
{
    size_t n = 0;

    for (const char *p = route->path; *p != '\0'; p++) {
        assert_true(n + 20 < TARGET_MAX);
        target[n++] = *p == '{' ? 'x' : *p;
        p = *p == '{' ? strchr(p, '}') : p;
    }
    snprintf(target + n, TARGET_MAX - n, "?timeout=1s");
}

static bool may(const struct login *login, const struct http_route *route)
{
    return route->needs == NEEDS_NOTHING || (login->bits & RIGHT_ALL) != 0 ||
           (route->needs == NEEDS_CALL ? (login->bits & (RIGHT_QUERY | RIGHT_EXECUTE)) != 0
                                       : (login->bits & route->needs) == route->needs);
}

/* The body is of no use to any route, so that no member is removed and no data replaced. */
static struct http_ask ask_of(const struct http_route *route, const char *headers, char target[TARGET_MAX])
{
    write_target(route, target);
    return (struct http_ask){
        .method = method_of(route), .target = target, .headers = headers, .body = "{", .len = 1};
}

static void check_answer_of(struct http_client *client, const struct http_route *route,
                            const struct login *login)
{
    struct deadline deadline = deadline_in(ANSWER_MS);
    struct http_reply reply;

    if (http_client_receive(client, &deadline, &reply) != HTTP_ANSWERED) {
        fail_msg("%s %s of %s has no answer", method_of(route), route->path, login->name);
    }
    if ((reply.status == 401) == may(login, route)) {
        fail_msg("%s %s of %s: %d %s", method_of(route), route->path, login->name, reply.status, reply.body);
    }
    http_reply_close(&reply);
}

/* A request whose answer may take a while. */
struct row {
    struct http_client client;
    const struct http_route *route;
    const struct login *login;
};

/* All rows on node I. What is not refused at once has a connection of its own meanwhile, and an address: one
 * that sends wrong passwords waits longer each time. */
static void check_rows(struct processes *ps, unsigned i)
{
    static struct row rows[ROWS_MAX];
    unsigned count = 0;

    for (unsigned k = 0; k < rig.routes_count * rig.logins_count; k++) {
        const struct http_route *route = &rig.routes[k / rig.logins_count];
        const struct login *login = &rig.logins[k % rig.logins_count];
        bool late = login->wrong || may(login, route);
        struct http_client *client = late ? &rows[count].client : &ps->node[i].client;
        struct deadline deadline = deadline_in(ANSWER_MS);
        char target[TARGET_MAX];
        const struct http_ask ask = ask_of(route, login->headers, target);

        if (late) {
            assert_true(count < ROWS_MAX);
            http_client_init(client, &ps->node[i].http);
            client->from.s_addr = htonl(INADDR_LOOPBACK + ++rig.addresses);
            rows[count].route = route;
            rows[count++].login = login;
        }
        assert_int_equal(http_client_send(client, &ask, &deadline), HTTP_ANSWERED);
        if (!late) {
            check_answer_of(client, route, login);
        }
    }
    for (unsigned k = 0; k < count; k++) {
        check_answer_of(&rows[k].client, rows[k].route, rows[k].login);
        http_client_close(&rows[k].client);
    }
}

/* ---- states ---- */

SCENE(each_route_needs_its_permissions_on_a_leader_and_a_follower)
{
    struct processes *ps = start(state, NULL);
    unsigned leader = processes_leader(ps);

    check_rows(ps, leader);
    check_rows(ps, processes_other(ps, leader));
    check_settled(ps);
    scene_finish(*state);
}

static void keep_only(struct processes *ps, unsigned left)
{
    for (unsigned i = 0; i < ps->count; i++) {
        if (i != left) {
            processes_kill(ps, i);
        }
    }
}

SCENE(each_route_needs_its_permissions_without_a_majority)
{
    struct processes *ps = start(state, NULL);
    unsigned left = processes_leader(ps);

    keep_only(ps, left);
    check_rows(ps, left);
    processes_start(ps);
    left = processes_other(ps, processes_leader(ps));
    keep_only(ps, left);
    check_rows(ps, left);
    processes_start(ps);
    scene_finish(*state);
}

SCENE(each_route_needs_its_permissions_on_a_full_disk)
{
    struct processes *ps = start(state, "--space-min-bytes=" NO_DISK_IS_SO_LARGE);
    unsigned leader = processes_leader(ps);

    for (unsigned k = 0; k < 2; k++) {
        unsigned i = k == 0 ? leader : processes_other(ps, leader);

        check_answer(ps, i, "PUT", "/v1/kv/n/key", "value", 507);
        check_rows(ps, i);
        check_answer(ps, i, "PUT", "/v1/kv/n/key", "value", 507);
    }
    scene_finish(*state);
}

/* The others are away, so it stays fenced. */
SCENE(each_route_needs_its_permissions_on_a_fenced_node)
{
    struct processes *ps = start(state, NULL);
    struct node *node = &ps->node[2];
    char path[2 * PROCESS_PATH_MAX];

    check_answer(ps, 0, "POST", "/db/execute",
                 "[\"CREATE TABLE t (x)\",\"INSERT INTO t VALUES ('this row')\"]", 200);
    check_settled(ps);
    processes_stop(ps, 2); /* and its database is one file */
    snprintf(path, sizeof path, "%s/db.sqlite", node->dir);
    assert_true(damage_text(path, "this row"));
    processes_start(ps);
    keep_only(ps, 2);
    check_answer(ps, 2, "POST", "/v1/verify", NULL, 503);
    process_wait_said(&node->process, "action=fenced", PROCESSES_WAIT_MS);

    check_rows(ps, 2);

    processes_start(ps);
    check_settled(ps);
    assert_true(process_said(&node->process, " rebuilt "));
    scene_finish(*state);
}
