/* The memory of one thread does not count for the statement of another. Each test has a process of its own,
 * because SQLite is initialized once. */
#include "storage/sqlite/memory_watch.h"

#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sqlite3.h>
#include <string.h>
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
    return memset(sqlite3_malloc(8 * MIB), 1, 8 * MIB); /* only used pages count for the process */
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
    sqlite3_realloc(sqlite3_malloc(MIB), 7 * MIB);
    return by_other | memory_watch_is_exceeded(&own) << 1;
}

static int exit_status_of(int (*work)(void))
{
    int status;
    pid_t pid = fork();

    if (pid == 0) {
        alarm(120);
        _exit(work());
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static int verdicts_if_first(void)
{
    return verdicts(false);
}

static int verdicts_after_host(void)
{
    sqlite3_initialize();
    return verdicts(true);
}

TEST_CASE(only_the_memory_of_its_own_thread_ends_a_statement)
{
    assert_int_equal(exit_status_of(verdicts_if_first), 2);
}

TEST_CASE(where_the_host_has_initialized_sqlite_another_write_within_its_limit_ends_none)
{
    assert_int_equal(exit_status_of(verdicts_after_host), 2);
}

static int exceed_for_a_moment(void)
{
    struct memory_watch own;

    memory_watch_install();
    memory_watch_begin(&own, 4 * MIB);
    sqlite3_free(sqlite3_malloc(5 * MIB));
    return memory_watch_is_exceeded(&own);
}

TEST_CASE(memory_that_is_freed_again_has_still_exceeded_the_limit)
{
    assert_int_equal(exit_status_of(exceed_for_a_moment), 1);
}

static int exceed_without_statistics(void)
{
    struct memory_watch own;

    sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    sqlite3_initialize();
    memory_watch_install();
    memory_watch_begin(&own, 16 * MIB);
    bool at_once = memory_watch_is_exceeded(&own);
    memset(sqlite3_malloc(32 * MIB), 1, 32 * MIB);
    while (!memory_watch_is_exceeded(&own)) {
        sched_yield(); /* until the next tick */
    }
    return at_once;
}

TEST_CASE(the_limit_holds_where_the_host_has_turned_the_statistics_off)
{
    assert_int_equal(exit_status_of(exceed_without_statistics), 0);
}

static sem_t holds;

static void *hold_allocator(void *unused)
{
    sqlite3_mutex *mutex = sqlite3_mutex_alloc(SQLITE_MUTEX_STATIC_MEM);

    sqlite3_mutex_enter(mutex);
    sem_post(&holds);
    poll(NULL, 0, 200); /* time for a fork() that does not wait */
    sqlite3_mutex_leave(mutex);
    return NULL;
}

static int find_allocator_locked(void)
{
    return sqlite3_mutex_try(sqlite3_mutex_alloc(SQLITE_MUTEX_STATIC_MEM)) != SQLITE_OK;
}

static int fork_beside_an_allocation(void)
{
    pthread_t thread;

    memory_watch_install();
    sem_init(&holds, 0, 0);
    pthread_create(&thread, NULL, hold_allocator, NULL);
    sem_wait(&holds);
    return exit_status_of(find_allocator_locked);
}

TEST_CASE(a_forked_child_inherits_no_locked_mutex_of_sqlite)
{
    assert_int_equal(exit_status_of(fork_beside_an_allocation), 0);
}

static void allocate(void)
{
    sqlite3_free(sqlite3_malloc(1));
}

static int fork_with_earlier_handlers(void)
{
    pthread_atfork(allocate, allocate, allocate);
    memory_watch_install();
    return exit_status_of(find_allocator_locked);
}

TEST_CASE(the_fork_handlers_of_the_host_may_use_sqlite)
{
    assert_int_equal(exit_status_of(fork_with_earlier_handlers), 0);
}
