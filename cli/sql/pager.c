#include "cli/sql/pager.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "clients/c/memory.h"

struct pager {
    const char *command;
    struct winsize screen;
    struct buf held;        /* The output is buffered here as long as it fits on the screen. */
    unsigned lines, column; /* how much of the screen the buffered output would fill */
    /* The pipe to the pager. It is NULL while the output fits on the screen, and stdout if the pager failed
     * to start. */
    FILE *to;
    pid_t pid;
    /* The previous handlers of SIGPIPE and SIGINT, which are restored when the pager ends. */
    void (*on_pipe)(int), (*on_interrupt)(int);
};

static void pager_start(struct pager *p)
{
    const char *const argv[] = {"sh", "-c", p->command, NULL};
    posix_spawn_file_actions_t actions;
    int ends[2];

    p->to = stdout;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return;
    }
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[0], STDIN_FILENO);
    if (posix_spawn(&p->pid, "/bin/sh", &actions, NULL, (char *const *)(uintptr_t)argv, environ) == 0) {
        p->to = memory_or_end(fdopen(ends[1], "w"));
        p->on_pipe = signal(SIGPIPE, SIG_IGN);
        /* Ignore Ctrl-C while the pager runs, because the pager handles it. */
        p->on_interrupt = signal(SIGINT, SIG_IGN);
    } else {
        close(ends[1]);
    }
    posix_spawn_file_actions_destroy(&actions);
    close(ends[0]);
}

/* True if the buffered output, N more bytes and the shell's prompt all fit on the screen without a pager. */
static bool fits(struct pager *p, const char *bytes, size_t n)
{
    for (size_t i = 0; i < n && p->lines < p->screen.ws_row; i++) {
        p->column += (bytes[i] & 0xc0) != 0x80; /* continuation bytes of UTF-8 take no column */
        if (bytes[i] == '\n' || p->column > p->screen.ws_col) {
            p->lines++;
            p->column = bytes[i] != '\n';
        }
    }
    return p->lines < p->screen.ws_row;
}

static void pager_release(struct pager *p, FILE *to)
{
    if (p->held.len > 0) {
        fwrite(p->held.data, 1, p->held.len, to);
    }
    buf_close(&p->held);
}

static ssize_t on_write(void *ctx, const char *bytes, size_t n)
{
    struct pager *p = ctx;

    if (p->to == NULL && fits(p, bytes, n)) {
        buf_put_bytes(&p->held, bytes, n);
        done_or_end(p->held.failed == Q_OK);
        return (ssize_t)n;
    }
    if (p->to == NULL) {
        pager_start(p);
        pager_release(p, p->to);
    }
    return (ssize_t)fwrite(bytes, 1, n, p->to);
}

static int on_close(void *ctx)
{
    struct pager *p = ctx;

    pager_release(p, stdout);
    if (p->to != NULL && p->to != stdout) {
        fclose(p->to);
        while (waitpid(p->pid, NULL, 0) < 0 && errno == EINTR) {
        }
        signal(SIGPIPE, p->on_pipe);
        signal(SIGINT, p->on_interrupt);
    }
    free(p);
    return 0;
}

FILE *pager_open(void)
{
    static const char usual[] =
        "command -v less >/dev/null && exec less -X; command -v more >/dev/null && exec more; exec cat";
    const char *own = getenv("QUORATE_PAGER"), *command = own != NULL ? own : getenv("PAGER"),
               *kind = getenv("TERM");
    struct winsize screen;

    if (!isatty(STDIN_FILENO) || ioctl(STDOUT_FILENO, TIOCGWINSZ, &screen) != 0 || screen.ws_row == 0 ||
        screen.ws_col == 0 ||
        (command != NULL ? command[0] == '\0' : kind == NULL || strcmp(kind, "dumb") == 0)) {
        return NULL;
    }
    struct pager *p = memory_or_end(malloc(sizeof *p));
    *p = (struct pager){
        .command = command != NULL ? command : usual, .screen = screen, .held = {.max = SIZE_MAX}};
    fflush(stdout);
    return memory_or_end(fopencookie(p, "w", (cookie_io_functions_t){.write = on_write, .close = on_close}));
}
