/* scratch: a directory for work in progress, which only its user can enter and which goes when the process
 * ends. A child process removes it, so nothing stays after SIGKILL either. One at a time. */
#ifndef QUORATE_CLI_BACKUP_SCRATCH_H
#define QUORATE_CLI_BACKUP_SCRATCH_H

#include <limits.h>

#include "base/error.h"

/* Makes it in the directory PARENT; NULL: in TMPDIR, /var/tmp or /tmp. Errors: those of the system. */
int scratch_make(const char *parent, char ret_dir[PATH_MAX], struct error *e);
/* Returns when it is gone. */
void scratch_remove(void);

#endif
