/* text_file: files that are read as a whole, such as secrets, keys and accounts: who may read them, and what
 * editors of Windows put before a text. */
#ifndef QUORATE_ENV_TEXT_FILE_H
#define QUORATE_ENV_TEXT_FILE_H

#include <stdio.h>
#include <sys/stat.h>

#include "base/buf.h"

enum text_file_rule {
    TEXT_FILE_ANY,
    TEXT_FILE_PRIVATE, /* text_file_is_private() */
    TEXT_FILE_TRUSTED, /* not every user can change it */
};

/* Whether only its user can touch a file with a secret. Where root owns the file, its group may read
 * it: so an administrator, or Kubernetes, gives it to the user of a service. */
bool text_file_is_private(const struct stat *st);
/* Up to the maximum of RET_TEXT, which is empty. WHAT is before PATH in errors, such as "secret file ", or
 * "". Errors: Q_INVALID it cannot be opened, or is no regular file; Q_DENIED it breaks RULE; Q_IO, Q_NOMEM.
 */
int text_file_read(const char *path, const char *what, enum text_file_rule rule, struct buf *ret_text,
                   struct error *e);
/* Appends what is left of FROM to TO. Returns errno if FROM fails, else 0: TO knows whether it had room. */
int text_file_rest(FILE *from, struct buf *to);
/* RET_SKIP: how many of the N bytes of WHERE are a byte order mark of UTF-8, and no text. Errors: Q_INVALID,
 * it is in UTF-16. */
int text_file_mark(const void *p, size_t n, const char *where, size_t *ret_skip, struct error *e);

#endif
