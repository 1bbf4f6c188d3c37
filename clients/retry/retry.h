/* retry: the policy by which all C clients retry a request: whether it may be sent again, to which endpoint,
 * after what pause, when to give up, and what the outcome is then. It does no I/O, and reads no clock.
 *
 * An attempt is one transmission to one endpoint. A round is one attempt at each endpoint. A request is
 * repeatable if executing it twice does no harm: a read, or a write that is idempotent or has an idempotency
 * key.
 *
 * 1. A request that is not repeatable is sent again only if no attempt can have been executed.
 * 2. If any attempt of a write may have been executed, its failure is Q_UNKNOWN. That of a read never is.
 * 3. A write is not retried once its idempotency key may have expired.
 * 4. The endpoints are tried in turn, with a pause after each round. The pause doubles up to a limit.
 * 5. The error of a node says more than a failure to reach one, so it is the one that is reported.
 *
 * It needs only base/, because the library of `quorate run` may link nothing. Threads: any. */
#ifndef QUORATE_CLIENTS_RETRY_RETRY_H
#define QUORATE_CLIENTS_RETRY_RETRY_H

#include "base/error.h"

enum {
    RETRY_ATTEMPT_LEAST_MS = 50, /* with less time left, an attempt would only time out */
    /* The retries of a write stop this long after its first attempt with an unknown outcome. The cluster
       keeps an idempotency key for an hour. */
    RETRY_UNKNOWN_MS = 50 * 60 * 1000,
};

/* How far a failed attempt got. */
enum retry_contact {
    RETRY_NO_RESPONSE, /* for a reason that has no value of its own */
    RETRY_RESPONDED,
    RETRY_REFUSED,      /* nothing listens at the endpoint, or its host is unknown */
    RETRY_CLOSED,       /* the endpoint accepted the connection, and closed it without a word */
    RETRY_WRONG_SETTING /* a certificate or the URL is wrong, which no retry can fix */
};

struct retry_attempt {
    enum retry_contact contact;
    bool may_have_run; /* false only if it is certain that no node has executed the attempt, or ever will */
    uint64_t retry_after_ms; /* the pause that the node asks for, or 0 */
    const struct error *why;
};

/* The retries of one request. The caller sets the first group of fields, and zeroes the others. It may change
 * them between attempts. */
struct retry {
    bool writes, is_repeatable;
    bool is_hasty;         /* give up as soon as nothing listens at any endpoint, unless one has responded */
    unsigned endpoints;    /* their number, at least 1 */
    unsigned current;      /* the endpoint for the next attempt */
    unsigned attempts_max; /* 0: no limit */
    uint64_t deadline_ms;  /* 0: none */
    uint64_t pause_max_ms;
    bool may_have_run; /* true if any attempt may have been executed; retry_after() sets it, too */
    /* Callers only read these fields. */
    unsigned attempts;
    uint64_t pause_ms; /* how long to wait before the next attempt */
    /* The remaining fields are private to this module. */
    bool has_response, is_late;
    unsigned vacant; /* the evidence, from consecutive attempts, that no endpoint is usable */
    uint64_t backoff_ms, unknown_since_ms;
};

/* Judges a response with the HTTP STATUS. IS_FROM_NODE is true if it has a node's error reason, and
 * SAYS_UNKNOWN if the node says that it does not know the outcome. Returns Q_NO_LEADER if the request was not
 * executed and may succeed later, Q_UNKNOWN if it may have been executed, and otherwise Q_OK: the response is
 * final. */
enum error_code retry_judge(long status, bool is_from_node, bool says_unknown);

/* Records the attempt A, which has failed at NOW_MS. Returns true if the caller should wait r->pause_ms, and
 * send the request to r->current. E must be the same in each call: it keeps the error to report. */
[[nodiscard]] bool retry_after(struct retry *r, struct retry_attempt a, uint64_t now_ms, struct error *e);

/* Checks a final response with the HTTP STATUS (0: unknown) and the node's error REASON (0: none). Errors:
 * Q_UNKNOWN if it does not settle the outcome. A proxy and the check of a login know
 * nothing of an earlier attempt, and a full disk cannot record that it has refused the write. */
[[nodiscard]] int retry_check_response(const struct retry *r, long status, int reason, struct error *e);

/* True if the request is a write that may have been executed. */
static inline bool retry_is_unknown(const struct retry *r)
{
    return r->writes && r->may_have_run;
}

/* Turns E of retry_after() into the error of the whole request, and returns its code. TIMEOUT_MS is the time
 * limit that the user knows. DONE says what may have happened to a write, such as "stored". */
int retry_give_up(const struct retry *r, uint64_t timeout_ms, const char *done, struct error *e);

#endif
