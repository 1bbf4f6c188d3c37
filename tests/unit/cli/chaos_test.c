/* `quorate local chaos`: how schedules are drawn, written, read and shortened, and how digests are compared.
 */
#include "cli/chaos/chaos_digests.h"
#include "cli/chaos/chaos_faults.h"
#include "cli/chaos/chaos_shrink.h"
#include "tests/unit/cli/fake_node.h"

static struct chaos_kinds select_kinds(const char *only, unsigned nodes)
{
    struct chaos_kinds kinds = {};

    chaos_kinds_add(&kinds, chaos_faults);
    assert_int_equal(chaos_kinds_select(&kinds, only, nodes, &kinds, NULL), 0);
    return kinds;
}

static struct chaos_schedule draw(const char *only, unsigned nodes, uint64_t seed, uint64_t seconds)
{
    struct chaos_kinds kinds = select_kinds(only, nodes);
    struct chaos_schedule s;

    chaos_schedule_draw(&kinds, nodes, seed, seconds * 1000, &s);
    return s;
}

static int parse(const char *text, struct chaos_schedule *ret_schedule, struct error *e)
{
    struct chaos_kinds kinds = select_kinds(NULL, 3);

    return chaos_schedule_parse(&kinds, 3, cursor_of(text, strlen(text)), ret_schedule, e);
}

struct text {
    char text[16384];
};

/* Closes S. */
static struct text text_of(struct chaos_schedule s)
{
    struct text t = {};
    struct buf out;

    buf_init(&out, sizeof t.text - 1);
    chaos_schedule_put(&s, &out);
    assert_int_equal(buf_check(&out, "the schedule", NULL), 0);
    memcpy(t.text, out.data, out.len);
    buf_close(&out);
    chaos_schedule_close(&s);
    return t;
}

static size_t count_kind(const struct chaos_schedule *s, const char *name)
{
    size_t count = 0;

    for (size_t i = 0; i < s->count; i++) {
        count += strcmp(s->steps[i].kind->name, name) == 0;
    }
    return count;
}

/* ---- drawing ---- */

TEST_CASE(a_seed_gives_one_schedule_and_a_longer_run_begins_with_it)
{
    struct text first = text_of(draw(NULL, 3, 7, 20)), longer = text_of(draw(NULL, 3, 7, 60));

    assert_string_equal(text_of(draw(NULL, 3, 7, 20)).text, first.text);
    assert_string_not_equal(text_of(draw(NULL, 3, 8, 20)).text, first.text);
    assert_memory_equal(longer.text, first.text, strlen(first.text) - strlen("20.000s end\n"));
}

TEST_CASE(each_minute_deposes_many_leaders_and_loses_many_responses)
{
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct chaos_schedule s = draw(NULL, 3, seed, 60);
        size_t deposing = count_kind(&s, "transfer"), overlapping = 0;

        for (size_t i = 1; i < s.count; i++) {
            deposing += s.steps[i].node == CHAOS_LEADER && s.steps[i].kind->takes != CHAOS_TAKES_NOTHING;
            overlapping += s.steps[i].at_ms < s.steps[i - 1].at_ms + s.steps[i - 1].for_ms;
        }
        assert_in_range(deposing, 15, 100);
        assert_in_range(overlapping, 15, 200);
        assert_in_range(count_kind(&s, "lose-response"), 8, 100);
        chaos_schedule_close(&s);
    }
}

TEST_CASE(a_long_schedule_has_every_kind)
{
    struct chaos_schedule s = draw(NULL, 3, 1, 1800);

    for (const struct chaos_kind *kind = chaos_faults; kind->name != NULL; kind++) {
        assert_int_not_equal(count_kind(&s, kind->name), 0);
    }
    chaos_schedule_close(&s);
}

TEST_CASE(three_nodes_mostly_keep_a_majority)
{
    struct chaos_schedule s = draw("kill", 3, 1, 600);
    size_t overlapping = 0;

    for (size_t i = 1; i < s.count; i++) {
        overlapping += s.steps[i].at_ms < s.steps[i - 1].at_ms + s.steps[i - 1].for_ms;
    }
    assert_int_equal(count_kind(&s, "kill"), s.count);
    assert_in_range(overlapping, 1, s.count / 5);
    chaos_schedule_close(&s);
}

