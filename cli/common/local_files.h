/* local_files: the files of this machine as an env, for commands that work on a directory by themselves,
 * without a node. Only the blocking file operations of base/env.h may be used: nothing runs its loop. */
#ifndef QUORATE_CLI_COMMON_LOCAL_FILES_H
#define QUORATE_CLI_COMMON_LOCAL_FILES_H

#include "base/env.h"

/* Until local_files_close(), which frees it. NULL: E says why. */
struct env *local_files_open(struct error *e);
/* Everything that was opened there is closed. */
void local_files_close(void);

/* Deletes what it can of DIR and all that is in it. Follows no link, and needs no env. */
void local_files_remove(const char *dir);

#endif
