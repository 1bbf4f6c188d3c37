#include "base/blanks.h"

#include <string.h>

/* The last five are the no-break, figure, zero width, narrow no-break and ideographic space. */
static const char *const blanks[] = {" ",      "\t",     "\n",     "\v",     "\f",    "\r",
                                     "\u00a0", "\u2007", "\u200b", "\u202f", "\u3000"};

/* The length of the first or last character if it is a blank, else 0. */
static size_t one_blank(const char *text, size_t n, bool last)
{
    for (size_t i = 0; i < sizeof blanks / sizeof blanks[0]; i++) {
        size_t len = strlen(blanks[i]);

        if (len <= n && memcmp(last ? text + n - len : text, blanks[i], len) == 0) {
            return len;
        }
    }
    return 0;
}

size_t blanks_before(const char *text, size_t n)
{
    size_t all = 0;

    for (size_t len; (len = one_blank(text + all, n - all, false)) > 0;) {
        all += len;
    }
    return all;
}

size_t blanks_after(const char *text, size_t n)
{
    size_t all = 0;

    for (size_t len; (len = one_blank(text, n - all, true)) > 0;) {
        all += len;
    }
    return all;
}
