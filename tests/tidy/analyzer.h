/* analyzer: what the static analyzer cannot see in one source. `lint analyzer` includes this file before
 * each source of the product.
 *
 * The functions of base/error.h return the code of an error, which is never 0. Without this fact the analyzer
 * follows paths on which a call has failed and its caller goes on. */
#ifndef QUORATE_TESTS_TIDY_ANALYZER_H
#define QUORATE_TESTS_TIDY_ANALYZER_H

#include <stddef.h>

#include "base/error.h"

static inline int analyzer_failure(int code)
{
    if (code == 0) {
        unreachable();
    }
    return code;
}

#define error_set(...)    analyzer_failure(error_set(__VA_ARGS__))
#define error_errno(...)  analyzer_failure(error_errno(__VA_ARGS__))
#define error_wrap(...)   analyzer_failure(error_wrap(__VA_ARGS__))
#define error_append(...) analyzer_failure(error_append(__VA_ARGS__))

#endif
