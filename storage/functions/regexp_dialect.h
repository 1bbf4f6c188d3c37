/* regexp_dialect: translates a pattern of Python's module re into one of PCRE2. The translation uses only
 * what means the same in all releases of PCRE2 from 10.42 on, and stays below their limits: whether a pattern
 * is valid does not depend on the node (docs/internals/decisions/0023-application-functions.md). */
#ifndef QUORATE_STORAGE_FUNCTIONS_REGEXP_DIALECT_H
#define QUORATE_STORAGE_FUNCTIONS_REGEXP_DIALECT_H

#include "base/buf.h"

/* What the cost and the result of a match depend on. */
struct regexp_traits {
    bool uses_unicode;    /* True for \w, \d, \b or (?i), which depend on PCRE2's tables. */
    bool has_references;  /* True if it has back references to groups. */
    bool repeats_group;   /* True if a group repeats; PCRE2 needs memory for each repetition. */
    unsigned groups;      /* the number of capturing groups */
    unsigned least_max;   /* the largest N of {N,M} */
    unsigned class_bytes; /* an upper bound on the compiled items of the largest class */
};

/* Appends the translation of PATTERN to OUT. PATTERN is N bytes of valid UTF-8, followed by a NUL. The
 * translation assumes the options PCRE2_UTF, PCRE2_ALT_CIRCUMFLEX and PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES,
 * and lines that end with LF. Errors: Q_INVALID, with the cause and its position; those of OUT. */
[[nodiscard]] int regexp_dialect_translate(const char *pattern, size_t n, struct buf *out,
                                           struct regexp_traits *ret_traits, struct error *e);

#endif
