/* temporary_file: files without a name, for the data of a client that is too large for memory. */
#ifndef QUORATE_ENV_TEMPORARY_FILE_H
#define QUORATE_ENV_TEMPORARY_FILE_H

#include <stdio.h>

/* Creates a file without a name in TMPDIR, /var/tmp or /tmp, or in memory if none of them is writable. On
 * failure, returns NULL with errno set. */
FILE *temporary_file(void);
/* The same in DIR only. */
FILE *temporary_file_in(const char *dir);

#endif
