/* errors: calls that a test needs to succeed, or to fail as it says. */
#ifndef QUORATE_TESTS_UNIT_ERRORS_H
#define QUORATE_TESTS_UNIT_ERRORS_H

#include "base/error.h"
#include "tests/unit/test.h"

/* Fails the test, with what E says, unless RC is 0. */
static inline void must(int rc, const struct error *e)
{
    if (rc != 0) {
        fail_msg("%s: %s", error_name((int)e->code), e->text);
    }
}

/* Fails the test unless RC is CODE and E says TEXT. */
static inline void must_fail(int rc, const struct error *e, enum error_code code, const char *text)
{
    assert_int_equal(rc, code);
    assert_says(e->text, text);
}

#endif
