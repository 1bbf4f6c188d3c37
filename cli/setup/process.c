#include "cli/setup/process.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/common/clock.h"
#include "cli/common/files.h"
#include "clients/c/credentials.h"
#include "clients/c/memory.h"
#include "env/text_file.h"

#define KEEPER      "quorate-keeper"
#define KEEPER_FLAG "--keeper-of" /* argv[0] would not do: an emulator may replace it */
#define MARK        "QUORATE_LOCAL_PID_FILE="

enum {
    STAT_MAX = 1024,
    PAUSE_MS = 5000,
    RESCAN_MS = 50,
    /* The keeper gets the pid file, and a pipe for the errno of the program's start. */
    PID_FD = 3,
    REPORT_FD = 4,
};

/* ---- /proc ---- */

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

struct process {
    pid_t pid, parent;
    char state;
    unsigned long long user, system, started; /* in clock ticks */
    int fd;                                   /* a pidfd, in a struct members */
};

/* Returns false if there is no such process. */
static bool read_stat(pid_t pid, struct process *ret_process)
{
    struct process *p = ret_process;
    char text[STAT_MAX];
    /* The command name before the state may contain any byte, even ')'. */
    const char *end = read_proc(pid, "stat", text, STAT_MAX) > 0 ? strrchr(text, ')') : NULL;

    *p = (struct process){.pid = pid};
    return end != NULL &&
           /* NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): the kernel prints them */
           sscanf(end, ") %c %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %llu %llu %*s %*s %*s %*s %*s %*s %llu",
                  &p->state, &p->parent, &p->user, &p->system, &p->started) == 5;
}

/* True if WORD is in the list NAME of PID, which is "cmdline" or "environ". */
static bool has_word(pid_t pid, const char *name, const char *word)
{
    char path[64], *next = NULL;
    bool found = false;
    size_t size = 0;

    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    FILE *list = fopen(path, "re");
    if (list == NULL) {
        return false;
    }
    while (!found && getdelim(&next, &size, 0, list) > 0) {
        found = strcmp(next, word) == 0;
    }
    free(next);
    fclose(list);
    return found;
}

bool process_is_stopped(pid_t pid)
{
    struct process p;
    return read_stat(pid, &p) && p.state == 'T';
}

