/* shell_command: runs a command of the operator that prints a secret, and collects its output.
 *
 * The command gets the environment, the standard error and the inheritable descriptors of the process, except
 * descriptor 9. It is killed, with its process group, if it exceeds a limit or if the process ends. The
 * result does not depend on how the program that embeds the node handles SIGCHLD.
 *
 * Threads: any thread; blocks. */
#ifndef QUORATE_ENV_SHELL_COMMAND_H
#define QUORATE_ENV_SHELL_COMMAND_H

#include "base/buf.h"

/* Runs COMMAND with /bin/sh for at most SECONDS. The buffer RET_OUTPUT must be empty, and the output must be
 * shorter than the buffer's size limit. Messages call the command NAME, such as "key-command", and show
 * neither COMMAND nor its output. Errors: Q_INVALID if the command cannot be started, fails or exceeds a
 * limit; Q_IO, Q_NOMEM. */
[[nodiscard]] int shell_command_run(const char *name, const char *command, unsigned seconds,
                                    struct buf *ret_output, struct error *e);

#endif
