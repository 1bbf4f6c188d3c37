/* fingerprint: what the first records of a file are known by, whatever its format is. The texts that it
 * writes are kept in clusters (history.h), so none of them may change. */
#ifndef QUORATE_CLI_IMPORT_FINGERPRINT_H
#define QUORATE_CLI_IMPORT_FINGERPRINT_H

#include <sodium.h>

#include "cli/records/records.h"

enum {
    FINGERPRINT_SAMPLE = 16,
    FINGERPRINT_TEXT = 65,
    FINGERPRINT_SAMPLE_TEXT = FINGERPRINT_SAMPLE * 17 + 1
};

/* The lowest hashes of the records, sorted: files that share most of them share most of their records. */
struct fingerprint_sample {
    uint64_t hash[FINGERPRINT_SAMPLE];
    unsigned count;
};

/* May be copied. */
struct fingerprint {
    uint64_t records;
    /* Over names and values. A number counts as it is written, so the type that a column gets from a later
     * record changes nothing. A date of MongoDB counts in its former form (mongo.h). */
    crypto_hash_sha256_state digest;
    uint64_t types; /* over the types and numbers that the values were read as */
    struct fingerprint_sample sample;
};

void fingerprint_init(struct fingerprint *f);
/* Returns the hash that RECORD has in samples. */
uint64_t fingerprint_add(struct fingerprint *f, const struct record *record);
/* The digest so far, as hex digits. */
void fingerprint_digest(const struct fingerprint *f, char ret_text[FINGERPRINT_TEXT]);

void fingerprint_sample_write(const struct fingerprint_sample *s, char ret_text[FINGERPRINT_SAMPLE_TEXT]);
struct fingerprint_sample fingerprint_sample_read(const char *text);

void fingerprint_text(const char *text, char ret_text[FINGERPRINT_TEXT]);
/* A digest of all of FROM that no option of reading changes: it goes over the bytes that are ASCII, which
 * most encodings agree on. FROM is at its end afterwards. Errors: Q_IO. */
int fingerprint_content(FILE *from, char ret_text[FINGERPRINT_TEXT], struct error *e);

#endif
