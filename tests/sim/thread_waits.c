#include "tests/sim/thread_waits.h"

#include <errno.h>
#include <pthread.h>
#include <time.h>

enum { POLL_US = 2000, MILLION = 1000000 };

static struct group *group; /* NULL: every call goes to the C library */
static struct coverage *coverage;
/* The monotonic clock of a piece of work. It also advances if the sleeps are cut short. */
static thread_local uint64_t waited_us;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names */
typeof(clock_gettime) __real_clock_gettime, __wrap_clock_gettime;
typeof(nanosleep) __real_nanosleep, __wrap_nanosleep;
typeof(pthread_cond_timedwait) __real_pthread_cond_timedwait, __wrap_pthread_cond_timedwait;
typeof(pthread_cond_wait) __real_pthread_cond_wait, __wrap_pthread_cond_wait;
typeof(pthread_mutex_lock) __real_pthread_mutex_lock, __wrap_pthread_mutex_lock;
typeof(pthread_rwlock_rdlock) __real_pthread_rwlock_rdlock, __wrap_pthread_rwlock_rdlock;
typeof(pthread_rwlock_wrlock) __real_pthread_rwlock_wrlock, __wrap_pthread_rwlock_wrlock;

void thread_waits_start(struct group *g, struct coverage *c)
{
    group = g;
    coverage = c;
}

void thread_waits_end(void)
{
    group = NULL;
}

/* The loop cannot sleep, so the threads go on at once. The work of a process that has ended goes first: it is
 * no violation to wait for that. */
static void wait_on_loop(const char *what)
{
    bool has_ended = false;

    for (struct group_node *node = group->nodes; node < group->nodes + group->count; node++) {
        has_ended = sim_node_finish_work(node->machine) || has_ended;
    }
    for (struct group_node *node = group->nodes; node < group->nodes + group->count && !has_ended; node++) {
        group_fail(group, "the loop of a node waits for %s, behind a slow statement", what);
        sim_node_wake_work(node->machine);
    }
}

static void wait_a_moment(const char *what)
{
    if (sim_work_node() == NULL) {
        wait_on_loop(what);
        return;
    }
    if (waited_us == 0) {
        coverage_path(coverage, PATH_THREAD_WAITED);
    }
    waited_us += POLL_US;
    sim_work_sleep(POLL_US);
}

int __wrap_pthread_mutex_lock(pthread_mutex_t *mutex)
{
    if (group == NULL) {
        return __real_pthread_mutex_lock(mutex);
    }
    while (pthread_mutex_trylock(mutex) != 0) {
        wait_a_moment("a mutex");
    }
    return 0;
}

int __wrap_pthread_rwlock_rdlock(pthread_rwlock_t *lock)
{
    if (group == NULL) {
        return __real_pthread_rwlock_rdlock(lock);
    }
    while (pthread_rwlock_tryrdlock(lock) != 0) {
        wait_a_moment("a shared lock");
    }
    return 0;
}

int __wrap_pthread_rwlock_wrlock(pthread_rwlock_t *lock)
{
    if (group == NULL) {
        return __real_pthread_rwlock_wrlock(lock);
    }
    while (pthread_rwlock_trywrlock(lock) != 0) {
        wait_a_moment("an exclusive lock");
    }
    return 0;
}

/* Each return is a spurious wakeup, which POSIX allows. */
int __wrap_pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex)
{
    if (group == NULL) {
        return __real_pthread_cond_wait(cond, mutex);
    }
    pthread_mutex_unlock(mutex);
    wait_a_moment("a condition");
    return __wrap_pthread_mutex_lock(mutex);
}

int __wrap_pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until)
{
    if (sim_work_node() == NULL) {
        return __real_pthread_cond_timedwait(cond, mutex, until);
    }
    if (waited_us >= (uint64_t)until->tv_sec * MILLION + (uint64_t)until->tv_nsec / 1000) {
        return ETIMEDOUT;
    }
    return __wrap_pthread_cond_wait(cond, mutex);
}

int __wrap_nanosleep(const struct timespec *time, struct timespec *ret_left)
{
    if (group == NULL) {
        return __real_nanosleep(time, ret_left);
    }
    wait_a_moment("a thread");
    return 0;
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_time)
{
    if (clock != CLOCK_MONOTONIC || sim_work_node() == NULL) {
        return __real_clock_gettime(clock, ret_time);
    }
    *ret_time = (struct timespec){.tv_sec = (time_t)(waited_us / MILLION),
                                  .tv_nsec = (long)(waited_us % MILLION * 1000)};
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier) */
