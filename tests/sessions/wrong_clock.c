/* wrong_clock: a library for LD_PRELOAD that adds $WRONG_CLOCK_S seconds to the wall clock of a program.
 * With $WRONG_CLOCK_RATE, that clock has run so many times as fast since the Unix time $WRONG_CLOCK_FROM.
 * SQLite takes the time of reads from gettimeofday(), which is changed only if $WRONG_CLOCK_READS is set. */
#include <dlfcn.h>
#include <stdlib.h>
#include <sys/time.h>
#include <time.h>

static void speed_up(struct timespec *time)
{
    const char *rate = getenv("WRONG_CLOCK_RATE"), *from = getenv("WRONG_CLOCK_FROM");

    if (rate != NULL && from != NULL) {
        long times = strtol(rate, NULL, 10), start = strtol(from, NULL, 10);

        time->tv_sec = start + (time->tv_sec - start) * times + time->tv_nsec * times / 1000000000;
        time->tv_nsec = time->tv_nsec * times % 1000000000;
    }
}

__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *ret_time)
{
    static thread_local typeof(&clock_gettime) real;
    const char *seconds = clock == CLOCK_REALTIME ? getenv("WRONG_CLOCK_S") : NULL;

    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "clock_gettime");
    }
    int rv = real(clock, ret_time);
    if (rv == 0 && seconds != NULL) {
        speed_up(ret_time);
        ret_time->tv_sec += strtol(seconds, NULL, 10);
    }
    return rv;
}

__attribute__((visibility("default"))) int gettimeofday(struct timeval *restrict ret_time,
                                                        void *restrict zone)
{
    static thread_local typeof(&gettimeofday) real;
    const char *seconds = getenv("WRONG_CLOCK_READS") != NULL ? getenv("WRONG_CLOCK_S") : NULL;

    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "gettimeofday");
    }
    int rv = real(ret_time, zone);
    if (rv == 0 && seconds != NULL) {
        struct timespec time = {ret_time->tv_sec, ret_time->tv_usec * 1000};

        speed_up(&time);
        *ret_time = (struct timeval){time.tv_sec + strtol(seconds, NULL, 10), time.tv_nsec / 1000};
    }
    return rv;
}
