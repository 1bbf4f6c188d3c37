#include "tests/fuzz/tls_client.h"

#include <openssl/hmac.h>
#include <string.h>

#include "tests/fuzz/target.h"

enum { KEY_BYTES = 16, IV_BYTES = 12, TAG_BYTES = 16, HEADER_BYTES = 5, PART_MAX = 1024 };

static void on_secret(const SSL *ssl, const char *line)
{
    struct tls_client *c = SSL_get_app_data(ssl);
    uint8_t *to = strstr(line, "CLIENT_HANDSHAKE_TRAFFIC_SECRET ") == line ? c->secret
                  : strstr(line, "CLIENT_TRAFFIC_SECRET_0 ") == line       ? c->first_traffic_secret
                                                                           : NULL;

    if (to != NULL) {
        OPENSSL_hexstr2buf_ex(to, TLS_CLIENT_SECRET_BYTES, NULL, strrchr(line, ' ') + 1, '\0');
    }
}

static void on_message(int writes, int version, int type, const void *p, size_t n, SSL *ssl, void *unused)
{
    if (writes && type == SSL3_RT_HANDSHAKE) {
        tls_client_say(SSL_get_app_data(ssl), SSL3_RT_HANDSHAKE, p, n);
    }
}

void tls_client_open(struct tls_client *c)
{
    static SSL_CTX *context;

    if (context == NULL) {
        context = SSL_CTX_new(TLS_client_method());
        SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
        SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
        SSL_CTX_set_keylog_callback(context, on_secret);
        SSL_CTX_set_msg_callback(context, on_message);
    }
    *c = (struct tls_client){.ssl = SSL_new(context)};
    buf_init(&c->messages, SIZE_MAX);
    buf_init(&c->wire, SIZE_MAX);
    buf_init(&c->plain, SIZE_MAX);
    SSL_set_app_data(c->ssl, c);
    SSL_set_bio(c->ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_null()));
    SSL_connect(c->ssl);
}

void tls_client_close(struct tls_client *c)
{
    SSL_free(c->ssl);
    buf_close(&c->messages);
    buf_close(&c->wire);
    buf_close(&c->plain);
}

bool tls_client_is_open(const struct tls_client *c)
{
    return SSL_is_init_finished(c->ssl) != 0;
}

void tls_client_say(struct tls_client *c, uint8_t type, const void *p, size_t n)
{
    buf_put_u8(&c->messages, type);
    buf_put_blob(&c->messages, p, n);
}

/* HKDF-Expand-Label of the present secret (RFC 8446, section 7.1), for at most one block. */
static void expand(const struct tls_client *c, const char *label, uint8_t *to, uint8_t n)
{
    uint8_t block[EVP_MAX_MD_SIZE];
    char info[32];
    int len = snprintf(info, sizeof info, "%c%c%ctls13 %s%c\1", 0, n, (int)strlen(label) + 6, label, 0);

    HMAC(EVP_sha256(), c->secret, sizeof c->secret, (const uint8_t *)info, (size_t)len, block, NULL);
    memcpy(to, block, n);
}

static void put_header(struct tls_client *c, uint8_t type, size_t n)
{
    put_choices(&c->wire, type, 3, 3, (uint8_t)(n >> 8), (uint8_t)n);
}

/* RFC 8446, section 5.2. */
static void put_sealed(struct tls_client *c, uint8_t type, const uint8_t *p, size_t n)
{
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    uint8_t key[KEY_BYTES], iv[IV_BYTES], sealed[PART_MAX + 1 + TAG_BYTES];
    int made;

    expand(c, "key", key, sizeof key);
    expand(c, "iv", iv, sizeof iv);
    for (unsigned i = 0; i < sizeof c->sequence; i++) {
        iv[IV_BYTES - 1 - i] ^= (uint8_t)(c->sequence >> 8 * i);
    }
    c->sequence++;
    put_header(c, SSL3_RT_APPLICATION_DATA, n + 1 + TAG_BYTES);
    EVP_EncryptInit(cipher, EVP_aes_128_gcm(), key, iv);
    EVP_EncryptUpdate(cipher, NULL, &made, c->wire.data + c->wire.len - HEADER_BYTES, HEADER_BYTES);
    EVP_EncryptUpdate(cipher, sealed, &made, p, (int)n);
    EVP_EncryptUpdate(cipher, sealed + n, &made, &type, 1);
    EVP_EncryptFinal(cipher, sealed + n + 1, &made);
    EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, sealed + n + 1);
    EVP_CIPHER_CTX_free(cipher);
    buf_put_bytes(&c->wire, sealed, n + 1 + TAG_BYTES);
}

/* A message of the handshake protocol is out: the next one may have another key. */
static void change_key(struct tls_client *c, uint8_t message)
{
    switch (message) {
    case SSL3_MT_CLIENT_HELLO: c->sealed = true; return;
    case SSL3_MT_FINISHED: memcpy(c->secret, c->first_traffic_secret, sizeof c->secret); break;
    case SSL3_MT_KEY_UPDATE: expand(c, "traffic upd", c->secret, sizeof c->secret); break;
    default: return;
    }
    c->sequence = 0;
}

bool tls_client_record(struct tls_client *c, size_t n)
{
    if (c->at == c->messages.len) {
        return false;
    }
    struct cursor rest = cursor_of(c->messages.data + c->at, c->messages.len - c->at);
    uint8_t type = cursor_u8(&rest);
    struct cursor message = cursor_blob(&rest);
    size_t left = cursor_left(&message) - c->part;

    n = n < left ? n : left;
    n = n < PART_MAX ? n : PART_MAX;
    if (c->sealed) {
        put_sealed(c, type, message.p + c->part, n);
    } else {
        put_header(c, type, n);
        buf_put_bytes(&c->wire, message.p + c->part, n);
    }
    c->part += n;
    if (n == left) {
        c->at = c->messages.len - cursor_left(&rest);
        c->part = 0;
        if (type == SSL3_RT_HANDSHAKE && n > 0) {
            change_key(c, message.p[0]);
        }
    }
    return true;
}

void tls_client_receive(struct tls_client *c, const void *p, size_t n)
{
    uint8_t plain[SSL3_RT_MAX_PLAIN_LENGTH];

    BIO_write(SSL_get_rbio(c->ssl), p, (int)n);
    while (SSL_read_ex(c->ssl, plain, sizeof plain, &n) == 1) {
        buf_put_bytes(&c->plain, plain, n);
    }
}
