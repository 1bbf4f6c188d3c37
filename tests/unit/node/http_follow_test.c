/* Many clients of one source: streams (http/data/subscribers.h), and requests that are woken in turn. */
#include "stores/waiting.h"
#include "tests/unit/node/api_world.h"

static struct waiting_request requests[API_WORLD_WAITING_MAX], *woken[API_WORLD_WAITING_MAX];
static unsigned woken_count;

static void on_woken(struct waiting_request *r, enum waiting_why why)
{
    assert_int_equal(why, WAITING_CHANGED);
    woken[woken_count++] = r;
}

API_TEST(all_readers_of_a_log_are_answered_after_one_write_and_not_three_a_second)
{
    struct error e;

    for (unsigned i = 0; i < API_WORLD_WAITING_MAX; i++) {
        requests[i] = (struct waiting_request){
            .same = 1, .until_us = INT64_MAX, .wakes = 2, .tables.any = true, .woken = on_woken};
        assert_int_equal(waiting_begin(w->api->waiting, &requests[i], &e), 0);
    }
    post(w, "/db/execute", "[\"CREATE TABLE t(a)\"]");
    WORLD_UNTIL(&w->http, woken_count > 0);

    for (unsigned ended = 0; ended < woken_count; ended++) { /* the loop does not run */
        waiting_end(woken[ended], true);
    }

    assert_int_equal(woken_count, API_WORLD_WAITING_MAX);
}

enum { CROWD = 200 };
static struct waiting_request crowd[CROWD];
static unsigned crowd_woken;

/* Every second request ends at once, as after a refusal. */
static void on_crowd_woken(struct waiting_request *r, UNUSED enum waiting_why why)
{
    assert_ptr_equal(r, &crowd[crowd_woken]);
    if (crowd_woken++ % 2 == 1) {
        waiting_end(r, true);
    }
}

API_TEST(many_clients_that_wait_for_one_key_read_it_a_few_at_a_time)
{
    struct metrics metrics;
    struct error e;

    metrics_init(&metrics);
    struct waiting *all = waiting_new(w->api->config.env, w->api->config.replica, CROWD, &metrics);
    for (unsigned i = 0; i < CROWD; i++) {
        crowd[i] = (struct waiting_request){
            .same = 1, .until_us = INT64_MAX, .tables.any = true, .woken = on_crowd_woken};
        assert_int_equal(waiting_begin(all, &crowd[i], &e), 0);
    }
    post(w, "/db/execute", "[\"CREATE TABLE t(a)\"]");
    WORLD_UNTIL(&w->http, crowd_woken > 0);

    for (unsigned ended = 0; ended < crowd_woken; ended += 2) {
        assert_in_range(crowd_woken - ended, 1, CROWD / 4);
        waiting_end(&crowd[ended], true);
    }

    assert_int_equal(crowd_woken, CROWD);
    waiting_stop(all);
    waiting_free(all);
}

static void end_unchanged(struct waiting_request *r, UNUSED enum waiting_why why)
{
    waiting_end(r, false);
}

API_TEST(the_expiry_of_a_key_wakes_a_client_although_the_one_before_it_has_left)
{
    struct waiting_request clients[3];
    struct metrics metrics;
    struct error e;

    metrics_init(&metrics);
    struct waiting *all = waiting_new(w->api->config.env, w->api->config.replica, 0, &metrics);
    uint64_t due_us = env_now_us(w->api->config.env) + 1000;
    for (unsigned i = 0; i < 3; i++) {
        clients[i] = (struct waiting_request){
            .same = 1, .until_us = INT64_MAX, .due_us = due_us, .any_age = true, .woken = end_unchanged};
        assert_int_equal(waiting_begin(all, &clients[i], &e), 0);
    }

    waiting_expire_now(&clients[0]);
    waiting_expire_now(&clients[1]);

    /* Timers fire in order, so the expiry has passed when a later wait for another key is over. */
    WORLD_UNTIL(&w->http, !clients[0].waits && !clients[1].waits);
    struct waiting_request later = {.same = 2,
                                    .until_us = env_now_us(w->api->config.env) + 20000,
                                    .any_age = true,
                                    .woken = end_unchanged};
    assert_int_equal(waiting_begin(all, &later, &e), 0);
    WORLD_UNTIL(&w->http, !later.waits);
    bool has_slept_on = clients[2].waits;
    waiting_stop(all);
    waiting_free(all);
    assert_false(has_slept_on);
}

#define POLL   "GET /v1/follow/logs/l?from=2&wait=60s HTTP/1.1\r\nHost: h\r\n\r\n"
#define STREAM "GET /v1/follow/logs/l HTTP/1.1\r\nHost: h\r\nAccept: text/event-stream\r\n\r\n"

static void append(struct api_world *w)
{
    assert_int_equal(post(w, "/v1/call/log.append", "{\"log\":\"l\",\"body\":1}").status, 200);
}

static int64_t metric_of(const struct api_world *w, enum api_metric metric)
{
    return metric_get(&w->api->metrics[metric]);
}

/* It has got the first record. */
static int open_stream(struct api_world *w)
{
    int fd = world_dial(&w->http);

    world_say(&w->http, fd, STREAM);
    world_hear(&w->http, fd, "retry: ");
    return fd;
}

API_TEST(streams_and_a_waiting_request_share_one_read)
{
    append(w);
    int fd[] = {open_stream(w), open_stream(w), world_dial(&w->http)};
    world_say(&w->http, fd[2], POLL);
    WORLD_UNTIL(&w->http, metric_of(w, API_SUBSCRIBERS) == 3);
    int64_t before = metric_of(w, API_FOLLOW_READS);

    append(w);

    for (unsigned i = 0; i < 3; i++) {
        world_hear(&w->http, fd[i], "\"position\":2,");
    }
    assert_int_equal(metric_of(w, API_FOLLOW_READS), before + 1);
    for (unsigned i = 0; i < 3; i++) {
        world_leave(fd[i]);
    }
    WORLD_UNTIL(&w->http, metric_of(w, API_SUBSCRIBERS) == 0 && list_empty(&w->api->followed));
}

API_TEST(a_stream_behind_a_waiting_request_of_its_connection_misses_nothing)
{
    int fd = world_dial(&w->http);

    append(w);
    world_say(&w->http, fd, POLL STREAM STREAM);
    WORLD_UNTIL(&w->http, metric_of(w, API_SUBSCRIBERS) == 3);
    append(w);
    append(w);

    const char *heard = world_hear(&w->http, fd, "id: 3\n");
    assert_non_null(strstr(heard, "\"changes\":[{\"position\":2,"));
    assert_non_null(strstr(heard, "data: {\"position\":1,"));
    assert_non_null(strstr(heard, "data: {\"position\":2,"));
    world_leave(fd);
    WORLD_UNTIL(&w->http, metric_of(w, API_SUBSCRIBERS) == 0);
}

API_TEST(a_stream_ends_when_its_node_must_not_answer_any_more)
{
    append(w);
    int fd = open_stream(w);

    w->replica.status.removed = true;

    world_hear(&w->http, fd, ": end: no_leader\n\r\n0\r\n\r\n");
    world_leave(fd);
}
