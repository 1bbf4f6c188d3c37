/* client: sends one HTTP request at a time to any node that answers, with retries. It need not know the
 * leader: every node forwards requests, and the client follows redirects.
 *
 * Each request says whether it is safe to repeat, and clients/retry/retry.h decides the rest. A node that is
 * silent (silence.h) counts as one that has not responded.
 *
 * The parameter timeout= makes the node give up slightly before the client does. So the node stops work that
 * the client no longer waits for, and can still report the outcome of a write.
 *
 * If too few voters answer to elect a leader, and no endpoint sees a majority, the client gives up after two
 * seconds. */
#ifndef QUORATE_CLIENTS_C_CLIENT_H
#define QUORATE_CLIENTS_C_CLIENT_H

#include <jansson.h>
#include <signal.h>
#include <stdio.h>

#include "base/buf.h"
#include "clients/c/endpoints.h"
#include "clients/c/silence.h"

struct client {
    struct endpoints endpoints; /* the nodes' URLs; read-only for callers */
    /* Optional. When *CANCEL becomes nonzero, a call soon ends with Q_CLOSED, or with Q_UNKNOWN if it may
     * have written something. A signal handler may set *CANCEL. */
    const volatile sig_atomic_t *cancel;
    /* Optional. If true, a call does not wait for nodes to start: it fails as soon as all endpoints refuse
     * the connection, unless a node has answered an earlier request. */
    bool hasty;
    /* Optional. If true, long requests without a timeout of their own may outlast the client's timeout. A
     * request marked `large` may take an hour, and longer while rows arrive; the timeout limits only the
     * search for a node and each wait for rows. One marked `statement` may take as long as a node reports it
     * as running. */
    bool patient;
    /* Optional. Each write demands this leader term; see client_keep_fencing_nodes(). */
    uint64_t leader_term;
    /* Optional. It is told about a long wait for a statement, the work of a node, and a large download. */
    struct reporter *reporter;
    /* The error reason code (header X-Quorate-Reason) of the last response. Callers only read it. */
    int reason;
    /* True while client_call() is running. A signal handler may read this flag, but not change it. */
    volatile sig_atomic_t is_calling;
    /* The remaining fields are private to this module. */
    void *curl;
    struct silence silence;
    const struct client_request *request; /* the HTTP request that is being sent or awaited now */
    uint64_t begun_ms;                    /* when that request was sent */
    /* When to abort the current attempt, unless a node reports the request as running. If 0, libcurl's own
     * timeout applies. */
    uint64_t late_ms;
    bool is_late; /* true if the attempt was aborted because its deadline, `late_ms`, had passed */
    unsigned current;
    uint64_t timeout_ms;
    bool answered;         /* true once any node has answered a request of this client */
    bool has_checked_node; /* true once a node has passed the check before a keyed request */
    /* The number of HTTP requests that libcurl began to send in its last transfer, including resends. */
    long sends;
    bool resent; /* true if libcurl resent the last attempt because a reused connection broke */
};

enum client_policy {
    CLIENT_ONCE, /* sent again only if it was certainly not executed */
    CLIENT_REPEATABLE,
    CLIENT_PROBE, /* one attempt */
    CLIENT_KEYED, /* a write that is repeatable because it has an idempotency key */
};

enum { CLIENT_HEADERS_MAX = 4, CLIENT_BODY_MAX = 1 << 30, CLIENT_KEY_MAX = 33 };

struct client_request {
    const char *method;
    const char *target; /* the path and query of the request's URL, already percent-encoded */
    /* The URL's path and query as a buffer, an alternative to the field `target`. It needs no NUL, and
     * client_call() closes it. */
    struct buf *path;
    /* If the URL's path overflows its buffer, the error message uses this phrase for what was too long. */
    const char *named;
    const void *body; /* the request's body, or NULL if it has none */
    size_t len;
    /* If set, this JSON value is sent as the request's body. client_call() releases it. */
    json_t *json;
    const char *headers[CLIENT_HEADERS_MAX]; /* extra HTTP headers, each "Name: value"; NULL ends the list */
    enum client_policy policy;
    /* The idempotency key of a CLIENT_KEYED request. If NULL, the client generates one. */
    const char *key;
    bool reads; /* true if the request changes no data, which is always assumed for GET */
    /* True if the response may be too large for memory. Read its body with client_response_file(). */
    bool large;
    bool statement; /* the request runs SQL of the user, which may take long */
    /* True if the request is a write that may run for any length of time. The timeout then limits only the
     * time that it spends waiting instead of running. */
    bool long_write;
    /* True if the client must not append timeout= to the URL, because the URL already has that parameter, or
     * the route gives it another meaning. */
    bool own_time;
    /* If not NULL, the request goes only to this URL, instead of to any of the client's endpoints. */
    const char *endpoint;
    /* True if the caller can try another endpoint, so the client gives up early on an unresponsive node. */
    bool has_spare;
    uint64_t timeout_ms; /* the timeout of this request; 0 means the client's timeout */
    /* For a long poll: how long the node may wait for a change, on top of the timeout. A retry waits only for
     * the remaining time. The request's URL must already have a query. */
    uint64_t wait_ms;
    /* An optional callback for a CLIENT_PROBE request, called about once a second; it returns true to cancel
     * the request, and must not use this client. If it is set, the timeout limits only how long the node may
     * be unresponsive. */
    bool (*gives_up)(void *ctx);
    void *ctx;
};

