/* error: one error space for the whole product. An error has a code for the caller, a reason and a number for
 * programs that need more detail, and a text for a person. No code may branch on the text. The code that
 * calls a library translates that library's error codes, once. */
#ifndef QUORATE_BASE_ERROR_H
#define QUORATE_BASE_ERROR_H

#include <stdint.h>

enum error_code {
    Q_OK = 0,
    Q_INVALID,    /* bad input: the caller must change it before trying again */
    Q_TOO_BIG,    /* over a named limit */
    Q_NOMEM,      /* out of memory */
    Q_IO,         /* the operating system refused a file or socket operation */
    Q_NO_SPACE,   /* the disk is full */
    Q_CORRUPT,    /* stored or received bytes fail their checksum or contradict each other */
    Q_MISMATCH,   /* another cluster, version or identity */
    Q_DENIED,     /* not allowed: authentication or authorization */
    Q_NOT_FOUND,  /* the named object does not exist */
    Q_CONFLICT,   /* a condition of the caller does not hold */
    Q_NO_LEADER,  /* no leader is known, or it cannot be reached: nothing was done, try again */
    Q_NOT_LEADER, /* this node does not lead: nothing was done */
    Q_BUSY,       /* a bounded queue is full: nothing was done, try again later */
    Q_TIMEOUT,    /* time ran out and nothing was done */
    Q_UNKNOWN,    /* the outcome is unknown: it may or may not have been done */
    Q_CLOSED,     /* the object is stopping or stopped */
    Q_SQL,        /* SQLite refused a statement; the text is SQLite's own */
    Q_CODES
};

/* A reason is one of these values, or a code. The numbers and names are public; quorate.h documents them. */
enum error_reason {
    REASON_CONDITION_FAILED = 32,
    REASON_GONE,
    REASON_KEY_REUSED,
    REASON_ALREADY_DONE,
    REASON_STALE_READ,
    REASON_OLD_MEMBER,
    REASON_ROLLED_BACK,
    REASON_SYNTAX,
    REASON_NO_SUCH_TABLE,
    REASON_NO_SUCH_COLUMN,
    REASON_NO_SUCH_OBJECT,
    REASON_EXISTS,
    REASON_MISSING_PARAMETER,
    REASON_UNIQUE,
    REASON_NOT_NULL,
    REASON_CHECK,
    REASON_FOREIGN_KEY,
    REASON_WRONG_TYPE,
    REASON_CONSTRAINT,
    REASON_DEPOSED,
    REASONS_PUBLIC,

    /* Internal reasons. Users get a more general one from error_reason(). */
    REASON_ERRNO = 100,     /* the number is errno */
    REASON_BAD_PAGE,        /* the text names a page that fails its checksum */
    REASON_NO_UNIQUE_INDEX, /* no unique index matches an ON CONFLICT clause */
    REASON_UNSAFE_USE,      /* unsafe use of a function in the schema */
    REASON_WRONG_ROWID,     /* a rowid is not an integer */
    REASON_LOST_BY_TEST,    /* an injected unknown outcome, which must reach the program without a retry */
};

enum { ERROR_TEXT_MAX = 512 };

/* Lives on the caller's stack. Functions that fail fill it; functions that succeed do not touch it. */
struct error {
    enum error_code code;
    int reason;      /* 0: there is only the code */
    uint64_t number; /* a detail of the reason, such as the version of a key; 0: none */
    char text[ERROR_TEXT_MAX];
};

/* An error with a constant text, as an argument. */
#define ERROR_OF(its_code, its_text) (&(const struct error){.code = (its_code), .text = its_text})

/* Passes an error on: returns from the calling function with the code of the call, unless that is 0. A
 * function that must release something first gives its steps to a second function, and keeps their code in
 * `rv`. */
#define TRY(...)                                                                                             \
    do {                                                                                                     \
        int try_rv = _Generic((__VA_ARGS__), int: (__VA_ARGS__));                                            \
        if (try_rv != 0) {                                                                                   \
            return try_rv;                                                                                   \
        }                                                                                                    \
    } while (0)

/* Sets code and text, without a reason, and returns the code, so that `return error_set(e, ...)` reads well.
 * E may be NULL. A text that is too long is cut. */
int error_set(struct error *e, enum error_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Adds a reason to E, which must already be set. E may be NULL. */
void error_because(struct error *e, int reason, uint64_t number);

/* Copies all of FROM, and returns its code. E may be NULL. */
int error_copy(struct error *e, const struct error *from);

/* Puts "<format>: " before the text, and returns the code that E already has. Callers add the place, not the
 * cause. If E is NULL, it returns Q_INVALID. */
int error_wrap(struct error *e, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* As error_wrap(), but appends to the text, and adds no colon. */
int error_append(struct error *e, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Translates an errno where it occurred. ENOSPC and EDQUOT become Q_NO_SPACE, ENOMEM becomes Q_NOMEM, ENOENT
 * becomes Q_NOT_FOUND, and all others become Q_IO. The text ends in strerror(), and the reason is
 * REASON_ERRNO. */
int error_errno(struct error *e, int errno_value, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- which errors may be retried; each caller bounds its attempts by a deadline ---- */

/* True if the request has reached no leader. Nothing was done. */
static inline bool error_lacks_leader(enum error_code code)
{
    return code == Q_NO_LEADER || code == Q_NOT_LEADER;
}

/* True if nothing was done, and the same request may succeed a moment later. */
static inline bool error_is_retryable(const struct error *e)
{
    return error_lacks_leader(e->code) || e->code == Q_TIMEOUT || e->code == Q_BUSY;
}

/* As error_is_retryable(), for a request that has the same effect however often it is sent. Such a request
 * may also be retried after an unknown outcome. */
static inline bool error_is_retryable_if_idempotent(const struct error *e)
{
    return error_is_retryable(e) || (e->code == Q_UNKNOWN && e->reason != REASON_LOST_BY_TEST);
}

/* True if a node that forwards an idempotent request should send it to the next leader, because the last
 * leader is unreachable, is stopping, or no longer leads. */
static inline bool error_needs_next_leader(enum error_code code)
{
    return error_lacks_leader(code) || code == Q_UNKNOWN || code == Q_CLOSED;
}

/* ---- for users ---- */

/* The reason and the number that users get: a public reason, or else the code. An unknown outcome hides any
 * other reason. */
int error_reason(const struct error *e);
uint64_t error_number(const struct error *e);

/* Returns the short lower-case name of a code or a public reason, such as "not_found". The string is
 * static. */
const char *error_name(int reason);
/* The inverse of error_name(). Returns 0 for an unknown name. */
int error_from_name(const char *name);
/* Returns the reason for an HTTP response that has a status of 400 or more, and names no reason itself. */
int error_of_status(int status);

#endif
