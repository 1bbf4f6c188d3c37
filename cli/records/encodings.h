/* encodings: which of the common encodings fit bytes that are not UTF-8. Nearly all bytes are some text in
 * each, so it rates how much that text looks like words of a language. It proposes, and never decides. */
#ifndef QUORATE_CLI_RECORDS_ENCODINGS_H
#define QUORATE_CLI_RECORDS_ENCODINGS_H

#include <stdbool.h>
#include <stddef.h>

enum { ENCODINGS_ADVICE_MAX = 260 };

/* Writes a part of a message: the best values of --encoding for the N bytes of SAMPLE, each with the text
 * that it makes of WORD, or of another word if they do not differ in this one. */
void encodings_advise(const char *sample, size_t n, const char *word, size_t word_len,
                      char to[ENCODINGS_ADVICE_MAX]);
/* Whether more of the words beyond ASCII are UTF-8 than are not. */
bool encodings_is_mostly_utf8(const char *sample, size_t n);

#endif
