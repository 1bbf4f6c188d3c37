/* trust: the https settings for all requests of this process: the CAs that it trusts, and its client
 * certificate. A redirect from https to http is never followed. */
#ifndef QUORATE_CLIENTS_C_TRUST_H
#define QUORATE_CLIENTS_C_TRUST_H

#include "clients/c/endpoints.h"
#include "clients/retry/retry.h"

struct tls_context;

/* Reads the files of the CAs, of the client certificate and of its key. Each may be NULL; without CA, those
 * of the system are trusted. The paths are kept. Call it before the first request. Errors: Q_INVALID, and
 * system errors. */
[[nodiscard]] int trust_use_files(const char *ca, const char *cert, const char *key, struct error *e);
bool trust_shows_certificate(void);
/* Trusts only the CA certificates in the file CA from now on. Errors: as trust_use_files(). */
[[nodiscard]] int trust_use(const char *ca, struct error *e);
/* Returns a borrowed path, or NULL. I is 0 for the CA file, 1 for the client certificate, 2 for its key. */
const char *trust_file(unsigned i);
/* Points a libcurl handle at TARGET, a path with its query, at ENDPOINT, and sets the TLS, proxy and redirect
 * settings for that. ENDPOINT is borrowed until the request has ended. */
void trust_set(void *curl, const char *endpoint, const char *target);
/* Finds the endpoint to which the handle's request goes now, after any redirect. False if there is none. */
bool curl_endpoint(void *curl, char ret_endpoint[ENDPOINT_MAX]);
/* Returns the process's TLS context, for connections without libcurl. It is borrowed until the next
 * trust_use(). Errors: Q_NOMEM. */
[[nodiscard]] int trust_context(struct tls_context **ret_context, struct error *e);

/* Returns the header NAME of the last answer on CURL, or NULL. It is borrowed until the next request. */
const char *curl_answer_header(void *curl, const char *name);

/* Reasons why a request got no answer. They are local to this process, and numbered above base/error.h's. */
enum {
    /* No server listens at the endpoint. The error message ends with the hint CURL_ADVICE. */
    REASON_NO_LISTENER = 200,
    REASON_UNKNOWN_HOST,
    REASON_NO_ANSWER, /* The server did not answer before the request's timeout. */
    REASON_CERTIFICATE,
    REASON_NO_TLS, /* The TLS handshake failed, but not because of a certificate. */
};

#define CURL_ADVICE                                                                                          \
    ": is a node running there? (start one: quorate local start --dir DIR; name one: --endpoint URL)"

/* Whether CODE says that the TLS handshake failed, so that nothing was sent. */
bool curl_handshake_failed(int code);
/* Describes the attempt on CURL that has ended with CODE, and without a response. WHY is kept. */
struct retry_attempt curl_failure(void *curl, int code, const struct error *why);
/* Sets E to RESULT, and says why a request to ENDPOINT got no answer, and what the user can check. CODE is
 * that of curl_easy_perform() on CURL. Returns a reason from REASON_NO_LISTENER to REASON_NO_TLS, or 0. */
int curl_explain(void *curl, int code, const char *endpoint, enum error_code result, struct error *e);

#endif
