#include "env/tls_certificate.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

#include "env/tls.h"

enum { SERIAL_BYTES = 16, PEM_MAX = 64 * 1024 };

static int add_name(GENERAL_NAMES *names, const char *text, struct error *e)
{
    static const struct {
        const char *prefix;
        int type;
    } kinds[] = {{"DNS:", GEN_DNS}, {"URI:", GEN_URI}, {"IP:", GEN_IPADD}, {"email:", GEN_EMAIL}};
    GENERAL_NAME *name;

    for (unsigned i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        size_t n = strlen(kinds[i].prefix);
        if (strncmp(text, kinds[i].prefix, n) == 0 && text[n] != '\0') {
            name = a2i_GENERAL_NAME(NULL, NULL, NULL, kinds[i].type, text + n, 0);
            if (name != NULL && sk_GENERAL_NAME_push(names, name) > 0) {
                return 0;
            }
            GENERAL_NAME_free(name);
        }
    }
    return error_set(e, Q_INVALID,
                     "\"%s\" cannot be a name in a certificate: use DNS:, IP:, URI: or email:", text);
}

static int set_names(X509 *x, const struct tls_subject *subject, struct error *e)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    int rv = names == NULL ? error_set(e, Q_NOMEM, "out of memory for a certificate") : 0;

    for (unsigned i = 0; rv == 0 && i < subject->name_count; i++) {
        rv = add_name(names, subject->names[i], e);
    }
    if (rv == 0 && subject->name_count > 0 &&
        X509_add1_ext_i2d(x, NID_subject_alt_name, names, 0, X509V3_ADD_DEFAULT) != 1) {
        rv = error_set(e, Q_NOMEM, "out of memory for a certificate");
    }
    GENERAL_NAMES_free(names);
    return rv;
}

static bool set_serial(X509 *x)
{
    BIGNUM *n = BN_new();
    bool done = n != NULL && BN_rand(n, SERIAL_BYTES * 8 - 1, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
                BN_to_ASN1_INTEGER(n, X509_get_serialNumber(x)) != NULL;

    BN_free(n);
    return done;
}

static bool add_extension(X509 *x, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX ctx;
    X509_EXTENSION *extension;
    bool done;

    X509V3_set_ctx(&ctx, issuer, x, NULL, NULL, 0);
    extension = X509V3_EXT_conf_nid(NULL, &ctx, nid, value);
    done = extension != NULL && X509_add_ext(x, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return done;
}

static bool add_extensions(X509 *x, X509 *issuer, bool is_ca)
{
    return add_extension(x, issuer, NID_basic_constraints,
                         is_ca ? "critical,CA:TRUE" : "critical,CA:FALSE") &&
           add_extension(x, issuer, NID_key_usage,
                         is_ca ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature") &&
           (is_ca || add_extension(x, issuer, NID_ext_key_usage, "serverAuth,clientAuth")) &&
           add_extension(x, issuer, NID_subject_key_identifier, "hash") &&
           (issuer == x || add_extension(x, issuer, NID_authority_key_identifier, "keyid"));
}

static int fill(X509 *x, X509 *issuer, EVP_PKEY *key, const struct tls_subject *subject, struct error *e)
{
    const char *name = subject->common_name != NULL ? subject->common_name : "quorate";

    if (X509_set_version(x, X509_VERSION_3) != 1 || !set_serial(x) || X509_set_pubkey(x, key) != 1 ||
        ASN1_TIME_set(X509_getm_notBefore(x), (time_t)subject->begins) == NULL ||
        ASN1_TIME_set(X509_getm_notAfter(x), (time_t)subject->expires) == NULL) {
        return error_set(e, Q_NOMEM, "cannot make a certificate: out of memory or of random numbers");
    }
    if (X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_UTF8, (const unsigned char *)name,
                                   -1, -1, 0) != 1) {
        return error_set(e, Q_INVALID, "\"%s\" cannot be the common name of a certificate", name);
    }
    TRY(set_names(x, subject, e));
    if (X509_set_issuer_name(x, X509_get_subject_name(issuer)) != 1 ||
        !add_extensions(x, issuer, subject->is_ca)) {
        return error_set(e, Q_INVALID, "the CA certificate cannot sign: %s",
                         ERR_reason_error_string(ERR_peek_last_error()));
    }
    return 0;
}

static char no_passphrase[] = "";

static int read_ca(const struct tls_subject *subject, X509 **ret_x, EVP_PKEY **ret_key, struct error *e)
{
    BIO *ca = BIO_new_mem_buf(subject->ca, -1);
    BIO *key = BIO_new_mem_buf(subject->ca_key != NULL ? subject->ca_key : "", -1);

    *ret_x = ca != NULL ? PEM_read_bio_X509(ca, NULL, NULL, no_passphrase) : NULL;
    *ret_key = key != NULL ? PEM_read_bio_PrivateKey(key, NULL, NULL, no_passphrase) : NULL;
    BIO_free(ca);
    BIO_free(key);
    if (*ret_x == NULL || *ret_key == NULL) {
        return error_set(e, Q_INVALID, "no %s of the CA in PEM form", *ret_x == NULL ? "certificate" : "key");
    }
    return X509_check_private_key(*ret_x, *ret_key) == 1
               ? 0
               : error_set(e, Q_INVALID, "the key of the CA does not belong to its certificate");
}

static bool take_text(BIO *bio, struct buf *b)
{
    char *p;
    long n = BIO_get_mem_data(bio, &p);

    buf_close(b);
    buf_init(b, PEM_MAX);
    buf_put_bytes(b, p, (size_t)n);
    OPENSSL_cleanse(p, (size_t)n);
    return b->failed == Q_OK;
}

static bool write_pem(const X509 *x, const EVP_PKEY *key, struct buf *ret_certificate, struct buf *ret_key)
{
    BIO *x_text = BIO_new(BIO_s_mem()), *key_text = BIO_new(BIO_s_mem());
    bool done = x_text != NULL && key_text != NULL && PEM_write_bio_X509(x_text, x) == 1 &&
                PEM_write_bio_PrivateKey(key_text, key, NULL, NULL, 0, NULL, NULL) == 1 &&
                take_text(x_text, ret_certificate) && take_text(key_text, ret_key);

    BIO_free(x_text);
    BIO_free(key_text);
    return done;
}

int tls_make_certificate(const struct tls_subject *subject, struct buf *ret_certificate, struct buf *ret_key,
                         struct error *e)
{
    tls_init();
    X509 *x = X509_new(), *ca = NULL;
    EVP_PKEY *key = EVP_EC_gen("P-256"), *ca_key = NULL;
    int rv = 0;

    if (x == NULL || key == NULL) {
        rv = error_set(e, Q_NOMEM, "out of memory for a certificate");
    } else if (subject->ca != NULL) {
        rv = read_ca(subject, &ca, &ca_key, e);
    }
    if (rv == 0) {
        rv = fill(x, ca != NULL ? ca : x, key, subject, e);
    }
    if (rv == 0 && (X509_sign(x, ca_key != NULL ? ca_key : key, EVP_sha256()) == 0 ||
                    !write_pem(x, key, ret_certificate, ret_key))) {
        rv = error_set(e, Q_NOMEM, "out of memory for a certificate");
    }
    X509_free(x);
    X509_free(ca);
    EVP_PKEY_free(key);
    EVP_PKEY_free(ca_key);
    ERR_clear_error();
    return rv;
}
