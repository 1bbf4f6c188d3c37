#include "cli/common/cleanup.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static const int endings[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
enum { ENDINGS = sizeof endings / sizeof endings[0] };

static volatile sig_atomic_t cleaner; /* the pid of the child process; 0 if there is none */
/* The parent's end of a pipe. The child process cleans up when this end is closed. */
static volatile sig_atomic_t cleaner_waits;
static sigset_t mask_before;

void cleanup_hold_signals(void)
{
    sigset_t held;

    sigemptyset(&held);
    for (unsigned i = 0; i < ENDINGS; i++) {
        sigaddset(&held, endings[i]);
    }
    pthread_sigmask(SIG_BLOCK, &held, &mask_before);
}

void cleanup_release_signals(void)
{
    pthread_sigmask(SIG_SETMASK, &mask_before, NULL);
}

static void run_cleaner(bool (*clean)(const char *path), const char *path, const int ends[2])
{
    char nothing;

    close(ends[1]);
    while (read(ends[0], &nothing, 1) < 0 && errno == EINTR) {
    }
    clean(path);
    _exit(0);
}

/* This is async-signal-safe, so a signal handler may call it. */
void cleanup_end(void)
{
    if (cleaner != 0) {
        close(cleaner_waits);
        while (waitpid(cleaner, NULL, 0) < 0 && errno == EINTR) {
        }
        cleaner = 0;
    }
}

static void on_ending(int number)
{
    cleanup_end();
    raise(number);
}

/* Catches the terminating signals, so that the cleanup is done before this process exits. An
 * ignored signal stays ignored. */
static void catch_endings(void)
{
    const struct sigaction once = {.sa_handler = on_ending, .sa_flags = (int)SA_RESETHAND};
    struct sigaction now;

    for (unsigned i = 0; i < ENDINGS; i++) {
        if (sigaction(endings[i], NULL, &now) == 0 && now.sa_handler == SIG_DFL) {
            sigaction(endings[i], &once, NULL);
        }
    }
}

int cleanup_begin(bool (*clean)(const char *path), const char *path, struct error *e)
{
    int ends[2];

    assert(cleaner == 0);
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return error_errno(e, errno, "cannot create a pipe");
    }
    pid_t child = fork();
    if (child == 0) {
        run_cleaner(clean, path, ends);
    }
    int rv = child > 0 ? 0 : error_errno(e, errno, "cannot start a process");
    close(ends[0]);
    if (rv != 0) {
        close(ends[1]);
        return rv;
    }
    /* Give the child its own process group, so that a signal to ours does not kill it. The parent does this
     * because the child may not have been scheduled yet. */
    setpgid(child, child);
    cleaner_waits = ends[1];
    cleaner = child;
    catch_endings();
    return 0;
}
