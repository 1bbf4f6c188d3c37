#include "backup/s3/signature.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>

#include "base/hex.h"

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

static bool sha256_text(const void *p, size_t n, char ret_hex[HASH_HEX])
{
    uint8_t hash[HASH_BYTES] = {0};
    bool done = EVP_Digest(p, n, hash, NULL, EVP_sha256(), NULL) == 1;

    hex_text(hash, HASH_BYTES, ret_hex);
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
    hex_text(mac, HASH_BYTES, ret_hex);
    explicit_bzero(key, sizeof key);
    return done;
}

/* Computes the body's checksum in base64, ended by a NUL. It is "" if OpenSSL lacks the hash, as it lacks MD5
 * in FIPS mode. */
static void checksum_text(const struct signature_request *r, const EVP_MD *kind, char ret_text[HASH_HEX])
{
    uint8_t hash[HASH_BYTES];
    unsigned n = 0;

    ret_text[0] = '\0';
    if (EVP_Digest(r->body, r->body_n, hash, &n, kind, NULL) == 1) {
        EVP_EncodeBlock((uint8_t *)ret_text, hash, (int)n);
    } else {
        ERR_clear_error();
    }
}

/* A header with the value "" is not sent. */
struct header {
    const char *name, *value;
};

static void put_lines(const struct header *headers, char end, struct buf *out)
{
    for (const struct header *h = headers; h->name != NULL; h++) {
        if (h->value[0] != '\0') {
            buf_printf(out, "%s:%s%c", h->name, h->value, end);
        }
    }
}

static void put_names(const struct header *headers, struct buf *out)
{
    const char *between = "";

    for (const struct header *h = headers; h->name != NULL; h++) {
        if (h->value[0] != '\0') {
            buf_printf(out, "%s%s", between, h->name);
            between = ";";
        }
    }
}

int signature_put_headers(const struct signature_request *request, const struct credentials *credentials,
                          struct buf *out, struct error *e)
{
    bool is_put = strcmp(request->method, "PUT") == 0;
    bool implies_kms = credentials->encryption[0] == '\0' && credentials->kms_key[0] != '\0';
    const char *encryption = implies_kms ? "aws:kms" : credentials->encryption;
    char stamp[32], day[DAY_DIGITS + 1], scope[128], text[300];
    char body_hash[HASH_HEX], request_hash[HASH_HEX], signature[HASH_HEX];
    char md5[HASH_HEX] = "", sha256[HASH_HEX] = "";
    const struct header headers[] = {
        /* in the order of their names */
        {"content-md5", md5},
        {"host", request->host},
        {"x-amz-checksum-sha256", sha256},
        {"x-amz-content-sha256", body_hash},
        {"x-amz-date", stamp},
        {"x-amz-security-token", credentials->token},
        {"x-amz-server-side-encryption", is_put ? encryption : ""},
        {"x-amz-server-side-encryption-aws-kms-key-id", is_put ? credentials->kms_key : ""},
        {NULL, NULL},
    };
    struct buf canonical;
    struct tm utc;

    strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", gmtime_r(&request->now, &utc));
    snprintf(day, sizeof day, "%.*s", (int)sizeof day - 1, stamp);
    snprintf(scope, sizeof scope, "%s/%s/s3/aws4_request", day, request->region);
    bool done = sha256_text(request->body, request->body_n, body_hash);
    if (is_put) {
        checksum_text(request, EVP_md5(), md5);
    }
    if (is_put && md5[0] == '\0') {
        checksum_text(request, EVP_sha256(), sha256);
    }

    buf_init(&canonical, TEXT_MAX);
    buf_printf(&canonical, "%s\n%s\n%s\n", request->method, request->path, request->query);
    put_lines(headers, '\n', &canonical);
    buf_put_u8(&canonical, '\n');
    put_names(headers, &canonical);
    buf_printf(&canonical, "\n%s", body_hash);
    done = sha256_text(canonical.data, canonical.len, request_hash) && done && canonical.failed == Q_OK;
    buf_wipe(&canonical);

    snprintf(text, sizeof text, "AWS4-HMAC-SHA256\n%s\n%s\n%s", stamp, scope, request_hash);
    const char *const parts[] = {day, request->region, "s3", "aws4_request", text};
    if (!done || !sign_parts(credentials->secret, parts, sizeof parts / sizeof parts[0], signature)) {
        return error_set(e, Q_NOMEM, "out of memory for a signature");
    }
    put_lines(headers, '\0', out);
    buf_printf(out, "authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=", credentials->key_id,
               scope);
    put_names(headers, out);
    buf_printf(out, ", Signature=%s%c", signature, '\0');
    return buf_check(out, "the headers of a request", e);
}
