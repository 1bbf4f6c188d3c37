/* exchange: one HTTP request on its way through the replica and back: deadlines and levels out of the
 * parameters, errors into statuses.
 *
 *     exchange_new -> the API puts the command -> exchange_submit -> replica -> render (any thread)
 *                                                                         -> finish (loop) -> http_respond
 *                                                            `-> error   -> the error's answer
 *
 * A read whose answer has an ETag that the client has already (If-None-Match) is answered 304; with
 * exchange_read_wait() only when its time is over, and until then it is read again when entries are applied.
 *
 * The API embeds struct exchange as the first member of its own struct, which exchange_new() makes and which
 * is freed when it has answered. */
#ifndef QUORATE_HTTP_API_EXCHANGE_H
#define QUORATE_HTTP_API_EXCHANGE_H

#include "cluster/requests/request.h"
#include "http/api/api.h"
#include "http/api/etag.h"
#include "http/api/overflow.h"
#include "http/api/waiting.h"

enum {
    EXCHANGE_MAGIC = 0x43414c31,
    EXCHANGE_LINEARIZABLE_TIMEOUT_MS = 10000,
    EXCHANGE_WAIT_MAX_S = 3600,
};

/* How an error of the replica is told to the client. */
enum exchange_style {
    EXCHANGE_SQL,  /* as rqlite: text, or 200 with {"results":[],"error":...} where it does that */
    EXCHANGE_JSON, /* {"error":...} */
};

struct exchange {
    OBJECT_MAGIC;
    struct api *api;
    struct http_request *http;
    struct replica_request request; /* the API may change what exchange_new() filled */
    struct buf command, body;
    /* A command that is equal for equal requests, for their idempotency key; empty: COMMAND is. */
    struct buf same;
    struct overflow overflow; /* has the beginning of a large BODY; see exchange_allow_any_size() */
    struct json json;         /* see exchange_begin_json() */
    uint64_t started_us;
    enum exchange_style style;
    bool pretty, queued; /* queued: a timeout is 408 */
    /* A write has the idempotency key that its request has; unless it is one of several commands, and not the
     * one that counts. ONLY_ROWS: an answer without rows is not the last word, and another one may follow. */
    bool unkeyed, only_rows;
    struct error failed; /* of render */
    bool tags;           /* the ETag is that of BODY as render leaves it; render may clear it */
    char tag[ETAG_MAX];  /* the answer's ETag, by TAGS or by render; "": it has none */
    uint64_t wait_until_us;
    uint64_t due_ms; /* by render: without a change, the answer is another one from then on (Unix time); 0:
                        never */
    bool learns;     /* exchange_wait() may follow: the tables that are read are remembered */
    /* Private. */
    bool unchanged; /* the client has this answer */
    bool reads;     /* the command does */
    enum read_level level;
    uint64_t index; /* of the last answer */
    void (*again)(struct exchange *x);
    struct waiting_request waiting;
    struct env_work work; /* of exchange_parse_body(), or of a render on a thread, and what that is given */
    struct buf result;
    struct replica_answer answer;
    int rv; /* of UNDERSTAND */
    int (*understand)(struct exchange *x, struct error *e);
    void (*understood)(struct exchange *x, int rv, const struct error *e);
    /* Turns the result's N bytes into body or whatever finish needs. For reads and long results on a reader
     * thread, else on the loop; at most once. An error becomes the answer. NULL: the result does not matter.
     */
    int (*render)(struct exchange *x, const uint8_t *result, size_t n, struct error *e);
    /* On the loop, before finish; may be NULL. True: the exchange asks something else first, or later. */
    bool (*goes_on)(struct exchange *x);
    /* On the loop, after a render that did not fail: answers with http_respond(); at first with BODY as JSON.
     */
    void (*finish)(struct exchange *x, const struct replica_answer *answer);
};

/* SIZE bytes, zeroed, with the exchange at their beginning. Fills the request from the parameters timeout,
 * db_timeout, freshness, redirect. NULL: out of memory, and R has its answer. */
void *exchange_new(size_t size, struct api *api, struct http_request *r, enum exchange_style style);
/* Begins an object as the only content of X's body, indented as the client wants it. Any thread. */
struct json *exchange_begin_json(struct exchange *x);
/* X's answer may have any size (overflow.h). Its render reads rows with result_spill_next() from X's
 * REQUEST.SPILL and calls overflow_flush() behind each; its finish answers with overflow_respond(). */
void exchange_allow_any_size(struct exchange *x);
/* Ends the object and answers with it. */
void exchange_respond(struct exchange *x, int status);
/* Ends an exchange that was not submitted with an error's answer. */
void exchange_refuse(struct exchange *x, const struct error *why);
/* Frees an exchange that was not submitted and whose request the caller has answered. */
void exchange_free(struct exchange *x);
/* UNDERSTAND makes the command out of the request's body, on another thread if that is long; then UNDERSTOOD
 * gets what it returned, on the loop. */
void exchange_parse_body(struct exchange *x, int (*understand)(struct exchange *x, struct error *e),
                         void (*understood)(struct exchange *x, int rv, const struct error *e));
/* Checks the command and hands it to the replica. */
void exchange_submit(struct exchange *x);
/* The same if RV is 0; else refuses X with E. */
void exchange_submit_if(struct exchange *x, int rv, const struct error *e);
/* The parameter `level`, by default linearizable; of EXCHANGE_SQL weak, also for a word that is not near any
 * level. Q_INVALID names the levels. */
int exchange_read_level(const struct exchange *x, enum read_level *ret_level, struct error *e);
/* The parameter `wait` of a read, into WAIT_UNTIL_US, unless it has no value. Q_INVALID. */
int exchange_read_wait(struct exchange *x, struct error *e);
/* In GOES_ON: X waits until a table has changed that the last command with LEARNS has read, until DUE_US (0:
 * nobody knows when), or until its time is over, then calls AGAIN. Of equal requests one is woken, and two
 * more whenever one of them was answered. */
void exchange_wait(struct exchange *x, uint64_t due_us, void (*again)(struct exchange *x));
/* What a write asks of what is there, by If-Match and If-None-Match. KV_IF_VERSION: it has the ETag in
 * If-Match. Q_INVALID. */
int exchange_read_condition(const struct http_request *r, enum kv_condition *ret_condition, struct error *e);
/* If X is a GET or HEAD whose If-Match lacks TAG, the ETag of its answer ("": none): answers 412 and returns
 * true. The exchange does this itself for its own TAG. */
bool exchange_fails_match(struct exchange *x, const char *tag);
/* X is a read with the parameters `level` and `wait`. Q_INVALID. */
int exchange_begin_read(struct exchange *x, struct error *e);
/* Reads happen at LEVEL, at first READ_LINEARIZABLE; its own timeout is heeded. */
void exchange_set_level(struct exchange *x, enum read_level level);
/* The header Idempotency-Key, borrowed from R; NULL: there is none. Q_INVALID. */
int exchange_read_key(const struct http_request *r, const char **ret_key, struct error *e);
/* The client and the route of R, for the audit. Returns the length; 0: there is no audit. */
size_t exchange_name_sender(struct api *api, const struct http_request *r,
                            char ret_sender[COMMAND_SENDER_MAX]);

#endif
