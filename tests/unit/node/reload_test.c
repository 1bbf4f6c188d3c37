/* Files that are read again while a node runs. The clock is a simulated one, the files are real. */
#include "node/credentials/reload.h"

#include "tests/lib/sim.h"
#include "tests/unit/node/scratch.h"

enum { TEXT_MAX = 100 };

static const uint64_t look_us = UINT64_C(2000) * (RELOAD_LOOK_MS + 100);

struct rig {
    struct sim *sim;
    struct sim_node *node;
    struct reload *reload;
    struct scratch scratch;
    char path[2][sizeof((struct scratch *)0)->path];
    unsigned reads, takes, drops;
    char taken[TEXT_MAX], said[1000];
};

static void on_log(void *ctx, const char *line)
{
    struct rig *r = ctx;
    snprintf(r->said, sizeof r->said, "%s", line);
}

/* The first file's text; "bad" is refused. */
static int read_files(void *ctx, void **ret_content, struct error *e)
{
    struct rig *r = ctx;
    char *text = calloc(1, TEXT_MAX);
    FILE *f = fopen(r->path[0], "r");

    r->reads++;
    assert_non_null(text);
    if (f == NULL || fread(text, 1, TEXT_MAX - 1, f) == 0 || strcmp(text, "bad") == 0) {
        free(text);
        text = NULL;
        error_set(e, Q_INVALID, "line 1: this is bad");
    }
    if (f != NULL) {
        fclose(f);
    }
    *ret_content = text;
    return text != NULL ? 0 : Q_INVALID;
}

static void take(void *ctx, void *content)
{
    struct rig *r = ctx;

    r->takes++;
    memcpy(r->taken, content, TEXT_MAX);
    free(content);
}

static struct rig *dropped;

static void drop(void *content)
{
    dropped->drops++;
    free(content);
}

static void open_rig(struct rig *r)
{
    *r = (struct rig){.sim = sim_new(1)};
    dropped = r;
    scratch_open(&r->scratch);
    for (unsigned i = 0; i < 2; i++) {
        snprintf(r->path[i], sizeof r->path[i], "%s", scratch_text(&r->scratch, i == 0 ? "a" : "b", "one"));
    }
    r->node = sim_node_new(r->sim, "n");
    r->reload = reload_new(sim_node_boot(r->node), on_log, r);
    assert_non_null(r->reload);
    const struct reload_set set = {.name = "texts",
                                   .path = {r->path[0], r->path[1]},
                                   .read = read_files,
                                   .take = take,
                                   .drop = drop,
                                   .ctx = r};
    reload_add(r->reload, &set);
}

static void look(struct rig *r)
{
    sim_run_until(r->sim, sim_now_us(r->sim) + look_us);
}

static void close_rig(struct rig *r)
{
    reload_free(r->reload);
    look(r);
    sim_node_kill(r->node);
    sim_free(r->sim);
    scratch_close(&r->scratch);
}

#define RIG_TEST(name) TEST_CASE_OPENED(name, struct rig, r, open_rig(r), close_rig(r))

RIG_TEST(a_file_that_stays_the_same_is_not_read_again)
{
    look(r);

    assert_int_equal(r->reads, 0);
}

RIG_TEST(a_change_of_any_file_of_a_set_is_taken)
{
    scratch_text(&r->scratch, "b", "another");
    look(r);
    assert_int_equal(r->takes, 1);
    scratch_text(&r->scratch, "a", "two");
    look(r);

    assert_int_equal(r->takes, 2);
    assert_string_equal(r->taken, "two");
    assert_string_equal(r->said, "files_reloaded files=texts");
}

RIG_TEST(a_file_that_was_replaced_by_another_one_is_read)
{
    char other[sizeof((struct scratch *)0)->path];
    snprintf(other, sizeof other, "%s", scratch_text(&r->scratch, "new", "two"));
    assert_int_equal(rename(other, r->path[0]), 0);
    look(r);

    assert_string_equal(r->taken, "two");
}

static void expect_status(struct rig *r, const char *wanted)
{
    struct buf text;
    struct json j;

    buf_init(&text, SIZE_MAX);
    js_init(&j, &text, false);
    js_begin_object(&j);
    reload_put_status(r->reload, &j);
    js_end_object(&j);
    buf_put_u8(&text, 0);
    assert_string_equal((const char *)text.data, wanted);
    buf_close(&text);
}

RIG_TEST(the_status_names_a_file_that_is_bad_until_it_is_good)
{
    scratch_text(&r->scratch, "a", "bad");
    look(r);
    look(r);
    expect_status(r, "{\"files_refused\":{\"texts\":\"line 1: this is bad\"}}");
    scratch_text(&r->scratch, "a", "good");
    look(r);
    expect_status(r, "{\"files_refused\":{}}");
}

RIG_TEST(a_bad_file_changes_nothing_is_told_once_and_is_read_again)
{
    scratch_text(&r->scratch, "a", "bad");
    look(r);
    assert_says(r->said, "files_refused files=texts error=\"line 1: this is bad\"");
    r->said[0] = '\0';
    r->reads = 0;
    look(r);

    assert_int_not_equal(r->reads, 0);
    assert_string_equal(r->said, "");
    assert_int_equal(r->takes, 0);
    scratch_text(&r->scratch, "a", "good");
    look(r);
    assert_string_equal(r->taken, "good");
}

RIG_TEST(files_are_read_at_once_when_that_is_asked_for)
{
    reload_now(r->reload);
    sim_run_until(r->sim, sim_now_us(r->sim) + 100000);

    assert_int_equal(r->takes, 1);
}

static bool is_unread(void *ctx)
{
    return ((struct rig *)ctx)->reads == 0;
}

RIG_TEST(what_was_read_during_the_end_is_dropped)
{
    reload_now(r->reload);
    sim_run_while(r->sim, is_unread, r, sim_now_us(r->sim) + look_us);
    reload_free(r->reload);
    r->reload = NULL;
    look(r);

    assert_int_equal(r->takes, 0);
    assert_int_equal(r->drops, 1);
}
