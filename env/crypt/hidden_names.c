#include "env/crypt/hidden_names.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <string.h>

#include "base/hex.h"

enum { NAME_BYTES = 32, NAME_DIGITS = 2 * NAME_BYTES };

struct hidden_names {
    uint8_t key[FILE_KEY_BYTES];
};

int hidden_names_new(struct keyring *ring, struct hidden_names **ret_names, struct error *e)
{
    struct hidden_names *h = key_memory_new(sizeof *h);
    uint8_t name_key[CRYPT_KEY_BYTES];

    if (h == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a key");
    }
    keyring_name_key(ring, name_key);
    int rv = crypt_derive(name_key, NULL, "quorate names 1", h->key, sizeof h->key, e);
    explicit_bzero(name_key, sizeof name_key);
    if (rv != 0) {
        hidden_names_free(h);
        return rv;
    }
    *ret_names = h;
    return 0;
}

void hidden_names_free(struct hidden_names *h)
{
    key_memory_free(h, sizeof *h);
}

bool hidden_names_applies(const char *name)
{
    return strspn(name, "0123456789abcdef") == NAME_DIGITS &&
           (name[NAME_DIGITS] == '\0' || strcmp(name + NAME_DIGITS, ".new") == 0);
}

static int translate_name(const struct hidden_names *h, bool hides, const char *name,
                          char ret_name[HIDDEN_NAME_MAX], struct error *e)
{
    static const uint8_t tweak[16];
    uint8_t from[NAME_BYTES], to[NAME_BYTES];
    char digits[NAME_DIGITS + 1];
    int n;

    for (size_t i = 0; i < NAME_BYTES; i++) {
        from[i] = (uint8_t)(hex_digit(name[2 * i]) * 16 + hex_digit(name[2 * i + 1]));
    }
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    bool done = ctx != NULL && EVP_CipherInit_ex(ctx, EVP_aes_256_xts(), NULL, h->key, tweak, hides) == 1 &&
                EVP_CipherUpdate(ctx, to, &n, from, sizeof from) == 1;
    EVP_CIPHER_CTX_free(ctx);
    if (!done) {
        ERR_clear_error();
        return error_set(e, Q_NOMEM, "out of memory for the name of an encrypted file");
    }
    hex_text(to, NAME_BYTES, digits);
    memmove(ret_name, name, strlen(name) + 1);
    memcpy(ret_name, digits, NAME_DIGITS);
    return 0;
}

int hidden_names_hide(const struct hidden_names *h, const char *name, char ret_name[HIDDEN_NAME_MAX],
                      struct error *e)
{
    return translate_name(h, true, name, ret_name, e);
}

int hidden_names_reveal(const struct hidden_names *h, const char *name, char ret_name[HIDDEN_NAME_MAX],
                        struct error *e)
{
    return translate_name(h, false, name, ret_name, e);
}