uint64_t process_cpu_us(pid_t pid)
{
    struct process p;
    return read_stat(pid, &p) ? (p.user + p.system) * 1000000 / (uint64_t)sysconf(_SC_CLK_TCK) : 0;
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

/* ---- starting ---- */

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

/* Starts PATH in a new session, with no signal blocked. Returns an errno. */
static int spawn(const char *path, char *const argv[], char *const envp[],
                 const posix_spawn_file_actions_t *files, pid_t *ret_pid)
{
    posix_spawnattr_t how;
    sigset_t none, changed;

    posix_spawnattr_init(&how);
    sigemptyset(&none);
    sigemptyset(&changed);
    sigaddset(&changed, SIGPIPE);
    sigaddset(&changed, SIGTERM);
    sigaddset(&changed, SIGCHLD);
    posix_spawnattr_setsigmask(&how, &none);
    posix_spawnattr_setsigdefault(&how, &changed);
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    int failed = posix_spawn(ret_pid, path, files, &how, argv, envp);
    posix_spawnattr_destroy(&how);
    return failed;
}

[[noreturn]] static void keep(char *const argv[])
{
    struct flock lock = {.l_type = F_WRLCK};
    pid_t program = 0, ended;
    int status, failed = 0;
    sigset_t all;

    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    if (fork() != 0) {
        _exit(0); /* so that the caller never has a zombie */
    }
    closefrom(REPORT_FD + 1);
    fcntl(PID_FD, F_SETFD, FD_CLOEXEC);
    fcntl(REPORT_FD, F_SETFD, FD_CLOEXEC);
    prctl(PR_SET_NAME, KEEPER);
    if (prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 || fcntl(PID_FD, F_SETLK, &lock) != 0) {
        failed = errno;
    } else if ((failed = spawn(argv[0], argv, environ, NULL, &program)) == 0) {
        dprintf(PID_FD, "%d\n", (int)program);
    }
    (void)!write(REPORT_FD, &failed, sizeof failed);
    close(REPORT_FD);
    while ((ended = wait(&status)) > 0) {
        if (ended == program && status != 0) {
            dprintf(PID_FD, WIFEXITED(status) ? "status=%d\n" : "signal=%d\n",
                    WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
        }
    }
    _exit(0);
}

/* Runs before main(), so that every executable with this module can be a keeper. A fork without exec would
 * keep the caller's memory, with its login, for the life of the node. */
[[gnu::constructor]] static void become_keeper(int argc, char **argv)
{
    if (argc > 2 && strcmp(argv[1], KEEPER_FLAG) == 0) {
        keep(argv + 2);
    }
}

/* Returns a copy of LIST in which FIRST precedes the other words. If FIRST is NAME=VALUE, it replaces that
 * variable. The caller frees the array, but not the words. */
static char **prepend(const char *first, char *const list[])
{
    size_t count = 0, name = strchr(first, '=') != NULL ? strcspn(first, "=") + 1 : 0;

    while (list[count] != NULL) {
        count++;
    }
    char **copy = memory_or_end(calloc(count + 2, sizeof *copy)), **next = copy;
    *next++ = (char *)first;
    for (size_t i = 0; i < count; i++) {
        if (name == 0 || strncmp(list[i], first, name) != 0) {
            *next++ = list[i];
        }
    }
    return copy;
}

/* Returns an errno. */
static int start_keeper(struct process_tree t, const struct process_start *start, int log, int pid_file)
{
    char mark[sizeof MARK + PATH_MAX];
    posix_spawn_file_actions_t files;
    int report[2];
    pid_t pid;

    if (pipe2(report, O_CLOEXEC) != 0) {
        return errno;
    }
    /* Descriptors are allocated in ascending order, so no dup2 below overwrites a later one's source. */
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, log, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&files, pid_file, PID_FD);
    posix_spawn_file_actions_adddup2(&files, report[1], REPORT_FD);
    posix_spawn_file_actions_adddup2(&files, STDOUT_FILENO, STDERR_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    if (start->cwd != NULL) {
        posix_spawn_file_actions_addchdir_np(&files, start->cwd);
    }
    snprintf(mark, sizeof mark, MARK "%s", t.pid_file);
    char **flagged = prepend(KEEPER_FLAG, start->argv), **argv = prepend(KEEPER, flagged);
    char **marked = prepend(mark, environ);
    char **envp = prepend(start->variable != NULL ? start->variable : mark, marked);
    int failed = spawn("/proc/self/exe", argv, envp, &files, &pid);

    close(report[1]);
    if (failed == 0) {
        failed = ECHILD; /* if the keeper reports nothing */
        while (read(report[0], &failed, sizeof failed) < 0 && errno == EINTR) {
        }
        while (waitpid(pid, NULL, 0) < 0 && errno == EINTR) {
        }
    }
    close(report[0]);
    posix_spawn_file_actions_destroy(&files);
    free(flagged);
    free(argv);
    free(marked);
    free(envp);
    return failed;
}

int process_tree_start(struct process_tree t, const struct process_start *start, struct error *e)
{
    FILE *log, *pid_file;

    credentials_clear_environment(); /* a node needs no login, and would keep it for its whole life */
    TRY(files_delete(t.pid_file, e));
    TRY(files_open_growing(start->log, true, FILES_PRIVATE, &log, e));
    int rv = files_open_growing(t.pid_file, false, FILES_PRIVATE, &pid_file, e);
    if (rv == 0) {
        int failed = start_keeper(t, start, fileno(log), fileno(pid_file));

        rv = failed == 0 ? 0 : error_errno(e, failed, "starting %s", start->argv[0]);
        fclose(pid_file);
    }
    fclose(log);
    return rv;
}

/* ---- finding a tree ---- */

/* The processes of a tree. Each comes after its parent. */
struct members {
    struct process *list;
    size_t count;
    pid_t keeper; /* the first of the list, or 0 */
    int failed;   /* the errno of a process that could not be opened, or 0 */
};

static pid_t find_keeper(struct process_tree t)
{
    struct flock lock = {.l_type = F_WRLCK};
    int fd = open(t.pid_file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

    if (fd < 0) {
        return 0;
    }
    bool is_held = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    close(fd);
    return is_held && lock.l_pid > 0 ? lock.l_pid : 0;
}

static pid_t read_pid(struct process_tree t)
{
    char text[32];
    return text_file_line(t.pid_file, text, sizeof text) ? (pid_t)strtol(text, NULL, 10) : 0;
}

static int by_age(const void *a, const void *b)
{
    const struct process *p = a, *q = b;
    int order = (p->started > q->started) - (p->started < q->started);

    return order != 0 ? order : p->pid - q->pid;
}

/* Lists all processes of the machine, the oldest first. */
static struct members list_all(void)
{
    struct members all = {.list = memory_or_end(malloc(sizeof *all.list))};
    DIR *proc = opendir("/proc");

    for (struct dirent *entry; proc != NULL && (entry = readdir(proc)) != NULL;) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);

        if (pid > 1 && read_stat(pid, &all.list[all.count])) {
            all.list = memory_or_end(realloc(all.list, (++all.count + 1) * sizeof *all.list));
        }
    }
    if (proc != NULL) {
        closedir(proc);
    }
    qsort(all.list, all.count, sizeof *all.list, by_age);
    return all;
}

/* Makes process I of M's list a member, unless it has exited since it was listed. */
static void admit(struct members *m, size_t i)
{
    struct process p = m->list[i], now;

    p.fd = (int)syscall(SYS_pidfd_open, p.pid, 0); /* glibc 2.34 has no functions for pidfds */
    m->failed = p.fd < 0 && errno != ESRCH && errno != EINVAL && errno != ENOENT ? errno : m->failed;
    if (p.fd >= 0 && !(read_stat(p.pid, &now) && now.started == p.started)) {
        close(p.fd);
        p.fd = -1;
    }
    m->list[i] = m->list[m->count];
    m->list[m->count++] = p;
}

static struct members find_members(struct process_tree t)
{
    struct members m = list_all();
    pid_t recorded = read_pid(t);
    char mark[sizeof MARK + PATH_MAX];
    size_t all = m.count;

    /* The roots are checked after the listing, so admit() notices a pid that is reused in between. */
    m.keeper = find_keeper(t);
    m.count = 0;
    snprintf(mark, sizeof mark, MARK "%s", t.pid_file);
    for (size_t i = 0; i < all; i++) {
        pid_t pid = m.list[i].pid;

        if (m.keeper != 0 ? pid == m.keeper
                          : has_word(pid, "environ", mark) || (pid == recorded && t.argument != NULL &&
                                                               has_word(pid, "cmdline", t.argument) &&
                                                               has_word(pid, "cmdline", "--secret-file"))) {
            admit(&m, i);
        }
    }
    for (size_t parent = 0; parent < m.count; parent++) {
        for (size_t i = m.count; i < all; i++) {
            if (m.list[i].parent == m.list[parent].pid && m.list[i].started >= m.list[parent].started) {
                admit(&m, i);
            }
        }
    }
    return m;
}

static void members_close(struct members *m)
{
    for (size_t i = 0; i < m->count; i++) {
        if (m->list[i].fd >= 0) {
            close(m->list[i].fd);
        }
    }
    free(m->list);
}

pid_t process_tree_pid(struct process_tree t)
{
    pid_t keeper = find_keeper(t), pid = 0;
    struct process program;

    if (keeper != 0 && read_stat(read_pid(t), &program) && program.parent == keeper && program.state != 'Z') {
        return program.pid; /* the usual case, without a scan of /proc */
    }
    struct members m = find_members(t);
    for (size_t i = 0; i < m.count && pid == 0; i++) {
        pid = m.list[i].pid != m.keeper && m.list[i].state != 'Z' ? m.list[i].pid : 0;
    }
    members_close(&m);
    /* A scan can miss a process that is being forked or adopted. The keeper cannot. */
    return pid != 0 ? pid : find_keeper(t);
}

const char *process_tree_failure(struct process_tree t, char *to, size_t max)
{
    FILE *file = fopen(t.pid_file, "re");
    char word[16];

    to[0] = 0;
    if (file != NULL) {
        if (fscanf(file, "%*s %15s", word) == 1) {
            snprintf(to, max, " (%s)", word);
        }
        fclose(file);
    }
    return to;
}

/* ---- signals ---- */

/* The keeper gets no signal, nor does this process, which the tree may have started. */
static bool is_target(const struct members *m, const struct process *p)
{
    return p->fd >= 0 && p->pid != m->keeper && p->pid != getpid();
}

static int signal_all(const struct members *m, int signal_number, struct error *e)
{
    int rv = m->failed == 0 ? 0 : error_errno(e, m->failed, "cannot open a process");

    for (const struct process *p = m->list; p < m->list + m->count; p++) {
        if (is_target(m, p) && syscall(SYS_pidfd_send_signal, p->fd, signal_number, NULL, 0) != 0 &&
            errno != ESRCH) {
            rv = error_errno(e, errno, "cannot signal process %d", (int)p->pid);
        }
    }
    return rv;
}

int process_tree_pause(struct process_tree t, struct error *e)
{
    uint64_t deadline = clock_ms() + PAUSE_MS;
    size_t before = 0;

    /* A process can fork until it stops, so repeat until a scan finds all stopped, and no new one. One that
     * waits in the kernel (D) stops before its next instruction. */
    for (;;) {
        struct members m = find_members(t);
        int rv = signal_all(&m, SIGSTOP, e);
        bool runs = m.count != before;

        for (const struct process *p = m.list; p < m.list + m.count; p++) {
            runs |= is_target(&m, p) && (p->state == 'R' || p->state == 'S');
        }
        before = m.count;
        members_close(&m);
        if (rv != 0 || !runs) {
            return rv;
        }
        if (clock_ms() > deadline) {
            return error_set(e, Q_TIMEOUT, "a process did not pause in time");
        }
        clock_pause(1);
    }
}

int process_tree_resume(struct process_tree t, struct error *e)
{
    struct members m = find_members(t);
    int rv = signal_all(&m, SIGCONT, e);

    members_close(&m);
    return rv;
}

/* Waits until the members have exited, or until DEADLINE. */
static void await_exits(const struct members *m, uint64_t deadline)
{
    for (const struct process *p = m->list; p < m->list + m->count; p++) {
        struct pollfd exit = {.fd = p->fd, .events = POLLIN};

        for (uint64_t now; p->fd >= 0 && p->pid != getpid() && (now = clock_ms()) < deadline &&
                           poll(&exit, 1, (int)(deadline - now)) <= 0;) {
        }
    }
}

int process_tree_end(struct process_tree t, int signal_number, uint64_t timeout_ms, struct error *e)
{
    uint64_t deadline = clock_ms() + timeout_ms;
    bool kills = signal_number == SIGKILL, is_left = true;
    int rv = 0;

    /* Pause first, so that no process escapes by a fork, and no wrapper restarts what has exited. */
    (void)process_tree_pause(t, NULL);
    for (bool is_first = true; rv == 0 && is_left; is_first = false) {
        struct members m = find_members(t);

        is_left = m.keeper != 0 || (m.count > 0 && !(m.count == 1 && m.list[0].pid == getpid()));
        if (is_left && !is_first && clock_ms() >= deadline) {
            rv = error_set(e, Q_TIMEOUT, "a process did not exit in time");
        } else if (is_first || kills) {
            rv = signal_all(&m, signal_number, e);
            (void)signal_all(&m, SIGCONT, NULL);
        }
        await_exits(&m, kills && m.keeper != 0 ? clock_ms() + RESCAN_MS : deadline);
        members_close(&m);
    }
    return rv;
}
