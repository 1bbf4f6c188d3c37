/* Commands that are too large for one entry of the log. */
#include "storage/command/parts.h"

#include "tests/unit/storage/kit.h"

enum { PART = 7 }; /* bytes */

struct scene {
    struct kit kit;
    uint64_t load, parts;
};

static void set_up(struct scene *s)
{
    kit_open_file(&s->kit);
    s->load = UINT64_C(0xfedcba9876543211);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), kit_end(&s->kit))

static struct buf step(struct scene *s, enum load_step what, uint64_t number, const void *p, size_t n)
{
    return step_command(what, s->load, number, p, n);
}

/* In parts; COMMAND is closed. */
static void send_parts(struct scene *s, struct buf command)
{
    s->parts = 0;
    for (size_t at = 0; at < command.len; at += PART) {
        size_t n = command.len - at < PART ? command.len - at : PART;
        expect_answer(&s->kit, step(s, LOAD_PART, ++s->parts, command.data + at, n), "load changed");
    }
    buf_close(&command);
}

static void expect_run(struct scene *s, const char *shown)
{
    expect_answer(&s->kit, step(s, LOAD_RUN, s->parts, NULL, 0), shown);
}

static void expect_parts(struct scene *s, const char *count)
{
    char expected[40];

    snprintf(expected, sizeof expected, "rows n | %s", count);
    expect_read(&s->kit, "SELECT count(*) AS n FROM quorate_parts", expected);
}

SCENE_TEST(a_command_in_parts_runs_once_as_if_it_had_come_whole)
{
    send_parts(s, EXECUTE("CREATE TABLE t (a)", "INSERT INTO t VALUES (1), (2)"));
    expect_run(s, "write 0/0; write 2/2");
    expect_parts(s, "0");
    expect_run(s, "...parts of the command are missing...");
    expect_read(&s->kit, "SELECT count(*) AS n FROM t", "rows n | 2");

    send_parts(s, REQUEST("SELECT changes() AS c, a FROM t"));
    expect_run(s, "rows c,a | 0,1 | 0,2");
}

SCENE_TEST(a_part_that_comes_twice_or_late_does_no_harm)
{
    struct buf b = put_command("ns", "k", "a value", KV_ALWAYS, 0);

    send_parts(s, put_command("ns", "k", "a value", KV_ALWAYS, 0));
    expect_answer(&s->kit, step(s, LOAD_PART, 2, b.data + PART, PART), "load changed");
    expect_run(s, "put done v1");
    expect_answer(&s->kit, step(s, LOAD_PART, 2, b.data + PART, PART), "load changed");
    expect_run(s, "...missing...");
    buf_close(&b);
}

SCENE_TEST(what_lacks_a_part_does_nothing)
{
    expect_run(s, "...missing..."); /* there is not even a table */
    expect_answer(&s->kit, step(s, LOAD_DROP, 0, NULL, 0), "load changed");
    expect_answer(&s->kit, step(s, LOAD_PART, 2, "x", 1), "...first part...");
    send_parts(s, EXECUTE("CREATE TABLE t (a)"));
    s->parts++;
    expect_run(s, "...missing...");
    s->parts -= 2;
    expect_run(s, "...missing...");
    expect_read(&s->kit, "SELECT * FROM t", "error no such table: t");
}

SCENE_TEST(a_failure_is_the_commands_own)
{
    kit_execute(&s->kit, "CREATE TABLE t (a UNIQUE ON CONFLICT ROLLBACK)");
    send_parts(s, TOGETHER("INSERT INTO t VALUES (1)", "INSERT INTO nope VALUES (1)"));
    expect_run(s, "...no such table: nope...");
    expect_read(&s->kit, "SELECT count(*) AS n FROM t", "rows n | 0");
    expect_parts(s, "0");

    /* One that takes the whole entry back with it. */
    send_parts(s, EXECUTE("INSERT INTO t VALUES (1), (1)"));
    expect_run(s, "...UNIQUE...");
    expect_answer(&s->kit, step(s, LOAD_DROP, 0, NULL, 0), "load changed");
    expect_parts(s, "0");
}

SCENE_TEST(only_clients_commands_come_in_parts)
{
    struct buf b;

    send_parts(s, step_command(LOAD_RUN, 5, 1, NULL, 0));
    expect_run(s, "...does not come in parts...");
    buf_init(&b, SIZE_MAX);
    buf_put_bytes(&b, "\1\1\0", 3);
    send_parts(s, b);
    expect_run(s, "...format...");
}

SCENE_TEST(parts_of_a_sender_that_died_go_an_hour_later)
{
    send_parts(s, EXECUTE("CREATE TABLE t (a)"));
    s->load++;
    s->kit.time_ms += 30 * 60 * 1000;
    kit_answer(&s->kit, step(s, LOAD_PART, 1, "x", 1));
    expect_read(&s->kit, "SELECT count(*) > 2 AS n FROM quorate_parts", "rows n | 1");
    s->load++;
    s->kit.time_ms += 31 * 60 * 1000;
    kit_answer(&s->kit, step(s, LOAD_PART, 1, "x", 1));
    expect_parts(s, "2");
}

SCENE_TEST(parts_of_a_time_to_come_do_not_stay)
{
    s->kit.time_ms += UINT64_C(1000) * 60 * 60 * 24 * 365;
    kit_answer(&s->kit, step(s, LOAD_PART, 1, "x", 1));
    s->kit.time_ms = 1700000000000;
    s->load++;
    kit_answer(&s->kit, step(s, LOAD_PART, 1, "x", 1));
    expect_parts(s, "1");
}
