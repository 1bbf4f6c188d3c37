#include "cli/import/once/fingerprint.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { GATHERED_MAX = 1024, PART_BYTES = 64 * 1024 };

/* The state of hashing one record. Short values are gathered and hashed together, which is faster. */
struct hashing {
    crypto_hash_sha256_state *digest;
    uint64_t hash;
    uint8_t gathered[GATHERED_MAX];
    size_t len;
};

static uint64_t mix(uint64_t hash, uint64_t more)
{
    hash = (hash ^ more) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ hash >> 32;
}

static void hash_bytes(struct hashing *h, const void *p, size_t n)
{
    static const uint8_t key[crypto_shorthash_KEYBYTES];
    uint8_t hash[crypto_shorthash_BYTES];

    crypto_hash_sha256_update(h->digest, p, n);
    crypto_shorthash(hash, p, n, key);
    h->hash = mix(h->hash, get_le64(hash));
}

/* Hashes KIND, the length N and the bytes at P. The length keeps different lists of texts distinct. */
static void fingerprint_put(struct hashing *h, char kind, const void *p, size_t n)
{
    uint64_t len = n;

    if (h->len + 1 + sizeof len + n > GATHERED_MAX) {
        hash_bytes(h, h->gathered, h->len);
        h->len = 0;
    }
    h->gathered[h->len++] = (uint8_t)kind;
    memcpy(h->gathered + h->len, &len, sizeof len);
    h->len += sizeof len;
    if (h->len + n <= GATHERED_MAX) {
        memcpy(h->gathered + h->len, p, n);
        h->len += n;
    } else {
        hash_bytes(h, h->gathered, h->len);
        hash_bytes(h, p, n);
        h->len = 0;
    }
}

static void put_value(struct hashing *h, const struct insert_value *v)
{
    size_t begin = 0, end = v->text != NULL ? v->len : 0;

    while (begin < end && v->text[begin] == ' ') {
        begin++;
    }
    while (begin < end && v->text[end - 1] == ' ') {
        end--;
    }
    if (v->type == INSERT_NULL || (v->text != NULL && begin == end)) {
        fingerprint_put(h, '0', "", 0);
    } else if (v->text != NULL) {
        fingerprint_put(h, 't', v->text + begin, end - begin);
    } else if (v->type == INSERT_INTEGER) {
        fingerprint_put(h, 'i', &v->integer, sizeof v->integer);
    } else {
        fingerprint_put(h, 'd', &v->real, sizeof v->real);
    }
}

static uint64_t number_of(const struct insert_value *v)
{
    uint64_t bits = v->type == INSERT_INTEGER ? (uint64_t)v->integer : 0;

    if (v->type == INSERT_REAL) {
        memcpy(&bits, &v->real, sizeof bits);
    }
    return bits;
}

static void add_to_sample(struct fingerprint_sample *s, uint64_t hash)
{
    unsigned at = s->count;

    while (at > 0 && s->hash[at - 1] > hash) {
        at--;
    }
    if (at < FINGERPRINT_SAMPLE && (at == 0 || s->hash[at - 1] != hash)) {
        s->count += s->count < FINGERPRINT_SAMPLE;
        memmove(&s->hash[at + 1], &s->hash[at], (s->count - 1 - at) * sizeof hash);
        s->hash[at] = hash;
    }
}

void fingerprint_init(struct fingerprint *f)
{
    *f = (struct fingerprint){.records = 0};
    crypto_hash_sha256_init(&f->digest);
}

uint64_t fingerprint_add(struct fingerprint *f, const struct record *record)
{
    struct hashing h = {.digest = &f->digest};

    record = record->former != NULL ? record->former : record;
    fingerprint_put(&h, 'r', "", 0);
    for (unsigned i = 0; i < record->count; i++) {
        fingerprint_put(&h, 'n', record->names[i], strlen(record->names[i]));
        put_value(&h, &record->values[i]);
        f->types = mix(mix(f->types, record->values[i].type), number_of(&record->values[i]));
    }
    hash_bytes(&h, h.gathered, h.len);
    add_to_sample(&f->sample, h.hash);
    f->records++;
    return h.hash;
}

void fingerprint_digest(const struct fingerprint *f, char ret_text[FINGERPRINT_TEXT])
{
    crypto_hash_sha256_state state = f->digest;
    uint8_t digest[crypto_hash_sha256_BYTES];

    crypto_hash_sha256_final(&state, digest);
    sodium_bin2hex(ret_text, FINGERPRINT_TEXT, digest, sizeof digest);
}

void fingerprint_sample_write(const struct fingerprint_sample *s, char ret_text[FINGERPRINT_SAMPLE_TEXT])
{
    size_t n = 0;

    ret_text[0] = 0;
    for (unsigned i = 0; i < s->count; i++) {
        n += (size_t)snprintf(ret_text + n, FINGERPRINT_SAMPLE_TEXT - n, "%" PRIx64 " ", s->hash[i]);
    }
}

struct fingerprint_sample fingerprint_sample_read(const char *text)
{
    struct fingerprint_sample s = {.count = 0};

    for (char *end;; text = end) {
        uint64_t hash = strtoull(text, &end, 16);

        if (end == text) {
            return s;
        }
        add_to_sample(&s, hash);
    }
}

void fingerprint_text(const char *text, char ret_text[FINGERPRINT_TEXT])
{
    uint8_t digest[crypto_hash_sha256_BYTES];

    crypto_hash_sha256(digest, (const uint8_t *)text, strlen(text));
    sodium_bin2hex(ret_text, FINGERPRINT_TEXT, digest, sizeof digest);
}

int fingerprint_content(FILE *from, char ret_text[FINGERPRINT_TEXT], struct error *e)
{
    static uint8_t part[PART_BYTES];
    uint8_t digest[crypto_generichash_BYTES];
    crypto_generichash_state state;
    size_t n;

    rewind(from);
    crypto_generichash_init(&state, NULL, 0, sizeof digest);
    while ((n = fread(part, 1, sizeof part, from)) > 0) {
        size_t kept = 0;

        for (size_t i = 0; i < n; i++) {
            part[kept] = part[i];
            kept += part[i] < 0x80;
        }
        crypto_generichash_update(&state, part, kept);
    }
    crypto_generichash_final(&state, digest, sizeof digest);
    sodium_bin2hex(ret_text, FINGERPRINT_TEXT, digest, sizeof digest);
    return ferror(from) ? error_errno(e, errno, "reading the input") : 0;
}