TEST_CASE(a_single_node_gets_no_fault_that_needs_others)
{
    struct text t = text_of(draw(NULL, 1, 1, 120));
    struct chaos_kinds kinds = select_kinds(NULL, 3);
    struct error e;

    assert_says(t.text, "kill leader");
    assert_null(strstr(t.text, "follower"));
    assert_null(strstr(t.text, " cut"));
    assert_int_equal(chaos_kinds_select(&kinds, "kill,wipe", 2, &kinds, &e), Q_INVALID);
    assert_says(e.text, "wipe needs at least 3 nodes");
}

TEST_CASE(a_table_of_the_caller_adds_and_replaces_kinds)
{
    static const struct chaos_kind more[] = {{"flood", .weight = 1}, {"kill", 1, .aim = CHAOS_AIM_ALL}, {}};
    struct chaos_kinds kinds = select_kinds("kill,pause", 3);
    struct chaos_schedule s;

    chaos_kinds_add(&kinds, more);
    chaos_schedule_draw(&kinds, 3, 1, 60000, &s);

    assert_int_equal(kinds.count, 3);
    struct text t = text_of(s);
    assert_says(t.text, "s flood leader\n");
    assert_says(t.text, "s kill\n");
}

/* ---- text ---- */

TEST_CASE(a_printed_schedule_is_read_back)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct text printed = text_of(draw(NULL, 3, seed, 60));
        struct chaos_schedule s;

        assert_int_equal(parse(printed.text, &s, NULL), 0);
        assert_string_equal(text_of(s).text, printed.text);
    }
}

TEST_CASE(a_written_schedule_may_have_comments_numbers_and_either_unit)
{
    struct chaos_schedule s;

    assert_int_equal(parse("# mine\n\n250ms delay 2 leader 0.08s for 2s # slow\r\n"
                           "1s\tclock all -1.5m for 1.5s\n1s kill-all for 0s\n2s transfer leader\n5s end",
                           &s, NULL),
                     0);

    assert_string_equal(text_of(s).text, "0.250s delay 2 leader 80ms for 2000ms\n"
                                         "1.000s clock all -90000ms for 1500ms\n"
                                         "1.000s kill-all for 0ms\n"
                                         "2.000s transfer leader\n"
                                         "5.000s end\n");
}

