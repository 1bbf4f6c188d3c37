/* trust: how this process speaks https: whose certificates it accepts, and the one that it shows. One answer
 * for all its requests:
 *
 *     --ca-cert, else QUORATE_CA_CERT, else the CAs of the operating system
 *     --cert and --cert-key, else QUORATE_CERT and QUORATE_CERT_KEY, else none
 *
 * What goes to an https URL never goes on to an http one. */
#ifndef QUORATE_CLI_NET_TRUST_H
#define QUORATE_CLI_NET_TRUST_H

#include <stdbool.h>

#include "cli/common/args.h"

struct tls_context;

/* Before the first request: reads the files. Errors: Q_INVALID, and those of the system. */
int trust_take(const struct args *a, struct error *e);
bool trust_shows_certificate(void);
/* From now on the certificates of CA, a file, are accepted, and no others. Errors: as trust_take(). */
int trust_use(const char *ca, struct error *e);
/* The file in use: 0 the CA's certificate, 1 ours, 2 its key. Borrowed; NULL: none. */
const char *trust_file(unsigned i);
/* For a handle of libcurl that is about to ask URL. */
void trust_set(void *curl, const char *url);
/* For connections of our own: borrowed, for the life of the process. Errors: Q_NOMEM. */
int trust_context(struct tls_context **ret_context, struct error *e);

enum { CURL_REASON_MAX = 400 };

/* Reasons of a request without an answer. They stay in this process, and follow those of base/error.h. */
enum {
    REASON_NO_LISTENER = 200, /* the text ends in CURL_ADVICE */
    REASON_UNKNOWN_HOST,
    REASON_NO_ANSWER, /* in time */
    REASON_CERTIFICATE,
    REASON_NO_TLS, /* the handshake failed for another cause than a certificate */
};

#define CURL_ADVICE                                                                                          \
    ": is a node running there? (start one: quorate local start --dir DIR; name one: --endpoint URL)"

/* Whether CODE says that the TLS handshake failed, so that nothing was sent. */
bool curl_handshake_failed(int code);
/* Whether it failed only because the connection ended, as when a node is killed. */
bool curl_handshake_was_cut(int code);
/* Why a request got no answer, and what a user can check. CURL and CODE: the handle and the result of
 * curl_easy_perform(). Returns one of the reasons above, or 0. */
int curl_reason(void *curl, int code, char ret_text[CURL_REASON_MAX]);

#endif
