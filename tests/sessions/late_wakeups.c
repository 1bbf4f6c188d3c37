/* late_wakeups: a library for LD_PRELOAD that lets a thread tell its loop late that its work is done, as on a
 * busy machine. The loop's timers fire meanwhile, so ThreadSanitizer sees it if they use what the work owns.
 */
#include <dlfcn.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <uv.h>

enum {
    BRIEF_MS = 70, /* longer than a tick */
    LONG_MS = 600, /* longer than the pause between two questions about the progress of a long job */
    IN_A_ROW = 20, /* wake-ups of one thread that may all be late */
    SHARE = 7,     /* after those, it loses at most a seventh of its time */
};

static long lateness_ms(void)
{
    char name[16] = "";

    prctl(PR_GET_NAME, name);
    if (strcmp(name, "quorate-loop") == 0 || strcmp(name, "quorate-spare") == 0) {
        return 0;
    }
    return strcmp(name, "quorate-scan") == 0 ? LONG_MS : BRIEF_MS;
}

static bool may_be_late(long ms)
{
    static thread_local long long paid_until_ms;
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    long long now_ms = now.tv_sec * 1000LL + now.tv_nsec / 1000000;
    if (paid_until_ms > now_ms + ms * SHARE * IN_A_ROW) {
        return false;
    }
    paid_until_ms = (paid_until_ms > now_ms ? paid_until_ms : now_ms) + ms * SHARE;
    return true;
}

__attribute__((visibility("default"))) int uv_async_send(uv_async_t *async)
{
    static thread_local typeof(&uv_async_send) real;
    long ms = lateness_ms();

    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "uv_async_send");
    }
    if (ms > 0 && may_be_late(ms)) {
        nanosleep(&(struct timespec){.tv_nsec = ms * 1000000}, NULL);
    }
    return real(async);
}