struct client_response {
    int status;
    struct buf body; /* The response's body is followed by a NUL, which body.len does not count. */
    /* The Raft log index that the response reflects (header X-Quorate-Index), or 0 if absent. */
    uint64_t index;
    /* The Unix time at which the requested key expires (header X-Quorate-Expires), or 0 if absent. */
    uint64_t expires_ms;
    /* The code for why the request failed (header X-Quorate-Reason, base/error.h), or 0 if absent. */
    int reason;
    /* The numeric detail that accompanies an error's reason code (header X-Quorate-Number), or 0. */
    uint64_t number;
    char etag[64]; /* the answer's ETag, or "" */
    char endpoint[ENDPOINT_MAX];
    unsigned attempts; /* including those that libcurl has made by itself */
    /* A temporary file that holds the response's body if that is too large for memory; otherwise NULL. */
    FILE *file;
    /* The remaining fields are private to this module. */
    bool large;
    int file_failed; /* the errno of a failed write to the response's temporary file, or 0 */
};

/* Creates a client. ENDPOINTS is copied. Errors: Q_INVALID no endpoint, Q_NOMEM. */
[[nodiscard]] int client_new(const struct endpoints *endpoints, uint64_t timeout_ms,
                             struct client **ret_client, struct error *e);
/* Frees C, which may be NULL. */
void client_free(struct client *c);

/* Sends REQUEST, with the retries that its policy allows. On success the caller closes the response. Errors:
 * Q_NO_LEADER (no node accepted the request in time, so nothing was done), Q_UNKNOWN, Q_TOO_BIG (the answer
 * is too large), Q_NO_SPACE and Q_IO (from the temporary file for the answer), Q_NOMEM; for a keyed request,
 * those of client_check_release(). */
[[nodiscard]] int client_call(struct client *c, const struct client_request *request,
                              struct client_response *ret_response, struct error *e);
void client_response_close(struct client_response *response);
/* Returns the whole body, of any size, as a file at offset 0. The response owns the file. */
FILE *client_response_file(struct client_response *response);
/* Calls client_call(), then client_refusal(). The caller closes the response only on success. */
[[nodiscard]] int client_ask(struct client *c, const struct client_request *request,
                             struct client_response *ret_response, struct error *e);
/* Repeats the read REQUEST until the ETag of the answer differs from TAG; "" accepts any answer. After
 * WAIT_MS the answer has status 304. REQUEST needs a free slot in HEADERS, and a query in TARGET. */
[[nodiscard]] int client_wait(struct client *c, const struct client_request *request, const char *tag,
                              uint64_t wait_ms, struct client_response *ret_response, struct error *e);

/* Refuses a node for work that could do silent harm if it is too old. RELEASE is "version" in the status of
 * the node at ENDPOINT, or "". Errors: Q_MISMATCH, with the way out, if that is before 0.6.0. */
[[nodiscard]] int client_check_release(const char *endpoint, const char *release, struct error *e);

/* Keeps only those of ENDPOINTS that respond, and checks that they obey the parameter leader_term, which
 * release 0.6.0 ignores. Errors: Q_MISMATCH if one does not; Q_NO_LEADER if none responds; Q_NOMEM. */
[[nodiscard]] int client_keep_fencing_nodes(struct endpoints *endpoints, struct error *e);

/* Generates a random idempotency key. */
void client_draw_key(char key[CLIENT_KEY_MAX]);

/* Sets WHY to Q_NO_LEADER, and returns that code. The message says whether enough of the VOTERS are ANSWERING
 * to elect a leader. */
int client_explain_majority(unsigned answering, unsigned voters, struct error *why);

/* Returns the reason (base/error.h) of the last answer on the libcurl handle CURL, or 0. */
int client_reason(void *curl);
/* Copies the node's message into TO, truncated to MAX bytes: the JSON member "error", or else all of BODY. */
void client_words(const struct buf *body, char *to, size_t max);
/* True if a node says in BODY that it does not know the outcome of the request. */
bool client_says_unknown(const struct buf *body);
/* Sets E to CODE for an HTTP error response that has no message. A 404 without a message means that the node
 * lacks the route. */
int client_bare_refusal(const char *endpoint, long status, enum error_code code, struct error *e);
/* Turns a status of 400 or above into an error with the node's message. Returns 0 for any other status. */
[[nodiscard]] int client_refusal(const struct client_response *response, struct error *e);

#endif
