/* fast_clock: a library for LD_PRELOAD that lets time pass quickly for a program with one thread. Its
 * monotonic clocks advance by $FAST_CLOCK_PAUSE_S seconds at each pause. They are also ahead by the seconds
 * in the file $FAST_CLOCK_FILE. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static long pauses;

/* A node that the program starts keeps the true clock. With this one, it would lose its peers at each step.
 */
__attribute__((constructor)) static void spare_children(void)
{
    unsetenv("LD_PRELOAD");
}

static long seconds_ahead(void)
{
    const char *path = getenv("FAST_CLOCK_FILE"), *pause = getenv("FAST_CLOCK_PAUSE_S");
    int file = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    long seconds = pause != NULL ? pauses * strtol(pause, NULL, 10) : 0;
    char text[24] = "";

    if (file >= 0) {
        seconds += read(file, text, sizeof text - 1) > 0 ? strtol(text, NULL, 10) : 0;
        close(file);
    }
    return seconds;
}

__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *ret_time)
{
    static thread_local typeof(&clock_gettime) real;

    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "clock_gettime");
    }
    int rv = real(clock, ret_time);
    if (rv == 0 && (clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_RAW)) {
        ret_time->tv_sec += seconds_ahead();
    }
    return rv;
}

__attribute__((visibility("default"))) int clock_nanosleep(clockid_t clock, int flags,
                                                           const struct timespec *time,
                                                           struct timespec *ret_left)
{
    static thread_local typeof(&clock_nanosleep) real;

    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "clock_nanosleep");
    }
    pauses++;
    return real(clock, flags, time, ret_left);
}
