/* text_file: reads whole files, such as secrets, keys and accounts. It checks their permissions, and detects
 * the byte order marks of Windows editors. */
#ifndef QUORATE_ENV_TEXT_FILE_H
#define QUORATE_ENV_TEXT_FILE_H

#include <stdio.h>
#include <sys/stat.h>

#include "base/buf.h"

enum text_file_rule {
    TEXT_FILE_ANY,
    /* Only the file's owner may access it; if that is root, its group may also read it
     * (text_file_is_private()). */
    TEXT_FILE_PRIVATE,
    TEXT_FILE_TRUSTED, /* the file must not be world-writable */
};

/* True if only its owner can access the file. If root owns it, its group may also read it, so that an
 * administrator or Kubernetes can give a secret to the user of a service. */
bool text_file_is_private(const struct stat *st);
/* Reads at most ret_text->max bytes of PATH into RET_TEXT, which must be empty. WHAT precedes PATH in errors,
 * such as "secret file ", or is "". Errors: Q_INVALID if the file cannot be opened or is not a regular file;
 * Q_DENIED if it breaks RULE; Q_IO, Q_NOMEM. */
[[nodiscard]] int text_file_read(const char *path, const char *what, enum text_file_rule rule,
                                 struct buf *ret_text, struct error *e);
/* Appends the rest of FROM to TO. Returns errno if a read fails, else 0. Check TO for an overflow. */
int text_file_rest(FILE *from, struct buf *to);
/* Reads the first line of the file PATH into TO, truncated to MAX bytes. Returns false if there is none. */
bool text_file_line(const char *path, char *to, size_t max);
/* Sets RET_SKIP to the length of the UTF-8 byte order mark in the N bytes at P, or to 0. Errors: Q_INVALID if
 * the text is in UTF-16; WHERE names it in the message. */
[[nodiscard]] int text_file_mark(const void *p, size_t n, const char *where, size_t *ret_skip,
                                 struct error *e);

#endif
