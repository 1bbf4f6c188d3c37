#include "cli/net/trust.h"

#include <curl/curl.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/common/input.h"
#include "cli/net/endpoints.h"
#include "env/tls.h"

enum { FILE_MAX = 4 * 1024 * 1024 };

/* Files; NULL: not given. They live as long as the arguments, or the environment. */
static const char *ca_file, *cert_file, *key_file;
static struct tls_context *context; /* of the process */
static _Thread_local char failure[CURL_ERROR_SIZE];

static const char *option(const struct args *a, const char *name, const char *variable)
{
    return args_text(a, name) != NULL ? args_text(a, name) : args_variable(variable);
}

static int make_context(struct error *e)
{
    const char *const files[] = {ca_file, cert_file, key_file};
    struct buf text[3];
    int rv = 0;

    for (unsigned i = 0; i < 3; i++) {
        buf_init(&text[i], FILE_MAX);
        if (rv == 0 && files[i] != NULL) {
            rv = input_read_file(files[i], &text[i], e);
            buf_put_u8(&text[i], 0);
            rv = rv == 0 ? buf_check(&text[i], files[i], e) : rv;
        }
    }
    if (rv == 0) {
        const struct tls_config config = {.ca = (const char *)text[0].data,
                                          .keep_buffers = true,
                                          .certificate = (const char *)text[1].data,
                                          .key = (const char *)text[2].data,
                                          .verify = TLS_VERIFY_CA};
        rv = tls_context_new(&config, &context, e);
        if (rv != 0) {
            error_wrap(e, "%s%s%s", ca_file != NULL ? ca_file : "",
                       ca_file != NULL && cert_file != NULL ? ", " : "", cert_file != NULL ? cert_file : "");
        }
    }
    for (unsigned i = 0; i < 3; i++) {
        buf_wipe(&text[i]); /* the key is a secret */
    }
    return rv;
}

int trust_take(const struct args *a, struct error *e)
{
    ca_file = option(a, "ca-cert", "QUORATE_CA_CERT");
    cert_file = option(a, "cert", "QUORATE_CERT");
    key_file = option(a, "cert-key", "QUORATE_CERT_KEY");
    if (key_file != NULL && cert_file == NULL) {
        return error_set(e, Q_INVALID, "--cert-key needs --cert, the certificate that it belongs to");
    }
    key_file = key_file != NULL ? key_file : cert_file; /* it may hold both */
    return ca_file != NULL || cert_file != NULL ? make_context(e) : 0;
}

int trust_use(const char *ca, struct error *e)
{
    static char kept[PATH_MAX];

    snprintf(kept, sizeof kept, "%s", ca);
    ca_file = kept;
    tls_context_release(context);
    context = NULL;
    return make_context(e);
}

int trust_context(struct tls_context **ret_context, struct error *e)
{
    int rv = context == NULL ? make_context(e) : 0;

    *ret_context = context;
    return rv;
}

bool trust_shows_certificate(void)
{
    return cert_file != NULL;
}

void trust_set(void *curl, const char *url)
{
    failure[0] = '\0';
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, failure);
    curl_easy_setopt(curl, CURLOPT_PROXY, ""); /* nodes are reached directly, whatever the environment says */
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(curl, CURLOPT_REDIR_PROTOCOLS_STR, endpoint_is_https(url) ? "https" : "http,https");
    if (ca_file != NULL) {
        curl_easy_setopt(curl, CURLOPT_CAINFO, ca_file);
        curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
    }
    if (cert_file != NULL) {
        curl_easy_setopt(curl, CURLOPT_SSLCERT, cert_file);
        curl_easy_setopt(curl, CURLOPT_SSLKEY, key_file);
    }
}

/* ---- why a request got no answer ---- */

/* What OpenSSL calls them (x509_vfy.h). */
enum { NOT_YET_VALID = 9, HAS_EXPIRED = 10 };

/* The node has refused our certificate, or wants one. With TLS 1.3, it says so after our handshake. */
static bool is_refused(void)
{
    static const char *const alerts[] = {"alert certificate required", "alert unknown ca",
                                         "alert bad certificate", "alert certificate expired",
                                         "alert certificate unknown"};

    for (size_t i = 0; i < sizeof alerts / sizeof alerts[0]; i++) {
        if (strstr(failure, alerts[i]) != NULL) {
            return true;
        }
    }
    return false;
}

