/* wrong_clock: a library for LD_PRELOAD that adds $WRONG_CLOCK_S seconds to the wall clock of a program.
 * SQLite takes the time of reads from gettimeofday(), which is changed only if $WRONG_CLOCK_READS is set. */
#include <dlfcn.h>
#include <stdlib.h>
#include <sys/time.h>
#include <time.h>

__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *ret_time)
{
    static _Thread_local __typeof__(&clock_gettime) real;
    const char *seconds = clock == CLOCK_REALTIME ? getenv("WRONG_CLOCK_S") : NULL;

    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "clock_gettime");
    }
    int rv = real(clock, ret_time);
    if (rv == 0 && seconds != NULL) {
        ret_time->tv_sec += strtol(seconds, NULL, 10);
    }
    return rv;
}

__attribute__((visibility("default"))) int gettimeofday(struct timeval *restrict ret_time,
                                                        void *restrict zone)
{
    static _Thread_local __typeof__(&gettimeofday) real;
    const char *seconds = getenv("WRONG_CLOCK_READS") != NULL ? getenv("WRONG_CLOCK_S") : NULL;

    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "gettimeofday");
    }
    int rv = real(ret_time, zone);
    if (rv == 0 && seconds != NULL) {
        ret_time->tv_sec += strtol(seconds, NULL, 10);
    }
    return rv;
}
