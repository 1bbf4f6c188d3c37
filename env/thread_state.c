#include "env/thread_state.h"

#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/race_detector.h"
#include "base/stack.h"

static locale_t plain; /* the locale "C"; never freed, because abandoned threads may still use it */
static int first_policy;
static struct sched_param first_priority;

static void make_locale(void)
{
    plain = newlocale(LC_ALL_MASK, "C", (locale_t)0);
}

void thread_state_enter(struct thread_state *ret_before)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, make_locale);
    /* If newlocale() has failed, uselocale() gets 0 and leaves the thread's locale unchanged. */
    ret_before->locale = uselocale(plain);
    fegetenv(&ret_before->floating_point);
    fesetenv(FE_DFL_ENV);
    race_detector_pause();
}

void thread_state_leave(const struct thread_state *before)
{
    race_detector_resume();
    fesetenv(&before->floating_point);
    uselocale(before->locale);
}

bool thread_state_call(void (*function)(void *arg), void *arg)
{
    struct thread_state state;
    int before;

    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
    thread_state_enter(&state);
    bool has_run = stack_call(function, arg);
    thread_state_leave(&state);
    pthread_setcancelstate(before, NULL);
    return has_run;
}

/* Records the process's scheduling policy and priority when the program or the library is loaded. */
__attribute__((constructor)) static void remember_policy(void)
{
    first_policy = sched_getscheduler(getpid());
    sched_getparam(getpid(), &first_priority);
}

/* Gives this thread the process's initial scheduling policy, and the CPU affinity and nice value of the main
 * thread, whose thread id is getpid(). Linux keeps all three for each thread. Sets only values that differ,
 * because a sandbox may forbid these calls. */
static void reset_scheduling(void)
{
    cpu_set_t own, wanted;

    if (sched_getscheduler(0) != first_policy) {
        sched_setscheduler(0, first_policy, &first_priority);
    }
    if (sched_getaffinity(0, sizeof own, &own) == 0 &&
        sched_getaffinity(getpid(), sizeof wanted, &wanted) == 0 && !CPU_EQUAL(&own, &wanted)) {
        sched_setaffinity(0, sizeof wanted, &wanted);
    }
    errno = 0;
    int nice = getpriority(PRIO_PROCESS, (id_t)getpid());
    if (getpriority(PRIO_PROCESS, 0) != nice && errno == 0) {
        setpriority(PRIO_PROCESS, 0, nice);
    }
}

void thread_state_reset(void)
{
    struct thread_state inherited;

    thread_state_enter(&inherited);
    reset_scheduling();
}
