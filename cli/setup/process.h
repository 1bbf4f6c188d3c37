/* process: starts a daemon, and finds it again by its pid, even though pids can be reused.
 *
 * A process counts as the daemon if its executable is EXE and one of its arguments is MARK, a path unique to
 * that daemon. Signals and waits use a pidfd that was opened before this check, so they cannot reach another
 * process that got the same pid in between. */
#ifndef QUORATE_CLI_SETUP_PROCESS_H
#define QUORATE_CLI_SETUP_PROCESS_H

#include <limits.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/error.h"

/* Finds the folder of this program's file, without a final slash. Errors: those of errno. */
[[nodiscard]] int process_own_folder(char ret_dir[PATH_MAX], struct error *e);

/* Starts the program ARGV[0] in a new session, and appends its output to the file LOG. Returns once the
 * program runs. Errors: Q_IO; Q_NOT_FOUND if there is no such program. */
[[nodiscard]] int process_spawn(char *const argv[], const char *log, pid_t *ret_pid, struct error *e);

/* Runs ARGV[0] to its end, with output on standard error. Errors: as process_spawn(); Q_IO if the program
 * failed. */
[[nodiscard]] int process_run(char *const argv[], struct error *e);

/* Opens a pidfd for PID, which the caller closes with close(). Errors: Q_NOT_FOUND if there is no such
 * process, or it does not match EXE and MARK; Q_IO. */
[[nodiscard]] int process_open(pid_t pid, const char *exe, const char *mark, int *ret_fd, struct error *e);
[[nodiscard]] int process_signal(int fd, int signal_number, struct error *e);
/* Waits up to TIMEOUT_MS for the process of the pidfd FD to end. Returns true if it has ended. */
bool process_wait_end(int fd, uint64_t timeout_ms);
bool process_is_stopped(pid_t pid);
/* CPU time that the process has used, in microseconds; 0 if it is gone. */
uint64_t process_cpu_us(pid_t pid);

#endif
