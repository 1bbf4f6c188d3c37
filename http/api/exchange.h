/* exchange: passes one HTTP request to the replica, and the result back to the client. It reads deadlines and
 * read levels from the parameters, and maps errors to HTTP statuses.
 *
 *     exchange_new -> build the command -> exchange_submit -> replica -> render (any thread)
 *                                                                |       -> finish (loop) -> http_respond
 *                                                                `-----> error response
 *
 * If the client already has the ETag of a read's answer (If-None-Match), the answer is 304. After
 * exchange_read_wait(), the 304 is sent only when the wait expires; until then the read is repeated when
 * entries are applied.
 *
 * An endpoint embeds struct exchange as the first member of its own struct. exchange_new() allocates that
 * struct, and the exchange frees it after the answer. */
#ifndef QUORATE_HTTP_API_EXCHANGE_H
#define QUORATE_HTTP_API_EXCHANGE_H

#include "cluster/requests/request.h"
#include "http/api/api.h"
#include "http/api/etag.h"
#include "http/api/overflow.h"
#include "stores/waiting.h"

enum {
    EXCHANGE_MAGIC = 0x43414c31,
    EXCHANGE_LINEARIZABLE_TIMEOUT_MS = 10000,
};

/* The form in which the client gets an error of the replica. */
enum exchange_style {
    /* Errors are sent in rqlite's form. Depending on the error, that is plain text, or status 200 with the
     * error in the JSON member "results". */
    EXCHANGE_SQL,
    EXCHANGE_JSON, /* errors are sent as a JSON object with the member "error" */
};

struct exchange {
    OBJECT_MAGIC;
    struct api *api;
    struct http_request *http;
    /* The request to the replica. exchange_new() fills it in, and the endpoint may change it. */
    struct replica_request request;
    struct buf command, body;
    /* A retry with an idempotency key must match the original command. If the command has parts that differ
     * between retries, this buffer holds a form without them for the comparison; otherwise it is empty. */
    struct buf same;
    /* Temporary files that hold the first part of an answer too large for memory; see
     * exchange_allow_any_size(). */
    struct overflow overflow;
    struct json json; /* the JSON writer that exchange_begin_json() sets up */
    uint64_t started_us;
    enum exchange_style style;
    /* `pretty` is true if the JSON response is indented. `queued` is true for a write with rqlite's parameter
     * `queue`, which gets status 408 if it times out. */
    bool pretty, queued;
    /* `unkeyed` is true if this command is submitted without the request's idempotency key, because another
     * command of the request carries the key. If `only_rows` is true, a result is cached under the key only
     * if it has rows, so a retry after an empty result runs the command again. */
    bool unkeyed, only_rows;
    bool is_dry; /* true if this command is a dry run, although the client has not asked for one */
    const struct rights *own_rights; /* for SQL that the node has made; NULL: those of the account */
    struct error failed;             /* the error from parsing the request body or rendering the response */
    bool tags;          /* true if the ETag is a hash of the body; the callback RENDER may clear this */
    char tag[ETAG_MAX]; /* the answer's ETag, or "" if it has none */
    uint64_t wait_until_us;
    /* Unix time at which the response will change even without a write; 0: never. The callback render() sets
     * it. */
    uint64_t due_ms;
    /* True to record which tables the query reads, so that exchange_wait() can wait for them to change. */
    bool records_tables;
    /* The remaining fields are private to exchange.c. */
    bool unchanged; /* true if the response's ETag matches the request's If-None-Match */
    bool reads;     /* true if the command only reads */
    enum read_level level;
    uint64_t index; /* the Raft log index that the replica reported with its latest result for this request */
    void (*again)(struct exchange *x);
    struct waiting_request waiting;
    /* The job that parses the request body, or renders the response, on another thread. */
    struct env_work work;
    struct buf result;
    struct replica_answer answer;
    int rv; /* the code that the callback PARSE returned */
    int (*parse)(struct exchange *x, struct error *e);
    void (*parsed)(struct exchange *x, int rv, const struct error *e);
    /* Converts the N bytes of the replica's result into x->body, or into other input for the callback
     * finish(). Runs at most once for each result: on a reader thread for reads and long results, otherwise
     * on the loop. If it fails, its error is the answer. If this callback is NULL, the result is ignored. */
    int (*render)(struct exchange *x, const uint8_t *result, size_t n, struct error *e);
    /* Runs on the loop before the callback finish(); may be NULL. Returns true to delay the answer, because
     * the endpoint submits another command now or later. */
    bool (*continues)(struct exchange *x);
    /* Runs on the loop after a successful RENDER, and answers with http_respond(). The default sends BODY as
     * JSON. */
    void (*finish)(struct exchange *x, const struct replica_answer *answer);
    /* May add to E, the error with which the replica has refused the whole command. May be NULL. */
    void (*explain)(const struct exchange *x, struct error *e);
    void (*close)(struct exchange *x); /* frees what the handler has added to X; may be NULL */
};

