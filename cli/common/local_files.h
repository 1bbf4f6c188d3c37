/* local_files: provides the I/O interface of base/env.h to commands that work directly on a local directory,
 * without a node. Only its blocking file operations may be used, because no event loop runs. */
#ifndef QUORATE_CLI_COMMON_LOCAL_FILES_H
#define QUORATE_CLI_COMMON_LOCAL_FILES_H

#include "base/env.h"

/* Returns an I/O interface for local files, which is valid until local_files_close(). On failure, returns
 * NULL and sets E. */
struct env *local_files_open(struct error *e);
/* Frees the env. All files that were opened through it must be closed by now. */
void local_files_close(void);

#endif
