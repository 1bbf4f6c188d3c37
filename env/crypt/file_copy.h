/* file_copy: gives one file of a node the newest key, or makes it plain, by a copy that takes its place. The
 * file may be in use. A power loss leaves the old file or the new one, and perhaps NAME.new.new.
 *
 *     file_copy_write() on any thread -> file_copy_finish() on the loop -> file_copy_close() on any thread
 *
 * Calls block. One copy at a time for each env. */
#ifndef QUORATE_ENV_CRYPT_FILE_COPY_H
#define QUORATE_ENV_CRYPT_FILE_COPY_H

#include <stdatomic.h>

#include "base/whole_file.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct file_copy {
    struct env *env;                 /* a crypt_env */
    const atomic_bool *is_cancelled; /* may be NULL */

    /* Private. */
    char path[WHOLE_FILE_PATH_MAX], fresh[WHOLE_FILE_PATH_MAX];
    struct env_file *source, *target;
    bool finished;
};

/* Errors: Q_NOT_FOUND the file is gone; Q_NO_SPACE, also if the copy would take more than half of the free
 * space; Q_CLOSED it gave up; Q_IO, Q_NOMEM. */
int file_copy_write(struct file_copy *c, const char *path, struct error *e);
/* Errors: those of crypt_env_replace(); Q_BUSY also if too much of the file has changed. */
int file_copy_finish(struct file_copy *c, struct error *e);
/* Removes a copy that was not finished. C can be used again. */
void file_copy_close(struct file_copy *c);

#endif
