#include "cli/setup/process.h"

#include <limits.h>
#include <signal.h>

#include "cli/common/clock.h"
#include "tests/unit/node/scratch.h"

enum { DEADLINE_MS = 60000 };

/* A directory with a file that only the daemon of this test has as an argument. */
struct world {
    struct scratch scratch;
    char mark[PATH_MAX], log[PATH_MAX], exe[PATH_MAX];
    pid_t pid;
    struct error e;
};

static void open_world(struct world *w)
{
    scratch_open(&w->scratch);
    snprintf(w->mark, sizeof w->mark, "%s", scratch_text(&w->scratch, "node1", ""));
    snprintf(w->log, sizeof w->log, "%s/log", w->scratch.dir);
    assert_non_null(realpath("/usr/bin/tail", w->exe));
}

static void close_world(struct world *w)
{
    int fd;

    if (w->pid != 0 && process_open(w->pid, w->exe, w->mark, &fd, &w->e) == 0) {
        (void)process_signal(fd, SIGKILL, &w->e);
        process_wait_end(fd, DEADLINE_MS);
        close(fd);
    }
    scratch_close(&w->scratch);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct world, w, open_world(w), close_world(w))

static void start(struct world *w)
{
    char *argv[] = {w->exe, "-f", w->mark, NULL};
    assert_int_equal(process_spawn(argv, w->log, &w->pid, &w->e), 0);
}

SCENE_TEST(what_was_started_is_found_and_ends_when_told)
{
    int fd;
    start(w);

    assert_int_equal(process_open(w->pid, w->exe, w->mark, &fd, &w->e), 0);
    assert_false(process_wait_end(fd, 0));
    assert_int_equal(process_signal(fd, SIGTERM, &w->e), 0);
    assert_true(process_wait_end(fd, DEADLINE_MS));
    assert_int_equal(process_signal(fd, SIGTERM, &w->e), 0); /* no harm */
    close(fd);

    assert_int_equal(process_open(w->pid, w->exe, w->mark, &fd, &w->e), Q_NOT_FOUND);
}

SCENE_TEST(a_process_without_the_mark_is_not_ours)
{
    char beginning[PATH_MAX];
    int fd;
    start(w);
    snprintf(beginning, sizeof beginning, "%.*s", (int)strlen(w->mark) - 1, w->mark);

    assert_int_equal(process_open(w->pid, w->exe, "/another/node1", &fd, &w->e), Q_NOT_FOUND);
    assert_int_equal(process_open(w->pid, w->exe, beginning, &fd, &w->e), Q_NOT_FOUND);
}

SCENE_TEST(a_process_of_another_program_is_not_ours)
{
    int fd;
    start(w);

    assert_int_equal(process_open(w->pid, "/usr/bin/quorated", w->mark, &fd, &w->e), Q_NOT_FOUND);
    assert_int_equal(process_open(getpid(), w->exe, w->mark, &fd, &w->e), Q_NOT_FOUND);
}

SCENE_TEST(a_process_whose_program_was_replaced_is_still_ours)
{
    char copy[PATH_MAX + 16], old[PATH_MAX + 32], command[3 * PATH_MAX];
    int fd;
    snprintf(copy, sizeof copy, "%s/program", w->scratch.dir);
    snprintf(old, sizeof old, "%s.old", copy);
    snprintf(command, sizeof command, "cp %s %s", w->exe, copy);
    assert_int_equal(system(command), 0);
    snprintf(w->exe, sizeof w->exe, "%.200s", copy);
    start(w);

    assert_int_equal(rename(copy, old), 0); /* as linkers and installers do */
    assert_int_equal(unlink(old), 0);

    assert_int_equal(process_open(w->pid, w->exe, w->mark, &fd, &w->e), 0);
    close(fd);
    assert_int_equal(process_open(w->pid, "/another/program", w->mark, &fd, &w->e), Q_NOT_FOUND);
}

SCENE_TEST(pids_that_nobody_has_are_not_found)
{
    int fd;

    assert_int_equal(process_open(0, w->exe, w->mark, &fd, &w->e), Q_NOT_FOUND);
    assert_int_equal(process_open(-1, w->exe, w->mark, &fd, &w->e), Q_NOT_FOUND);
    assert_int_equal(process_open(1, w->exe, w->mark, &fd, &w->e), Q_NOT_FOUND);
    assert_int_equal(process_open(INT32_MAX - 1, w->exe, w->mark, &fd, &w->e), Q_NOT_FOUND);
}

SCENE_TEST(a_program_that_is_not_there_is_told_at_once)
{
    char *argv[] = {"/nowhere/quorated", NULL};
    pid_t pid = 7;

    assert_int_equal(process_spawn(argv, w->log, &pid, &w->e), Q_NOT_FOUND);

    assert_says(w->e.text, "/nowhere/quorated");
    assert_int_equal(pid, 7);
}

SCENE_TEST(a_log_that_cannot_be_written_is_told_at_once)
{
    char *argv[] = {w->exe, "-f", w->mark, NULL};
    pid_t pid;

    assert_int_equal(process_spawn(argv, "/nowhere/log", &pid, &w->e), Q_NOT_FOUND);
}

SCENE_TEST(a_daemon_is_in_a_session_of_its_own)
{
    start(w);

    assert_true(getsid(w->pid) > 0);
    assert_int_not_equal(getsid(w->pid), getsid(0));
}

SCENE_TEST(a_paused_process_is_known_as_such)
{
    uint64_t deadline = clock_ms() + DEADLINE_MS;
    int fd;
    start(w);
    assert_int_equal(process_open(w->pid, w->exe, w->mark, &fd, &w->e), 0);
    assert_false(process_is_stopped(w->pid));

    assert_int_equal(process_signal(fd, SIGSTOP, &w->e), 0);
    while (!process_is_stopped(w->pid) && clock_ms() < deadline) {
    }
    assert_true(process_is_stopped(w->pid));
    assert_int_equal(process_signal(fd, SIGCONT, &w->e), 0);
    while (process_is_stopped(w->pid) && clock_ms() < deadline) {
    }
    assert_false(process_is_stopped(w->pid));
    close(fd);
}

TEST_CASE(work_is_counted_as_cpu_time)
{
    uint64_t deadline = clock_ms() + DEADLINE_MS, before = process_cpu_us(getpid());

    while (process_cpu_us(getpid()) == before && clock_ms() < deadline) {
    }

    assert_true(process_cpu_us(getpid()) > before);
    assert_int_equal(process_cpu_us(INT32_MAX - 1), 0);
}
