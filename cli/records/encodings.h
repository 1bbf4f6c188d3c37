/* encodings: guesses the encoding of bytes that are not UTF-8. Nearly any bytes are valid in each common
 * encoding, so it rates how much the decoded text looks like words. The result is only advice for the
 * user. */
#ifndef QUORATE_CLI_RECORDS_ENCODINGS_H
#define QUORATE_CLI_RECORDS_ENCODINGS_H

#include <stddef.h>

enum { ENCODINGS_ADVICE_MAX = 260 };

/* Writes advice for an error message: the best values of --encoding for the N bytes of SAMPLE. As an example,
 * it shows how each encoding decodes WORD, a word from the input. It uses another word if the best two
 * encodings agree on WORD. */
void encodings_advise(const char *sample, size_t n, const char *word, size_t word_len,
                      char to[ENCODINGS_ADVICE_MAX]);
/* True if most of the non-ASCII words in SAMPLE are valid UTF-8. */
bool encodings_is_mostly_utf8(const char *sample, size_t n);

#endif
