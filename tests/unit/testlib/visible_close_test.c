/* ThreadSanitizer judges this test: without tests/lib/visible_close.c it reports a race. */
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <unistd.h>
#include <uv.h>

#include "tests/unit/test.h"

enum { FORGETTING_WRITES = 1 << 21 }; /* more than the sanitizer remembers of one thread */

static void *use_a_loop(void *ret_closed)
{
    uv_loop_t loop;
    int fd = uv_loop_init(&loop) == 0 ? uv_backend_fd(&loop) : -1;
    static volatile int filler[FORGETTING_WRITES];

    if (fd >= 0 && uv_loop_close(&loop) != 0) {
        fd = -1;
    }
    for (int i = 0; i < FORGETTING_WRITES; i++) {
        filler[i]++;
    }
    /* Relaxed, so that the sanitizer sees no order between the threads. */
    atomic_store_explicit((atomic_int *)ret_closed, fd, memory_order_relaxed);
    return NULL;
}

TEST_CASE(another_thread_may_reuse_a_descriptor_that_libuv_has_closed)
{
    atomic_int closed = 0;
    pthread_t thread;

    assert_int_equal(pthread_create(&thread, NULL, use_a_loop, &closed), 0);
    while (atomic_load_explicit(&closed, memory_order_relaxed) == 0) {
        sched_yield();
    }
    int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(fd, closed);
    assert_int_equal(close(fd), 0);
}
