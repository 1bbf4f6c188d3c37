/* ini: parses the "name = value" lines of a configuration file. Lines may have any length, and any name.
 *
 * Blank lines, lines that begin with ; or #, and a byte order mark are ignored. Any other line is a
 * [section], or a name, = or :, and a value that may be empty. Blanks around name and value are removed,
 * including no-break spaces (blanks.h). A ; or # after a blank begins a comment. One pair of quotes, " or ',
 * around the whole name or value is removed, and no comment begins between them. There are no continuation
 * lines. */
#ifndef QUORATE_ENV_INI_H
#define QUORATE_ENV_INI_H

#include "base/buf.h"

enum { INI_BYTES_MAX = 1024 * 1024 };

/* One line of the file. Its strings are borrowed. */
struct ini_pair {
    const char *section; /* the line's section; "" before the first [section] */
    const char *name, *value;
    const char *comment; /* the comment after the value, including its ; or #; "" if there is none */
    const char *plain;   /* the value as the first release parsed it: with its quotes and # comment */
    const char *spaced;  /* the value as release 0.2 parsed it: with the no-break spaces around it */
    unsigned line;       /* the line's number, from 1 */
};

/* Calls PAIR for each line in order, until it returns an error. Error messages include the file name and line
 * number. Errors: Q_NOT_FOUND, Q_IO, Q_NOMEM, Q_TOO_BIG (the file), Q_INVALID (a malformed line, or text in
 * UTF-16), and those of PAIR. */
[[nodiscard]] int ini_read(const char *path,
                           int (*pair)(void *ctx, const struct ini_pair *pair, struct error *e), void *ctx,
                           struct error *e);
/* Like ini_read(), for TEXT that was read from PATH. It modifies TEXT, which needs room for one more byte. */
[[nodiscard]] int ini_parse(struct buf *text, const char *path,
                            int (*pair)(void *ctx, const struct ini_pair *pair, struct error *e), void *ctx,
                            struct error *e);
/* Removes quotes and comment from VALUE, in place, and returns the new start of the value. */
char *ini_value(char *value, const char **ret_comment);

#endif
