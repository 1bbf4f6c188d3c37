/* cleanup: calls a function when this process ends. A child process calls it, so that it also runs after
 * SIGKILL. A process can have only one at a time. */
#ifndef QUORATE_CLI_COMMON_CLEANUP_H
#define QUORATE_CLI_COMMON_CLEANUP_H

#include "base/error.h"

/* Block and unblock the terminating signals. Hold them from before making PATH until after cleanup_begin():
 * the child keeps that mask, so that they cannot kill it. */
void cleanup_hold_signals(void);
void cleanup_release_signals(void);
/* Starts the child that will call CLEAN with PATH, and ignore its result. Errors: those of errno. */
[[nodiscard]] int cleanup_begin(bool (*clean)(const char *path), const char *path, struct error *e);
/* Has the child call the function now, if there is a child, and waits for it. */
void cleanup_end(void);

#endif
