/* quorated: a node as a process of its own, built on libquorate. */
#include <malloc.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/memory_budget.h"
#include "env/descriptors.h"
#include "env/env_thread.h"
#include "env/machine_memory.h"
#include "env/output.h"
#include "library/call.h"
#include "node/node.h"
#include "node/options/options.h"
#include "node/quorate.h"
#include "node/report/version.h"
#include "storage/sqlite/spare_blocks.h"

enum {
    EXIT_USAGE = 2,
    /* How long a service manager is kept waiting for a node that has no majority yet: the first nodes of a
     * cluster may be started one after the other. */
    READY_MS = 10000,
    READY_LOOK_MS = 100,
    LATE_LOOK_MS = 1000, /* after READY_MS; also the lifetime of spare blocks */
    /* A watchdog gets as many messages in its time, if the loop answers each question within LOOP_MS. */
    WATCHDOG_MESSAGES = 4,
    LOOP_MS = 1000,
    LITTLE_MEMORY = 1024 * 1024 * 1024,
    /* With less, the gaps that larger blocks leave in the heap could take the memory of the log. */
    TINY_MEMORY = 200 * 1024 * 1024,
    TINY_BLOCK_MAX = 128 * 1024,
};

static void help(void)
{
    fputs("usage: quorated --id N --dir DIR --members 1=HOST:PORT,2=HOST:PORT,3=HOST:PORT [OPTIONS]\n"
          "       quorated --dir DIR --join HOST:PORT --listen HOST:PORT [OPTIONS]\n"
          "       quorated --dir DIR [OPTIONS]\n"
          "       quorated --temporary [--http HOST:PORT] [OPTIONS]\n\n"
          "Runs one node of a replicated SQLite database and key-value store. The first form starts a\n"
          "new cluster, the second adds a machine to a cluster, the third restarts a node.\n"
          "The fourth runs a single node for tests, prints its URL when it is ready, and leaves no files.\n\n"
          "Each option can also be set in the environment (--http-memory is QUORATE_HTTP_MEMORY) or in an\n"
          "INI file (--config). Flags override the environment, which overrides the file.\n"
          "TIME is 300ms, 10s, 5m, 12h or 7d; without a unit, milliseconds. BYTES may be 64K, 32M or 1G.\n\n"
          "Exit status: 0 stopped by a signal, 1 failed, 2 an option is missing or wrong. The reason is on\n"
          "standard error.\n\n"
          "Pages that messages name, such as docs/run/repair.md, are in /usr/share/doc/quorate-server,\n"
          "or in share/doc/quorate of the tarball.\n\n",
          stdout);
    options_help(stdout);
}

static int complain(const char *text)
{
    fprintf(stderr, "quorated: %s\n", text);
    return EXIT_USAGE;
}

