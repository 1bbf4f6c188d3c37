/* shell: writes texts so that a POSIX shell takes each as one word. */
#ifndef QUORATE_CLI_SETUP_SHELL_H
#define QUORATE_CLI_SETUP_SHELL_H

#include "base/buf.h"

/* Appends TEXT in single quotes. */
void shell_put_quoted(struct buf *out, const char *text);
/* Appends TEXT, in quotes only if it needs them. */
void shell_put_word(struct buf *out, const char *text);

#endif
