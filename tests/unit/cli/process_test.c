#include "cli/setup/process.h"

#include <limits.h>
#include <signal.h>

#include "cli/common/clock.h"
#include "env/text_file.h"
#include "tests/unit/node/scratch.h"

enum { DEADLINE_MS = 60000 };

/* A tree whose shell script works in a scratch directory. */
struct world {
    struct scratch scratch;
    char pid_file[PATH_MAX], log[PATH_MAX];
    struct process_tree tree;
    struct error e;
};

static void open_world(struct world *w)
{
    scratch_open(&w->scratch);
    snprintf(w->pid_file, sizeof w->pid_file, "%s/pid", w->scratch.dir);
    snprintf(w->log, sizeof w->log, "%s/log", w->scratch.dir);
    w->tree = (struct process_tree){.pid_file = w->pid_file, .argument = "/the/node1"};
}

static void close_world(struct world *w)
{
    assert_int_equal(process_tree_end(w->tree, SIGKILL, DEADLINE_MS, &w->e), 0);
    scratch_close(&w->scratch);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct world, w, open_world(w), close_world(w))

#define AWAIT(condition)                                                                                     \
    for (uint64_t deadline = clock_ms() + DEADLINE_MS; !(condition); clock_pause(1)) {                       \
        assert_true(clock_ms() < deadline);                                                                  \
    }

/* A script for a worker, which writes its pid to the file "worker". */
#define WORKER "sh -c 'echo $$ >new; mv new worker; exec sleep 600'"

static void start(struct world *w, const char *script)
{
    const struct process_start how = {
        .argv = (char *[]){"/bin/sh", "-c", (char *)script, NULL}, .log = w->log, .cwd = w->scratch.dir};

    assert_int_equal(process_tree_start(w->tree, &how, &w->e), 0);
}

static pid_t await_worker(struct world *w)
{
    char path[PATH_MAX], line[32];

    snprintf(path, sizeof path, "%s/worker", w->scratch.dir);
    AWAIT(text_file_line(path, line, sizeof line));
    assert_int_equal(unlink(path), 0);
    return (pid_t)strtol(line, NULL, 10);
}

/* Returns field N of /proc/PID/stat, from 1, in TO; "" if there is no such process. */
static const char *stat_field(pid_t pid, unsigned n, char to[32])
{
    char path[64];

    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    FILE *file = fopen(path, "re");
    to[0] = 0;
    while (file != NULL && n-- > 0 && fscanf(file, "%31s", to) == 1) {
    }
    if (file != NULL) {
        fclose(file);
    }
    return to;
}

static bool is_gone(pid_t pid)
{
    char state[32];
    return strchr("ZX", stat_field(pid, 3, state)[0]) != NULL;
}

SCENE_TEST(each_kind_of_wrapper_is_paused_resumed_stopped_and_killed_whole)
{
    static const char *const scripts[] = {
        "exec " WORKER,
        WORKER "; true",
        WORKER " &",
        WORKER " | cat | cat",
        "(env -i PATH=\"$PATH\" setsid " WORKER " &)",
        "while :; do " WORKER "; done",
    };
    char state[32];

    for (size_t i = 0; i < 2 * (sizeof scripts / sizeof scripts[0]); i++) {
        start(w, scripts[i / 2]);
        pid_t worker = await_worker(w);
        assert_int_not_equal(process_tree_pid(w->tree), 0);

        assert_int_equal(process_tree_pause(w->tree, &w->e), 0);
        AWAIT(stat_field(worker, 3, state)[0] != 'D');
        assert_string_equal(stat_field(worker, 3, state), "T");
        assert_int_equal(process_tree_resume(w->tree, &w->e), 0);
        assert_string_not_equal(stat_field(worker, 3, state), "T");
        assert_int_equal(process_tree_end(w->tree, i % 2 ? SIGKILL : SIGTERM, DEADLINE_MS, &w->e), 0);

        assert_true(is_gone(worker));
        assert_int_equal(process_tree_pid(w->tree), 0);
    }
}

SCENE_TEST(a_tree_that_ignores_sigterm_still_runs_after_the_timeout)
{
    start(w, "trap '' TERM; " WORKER " &");
    pid_t worker = await_worker(w);

    assert_int_equal(process_tree_end(w->tree, SIGTERM, 1, &w->e), Q_TIMEOUT);

    AWAIT(process_tree_pid(w->tree) == worker);
}

