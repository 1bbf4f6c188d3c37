#include "base/word.h"

#include <fnmatch.h>
#include <stdckdint.h>
#include <string.h>

bool word_number(const char *text, uint64_t low, uint64_t high, uint64_t *ret_number)
{
    uint64_t number = 0;

    if (text == NULL || *text == '\0') {
        return false;
    }
    for (; *text != '\0'; text++) {
        if (*text < '0' || *text > '9' || ckd_mul(&number, number, 10) ||
            ckd_add(&number, number, *text - '0')) {
            return false;
        }
    }
    if (number < low || number > high) {
        return false;
    }
    *ret_number = number;
    return true;
}

bool word_is_any(const char *p, size_t n, const char *const *texts)
{
    while (*texts != NULL && (strlen(*texts) != n || memcmp(*texts, p, n) != 0)) {
        texts++;
    }
    return *texts != NULL;
}

bool word_matches_any(const char *text, const char *const *patterns)
{
    while (*patterns != NULL && fnmatch(*patterns, text, 0) != 0) {
        patterns++;
    }
    return *patterns != NULL;
}
