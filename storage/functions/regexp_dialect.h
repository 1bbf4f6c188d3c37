/* regexp_dialect: translates a pattern of Python's module re into one of PCRE2. The translation uses only
 * what means the same in all releases of PCRE2 from 10.42 on, and stays below their limits: whether a pattern
 * is valid does not depend on the node (docs/internals/decisions/0023-application-functions.md). */
#ifndef QUORATE_STORAGE_FUNCTIONS_REGEXP_DIALECT_H
#define QUORATE_STORAGE_FUNCTIONS_REGEXP_DIALECT_H

#include "base/buf.h"

/* What the cost and the result of a match depend on. */
struct regexp_traits {
    bool uses_unicode;    /* \w, \d, \b or (?i): PCRE2's tables decide */
    bool has_references;  /* to groups */
    bool repeats_group;   /* PCRE2 needs memory for each repetition */
    unsigned groups;      /* that capture */
    unsigned least_max;   /* the largest N of {N,M} */
    unsigned class_bytes; /* of the items of the largest class, when compiled; at most */
};

/* PATTERN is N bytes of valid UTF-8 with a NUL behind them. Appends the translation to OUT. It is for the
 * options PCRE2_UTF, PCRE2_ALT_CIRCUMFLEX and PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES, and lines that end with
 * LF. Errors: Q_INVALID, with the cause and its position; those of OUT. */
int regexp_dialect_translate(const char *pattern, size_t n, struct buf *out, struct regexp_traits *ret_traits,
                             struct error *e);

#endif
