/* local_files: the files of this machine as an env, for commands that work on a directory by themselves,
 * without a node. Only the blocking file operations of base/env.h may be used: nothing runs its loop. */
#ifndef QUORATE_CLI_COMMON_LOCAL_FILES_H
#define QUORATE_CLI_COMMON_LOCAL_FILES_H

#include "base/env.h"

/* Returns the env, which is valid until local_files_close(). On failure, returns NULL and sets E. */
struct env *local_files_open(struct error *e);
/* Frees the env. All files that were opened through it must be closed by now. */
void local_files_close(void);

/* Deletes DIR recursively, and ignores errors. Follows no symbolic link, and needs no env. */
void local_files_remove(const char *dir);

#endif
