/* The memory of one thread does not count for the statement of another. Each test has a process of its own,
 * because SQLite is initialized once. */
#include "storage/sqlite/memory_watch.h"

#include <pthread.h>
#include <sqlite3.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/unit/test.h"

enum { MIB = 1024 * 1024 };

static struct memory_watch other;

static void *allocate_8_mib(void *watches)
{
    if (watches != NULL) {
        memory_watch_begin(&other, 10 * MIB);
    }
    return sqlite3_malloc(8 * MIB);
}

/* Bit 0: the other thread's memory exceeds this thread's limit. Bit 1: this thread's own does. */
static int verdicts(bool other_watches)
{
    struct memory_watch own;
    pthread_t thread;

    memory_watch_install();
    memory_watch_begin(&own, 4 * MIB);
    pthread_create(&thread, NULL, allocate_8_mib, other_watches ? &other : NULL);
    pthread_join(thread, NULL);
    bool by_other = memory_watch_is_exceeded(&own);
    sqlite3_free(sqlite3_malloc(20 * MIB));
    by_other = by_other || memory_watch_is_exceeded(&own);
    sqlite3_realloc(sqlite3_malloc(MIB), 7 * MIB);
    return by_other | memory_watch_is_exceeded(&own) << 1;
}

static int verdicts_in_child(bool host_comes_first)
{
    int status;
    pid_t pid = fork();

    if (pid == 0) {
        if (host_comes_first) {
            sqlite3_initialize();
        }
        _exit(verdicts(host_comes_first));
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

TEST_CASE(only_the_memory_of_its_own_thread_ends_a_statement)
{
    assert_int_equal(verdicts_in_child(false), 2);
}

TEST_CASE(where_the_host_has_initialized_sqlite_another_write_within_its_limit_ends_none)
{
    assert_int_equal(verdicts_in_child(true), 2);
}