TEST_CASE(a_wrong_schedule_is_refused_with_its_line)
{
    static const char *const cases[][2] = {
        {"", "when the run ends"},
        {"1s kill 1 for 1s\n", "when the run ends"},
        {"\n1s kil 1 for 1s", "line 2: unknown fault \"kil\"; the faults are kill, "},
        {"1s", "unknown fault"},
        {"1 end", "\"1\" is not a time"},
        {"-1s end", "is not a time"},
        {"1e3s end", "is not a time"},
        {"1.2.3s end", "is not a time"},
        {"86401s end", "at most 86400 s"},
        {"2s kill 1 for 1s\n1s end", "line 2: the lines must be in the order"},
        {"1s end\n2s end", "line 2: the lines must be in the order"},
        {"1s kill 4 for 1s", "from 1 to 3"},
        {"1s kill 0 for 1s", "from 1 to 3"},
        {"1s kill leader", "write TIME kill NODE for TIME"},
        {"1s kill 1 2 for 1s", "write TIME kill NODE for TIME"},
        {"1s delay 1 2 3s for 1s 1 2 3", "write TIME delay NODE [PEER] TIME for TIME"},
        {"1s cut 2 2 for 1s", "two different nodes"},
        {"1s cut all 2 for 1s", "two different nodes"},
        {"1s lose-response 1 0 for 1s", "\"0\" is not a number"},
        {"1s slow-disk 1 -5ms for 1s", "is not a time"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct chaos_schedule s;
        struct error e;

        assert_int_equal(parse(cases[i][0], &s, &e), Q_INVALID);
        assert_says(e.text, cases[i][1]);
    }
}

/* ---- shrinking ---- */

/* A service that fails if the schedule has the kind FIRST, and later THEN. NULL stands for any schedule. */
struct bug {
    const char *first, *then;
    unsigned attempts, attempts_max;
    uint64_t spent_ms;
};

static enum chaos_attempt attempt(void *ctx, const struct chaos_schedule *s)
{
    struct bug *bug = ctx;
    const char *wanted[] = {bug->first, bug->then, NULL}, **next = wanted;

    if (++bug->attempts == bug->attempts_max) {
        return CHAOS_ATTEMPT_GIVES_UP;
    }
    bug->spent_ms += s->end_ms;
    for (size_t i = 0; i < s->count && *next != NULL; i++) {
        next += strcmp(s->steps[i].kind->name, *next) == 0;
    }
    return *next == NULL ? CHAOS_ATTEMPT_FAILS : CHAOS_ATTEMPT_PASSES;
}

TEST_CASE(shrinking_keeps_the_faults_that_matter_with_their_overlap_and_drops_idle_time)
{
    struct bug bug = {.first = "pause", .then = "kill"};
    struct chaos_schedule s;

    assert_int_equal(parse("1s cut 1 for 9s\n20s pause 1 for 2s\n20.1s transfer 2\n20.5s kill 2 for 100ms\n"
                           "30s stop 3 for 1s\n60s end",
                           &s, NULL),
                     0);

    assert_true(chaos_shrink(&s, attempt, &bug));
    assert_string_equal(text_of(s).text, "1.000s pause 1 for 2000ms\n1.500s kill 2 for 100ms\n4.000s end\n");
}

TEST_CASE(shrinking_finds_two_faults_that_are_far_apart)
{
    struct chaos_schedule s = draw("pause,cut,delay", 3, 1, 60);
    struct bug bug = {.first = "kill", .then = "stop"};

    s.steps[2].kind = select_kinds("kill", 3).kind[0];
    s.steps[s.count - 3].kind = select_kinds("stop", 3).kind[0];

    assert_true(chaos_shrink(&s, attempt, &bug));
    assert_int_equal(s.count, 2);
    chaos_schedule_close(&s);
}

TEST_CASE(a_frequent_failure_is_shrunk_to_one_fault_in_less_time_than_the_run_took)
{
    struct chaos_schedule s = draw(NULL, 3, 1, 60);
    struct bug bug = {.first = "lose-response"};

    assert_true(chaos_shrink(&s, attempt, &bug));
    assert_int_equal(s.count, 1);
    assert_in_range(bug.spent_ms, 1, 45000);
    chaos_schedule_close(&s);
}

TEST_CASE(a_failure_without_any_fault_takes_one_attempt)
{
    struct chaos_schedule s = draw(NULL, 3, 1, 60);
    struct bug bug = {};

    assert_true(chaos_shrink(&s, attempt, &bug));
    assert_int_equal(bug.attempts, 1);
    assert_string_equal(text_of(s).text, "1.000s end\n");
}

TEST_CASE(a_search_that_gives_up_tries_no_more_and_keeps_a_failing_schedule)
{
    struct chaos_schedule s = draw(NULL, 3, 1, 60);
    struct bug bug = {.first = "absent", .attempts_max = 3};

    assert_false(chaos_shrink(&s, attempt, &bug));
    assert_int_equal(bug.attempts, 3);
    assert_string_equal(text_of(s).text, text_of(draw(NULL, 3, 1, 60)).text);
}

/* ---- digests ---- */

#define MEMBER(id, applied, digest, recent)                                                                  \
    "{\"id\":" #id ",\"report\":{\"status\":{\"quorate\":{\"commit\":" #applied ",\"applied\":" #applied     \
    ",\"digest\":\"" digest "\"}},\"digests\":[" recent "]}}"
#define RECENT(index, digest)   "{\"index\":" #index ",\"digest\":\"" digest "\"}"
#define OVERVIEW(first, second) {.body = "{\"nodes\":[" first "," second "]}"}

static int compare(struct chaos_digests *d, const struct fake_node *node, struct error *e)
{
    static struct local_cluster c = {.count = 2};

    c.nodes[0].http_port = c.nodes[1].http_port =
        (unsigned)strtoul(strrchr(fake_node_url(node), ':') + 1, NULL, 10);
    return chaos_digests_compare(d, &c, e);
}

NODE_TEST(busy_nodes_agree_only_at_an_index_after_the_healing)
{
    struct fake_node *node =
        FAKE_NODE(OVERVIEW(MEMBER(1, 100, "c", RECENT(64, "a")), MEMBER(2, 70, "b", RECENT(64, "a"))),
                  OVERVIEW(MEMBER(1, 140, "f", RECENT(128, "d")), MEMBER(2, 130, "e", RECENT(128, "d"))));
    struct chaos_digests d = {};
    struct error e;

    assert_int_equal(compare(&d, node, &e), Q_BUSY);
    assert_int_equal(compare(&d, node, &e), 0);
}

NODE_TEST(different_digests_at_one_index_are_reported)
{
    struct fake_node *node = FAKE_NODE(OVERVIEW(MEMBER(1, 70, "b", RECENT(64, "a")), MEMBER(4, 64, "x", "")));
    struct error e;

    assert_int_equal(compare(&(struct chaos_digests){}, node, &e), Q_CORRUPT);
    assert_says(e.text, "members 1 and 4 have different digests at index 64");
}
