/* stepped_clock: a library for LD_PRELOAD. It stops the clocks of a node, and tests/bench/instructions moves
 * them. So the node's ticks, and its choices that depend on time, are the same on a busy machine and on an
 * idle one.
 *
 * $STEPPED_CLOCK is the descriptor of a pipe, which gets the milliseconds of each step as a uint64_t. The
 * time passes their sum only if the event loop has nothing to do but to wait for a timer. The clocks of CPU
 * time stay at 0. The node ends when the pipe is closed. */
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum {
    START_S = 1800000000, /* what each clock shows at the start */
    SOON_MS = 1,          /* the loop does not wait for a timer that is this near */
    LOOP_WAIT_MS = 1000,  /* the real time for which the loop waits for any other timer */
    THREAD_WAIT_S = 10,   /* the real time of a thread's wait with a time limit */
};

static _Atomic uint64_t now_ms;
static uint64_t stepped_ms; /* only for the thread that runs the loop */
static int steps = -1;

__attribute__((constructor)) static void find_steps(void)
{
    const char *number = getenv("STEPPED_CLOCK");

    steps = number != NULL ? (int)strtol(number, NULL, 10) : -1;
}

int clock_gettime(clockid_t clock, struct timespec *ret_time)
{
    uint64_t ms = now_ms;

    if (clock < 0 || clock == CLOCK_THREAD_CPUTIME_ID || clock == CLOCK_PROCESS_CPUTIME_ID) {
        *ret_time = (struct timespec){0};
    } else {
        *ret_time = (struct timespec){START_S + (time_t)(ms / 1000), (long)(ms % 1000) * 1000000};
    }
    return 0;
}

int epoll_pwait(int fd, struct epoll_event *events, int n, int timeout_ms, const sigset_t *signals)
{
    struct pollfd waited[] = {{.fd = steps, .events = POLLIN}, {.fd = fd, .events = POLLIN}};
    int real_ms = timeout_ms >= 0 && timeout_ms <= SOON_MS ? 0 : LOOP_WAIT_MS;
    uint64_t step_ms;

    if (poll(waited, 2, real_ms) == 0 && timeout_ms > 0) {
        now_ms += (uint64_t)timeout_ms;
    } else if (waited[0].revents != 0) {
        if (read(steps, &step_ms, sizeof step_ms) != sizeof step_ms) {
            _exit(EXIT_FAILURE);
        }
        stepped_ms += step_ms;
        now_ms = stepped_ms > now_ms ? stepped_ms : now_ms;
    }
    int count = (int)syscall(SYS_epoll_pwait, fd, events, n, 0, signals, _NSIG / 8);
    if (count == 0 && timeout_ms != 0) {
        errno = EINTR; /* libuv reads the clock, and waits again if no timer is due */
        return -1;
    }
    return count;
}

int epoll_wait(int fd, struct epoll_event *events, int n, int timeout_ms)
{
    return epoll_pwait(fd, events, n, timeout_ms, NULL);
}

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *lock, const struct timespec *until)
{
    struct timespec real;

    (void)until;
    syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &real);
    real.tv_sec += THREAD_WAIT_S;
    return pthread_cond_clockwait(cond, lock, CLOCK_MONOTONIC, &real);
}
