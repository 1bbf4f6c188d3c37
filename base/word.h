/* word: reads a word as a decimal number, or looks it up in a list. */
#ifndef QUORATE_BASE_WORD_H
#define QUORATE_BASE_WORD_H

#include <stddef.h>
#include <stdint.h>

/* Returns false unless TEXT, which may be NULL, has only digits, and their value is from LOW to HIGH. */
bool word_number(const char *text, uint64_t low, uint64_t high, uint64_t *ret_number);

/* A list for the functions below. It ends with NULL. */
#define WORD_LIST(...) ((const char *const[]){__VA_ARGS__, NULL})

/* True if the N bytes at P equal one of TEXTS. */
bool word_is_any(const char *p, size_t n, const char *const *texts);
/* True if TEXT matches one of the PATTERNS of fnmatch(). */
bool word_matches_any(const char *text, const char *const *patterns);

#endif
