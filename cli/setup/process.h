/* process: starts a program as a daemon, and signals it together with all processes that descend from it.
 *
 * A *tree* is a program and its descendants. Its *keeper* is a copy of this process's executable that starts
 * the program, adopts its orphans (PR_SET_CHILD_SUBREAPER), and exits after the last of them. So the tree is
 * known whatever it executes, forks or detaches. The keeper holds a lock on the tree's pid file, by which the
 * kernel names it to other processes.
 *
 * If nothing holds the lock, because the keeper was killed or the file deleted, the tree consists of the
 * processes that have inherited a variable with the file's path, and their descendants.
 *
 * Signals go through a pidfd whose process was checked after it was opened, so they cannot reach a process
 * that has reused a pid. Threads: one at a time. */
#ifndef QUORATE_CLI_SETUP_PROCESS_H
#define QUORATE_CLI_SETUP_PROCESS_H

#include <limits.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/error.h"

struct process_tree {
    /* An absolute path. The file has the program's pid, and after a failure a line status=N or signal=N. */
    const char *pid_file;
    /* Release 0.6.0 started quorated without a keeper. The process in the pid file also belongs to the tree
     * if it has this argument and --secret-file. May be NULL. */
    const char *argument;
};

struct process_start {
    char *const *argv;    /* ARGV[0] is the program's path */
    const char *log;      /* the output is appended to this file */
    const char *cwd;      /* NULL: that of this process */
    const char *variable; /* NAME=VALUE to add to the environment, or NULL */
};

/* Starts T, which must not run, in a new session. Returns once the program runs. Errors: Q_IO; Q_NOT_FOUND if
 * there is no such program. */
[[nodiscard]] int process_tree_start(struct process_tree t, const struct process_start *start,
                                     struct error *e);
/* Returns the pid of the oldest process of T, or 0 if T does not run. */
pid_t process_tree_pid(struct process_tree t);
/* Returns once all processes are stopped. Like the next two, it does nothing if T does not run. Errors:
 * Q_TIMEOUT, and those of errno. */
[[nodiscard]] int process_tree_pause(struct process_tree t, struct error *e);
[[nodiscard]] int process_tree_resume(struct process_tree t, struct error *e);
/* Sends SIGTERM or SIGKILL to all processes, and waits until none is left. Errors: Q_TIMEOUT after
 * TIMEOUT_MS; those of errno. */
[[nodiscard]] int process_tree_end(struct process_tree t, int signal_number, uint64_t timeout_ms,
                                   struct error *e);
/* Writes how the program of T has failed, such as " (status=1)", or "". Returns TO. */
const char *process_tree_failure(struct process_tree t, char *to, size_t max);

/* Finds the folder of this program's file, without a final slash. Errors: those of errno. */
[[nodiscard]] int process_own_folder(char ret_dir[PATH_MAX], struct error *e);
/* Runs ARGV[0] to its end, with output on standard error. Errors: Q_NOT_FOUND if there is no such program;
 * Q_IO, also if it failed. */
[[nodiscard]] int process_run(char *const argv[], struct error *e);
bool process_is_stopped(pid_t pid);
/* CPU time that the process has used, in microseconds; 0 if it is gone. */
uint64_t process_cpu_us(pid_t pid);

#endif
