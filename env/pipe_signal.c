#include "env/pipe_signal.h"

#include <errno.h>
#include <signal.h>
#include <time.h>

static sigset_t only_sigpipe(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGPIPE);
    return set;
}

struct pipe_signal pipe_signal_block(void)
{
    sigset_t set = only_sigpipe(), mask, pending;

    pthread_sigmask(SIG_BLOCK, &set, &mask);
    bool was_blocked = sigismember(&mask, SIGPIPE) == 1;
    return (struct pipe_signal){
        .was_blocked = was_blocked,
        .was_pending = was_blocked && sigpending(&pending) == 0 && sigismember(&pending, SIGPIPE) == 1,
    };
}

void pipe_signal_restore(struct pipe_signal before)
{
    sigset_t set = only_sigpipe();
    int number = errno;

    if (!before.was_pending) {
        sigtimedwait(&set, nullptr, &(struct timespec){});
    }
    if (!before.was_blocked) {
        pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
    }
    errno = number;
}
