/* fingerprint: hashes that identify the first records of a file, in any format. Clusters store the texts that
 * this module writes (history.h), so they must never change. */
#ifndef QUORATE_CLI_IMPORT_ONCE_FINGERPRINT_H
#define QUORATE_CLI_IMPORT_ONCE_FINGERPRINT_H

#include <sodium.h>

#include "cli/import/records/records.h"

enum {
    FINGERPRINT_SAMPLE = 16,
    FINGERPRINT_TEXT = 65,
    FINGERPRINT_SAMPLE_TEXT = FINGERPRINT_SAMPLE * 17 + 1
};

/* The lowest record hashes, sorted. Two files that share most of these hashes share most of their records. */
struct fingerprint_sample {
    uint64_t hash[FINGERPRINT_SAMPLE];
    unsigned count;
};

/* The fingerprint of the records added so far. The struct may be copied. */
struct fingerprint {
    uint64_t records;
    /* The hash of the records' field names and values. A number is hashed as the file spells it, so the
     * column's inferred type has no effect. A MongoDB date is hashed as release 0.2 formatted it
     * (mongo.h). */
    crypto_hash_sha256_state digest;
    /* A hash of how the records were parsed: the type of each field and, for a number, its value. */
    uint64_t types;
    struct fingerprint_sample sample;
};

void fingerprint_init(struct fingerprint *f);
/* Adds RECORD to the fingerprint. Returns RECORD's own hash, as a struct fingerprint_sample would store
 * it. */
uint64_t fingerprint_add(struct fingerprint *f, const struct record *record);
/* Writes the digest of the records added to F so far to RET_TEXT, as hex digits. */
void fingerprint_digest(const struct fingerprint *f, char ret_text[FINGERPRINT_TEXT]);

void fingerprint_sample_write(const struct fingerprint_sample *s, char ret_text[FINGERPRINT_SAMPLE_TEXT]);
struct fingerprint_sample fingerprint_sample_read(const char *text);

void fingerprint_text(const char *text, char ret_text[FINGERPRINT_TEXT]);
/* Hashes the whole file FROM, skipping non-ASCII bytes. Most encodings agree on ASCII, so the digest does not
 * depend on --encoding. Leaves FROM at its end. Errors: Q_IO. */
[[nodiscard]] int fingerprint_content(FILE *from, char ret_text[FINGERPRINT_TEXT], struct error *e);

#endif
