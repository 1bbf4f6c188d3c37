#include "cli/setup/process.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/common/clock.h"
#include "cli/common/files.h"
#include "clients/c/credentials.h"
#include "clients/c/memory.h"

enum { STAT_MAX = 1024, CMDLINE_MAX = 64 * 1024 };

/* Reads /proc/PID/NAME into TO, and appends a NUL. Returns the length, or -1. */
static ssize_t read_proc(pid_t pid, const char *name, char *to, size_t max)
{
    char path[64];
    ssize_t n;
    int fd;

    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return -1;
    }
    n = read(fd, to, max - 1);
    close(fd);
    if (n >= 0) {
        to[n] = 0;
    }
    return n;
}

int process_own_folder(char ret_dir[PATH_MAX], struct error *e)
{
    ssize_t n = readlink("/proc/self/exe", ret_dir, PATH_MAX - 1);

    if (n < 0) {
        return error_errno(e, errno, "/proc/self/exe");
    }
    ret_dir[n] = '\0';
    *strrchr(ret_dir, '/') = '\0';
    return 0;
}

int process_spawn(char *const argv[], const char *log, pid_t *ret_pid, struct error *e)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t how;
    sigset_t none, changed;
    char argument[2];
    FILE *output;
    pid_t pid;

    credentials_clear_environment(); /* a node needs no login, and would keep it for its whole life */
    TRY(files_open_growing(log, true, FILES_PRIVATE, &output, e));
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, fileno(output), STDOUT_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_adddup2(&files, STDOUT_FILENO, STDERR_FILENO);
    posix_spawnattr_init(&how);
    sigemptyset(&none);
    sigemptyset(&changed);
    sigaddset(&changed, SIGPIPE);
    posix_spawnattr_setsigmask(&how, &none);
    posix_spawnattr_setsigdefault(&how, &changed);
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    int failed = posix_spawn(&pid, argv[0], &files, &how, argv, environ);
    posix_spawnattr_destroy(&how);
    fclose(output);
    posix_spawn_file_actions_destroy(&files);
    if (failed != 0) {
        return error_errno(e, failed, "starting %s", argv[0]);
    }
    /* Wait until /proc shows the new process's command line, by which process_open() identifies it. */
    while (read_proc(pid, "cmdline", argument, sizeof argument) == 0 && waitpid(pid, NULL, WNOHANG) == 0) {
        clock_pause(1);
    }
    *ret_pid = pid;
    return 0;
}

int process_run(char *const argv[], struct error *e)
{
    posix_spawn_file_actions_t files;
    int status = -1;
    pid_t pid;

    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
    /* If SIGCHLD were ignored, waitpid() could not return the child's exit status. */
    signal(SIGCHLD, SIG_DFL);
    int failed = posix_spawnp(&pid, argv[0], &files, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&files);
    if (failed != 0) {
        return error_errno(e, failed, "starting %s", argv[0]);
    }
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
    }
    return status == 0 ? 0 : error_set(e, Q_IO, "%s failed", argv[0]);
}

/* True if ARGUMENT is on the command line of PID. With FIRST, only argv[0] is compared. */
static bool has_argument(pid_t pid, const char *argument, bool first)
{
    char *line = memory_or_end(malloc(CMDLINE_MAX));
    ssize_t n = read_proc(pid, "cmdline", line, CMDLINE_MAX);
    bool found = false;

    for (ssize_t i = 0; i < n && !found && (!first || i == 0); i += (ssize_t)strlen(line + i) + 1) {
        found = strcmp(line + i, argument) == 0;
    }
    free(line);
    return found;
}

/* True if PID runs the program EXE. If EXE was replaced after the process started, /proc shows it as deleted,
 * perhaps under a temporary name from the installer or linker; then argv[0] is compared. */
static bool runs(pid_t pid, const char *exe)
{
    static const char deleted[] = " (deleted)";
    char path[64], target[PATH_MAX + sizeof deleted];
    ssize_t n;

    snprintf(path, sizeof path, "/proc/%d/exe", (int)pid);
    n = readlink(path, target, sizeof target - 1);
    if (n < 0) {
        return false;
    }
    target[n] = 0;
    if ((size_t)n > strlen(deleted) && strcmp(target + n - strlen(deleted), deleted) == 0) {
        return has_argument(pid, exe, true);
    }
    return strcmp(target, exe) == 0;
}

bool process_wait_end(int fd, uint64_t timeout_ms)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};
    int n;

    while ((n = poll(&p, 1, (int)timeout_ms)) < 0 && errno == EINTR) {
    }
    return n > 0;
}

int process_open(pid_t pid, const char *exe, const char *mark, int *ret_fd, struct error *e)
{
    int fd = pid > 1 ? (int)syscall(SYS_pidfd_open, pid, 0) : -1; /* glibc 2.34 has no functions for pidfds */

    if (fd < 0) {
        return pid <= 1 || errno == ESRCH ? error_set(e, Q_NOT_FOUND, "there is no process %d", (int)pid)
                                          : error_errno(e, errno, "process %d", (int)pid);
    }
    /* If FD's process is still alive after the checks, its pid was not reused during them. */
    if (!runs(pid, exe) || !has_argument(pid, mark, false) || process_wait_end(fd, 0)) {
        close(fd);
        return error_set(e, Q_NOT_FOUND, "process %d is not ours", (int)pid);
    }
    *ret_fd = fd;
    return 0;
}

int process_signal(int fd, int signal_number, struct error *e)
{
    return syscall(SYS_pidfd_send_signal, fd, signal_number, NULL, 0) == 0 || errno == ESRCH
               ? 0
               : error_errno(e, errno, "signal %d", signal_number);
}

/* Returns the text of /proc/PID/stat from the state field on, such as "S 1 ...", or NULL if the process is
 * gone. The command name before that field may contain any byte, even ')'. */
static const char *read_stat(pid_t pid, char text[STAT_MAX])
{
    const char *end = read_proc(pid, "stat", text, STAT_MAX) > 0 ? strrchr(text, ')') : NULL;
    return end != NULL && end[1] == ' ' ? end + 2 : NULL;
}

bool process_is_stopped(pid_t pid)
{
    char text[STAT_MAX];
    const char *fields = read_stat(pid, text);
    return fields != NULL && fields[0] == 'T';
}

uint64_t process_cpu_us(pid_t pid)
{
    char text[STAT_MAX];
    const char *fields = read_stat(pid, text);
    unsigned long long user, system;

    /* utime and stime are fields 14 and 15 of proc(5); the state, where FIELDS begins, is field 3. */
    if (fields == NULL ||
        /* NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): the kernel prints them */
        sscanf(fields, "%*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %llu %llu", &user, &system) != 2) {
        return 0;
    }
    return (user + system) * 1000000 / (uint64_t)sysconf(_SC_CLK_TCK);
}