bool curl_never_trusted(int code)
{
    return (code == CURLE_RECV_ERROR && is_refused()) || code == CURLE_PEER_FAILED_VERIFICATION ||
           code == CURLE_SSL_CONNECT_ERROR || code == CURLE_SSL_CERTPROBLEM ||
           code == CURLE_SSL_CACERT_BADFILE;
}

/* The first row that fits says why. */
static const struct {
    CURLcode code;
    long verified;          /* what OpenSSL says of the certificate; 0: anything */
    const char *part;       /* of what libcurl says; "": anything */
    const char *text, *end; /* END, if not NULL: between the two stands what libcurl says */
} reasons[] = {
    {CURLE_COULDNT_RESOLVE_HOST, 0, "", "unknown host name: check --endpoint and QUORATE_ENDPOINT", NULL},
    {CURLE_GOT_NOTHING, 0, "",
     "the connection was closed without an answer: --endpoint takes the HTTP port (4001), not the port for "
     "peers",
     NULL},
    {CURLE_PEER_FAILED_VERIFICATION, HAS_EXPIRED, "", "its certificate has expired", NULL},
    {CURLE_PEER_FAILED_VERIFICATION, NOT_YET_VALID, "", "its certificate is not valid yet", NULL},
    {CURLE_PEER_FAILED_VERIFICATION, 0, "subject name",
     "its certificate is not for the name or address in this URL", NULL},
    {CURLE_PEER_FAILED_VERIFICATION, 0, "",
     "its certificate is signed by an unknown CA: name the CA's with --ca-cert or QUORATE_CA_CERT", NULL},
    {CURLE_SSL_CONNECT_ERROR, 0, "wrong version number", "no TLS on this port: use http://", NULL},
    {CURLE_SSL_CONNECT_ERROR, 0, "packet length too long", "no TLS on this port: use http://", NULL},
    {CURLE_SSL_CONNECT_ERROR, 0, "certificate required",
     "the node demands a certificate: --cert FILE --cert-key FILE (", ")"},
    {CURLE_SSL_CONNECT_ERROR, 0, "handshake failure",
     "the node demands a certificate: --cert FILE --cert-key FILE (", ")"},
    {CURLE_SSL_CONNECT_ERROR, 0, "", "the TLS handshake failed: ", ""},
    {CURLE_UNSUPPORTED_PROTOCOL, 0, "", "it redirects from https to http, which is not followed", NULL},
    {CURLE_OPERATION_TIMEDOUT, 0, "", "no answer in time", NULL},
    {CURLE_ABORTED_BY_CALLBACK, 0, "", "the node does not respond", NULL},
};

void curl_reason(void *curl, int code, char ret_text[CURL_REASON_MAX])
{
    long system_error = 0, verified = 0;

    curl_easy_getinfo(curl, CURLINFO_OS_ERRNO, &system_error);
    curl_easy_getinfo(curl, CURLINFO_SSL_VERIFYRESULT, &verified);
    if (code == CURLE_COULDNT_CONNECT) {
        snprintf(
            ret_text, CURL_REASON_MAX,
            "%s: is a node running there? (start one: quorate local start --dir DIR; name one: --endpoint "
            "URL)",
            system_error != 0 ? strerror((int)system_error) : "cannot connect");
        return;
    }
    code = code == CURLE_RECV_ERROR && is_refused() ? CURLE_SSL_CONNECT_ERROR : code;
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        if ((int)reasons[i].code == code && (reasons[i].verified == 0 || reasons[i].verified == verified) &&
            strstr(failure, reasons[i].part) != NULL) {
            const char *end = reasons[i].end;

            snprintf(ret_text, CURL_REASON_MAX, "%s%s%s", reasons[i].text, end != NULL ? failure : "",
                     end != NULL ? end : "");
            return;
        }
    }
    snprintf(ret_text, CURL_REASON_MAX, "%s", curl_easy_strerror((CURLcode)code));
}
