/* What is written of lines that come again and again. */
#include "node/report/log_lines.h"

#include <pthread.h>
#include <semaphore.h>

#include "node/report/events.h"
#include "node/report/log_events.h"
#include "tests/unit/test.h"

enum { MINUTE = LOG_LINES_EVERY_MS };

struct scene {
    struct log_lines *log;
    struct events *events;
    char written[64 * 1024];
};

/* On the log's thread. */
static void on_line(void *ctx, const char *line)
{
    struct scene *s = ctx;
    size_t n = strlen(s->written);
    snprintf(s->written + n, sizeof s->written - n, "%s\n", line);
}

static void open_scene(struct scene *s)
{
    assert_int_equal(events_new(&s->events, NULL), 0);
    struct log_lines_config config = {.line = on_line, .line_ctx = s, .events = s->events};
    assert_int_equal(log_lines_new(&config, &s->log, NULL), 0);
}

static void put(struct scene *s, const char *line, uint64_t now_ms)
{
    log_lines_put(s->log, 1, line, now_ms);
}

/* Ends the log, which is then whole. */
static const char *written(struct scene *s)
{
    log_lines_close(s->log);
    s->log = NULL;
    return s->written;
}

static void close_scene(struct scene *s)
{
    log_lines_close(s->log);
    events_free(s->events);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))

SCENE_TEST(each_line_begins_with_its_event_and_ends_with_its_level)
{
    put(s, "peer_up id=2", 1000);
    put(s, "disk_full free=1 needed=2", 1000);
    put(s, "stopping", 1000);

    assert_string_equal(written(s), "peer_up id=2 level=info\n"
                                    "disk_full free=1 needed=2 level=error\n"
                                    "stopping level=info\n");
}

SCENE_TEST(a_refusal_that_comes_again_is_written_once_a_minute_with_how_many)
{
    for (unsigned i = 0; i < 100; i++) {
        char line[128];
        snprintf(line, sizeof line, "peer_refused who=127.0.0.1:%u error=\"another secret\"", 40000 + i);
        put(s, line, 1000 + 10 * i);
    }
    log_lines_tick(s->log, 1, 1000 + MINUTE - 1, false);
    put(s, "a_minute_is_over", 1000 + MINUTE);
    log_lines_tick(s->log, 1, 1000 + MINUTE, false);
    put(s, "it_is_over", 1000 + 2 * MINUTE);
    log_lines_tick(s->log, 1, 1000 + 3 * MINUTE, false);
    put(s, "it_begins_again", 2000 + 3 * MINUTE);
    put(s, "peer_refused who=127.0.0.1:40000 error=\"another secret\"", 2000 + 3 * MINUTE);

    assert_string_equal(written(s),
                        "peer_refused who=127.0.0.1:40000 error=\"another secret\" level=warn\n"
                        "a_minute_is_over level=info\n"
                        "peer_refused who=127.0.0.1:40099 error=\"another secret\" repeated=99 level=warn\n"
                        "it_is_over level=info\n"
                        "it_begins_again level=info\n"
                        "peer_refused who=127.0.0.1:40000 error=\"another secret\" level=warn\n");
}

SCENE_TEST(refusals_for_different_reasons_are_all_written)
{
    put(s, "peer_refused who=node 2 error=\"another secret\"", 1000);
    put(s, "peer_refused who=node 3 error=\"another secret\"", 1000);
    put(s, "peer_refused who=node 2 error=\"another cluster\"", 1000);

    assert_says(written(s), "node 2 error=\"another secret\"");
    assert_says(s->written, "node 3 error=\"another secret\"");
    assert_says(s->written, "node 2 error=\"another cluster\"");
}

SCENE_TEST(compactions_are_one_line_a_minute_whatever_they_say)
{
    put(s, "compacted index=9 log_first=1", 1000);
    put(s, "compacted index=12 log_first=5", 1001);
    put(s, "compacted index=15 log_first=9", 1002);
    put(s, "the_node_ends", 2000);
    log_lines_tick(s->log, 1, 2000, true);

    assert_string_equal(written(s), "compacted index=9 log_first=1 level=info\n"
                                    "the_node_ends level=info\n"
                                    "compacted index=15 log_first=9 repeated=2 level=info\n");
}

SCENE_TEST(changes_of_the_leader_are_never_held_back)
{
    for (unsigned i = 0; i < 3; i++) {
        put(s, "role state=leader term=100000", 1000);
    }
    assert_string_equal(written(s), "role state=leader term=100000 level=info\n"
                                    "role state=leader term=100000 level=info\n"
                                    "role state=leader term=100000 level=info\n");
}

SCENE_TEST(more_kinds_than_there_is_room_for_are_written_at_once)
{
    enum { KINDS = 1000 };
    char line[64];

    for (unsigned i = 0; i < KINDS; i++) {
        snprintf(line, sizeof line, "peer_refused error=\"%u\"", i);
        put(s, line, 1000);
    }
    written(s);
    for (unsigned i = 0; i < KINDS; i++) {
        snprintf(line, sizeof line, "peer_refused error=\"%u\"", i);
        assert_says(s->written, line);
    }
}

SCENE_TEST(an_event_stays_one_line_whatever_its_texts_hold)
{
    put(s, "load_failed error=\"near x:\r\nsyntax error\"", 1000);

    assert_string_equal(written(s), "load_failed error=\"near x:  syntax error\" level=warn\n");
}

TEST_CASE(an_event_that_needs_an_operator_is_no_info)
{
    size_t count;
    const struct log_event *events = log_event_table(&count);

    for (size_t i = 0; i < count; i++) {
        assert_ptr_equal(log_event_find(events[i].name), &events[i]); /* no event is there twice */
        if (events[i].cure != NULL && strcmp(events[i].level, "info") == 0) {
            fail_msg("%s", events[i].name);
        }
    }
}

static struct {
    sem_t began, may_return, thread_ended;
    pthread_key_t key; /* its destructor runs when the log's thread ends */
    bool told_end;
} blocked;

static void post(void *semaphore)
{
    sem_post(semaphore);
}

static void on_line_blocking(UNUSED void *ctx, UNUSED const char *line)
{
    pthread_setspecific(blocked.key, &blocked.thread_ended);
    sem_post(&blocked.began);
    sem_wait(&blocked.may_return);
}

static void on_ended(UNUSED void *ctx, UNUSED const struct quorate_error *why)
{
    blocked.told_end = true;
}

TEST_CASE(no_callback_begins_after_a_close_has_given_up_on_a_blocked_one)
{
    struct log_lines_config config = {.line = on_line_blocking, .ended = on_ended};
    const struct error why = {.code = Q_IO};
    struct log_lines *log;
    sem_init(&blocked.began, 0, 0);
    sem_init(&blocked.may_return, 0, 0);
    sem_init(&blocked.thread_ended, 0, 0);
    pthread_key_create(&blocked.key, post);
    assert_int_equal(events_new(&config.events, NULL), 0);
    assert_int_equal(log_lines_new(&config, &log, NULL), 0);
    log_lines_put(log, 1, "stopping", 1000);
    sem_wait(&blocked.began);
    log_lines_end(log, &why);

    log_lines_close(log);
    sem_post(&blocked.may_return);
    sem_wait(&blocked.thread_ended);

    assert_false(blocked.told_end);
    events_free(config.events);
}
