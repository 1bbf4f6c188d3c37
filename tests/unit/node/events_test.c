/* What a node remembers of what happened. */
#include "node/report/events.h"

#include "base/json.h"
#include "tests/lib/sim.h"
#include "tests/unit/test.h"

enum { NODE = 2, ANSWER_MAX = 1024 * 1024 };

struct scene {
    struct sim *sim;
    struct sim_node *machine;
    struct events *events;
    uint64_t ended_ms;
    struct buf answer;
    struct error e;
};

static void open_events(struct scene *s)
{
    assert_int_equal(events_new(&s->events, &s->e), 0);
    events_open(s->events, sim_node_env(s->machine), "data", &s->ended_ms);
}

static void open_scene(struct scene *s)
{
    struct error e;

    s->sim = sim_new(9);
    s->machine = sim_node_new(s->sim, "n");
    assert_int_equal(env_make_dir(sim_node_boot(s->machine), "data", &e), 0);
    buf_init(&s->answer, ANSWER_MAX);
    open_events(s);
}

static void close_scene(struct scene *s)
{
    sim_node_kill(s->machine);
    events_free(s->events);
    buf_close(&s->answer);
    sim_free(s->sim);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))

static void kill_and_start(struct scene *s)
{
    sim_node_kill(s->machine);
    events_free(s->events);
    sim_node_boot(s->machine);
    open_events(s);
}

static const char *events_after(struct scene *s, uint64_t after)
{
    struct json j;

    buf_clear(&s->answer);
    js_init(&j, &s->answer, false);
    js_begin_object(&j);
    events_put(s->events, &j, after);
    js_end_object(&j);
    buf_put_u8(&s->answer, 0);
    return (const char *)s->answer.data;
}

SCENE_TEST(an_event_has_cause_evidence_and_advice)
{
    events_add(s->events, NODE, 5000,
               "disk_full free=100 needed=200 why=\"the disk of \"node 2\" is full\" level=error");

    assert_string_equal(
        events_after(s, 0),
        "{\"events\":[{\"id\":5000000,\"time_ms\":5000,\"event\":\"disk_full\",\"level\":"
        "\"error\",\"times\":1,\"meaning\":\"less than space-min-bytes is free; writes continue only if "
        "a majority has space\",\"evidence\":{\"free\":100,\"needed\":200},\"cause\":\"the disk of "
        "\\\"node 2\\\" is full\",\"advice\":\"Free space (docs/run/repair.md)\"}]}");
}

SCENE_TEST(a_link_within_the_reference_becomes_the_name_of_its_page)
{
    events_add(s->events, NODE, 5000, "request_refused level=warn");

    assert_says(events_after(s, 0), "permission (docs/reference/http.md#permissions),");
}

SCENE_TEST(lines_that_tell_of_no_change_are_left_out)
{
    events_add(s->events, NODE, 1, "compacted index=7 level=info");
    events_add(s->events, NODE, 1, "nobody_knows_this level=info");

    assert_string_equal(events_after(s, 0), "{\"events\":[]}");
}

SCENE_TEST(only_later_events_are_given_to_who_has_the_others)
{
    events_add(s->events, NODE, 5, "peer_up id=1 level=info");
    events_add(s->events, NODE, 5, "peer_up id=3 level=info"); /* in the same millisecond */

    assert_says(events_after(s, 5000), "\"evidence\":{\"id\":3}");
    assert_null(strstr(events_after(s, 5000), "\"evidence\":{\"id\":1}"));
    assert_string_equal(events_after(s, 5001), "{\"events\":[]}");
}

SCENE_TEST(a_refusal_that_comes_again_and_again_is_one_event)
{
    events_add(s->events, NODE, 1, "role state=leader term=7 level=info");
    for (unsigned i = 0; i < 2 * EVENTS_MAX; i++) {
        char line[100];

        snprintf(line, sizeof line, "peer_refused who=10.0.0.9:%u error=\"wrong secret\" level=warn",
                 1000 + i);
        events_add(s->events, NODE, 2 + i, line);
    }

    assert_says(events_after(s, 0), "\"event\":\"role\"");
    assert_says(events_after(s, 0), "\"times\":512");
}

SCENE_TEST(the_oldest_event_goes_when_there_are_too_many)
{
    for (unsigned i = 0; i <= EVENTS_MAX; i++) {
        char line[40];

        snprintf(line, sizeof line, "peer_up id=%u level=info", i);
        events_add(s->events, NODE, i + 1, line);
    }

    assert_null(strstr(events_after(s, 0), "{\"id\":0}"));
    assert_says(events_after(s, 0), "{\"id\":1}");
    assert_says(events_after(s, 0), "{\"id\":256}");
}

SCENE_TEST(events_survive_a_restart)
{
    events_add(s->events, NODE, 1000, "started version=1 level=info");
    events_add(s->events, NODE, 2000, "disk_ok free=5 level=info");
    events_tick(s->events);
    while (sim_step(s->sim)) {
    }

    kill_and_start(s);

    assert_says(events_after(s, 1000000), "\"event\":\"disk_ok\"");
    assert_int_equal(s->ended_ms, 2000); /* nobody had stopped it */
}

SCENE_TEST(a_run_that_was_stopped_has_not_ended_unexpectedly)
{
    events_add(s->events, NODE, 1000, "started version=1 level=info");
    events_add(s->events, NODE, 2000, "stopping level=info");
    events_add(s->events, NODE, 2001, "role state=follower level=info");
    events_save(s->events);

    kill_and_start(s);

    assert_int_equal(s->ended_ms, 0);
}

SCENE_TEST(a_run_with_more_events_than_are_kept_can_end_unexpectedly)
{
    events_add(s->events, NODE, 1000, "started version=1 level=info");
    for (unsigned i = 1; i <= EVENTS_MAX; i++) {
        events_add(s->events, NODE, 1000 + i, "role state=follower level=info");
    }
    events_save(s->events);

    kill_and_start(s);

    assert_int_equal(s->ended_ms, 1000 + EVENTS_MAX);
}

SCENE_TEST(a_damaged_line_of_the_file_is_left_out)
{
    events_add(s->events, NODE, 1000, "peer_up id=1 level=info");
    events_add(s->events, NODE, 2000, "peer_up id=3 level=info");
    events_save(s->events);
    assert_int_equal(sim_disk_flip(sim_node_disk(s->machine), "data/events", 32, 0, &s->e), 0);

    kill_and_start(s);

    assert_null(strstr(events_after(s, 0), "{\"id\":0}")); /* what the bit made of it */
    assert_says(events_after(s, 0), "{\"id\":3}");
}
