/* The table of routes, which users read in docs/reference: what it names is there. */
#include "tests/unit/node/api_world.h"

/* These find out by themselves what is asked for. */
API_TEST(each_route_of_the_cluster_leads_to_an_answer)
{
    static const char *const methods[] = {"GET", "HEAD", "POST", "PUT", "DELETE"};
    unsigned count, found = 0;
    const struct http_route *routes = api_routes(&count);

    for (unsigned i = 0; i < count; i++) {
        const char *id = strstr(routes[i].path, "{id}");
        char target[200];

        if (strncmp(routes[i].path, "/v1/cluster/", strlen("/v1/cluster/")) != 0) {
            continue;
        }
        snprintf(target, sizeof target, "%.*s%s%s", (int)strcspn(routes[i].path, "{"), routes[i].path,
                 id != NULL ? "2" : "", id != NULL ? id + strlen("{id}") : "");
        for (unsigned m = 0; m < sizeof methods / sizeof methods[0]; m++) {
            if ((routes[i].methods & 1U << m) != 0) {
                struct reply r = ask(w, methods[m], target, "", NULL);

                found++;
                if (r.status == 404 || r.status == 405) {
                    fail_msg("%s %s: %d", methods[m], target, r.status);
                }
            }
        }
    }
    assert_true(found > 0);
}

API_TEST(each_route_of_the_table_is_explained)
{
    unsigned count;
    const struct http_route *routes = api_routes(&count);

    assert_non_null(routes[0].group);
    for (unsigned i = 0; i < count; i++) {
        bool reads =
            (routes[i].methods & 1U << HTTP_METHOD_GET) != 0; /* what changes something may say "done" */

        if (routes[i].help == NULL || (reads && routes[i].answer == NULL)) {
            fail_msg("%s has no line for docs/reference", routes[i].path);
        }
    }
}

API_TEST(each_route_names_a_permission)
{
    unsigned count;
    const struct http_route *routes = api_routes(&count);

    for (unsigned i = 0; i < count; i++) {
        if (routes[i].needs == 0) { /* NEEDS_NOTHING says that it needs none */
            fail_msg("%s is open to everybody", routes[i].path);
        }
    }
}

/* A path is matched only up to its first '{', so the first of such rows decides for all. */
API_TEST(routes_that_match_the_same_requests_decide_the_same)
{
    unsigned count, pairs = 0;
    const struct http_route *routes = api_routes(&count);

    for (const struct http_route *a = routes; a < routes + count; a++) {
        size_t n = strcspn(a->path, "{");

        for (const struct http_route *b = a + 1; b < routes + count; b++) {
            bool hidden = (a->methods & b->methods) != 0 &&
                          strncmp(a->path, b->path, a->prefix || a->path[n] == '{' ? n : n + 1) == 0;

            pairs += hidden;
            if (hidden && (a->needs != b->needs || a->takes != b->takes || a->dry != b->dry ||
                           a->events != b->events || a->handler != b->handler)) {
                fail_msg("%s decides in place of %s", a->path, b->path);
            }
        }
    }
    assert_true(pairs > 0);
}

API_TEST(another_method_is_refused_with_those_of_all_routes_for_the_path)
{
    struct reply r = ask(w, "PUT", "/v1/cluster/members", "", NULL);

    assert_int_equal(r.status, 405);
    expect_header(r, "Allow", "GET, HEAD, POST");
    r = ask(w, "PUT", "/v1/cluster/members/2", "", NULL);
    assert_int_equal(r.status, 405);
    expect_header(r, "Allow", "POST, DELETE");
}
