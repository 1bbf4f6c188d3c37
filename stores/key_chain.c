#include "stores/key_chain.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/command/result.h"

enum { ID_LENGTH = KEY_CHAIN_ID_BYTES - 1, COPY_LENGTH = ID_LENGTH + 1 + 2 * KEYED_HASH_BYTES };

static void tag_of(const struct pseudonym_key *key, const char *text, uint8_t ret_tag[KEYED_HASH_BYTES])
{
    crypto_auth_hmacsha256_state state;

    crypto_auth_hmacsha256_init(&state, (const uint8_t *)text, strlen(text));
    crypto_auth_hmacsha256_update(&state, key->bytes, sizeof key->bytes);
    crypto_auth_hmacsha256_final(&state, ret_tag);
}

static struct chain_key chain_key_of(struct pseudonym_key key)
{
    struct chain_key made = {.key = key};
    uint8_t tag[KEYED_HASH_BYTES];

    tag_of(&key, "id", tag);
    hex_text(tag, ID_LENGTH / 2, made.id);
    return made;
}

/* Encrypts or decrypts KEY, which has ID. */
static struct pseudonym_key crypt_key(struct pseudonym_key key, const char *id, const struct chain_key *by)
{
    uint8_t tag[KEYED_HASH_BYTES];

    tag_of(&by->key, id, tag);
    for (size_t i = 0; i < sizeof tag; i++) {
        key.bytes[i] ^= tag[i];
    }
    return key;
}

static struct chain_key *find_chain_key(struct key_chain *chain, const char *id)
{
    for (unsigned i = 0; i < chain->count; i++) {
        if (strncmp(chain->key[i].id, id, ID_LENGTH) == 0) {
            return &chain->key[i];
        }
    }
    return NULL;
}

void key_chain_init(struct key_chain *chain, struct replica *r)
{
    struct pseudonym_key key;

    *chain = (struct key_chain){};
    for (; pseudonym_key_of(r, chain->count, &key); chain->count++) {
        chain->key[chain->count] = chain_key_of(key);
    }
    chain->configured = chain->count;
}

struct chain_row {
    char id[KEY_CHAIN_ID_BYTES], subject[COPY_LENGTH + 1];
    bool is_copy;
};

static void copy_value(struct value v, char *to, size_t size)
{
    bool is_text = v.type == VALUE_TEXT;

    snprintf(to, size, "%.*s", is_text ? (int)cursor_left(&v.bytes) : 0,
             is_text ? (const char *)v.bytes.p : "");
}

static bool next_chain_row(struct cursor *rows, struct chain_row *ret_row)
{
    if (cursor_left(rows) == 0 || !result_next_row(rows)) {
        return false;
    }
    copy_value(value_get(rows), ret_row->id, sizeof ret_row->id);
    copy_value(value_get(rows), ret_row->subject, sizeof ret_row->subject);
    ret_row->is_copy = strlen(ret_row->subject) == COPY_LENGTH;
    return true;
}

/* Adds the key in ROW, if it is new and CHAIN can decrypt it. */
static void take_copy(struct key_chain *chain, const struct chain_row *row)
{
    const struct chain_key *by = find_chain_key(chain, row->subject);
    struct pseudonym_key copy;

    if (by == NULL || chain->count == KEY_CHAIN_MAX || find_chain_key(chain, row->id) != NULL ||
        sodium_hex2bin(copy.bytes, sizeof copy.bytes, row->subject + ID_LENGTH + 1, 2 * sizeof copy.bytes,
                       NULL, NULL, NULL) != 0) {
        return;
    }
    chain->key[chain->count] = chain_key_of(crypt_key(copy, row->id, by));
    chain->count += strcmp(chain->key[chain->count].id, row->id) == 0;
}

void key_chain_read(struct key_chain *chain, struct cursor rows)
{
    struct chain_row row;

    for (unsigned known = 0; known < chain->count;) {
        known = chain->count;
        for (struct cursor left = rows; next_chain_row(&left, &row);) {
            if (row.is_copy) {
                take_copy(chain, &row);
            }
        }
    }
    while (next_chain_row(&rows, &row)) {
        struct chain_key *key = find_chain_key(chain, row.id);
        uint64_t use = row.is_copy ? 0 : strtoull(row.subject, NULL, 10);

        chain->last_use = use > chain->last_use ? use : chain->last_use;
        if (use != 0 && key != NULL) {
            key->use = use;
        } else if (use != 0) {
            memcpy(chain->lost, row.id, sizeof chain->lost);
        }
    }
}

static bool has_copy(struct cursor rows, const struct chain_key *key, const struct chain_key *by)
{
    for (struct chain_row row; next_chain_row(&rows, &row);) {
        if (row.is_copy && strcmp(row.id, key->id) == 0 && strncmp(row.subject, by->id, ID_LENGTH) == 0) {
            return true;
        }
    }
    return false;
}

static void begin_chain_row(struct buf *sql, const struct chain_key *key)
{
    buf_printf(sql, "%s ('secret', '%s', ",
               sql->len == 0 ? "INSERT OR IGNORE INTO stored_rule_subjects VALUES" : ",", key->id);
}

/* An earlier key never encrypts a later one, because its secret may have leaked. */
static bool may_encrypt(const struct chain_key *by, const struct chain_key *key)
{
    return key->use != 0 && (by->use == 0 || by->use > key->use);
}

void key_chain_put_missing(struct key_chain *chain, struct cursor rows, bool uses_first, struct buf *sql)
{
    if (uses_first && chain->configured > 0 && chain->key[0].use == 0) {
        chain->key[0].use = ++chain->last_use;
        begin_chain_row(sql, &chain->key[0]);
        buf_printf(sql, "'%" PRIu64 "')", chain->last_use);
    }
    for (const struct chain_key *by = chain->key; by < chain->key + chain->configured; by++) {
        for (const struct chain_key *key = chain->key; key < chain->key + chain->count; key++) {
            char hex[2 * KEYED_HASH_BYTES + 1];

            if (may_encrypt(by, key) && !has_copy(rows, key, by)) {
                hex_text(crypt_key(key->key, key->id, by).bytes, KEYED_HASH_BYTES, hex);
                begin_chain_row(sql, key);
                buf_printf(sql, "'%s:%s')", by->id, hex);
            }
        }
    }
}

bool key_chain_pseudonym(const struct key_chain *chain, unsigned i, struct cursor subject,
                         char ret_text[static PSEUDONYM_LENGTH + 1])
{
    uint8_t hash[KEYED_HASH_BYTES];

    if (!pseudonym_key_hash(&chain->key[i].key, subject.p, cursor_left(&subject), hash)) {
        return false;
    }
    pseudonym_format(hash, ret_text);
    return true;
}