static bool is_ignored(int signal_number)
{
    struct sigaction action;
    return sigaction(signal_number, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

/* The signals that stop a node in order, blocked for this thread and those that it makes. */
static void take_signals(sigset_t *ret_signals)
{
    sigemptyset(ret_signals);
    sigaddset(ret_signals, SIGINT);
    sigaddset(ret_signals, SIGTERM);
    if (!is_ignored(SIGHUP)) { /* as nohup leaves it */
        sigaddset(ret_signals, SIGHUP);
    }
    pthread_sigmask(SIG_BLOCK, ret_signals, NULL);
    signal(SIGUSR1, SIG_IGN); /* they mean nothing here */
    signal(SIGUSR2, SIG_IGN);
    signal(SIGPIPE, SIG_IGN); /* the node goes on if nobody reads its output or its log */
    signal(SIGXFSZ, SIG_IGN); /* a write beyond a limit is an error then, and names the file */
}

/* Where a service manager (systemd's Type=notify, and others that speak its protocol) wants to be told how
 * far this process is; NULL: it does not. */
static const char *socket_name(void)
{
    const char *name = getenv("NOTIFY_SOCKET");

    return name != NULL && (name[0] == '/' || name[0] == '@') && name[1] != '\0' ? name : NULL;
}

/* Whether a signal ends the node. SIGHUP does, unless the node has files to read again, or runs under a
 * service manager, which sends it for a reload. */
static bool is_end(struct quorate *node, int signal_number)
{
    return signal_number != SIGHUP || (!node_reload(node) && socket_name() == NULL);
}

/* The service manager restarts this process if it gets no "WATCHDOG=1" for so long; 0: it does not ask for
 * any. */
static uint64_t watchdog_ms(void)
{
    const char *time = getenv("WATCHDOG_USEC"), *process = getenv("WATCHDOG_PID");

    if (time == NULL || socket_name() == NULL ||
        (process != NULL && strtoll(process, NULL, 10) != getpid())) {
        return 0;
    }
    return strtoull(time, NULL, 10) / 1000;
}

/* STATE: assignments as in sd_notify(3), one a line. A service manager that cannot be reached is no error of
 * this process. Does not block. */
static void notify(const char *state)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    const char *name = socket_name();
    size_t n = name != NULL ? strlen(name) : 0;

    if (n == 0 || n >= sizeof to.sun_path) {
        return;
    }
    memcpy(to.sun_path, name, n);
    if (name[0] == '@') {
        to.sun_path[0] = '\0'; /* a socket without a file */
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0) {
        (void)sendto(fd, state, strlen(state), MSG_NOSIGNAL, (struct sockaddr *)&to,
                     (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n));
        close(fd);
    }
}

/* The node goes on if no process reads it. */
static void print_url(const struct quorate *node)
{
    char url[PEERS_ADDRESS_MAX + 1];

    node_http_url(node, url);
    /* A Unix socket has no URL, but its address is an endpoint, too. */
    dprintf(STDOUT_FILENO, "%s\n", url[0] != '\0' ? url : options_text(node_options(node), OPTION_http));
}

/* Says when the node is ready, or has had READY_MS for it; PRINTS: also on standard output. True if one of
 * SIGNALS came meanwhile. Otherwise RET_IS_LATE says whether the node is not ready yet. */
static bool tell_ready(struct quorate *node, bool prints, const sigset_t *signals, bool *ret_is_late)
{
    static const struct timespec at_once;
    struct error e;
    int rv = prints || socket_name() != NULL ? Q_TIMEOUT : 0;

    for (unsigned waited = 0; rv == Q_TIMEOUT && waited < READY_MS; waited += READY_LOOK_MS) {
        int signal_number = sigtimedwait(signals, NULL, &at_once);
        if (signal_number > 0 && is_end(node, signal_number)) {
            return true;
        }
        rv = call_wait_ready(node, READY_LOOK_MS, &e);
    }
    if (prints) {
        print_url(node);
    }
    notify(rv == 0 ? "READY=1\nSTATUS=ready" : "READY=1\nSTATUS=started, not ready yet");
    *ret_is_late = rv != 0;
    return false;
}

/* Waits for one of SIGNALS, and returns it. Meanwhile a watchdog hears from the node, as long as its loop
 * thread answers. If IS_LATE, the service manager hears when the node has become ready, which clears it. With
 * little memory, it also frees SQLite's spare blocks. */
static int wait_for_signal(struct quorate *node, const sigset_t *signals, bool has_little_memory,
                           bool *is_late)
{
    uint64_t watchdog_every_ms = watchdog_ms() / WATCHDOG_MESSAGES;
    struct node_status status;
    struct error e;

    call_limits()->timeout_ms = LOOP_MS;
    for (;;) {
        if (has_little_memory) {
            spare_blocks_expire();
        }
        bool looks =
            (*is_late || has_little_memory) && (watchdog_every_ms == 0 || watchdog_every_ms > LATE_LOOK_MS);
        uint64_t every_ms = looks ? LATE_LOOK_MS : watchdog_every_ms;
        const struct timespec every = {.tv_sec = (time_t)(every_ms / 1000),
                                       .tv_nsec = (long)(every_ms % 1000 * 1000000)};
        int signal_number = sigtimedwait(signals, NULL, every_ms > 0 ? &every : NULL);

        if (signal_number > 0) {
            return signal_number;
        }
        if (watchdog_every_ms > 0 && call_status(node, &status, &e) == 0) {
            notify("WATCHDOG=1");
        }
        if (*is_late && call_wait_ready(node, READY_LOOK_MS, &e) == 0) {
            notify("STATUS=ready");
            *is_late = false;
        }
    }
}

/* Its last line is written. Others start it again from what is durable. */
static void on_ended(UNUSED void *ctx, UNUSED const struct quorate_error *reason)
{
    _exit(EXIT_FAILURE);
}

/* A client is a file descriptor, and 1024 is what a shell gives. */
static void raise_descriptor_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
}

/* By default, glibc keeps freed memory for the thread that has used it. With little memory, what the loop has
 * once needed for responses would then be missing when an entry is applied. Large blocks stay out of that
 * heap, because it could not use the gaps between them. */
static void share_freed_memory(void)
{
    mallopt(M_ARENA_MAX, 1);
    mallopt(M_MMAP_THRESHOLD, machine_memory_bytes() < TINY_MEMORY ? TINY_BLOCK_MAX : SPARE_BLOCK_MIN);
    mallopt(M_TRIM_THRESHOLD, 2 * SPARE_BLOCK_MIN);
}

int main(int argc, char **argv)
{
    struct node_hooks hooks = {.log.ended = on_ended, .exits = true, .outlasts_exclusion = true};
    struct options options;
    struct quorate *node;
    struct error e;
    sigset_t signals;
    bool want_help, want_version;
    int rv;

    options_init(&options);
    rv = options_arguments(&options, argc, argv, &want_help, &want_version, &e);
    if (want_help || want_version) {
        want_help ? help() : (void)printf("quorated %s\n", QUORATE_VERSION);
        options_close(&options);
        return output_finish("quorated") ? 0 : EXIT_FAILURE;
    }
    if (rv != 0) {
        options_close(&options);
        return complain(e.text);
    }
    umask(S_IRWXG | S_IRWXO); /* what a node writes is for its user alone */
    take_signals(&signals);
    raise_descriptor_limit();
    bool has_little_memory = machine_memory_bytes() < LITTLE_MEMORY;
    if (has_little_memory) {
        share_freed_memory();
    }
    memory_budget_count_heap();
    descriptors_fill(); /* before there is a descriptor to get one of their numbers */
    hooks.cancel_fd = signalfd(-1, &signals, SFD_CLOEXEC);
    bool temporary = options_number(&options, OPTION_temporary) != 0;
    rv = node_start(&options, &hooks, &node, &e);
    options_close(&options);
    if (rv == Q_CLOSED) {
        return 0; /* a signal came before it was a member: there is nothing to stop */
    }
    if (rv != 0) {
        complain(e.text);
        return rv == Q_INVALID || rv == Q_DENIED || rv == Q_MISMATCH ? EXIT_USAGE : EXIT_FAILURE;
    }
    bool is_late = false;
    if (!tell_ready(node, temporary, &signals, &is_late)) {
        while (!is_end(node, wait_for_signal(node, &signals, has_little_memory, &is_late))) {
        }
    }
    notify("STOPPING=1\nSTATUS=stopping");
    node_stop(node);
    if (thread_any_left()) {
        _exit(0); /* exit() would free the libraries of TLS while a thread of backups may be in them */
    }
    return 0;
}
