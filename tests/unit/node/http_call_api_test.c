/* Calls whose requests to the replica are counted, held or failed. The rest is in
 * tests/sessions/route_call.session. */
#include "stores/waiting.h"
#include "tests/unit/node/api_world.h"

static struct reply call(struct api_world *w, const char *name, const char *parameters)
{
    char target[200];

    snprintf(target, sizeof target, "/v1/call/%s", name);
    return post(w, target, parameters);
}

API_TEST(a_write_that_passes_a_limit_is_no_fault_of_the_node)
{
    w->replica.fail = (struct error){.code = Q_SQL, .text = "takes too long"};

    expect_part(call(w, "queue.put", "{\"queue\":\"q\",\"body\":\"b\"}"), 400, "takes too long");
    expect_part(ask(w, "PUT", "/v1/kv/n/k", "", "v"), 400, "takes too long");
}

/* A clock that is ahead of the leader's looks the same: NAME.ready says yes, and the call finds nothing. */
API_TEST(a_call_that_never_finds_anything_does_not_fill_the_log)
{
    expect_part(call(w, "queue.put", "{\"queue\":\"q\",\"body\":1}"), 200, "id");
    unsigned before = w->replica.submitted;
    expect_part(call(w, "queue.take?wait=500ms", "{\"queue\":\"q\",\"max\":0}"), 200, "{\"rows\":[],");
    assert_in_range(w->replica.submitted - before, 1, 20);

    /* It does try again, but on a busy machine not within a given time. */
    before = w->replica.submitted;
    int fd = world_dial(&w->http);
    world_say(&w->http, fd,
              "POST /v1/call/queue.take?wait=1m HTTP/1.1\r\nHost: h\r\nContent-Length: 21\r\n\r\n"
              "{\"queue\":\"q\",\"max\":0}");
    WORLD_UNTIL(&w->http, w->replica.submitted - before >= 3);
    world_leave(fd);
}

static void leave_held_call(struct api_world *w)
{
    expect_part(call(w, "queue.put", "{\"queue\":\"other\",\"body\":1}"), 200, "id");
    w->replica.holds = true;
    int fd = world_dial(&w->http);
    world_say(&w->http, fd,
              "POST /v1/call/queue.take?wait=1m HTTP/1.1\r\nHost: h\r\nContent-Length: 13\r\n\r\n"
              "{\"queue\":\"q\"}");
    WORLD_UNTIL(&w->http, w->replica.held_count == 1);
    world_leave(fd);
    world_settle(&w->http);
}

static void release_and_expect_no_wait(struct api_world *w)
{
    w->replica.holds = false;
    fake_replica_release(&w->replica);
    WORLD_UNTIL(&w->http, w->replica.under_way == 0);
    assert_int_equal(waiting_check_room(w->api->waiting, 0, 1, NULL), 0); /* with room for one request */
}

API_TEST(a_call_does_not_begin_to_wait_when_its_client_has_left)
{
    leave_held_call(w);

    release_and_expect_no_wait(w);
}

API_TEST(a_call_does_not_begin_to_wait_when_its_server_has_closed)
{
    leave_held_call(w);
    world_stop(&w->http);

    release_and_expect_no_wait(w);
}

API_TEST(forgetting_ends_when_its_client_has_left)
{
    expect_part(post(w, "/db/execute", "[\"CREATE TABLE a(at, who)\"]"), 200, "results");
    expect_part(
        ask(w, "PUT", "/v1/rules/a", "",
            "{\"source\":\"a\",\"time\":\"at\",\"unit\":\"s\",\"after\":\"30d\",\"subject\":\"who\"}"),
        200, "index");
    expect_part(post(w, "/v1/rules/a", ""), 200, "\"changed\":1");
    unsigned before = w->replica.submitted;
    w->replica.holds = true;
    int fd = world_dial(&w->http);
    world_say(&w->http, fd,
              "POST /v1/forget HTTP/1.1\r\nHost: h\r\nContent-Length: 17\r\n\r\n{\"subject\":\"ada\"}");
    WORLD_UNTIL(&w->http, w->replica.held_count == 1);
    world_leave(fd);
    world_settle(&w->http);
    fake_replica_release(&w->replica);
    WORLD_UNTIL(&w->http, w->replica.under_way == 0);
    world_settle(&w->http);
    assert_int_equal(w->replica.submitted, before + 1);
}
