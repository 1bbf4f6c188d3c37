#include "env/crypt/keyring_format.h"

#include <string.h>

static const uint8_t keyring_magic[8] = {'Q', 'R', 'T', 'K', 'E', 'Y', 'S', '1'};

/* Pointers to the encrypted parts of a keyring's file. */
struct sealed_parts {
    const uint8_t *slot[KEYRING_MASTERS_MAX];
    const uint8_t *secrets; /* the encrypted keys for file names and file contents, preceded by their nonce */
};

static size_t secret_bytes(const struct keyring_summary *s)
{
    return (size_t)(1 + s->keys) * CRYPT_KEY_BYTES;
}

static int check_frame(const uint8_t *p, size_t n, struct error *e)
{
    uint8_t hash[CRYPT_HASH_BYTES];

    if (n < sizeof keyring_magic + sizeof hash || memcmp(p, keyring_magic, sizeof keyring_magic - 1) != 0) {
        return error_set(e, Q_CORRUPT, "it is not a keyring");
    }
    TRY(crypt_sha256(p, n - sizeof hash, hash, e));
    if (memcmp(hash, p + n - sizeof hash, sizeof hash) != 0) {
        return error_set(e, Q_CORRUPT, "the keyring fails its checksum");
    }
    if (memcmp(p, keyring_magic, sizeof keyring_magic) != 0) {
        return error_set(e, Q_MISMATCH, "the keyring was written by a newer release of Quorate");
    }
    return 0;
}

static bool parse_fields(struct cursor *c, struct keyring_summary *s, struct sealed_parts *parts)
{
    s->generation = cursor_u64(c);
    uint8_t state = cursor_u8(c);
    s->masters = cursor_u8(c);
    s->keys = cursor_u8(c);
    if (state < KEYRING_ENCRYPTING || state > KEYRING_DECRYPTING || s->masters < 1 ||
        s->masters > KEYRING_MASTERS_MAX || s->keys < 1 || s->keys > KEYRING_KEYS_MAX) {
        return false;
    }
    s->state = state;
    for (unsigned i = 0; i < s->masters; i++) {
        put_le64(s->master[i].bytes, cursor_u64(c));
        parts->slot[i] = cursor_bytes(c, KEYRING_SLOT_BYTES);
    }
    for (unsigned i = 0; i < s->keys; i++) {
        s->key[i].number = cursor_u32(c);
        s->key[i].made_ms = cursor_u64(c);
        if (s->key[i].number <= (i > 0 ? s->key[i - 1].number : 0)) {
            return false;
        }
    }
    parts->secrets = cursor_bytes(c, GCM_NONCE_BYTES + secret_bytes(s) + GCM_TAG_BYTES);
    return !c->bad && cursor_left(c) == 0;
}

static int parse_keyring(const uint8_t *p, size_t n, struct keyring_summary *ret_summary,
                         struct sealed_parts *ret_parts, struct error *e)
{
    struct keyring_summary summary = {.generation = 0};
    TRY(check_frame(p, n, e));
    struct cursor c = cursor_of(p + sizeof keyring_magic, n - sizeof keyring_magic - CRYPT_HASH_BYTES);
    if (!parse_fields(&c, &summary, ret_parts)) {
        error_set(e, Q_CORRUPT, "the keyring has invalid fields");
        return Q_CORRUPT;
    }
    *ret_summary = summary;
    return 0;
}

int keyring_format_summary(const void *p, size_t n, struct keyring_summary *ret_summary, struct error *e)
{
    struct sealed_parts parts;

    return parse_keyring(p, n, ret_summary, &parts, e);
}

static int master_cipher(const struct master_key *master, struct gcm **ret_gcm, struct error *e)
{
    uint8_t key[CRYPT_KEY_BYTES];
    int rv = crypt_derive(master->bytes, NULL, "quorate keyring 1", key, sizeof key, e);

    if (rv == 0) {
        rv = gcm_new(key, ret_gcm, e);
    }
    explicit_bzero(key, sizeof key);
    return rv;
}