SCENE_TEST(a_tree_is_found_without_its_keeper_and_its_pid_file)
{
    char parent[32];
    start(w, "exec " WORKER);
    pid_t worker = await_worker(w), keeper = (pid_t)strtol(stat_field(worker, 4, parent), NULL, 10);

    assert_true(keeper > 1 && keeper != getpid());
    assert_int_equal(kill(keeper, SIGKILL), 0);
    AWAIT(is_gone(keeper));
    assert_int_equal(unlink(w->pid_file), 0);

    AWAIT(process_tree_pid(w->tree) == worker);
    assert_int_equal(process_tree_end(w->tree, SIGKILL, DEADLINE_MS, &w->e), 0);
    assert_true(is_gone(worker));
}

/* Starts a shell with ARGUMENTS in a tree, and returns another tree whose pid file names that shell. */
static struct process_tree name_in_other_file(struct world *w, const char *arguments, pid_t *ret_pid)
{
    char script[200], text[32];

    snprintf(script, sizeof script, "exec sh -c 'echo $$ >new; mv new worker; sleep 600; true' %s",
             arguments);
    start(w, script);
    *ret_pid = await_worker(w);
    snprintf(text, sizeof text, "%d\n", (int)*ret_pid);
    return (struct process_tree){scratch_text(&w->scratch, "other", text), "/the/node1"};
}

SCENE_TEST(a_process_that_has_reused_the_pid_is_not_signalled)
{
    static const char *const arguments[] = {"", "/the/node1", "--dir /the/node10 --secret-file s"};

    for (size_t i = 0; i < sizeof arguments / sizeof arguments[0]; i++) {
        pid_t pid;
        struct process_tree other = name_in_other_file(w, arguments[i], &pid);

        assert_int_equal(process_tree_pid(other), 0);
        assert_int_equal(process_tree_end(other, SIGKILL, DEADLINE_MS, &w->e), 0);

        assert_false(is_gone(pid));
        assert_int_equal(process_tree_end(w->tree, SIGKILL, DEADLINE_MS, &w->e), 0);
    }
}

SCENE_TEST(a_daemon_without_a_keeper_is_known_by_its_arguments)
{
    pid_t pid;
    struct process_tree other = name_in_other_file(w, "--dir /the/node1 --secret-file s", &pid);

    assert_int_equal(process_tree_pid(other), pid);
    assert_int_equal(process_tree_end(other, SIGTERM, DEADLINE_MS, &w->e), 0);
    assert_true(is_gone(pid));
}

SCENE_TEST(the_status_of_a_program_that_failed_is_kept)
{
    static const char *const cases[][2] = {
        {"exit 3", " (status=3)"}, {"kill -9 $$", " (signal=9)"}, {":", ""}};
    char text[32];

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start(w, cases[i][0]);
        AWAIT(process_tree_pid(w->tree) == 0);

        assert_string_equal(process_tree_failure(w->tree, text, sizeof text), cases[i][1]);
    }
}

SCENE_TEST(a_program_that_is_not_there_is_told_at_once)
{
    const struct process_start how = {.argv = (char *[]){"/nowhere/quorated", NULL}, .log = w->log};

    assert_int_equal(process_tree_start(w->tree, &how, &w->e), Q_NOT_FOUND);

    assert_says(w->e.text, "/nowhere/quorated");
}

SCENE_TEST(a_log_that_cannot_be_written_is_told_at_once)
{
    const struct process_start how = {.argv = (char *[]){"/bin/true", NULL}, .log = "/nowhere/log"};

    assert_int_equal(process_tree_start(w->tree, &how, &w->e), Q_NOT_FOUND);
}

SCENE_TEST(a_daemon_is_in_a_session_of_its_own)
{
    start(w, "exec " WORKER);
    pid_t worker = await_worker(w);

    assert_int_equal(getsid(worker), worker);
}

TEST_CASE(work_is_counted_as_cpu_time)
{
    uint64_t deadline = clock_ms() + DEADLINE_MS, before = process_cpu_us(getpid());

    while (process_cpu_us(getpid()) == before && clock_ms() < deadline) {
    }

    assert_true(process_cpu_us(getpid()) > before);
    assert_int_equal(process_cpu_us(INT32_MAX - 1), 0);
}