/* Allocates SIZE zeroed bytes that begin with the exchange. Fills the request from the parameters timeout,
 * db_timeout, freshness and redirect. Without memory, answers R and returns NULL. */
void *exchange_new(size_t size, struct api *api, struct http_request *r, enum exchange_style style);
/* Clears X's body and begins a JSON object in it, indented if the client asks for that. Any thread. */
struct json *exchange_begin_json(struct exchange *x);
/* Lets X's answer spill into temporary files, so that it may have any size (overflow.h). The callback
 * render() must then read rows from x->request.spill with result_spill_next(), and call overflow_flush()
 * after each row. The callback finish() must answer with overflow_respond(). */
void exchange_allow_any_size(struct exchange *x);
/* Ends the JSON object of exchange_begin_json(), and answers with it. */
void exchange_respond(struct exchange *x, int status);
/* Answers with the error WHY, and frees X. X must not be pending in the replica. */
void exchange_refuse(struct exchange *x, const struct error *why);
/* Frees an exchange that was not submitted and whose request the caller has answered. */
void exchange_free(struct exchange *x);
/* Calls PARSE to build the command from the request's body, on another thread if the body is long. Then calls
 * PARSED on the loop with the code and the error of PARSE. */
void exchange_parse_body(struct exchange *x, int (*parse)(struct exchange *x, struct error *e),
                         void (*parsed)(struct exchange *x, int rv, const struct error *e));
/* Rechecks the client's permissions, validates X's command, and submits it to the replica. If a check fails,
 * answers the request with the error. */
void exchange_submit(struct exchange *x);
/* Submits exchange X to the replica if RV is 0; otherwise answers its request with the error E. */
void exchange_submit_if(struct exchange *x, int rv, const struct error *e);
/* Reads the consistency level from the query parameter `level`. The default and `auto` are linearizable, and
 * so is `weak` on rqlite's routes (EXCHANGE_SQL). Errors: Q_INVALID, whose text lists the levels. */
[[nodiscard]] int exchange_read_level(const struct exchange *x, enum read_level *ret_level, struct error *e);
/* Sets x->wait_until_us, the deadline of a long poll, from the query parameter `wait` if that has a value.
 * Errors: Q_INVALID. */
[[nodiscard]] int exchange_read_wait(struct exchange *x, struct error *e);
/* Suspends the request X until a table that it has read changes, and then calls AGAIN. The wait also ends at
 * x->wait_until_us, or at DUE_US unless that is 0. Call it from the callback continues(), after a read with
 * x->records_tables set. Identical requests wake gradually: one at first, then two more for each that is
 * answered. X is refused at once if its client has left. */
void exchange_wait(struct exchange *x, uint64_t due_us, void (*again)(struct exchange *x));
/* Reads the condition of a write from If-Match and If-None-Match. If the result is KV_IF_VERSION, the caller
 * must read the required ETag from If-Match. Errors: Q_INVALID. */
[[nodiscard]] int exchange_read_condition(const struct http_request *r, enum kv_condition *ret_condition,
                                          struct error *e);
/* If X is a GET or HEAD whose If-Match does not list TAG, answers 412 and returns true. TAG is the ETag of
 * the answer, or "". An endpoint that sets x->tag gets this check automatically. */
bool exchange_refuse_if_mismatch(struct exchange *x, const char *tag);
/* Applies the parameters `level` and `wait` to the read X. Errors: Q_INVALID. */
[[nodiscard]] int exchange_begin_read(struct exchange *x, struct error *e);
/* Sets the consistency level of X's read, which is initially READ_LINEARIZABLE. For a linearizable read, it
 * also applies the query parameter linearizable_timeout. */
void exchange_set_level(struct exchange *x, enum read_level level);
/* Describes R's client for the leader: its account name, the term that it demands, and whether its timeout
 * excludes the time in which its write runs. The name is valid until R's permissions are next checked. */
struct requester exchange_requester(const struct api *api, const struct http_request *r);
/* Writes the client and the route of R for the audit log. Returns the length, or 0 if auditing is off. */
size_t exchange_name_sender(struct api *api, const struct http_request *r,
                            char ret_sender[COMMAND_SENDER_MAX]);

#endif