static int open_ring_key(struct keyring_content *content, const struct master_key *master, struct error *e)
{
    const uint8_t *slot = NULL;
    struct gcm *gcm = NULL;

    for (unsigned i = 0; i < content->summary.masters; i++) {
        slot = key_id_equal(&content->summary.master[i], &master->id) ? content->slot[i] : slot;
    }
    if (slot == NULL) {
        return error_set(e, Q_DENIED, "the keyring needs another key");
    }
    struct gcm_message message = {.nonce = slot, .len = CRYPT_KEY_BYTES};
    int rv = master_cipher(master, &gcm, e);
    if (rv == 0) {
        rv = gcm_open(gcm, &message, slot + GCM_NONCE_BYTES, content->ring_key, e);
    }
    gcm_free(gcm);
    return rv;
}

int keyring_format_decode(const void *p, size_t n, const struct master_key *master,
                          struct keyring_content *ret_content, struct error *e)
{
    struct sealed_parts parts;
    struct gcm *gcm = NULL;

    TRY(parse_keyring(p, n, &ret_content->summary, &parts, e));
    for (unsigned i = 0; i < ret_content->summary.masters; i++) {
        memcpy(ret_content->slot[i], parts.slot[i], KEYRING_SLOT_BYTES);
    }
    struct gcm_message message = {.nonce = parts.secrets,
                                  .context = p,
                                  .context_len = (size_t)(parts.secrets - (const uint8_t *)p),
                                  .len = secret_bytes(&ret_content->summary)};
    TRY(open_ring_key(ret_content, master, e));
    int rv = gcm_new(ret_content->ring_key, &gcm, e);
    if (rv == 0) {
        rv = gcm_open(gcm, &message, parts.secrets + GCM_NONCE_BYTES, ret_content->secret, e);
    }
    gcm_free(gcm);
    return rv;
}

static void put_fields(struct buf *b, const struct keyring_content *content)
{
    const struct keyring_summary *s = &content->summary;

    buf_put_bytes(b, keyring_magic, sizeof keyring_magic);
    buf_put_u64(b, s->generation);
    buf_put_u8(b, s->state);
    buf_put_u8(b, (uint8_t)s->masters);
    buf_put_u8(b, (uint8_t)s->keys);
    for (unsigned i = 0; i < s->masters; i++) {
        buf_put_bytes(b, s->master[i].bytes, KEY_ID_BYTES);
        buf_put_bytes(b, content->slot[i], KEYRING_SLOT_BYTES);
    }
    for (unsigned i = 0; i < s->keys; i++) {
        buf_put_u32(b, s->key[i].number);
        buf_put_u64(b, s->key[i].made_ms);
    }
}

int keyring_format_encode(struct env *env, const struct keyring_content *content, struct buf *ret_bytes,
                          struct error *e)
{
    size_t len = secret_bytes(&content->summary), sealed_len = GCM_NONCE_BYTES + len + GCM_TAG_BYTES;
    struct gcm *gcm = NULL;

    put_fields(ret_bytes, content);
    uint8_t *nonce = buf_reserve(ret_bytes, sealed_len + CRYPT_HASH_BYTES);
    if (nonce == NULL) {
        return buf_check(ret_bytes, "a keyring", e);
    }
    struct gcm_message message = {
        .nonce = nonce, .context = ret_bytes->data, .context_len = ret_bytes->len, .len = len};
    env_random(env, nonce, GCM_NONCE_BYTES);
    int rv = gcm_new(content->ring_key, &gcm, e);
    if (rv == 0) {
        rv = gcm_seal(gcm, &message, content->secret, nonce + GCM_NONCE_BYTES, e);
    }
    gcm_free(gcm);
    if (rv != 0) {
        return rv;
    }
    TRY(crypt_sha256(ret_bytes->data, ret_bytes->len + sealed_len, nonce + sealed_len, e));
    ret_bytes->len += sealed_len + CRYPT_HASH_BYTES;
    return 0;
}

int keyring_format_add_master(struct env *env, struct keyring_content *content,
                              const struct master_key *master, struct error *e)
{
    uint8_t *slot = content->slot[content->summary.masters];
    struct gcm_message message = {.nonce = slot, .len = CRYPT_KEY_BYTES};
    struct gcm *gcm = NULL;

    env_random(env, slot, GCM_NONCE_BYTES);
    int rv = master_cipher(master, &gcm, e);
    if (rv == 0) {
        rv = gcm_seal(gcm, &message, content->ring_key, slot + GCM_NONCE_BYTES, e);
    }
    if (rv == 0) {
        content->summary.master[content->summary.masters++] = master->id;
    }
    gcm_free(gcm);
    return rv;
}
