/* race_detector: keeps ThreadSanitizer from reporting false races in a program that links the uninstrumented
 * library. Without the sanitizer, each function costs one branch.
 *
 * The sanitizer sees the library's calls of memcpy(), free() and close(), but neither its atomics nor those
 * of SQLite, libuv and OpenSSL. So it is paused while a thread works only on the node's memory, which is all
 * the time on the node's threads, except in the program's callbacks. It still sees locks there. Where an
 * atomic passes an object between the program's threads, the library declares that order.
 *
 * The hooks are the sanitizer's Annotate functions. Go's -race has the __tsan ones with other parameters. An
 * instrumented library does not use the hooks, so that its own races are found.
 *
 * Threads: any. */
#ifndef QUORATE_BASE_RACE_DETECTOR_H
#define QUORATE_BASE_RACE_DETECTOR_H

#include <stdatomic.h>

[[gnu::weak, gnu::visibility("default")]] void AnnotateIgnoreReadsBegin(const char *file, int line);
[[gnu::weak, gnu::visibility("default")]] void AnnotateIgnoreReadsEnd(const char *file, int line);
[[gnu::weak, gnu::visibility("default")]] void AnnotateHappensBefore(const char *file, int line,
                                                                     const void *at);
[[gnu::weak, gnu::visibility("default")]] void AnnotateHappensAfter(const char *file, int line,
                                                                    const void *at);

#if __has_feature(thread_sanitizer)
#define RACE_DETECTOR_CALL(hook, ...) ((void)sizeof(hook("", 0 __VA_OPT__(, ) __VA_ARGS__), 0))
#else
#define RACE_DETECTOR_CALL(hook, ...) (hook != nullptr ? hook("", 0 __VA_OPT__(, ) __VA_ARGS__) : (void)0)
#endif

/* These nest, and apply to the writes of the calling thread, too. A thread must not exit while it is paused.
 */
static inline void race_detector_pause(void)
{
    RACE_DETECTOR_CALL(AnnotateIgnoreReadsBegin);
}

static inline void race_detector_resume(void)
{
    RACE_DETECTOR_CALL(AnnotateIgnoreReadsEnd);
}

/* Call the first before a change of the atomic AT, and the second after a load that depends on that change.
 */
static inline void race_detector_release(const void *at)
{
    RACE_DETECTOR_CALL(AnnotateHappensBefore, at);
}

static inline void race_detector_acquire(const void *at)
{
    RACE_DETECTOR_CALL(AnnotateHappensAfter, at);
}

/* Subtracts one from a reference count. True if that was the last reference. */
static inline bool reference_drop(atomic_uint *count)
{
    race_detector_release((const void *)count);
    if (atomic_fetch_sub(count, 1) != 1) {
        return false;
    }
    race_detector_acquire((const void *)count);
    return true;
}

#endif
