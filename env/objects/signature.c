#include "env/objects/signature.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>

enum { HASH_BYTES = 32, HASH_HEX = 2 * HASH_BYTES + 1, TEXT_MAX = 64 * 1024, DAY_DIGITS = 8 };

void signature_escape(const char *text, bool in_path, struct buf *out)
{
    for (const uint8_t *p = (const uint8_t *)text; *p != 0; p++) {
        bool alphanumeric = (*p >= 'a' && *p <= 'z') || (*p >= 'A' && *p <= 'Z') || (*p >= '0' && *p <= '9');

        if (alphanumeric || strchr(in_path ? "-_.~/" : "-_.~", *p) != NULL) {
            buf_put_u8(out, *p);
        } else {
            buf_printf(out, "%%%02X", *p);
        }
    }
}

static void hash_text(const uint8_t hash[HASH_BYTES], char ret_hex[HASH_HEX])
{
    for (size_t i = 0; i < HASH_BYTES; i++) {
        snprintf(ret_hex + 2 * i, 3, "%02x", hash[i]);
    }
}

static bool sha256_text(const void *p, size_t n, char ret_hex[HASH_HEX])
{
    uint8_t hash[HASH_BYTES] = {0};
    bool done = EVP_Digest(p, n, hash, NULL, EVP_sha256(), NULL) == 1;

    hash_text(hash, ret_hex);
    return done;
}

/* A chain of HMACs: the result of each is the key of the next. */
static bool sign_parts(const char *secret, const char *const *parts, size_t count, char ret_hex[HASH_HEX])
{
    uint8_t key[sizeof "AWS4" + CREDENTIALS_KEY_MAX], mac[HASH_BYTES] = {0};
    int key_n = snprintf((char *)key, sizeof key, "AWS4%s", secret);
    bool done = true;

    for (size_t i = 0; done && i < count; i++) {
        done = HMAC(EVP_sha256(), key, key_n, (const uint8_t *)parts[i], strlen(parts[i]), mac, NULL) != NULL;
        memcpy(key, mac, sizeof mac);
        key_n = sizeof mac;
    }
    hash_text(mac, ret_hex);
    explicit_bzero(key, sizeof key);
    return done;
}

/* In the order of their names. */
static void put_signed_headers(const struct signature_request *r, const char *body_hash, const char *stamp,
                               const char *token, char end, struct buf *out)
{
    buf_printf(out, "host:%s%c", r->host, end);
    buf_printf(out, "x-amz-content-sha256:%s%c", body_hash, end);
    buf_printf(out, "x-amz-date:%s%c", stamp, end);
    if (token[0] != '\0') {
        buf_printf(out, "x-amz-security-token:%s%c", token, end);
    }
}

int signature_put_headers(const struct signature_request *request, const struct credentials *credentials,
                          struct buf *out, struct error *e)
{
    const char *names = credentials->token[0] != '\0'
                            ? "host;x-amz-content-sha256;x-amz-date;x-amz-security-token"
                            : "host;x-amz-content-sha256;x-amz-date";
    char stamp[32], day[DAY_DIGITS + 1], scope[128], text[300];
    char body_hash[HASH_HEX], request_hash[HASH_HEX], signature[HASH_HEX];
    struct buf canonical;
    struct tm utc;

    strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", gmtime_r(&request->now, &utc));
    snprintf(day, sizeof day, "%.8s", stamp);
    snprintf(scope, sizeof scope, "%s/%s/s3/aws4_request", day, request->region);
    bool done = sha256_text(request->body, request->body_n, body_hash);

    buf_init(&canonical, TEXT_MAX);
    buf_printf(&canonical, "%s\n%s\n%s\n", request->method, request->path, request->query);
    put_signed_headers(request, body_hash, stamp, credentials->token, '\n', &canonical);
    buf_printf(&canonical, "\n%s\n%s", names, body_hash);
    done = sha256_text(canonical.data, canonical.len, request_hash) && done && canonical.failed == Q_OK;
    buf_wipe(&canonical);

    snprintf(text, sizeof text, "AWS4-HMAC-SHA256\n%s\n%s\n%s", stamp, scope, request_hash);
    const char *const parts[] = {day, request->region, "s3", "aws4_request", text};
    if (!done || !sign_parts(credentials->secret, parts, sizeof parts / sizeof parts[0], signature)) {
        return error_set(e, Q_NOMEM, "out of memory for a signature");
    }
    put_signed_headers(request, body_hash, stamp, credentials->token, '\0', out);
    buf_printf(out, "authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s%c",
               credentials->key_id, scope, names, signature, '\0');
    return buf_check(out, "the headers of a request", e);
}
