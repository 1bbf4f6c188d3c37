/* ini: the lines "name = value" of a configuration file, of any length. It does not know which names there
 * are.
 *
 * Blank lines, lines that begin with ; or #, and a byte order mark mean nothing. Every line but a [section]
 * is a name, = or :, and a value that may be empty; blanks around both are cut off, no-break spaces
 * (blanks.h) too. A ; or # behind a blank begins a comment. One pair of quotes, " or ', around the whole name
 * or value is taken off, and nothing in between begins a comment. A line stands alone: none continues
 * another. */
#ifndef QUORATE_ENV_INI_H
#define QUORATE_ENV_INI_H

#include "base/buf.h"

enum { INI_BYTES_MAX = 1024 * 1024 };

/* Borrowed. */
struct ini_pair {
    const char *section; /* "" before the first */
    const char *name, *value;
    const char *comment; /* behind the value, from its ; or # on; "" if there is none */
    const char *plain;  /* the value as the first release took it: with its quotes, and with a # and behind */
    const char *spaced; /* the value as release 0.2 took it: with the no-break spaces around it */
    unsigned line;      /* from 1 */
};

/* Calls PAIR for each line in order, until it returns an error. Errors name file and line: Q_NOT_FOUND, Q_IO,
 * Q_NOMEM, Q_TOO_BIG (the file), Q_INVALID (a line that is none of the above, or text in UTF-16), PAIR's. */
int ini_read(const char *path, int (*pair)(void *ctx, const struct ini_pair *pair, struct error *e),
             void *ctx, struct error *e);
/* The same for TEXT, which was read from PATH, has room for one more byte, and is changed. */
int ini_parse(struct buf *text, const char *path,
              int (*pair)(void *ctx, const struct ini_pair *pair, struct error *e), void *ctx,
              struct error *e);
/* Cuts quotes and comment off VALUE, in place; returns where it begins now. */
char *ini_value(char *value, const char **ret_comment);

#endif
