/* client: one request at a time to whichever node answers. It does not know what the requests mean, nor which
 * node leads: every node forwards, and a redirect is followed.
 *
 * What may be tried again is said by each call, in its policy:
 *
 *     what happened                                    ONCE      REPEATABLE   PROBE
 *     connection refused, host unknown                 next      next         error
 *     silent before the request (silence.h)            next      next         UNKNOWN
 *     503 (nothing was done), 429                      next      next         error
 *     connection lost or silent after the request      UNKNOWN   next         UNKNOWN
 *     the node says itself that it does not know       UNKNOWN   next         UNKNOWN
 *     any other status                                 an answer
 *
 * The node is told to give up slightly before the client does (timeout=), so that it does not go on with what
 * nobody waits for, and can say itself what became of a write.
 *
 * A KEYED request is a write with an idempotency key, so that the cluster does it once, however often it is
 * sent: it is REPEATABLE. Where a member runs a release that knows no such keys, it is sent without, and is a
 * ONCE, unless it may be repeated all the same. The first such call asks a node for that.
 *
 * "next": the next endpoint, after a pause that grows once all of them were tried, until the timeout. UNKNOWN
 * is an error that says so; it is also what a repeatable request ends with if the time runs out after an
 * attempt of unknown outcome. A request that reads has no outcome: it ends with Q_TIMEOUT or Q_NO_LEADER. If
 * so few voters answer that there can be no leader, and no endpoint says otherwise, the client gives up after
 * two seconds. */
#ifndef QUORATE_CLI_NET_CLIENT_H
#define QUORATE_CLI_NET_CLIENT_H

#include <jansson.h>
#include <signal.h>
#include <stdio.h>

#include "base/buf.h"
#include "cli/net/endpoints.h"
#include "cli/net/silence.h"

struct client {
    struct endpoints endpoints; /* to be read */
    /* May be set. A call ends soon after *CANCEL has become something else than 0, with Q_CLOSED, or
     * Q_UNKNOWN if it may have written something. A signal handler may set it. NULL: nobody cancels. */
    const volatile sig_atomic_t *cancel;
    /* May be set. A call does not wait for nodes to start: it ends when all endpoints refuse the connection,
     * as long as no node has answered an earlier request. */
    bool hasty;
    /* May be set. A LARGE read without a timeout of its own is waited for while its node is alive, for an
     * hour at most; the timeout limits the search for a node, and the time in which the node finds no more
     * rows. */
    bool patient;
    int reason; /* to be read: that of the last answer */
    /* Private. */
    void *curl;
    struct silence silence;
    uint64_t shown_ms; /* when to show the progress of the attempt next; 0: never */
    bool shown;
    unsigned current;
    uint64_t timeout_ms;
    bool answered;   /* a node has answered a request */
    bool knows_keys; /* all members know idempotency keys */
    int code;        /* of libcurl for the last attempt */
    long sends;      /* of the last transfer: requests that libcurl began to send */
    bool resent;     /* in the last attempt, libcurl sent the request again after a kept connection broke */
};

enum client_policy { CLIENT_ONCE, CLIENT_REPEATABLE, CLIENT_PROBE, CLIENT_KEYED };

enum { CLIENT_HEADERS_MAX = 4, CLIENT_BODY_MAX = 1 << 30, CLIENT_KEY_MAX = 33 };

struct client_request {
    const char *method;
    const char *target; /* path and query, already percent-encoded */
    struct buf *path;   /* in place of TARGET, without a zero byte behind it; closed by the call */
    const char *named;  /* what an error calls PATH, if that is too long */
    const void *body;   /* NULL: none */
    size_t len;
    json_t *json;                            /* in place of BODY; released by the call */
    const char *headers[CLIENT_HEADERS_MAX]; /* "Name: value"; NULL ends them early */
    enum client_policy policy;
    const char *key;      /* of a KEYED: it must have this one; NULL: a new one, if the cluster knows them */
    bool repeats;         /* of a KEYED: it is REPEATABLE without a key, too */
    bool reads;           /* changes nothing; so does every GET */
    bool large;           /* the answer may have any size: read it with client_response_file() */
    bool own_time;        /* timeout= means something else to this path, or is in TARGET already */
    const char *endpoint; /* only this one; NULL: any */
    bool has_spare;       /* the caller can turn to another endpoint: a silent one is left early */
    uint64_t timeout_ms;  /* 0: the client's */
    uint64_t
        wait_ms; /* for a change, besides the timeout; a repetition waits for the rest. TARGET has a query */
};

struct client_response {
    int status;
    struct buf body;     /* terminated by a zero byte behind len */
    uint64_t index;      /* X-Quorate-Index, 0 if there is none */
    uint64_t expires_ms; /* X-Quorate-Expires, 0 if there is none */
    int reason;          /* X-Quorate-Reason (base/error.h), 0 if there is none */
    uint64_t number;     /* X-Quorate-Number */
    char etag[64];       /* "" if there is none */
    char endpoint[ENDPOINT_MAX];
    unsigned attempts;
    FILE *file; /* has the body in place of BODY, if that is large; NULL: none */
    /* Private. */
    bool large;
    int file_failed; /* errno */
};

/* ENDPOINTS is copied. Errors: Q_INVALID no endpoint, Q_NOMEM. */
int client_new(const struct endpoints *endpoints, uint64_t timeout_ms, struct client **ret_client,
               struct error *e);
void client_free(struct client *c); /* NULL is fine */

/* Errors: Q_NO_LEADER (no node took the request in time: nothing was done), Q_UNKNOWN, Q_TOO_BIG (the
 * answer), Q_NO_SPACE and Q_IO (its temporary file), Q_NOMEM. On success the response is to be closed by the
 * caller. */
int client_call(struct client *c, const struct client_request *request, struct client_response *ret_response,
                struct error *e);
void client_response_close(struct client_response *response);
/* The whole body, of any size, from its beginning. Borrowed from the response. */
FILE *client_response_file(struct client_response *response);
/* client_call() and client_refusal(): the response is to be closed only on success. */
int client_ask(struct client *c, const struct client_request *request, struct client_response *ret_response,
               struct error *e);
/* client_call() for a read, with an answer that has not the ETag TAG ("" : any), or that has it still after
 * WAIT_MS: its status is 304 then. REQUEST has one header less than it could, and TARGET a query. */
int client_wait(struct client *c, const struct client_request *request, const char *tag, uint64_t wait_ms,
                struct client_response *ret_response, struct error *e);

/* A new idempotency key. */
void client_draw_key(char key[CLIENT_KEY_MAX]);

/* Says in WHY (Q_NO_LEADER) that there is no leader, and whether so few of the VOTERS answer that there can
 * be none. Returns its code. */
int client_explain_majority(unsigned answering, unsigned voters, struct error *why);

/* The reason of the last answer of the libcurl handle CURL, which has BODY; 0: none. Earlier releases name
 * none: of them only Q_NO_LEADER is known, by rqlite's words. */
int client_reason(void *curl, const struct buf *body);
/* What a node says in BODY: the "error" of JSON, or the text; cut to MAX bytes. */
void client_words(const struct buf *body, char *to, size_t max);
/* The error CODE for an answer without words. Nodes give a 404 without words for paths that they do not know.
 */
int client_bare_refusal(const char *endpoint, long status, enum error_code code, struct error *e);
/* Turns a status of 400 and above into an error with the node's own words; 0 for all others. */
int client_refusal(const struct client_response *response, struct error *e);

#endif
