/* file_copy: encrypts one file of a node with the newest key, or decrypts it, by replacing it with a copy.
 * The file may be in use. A power loss leaves the old file or the new one, and perhaps NAME.new.new.
 *
 *     file_copy_write() on any thread -> file_copy_finish() on the loop -> file_copy_close() on any thread
 *
 * Calls block. One copy at a time for each env. */
#ifndef QUORATE_ENV_CRYPT_FILE_COPY_H
#define QUORATE_ENV_CRYPT_FILE_COPY_H

#include <stdatomic.h>

#include "base/whole_file.h"

/* A copy in progress. The owner allocates and zeroes this struct, and sets ENV and IS_CANCELLED. */
struct file_copy {
    /* The I/O interface for copying, which must be the encrypting layer (crypt_env.h). */
    struct env *env;
    const atomic_bool *is_cancelled; /* the copy stops when this flag is set; may be NULL */

    /* The remaining fields are private. */
    char path[WHOLE_FILE_PATH_MAX], fresh[WHOLE_FILE_PATH_MAX];
    struct env_file *source, *target;
    bool finished;
};

/* Writes a copy of PATH. Errors: Q_NOT_FOUND if the file is gone; Q_NO_SPACE, also if the copy would take
 * more than half of the free space; Q_CLOSED if it was cancelled; Q_IO, Q_NOMEM. */
[[nodiscard]] int file_copy_write(struct file_copy *c, const char *path, struct error *e);
/* Replaces the original file with its copy. Errors: those of crypt_env_replace(); Q_BUSY also if too much of
 * the original was written while it was being copied. */
[[nodiscard]] int file_copy_finish(struct file_copy *c, struct error *e);
/* Removes a copy that was not finished. C can be used again. */
void file_copy_close(struct file_copy *c);

#endif
