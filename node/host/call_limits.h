/* call_limits: the per-thread limits that end a blocking call early: a timeout, and a cancellation flag that
 * the program sets. */
#ifndef QUORATE_NODE_HOST_CALL_LIMITS_H
#define QUORATE_NODE_HOST_CALL_LIMITS_H

#include <stdint.h>
#include <time.h>

#include "env/clock.h"
#include "storage/command/command.h"

enum { CALL_TAG_MAX = 127 };

/* The timeout and cancel flag of one thread's calls, and the idempotency key of its next write. */
struct call_limits {
    uint64_t timeout_ms;        /* the timeout of each call; 0: use the option request-timeout */
    const volatile int *cancel; /* a call ends soon after this flag is set; NULL: no flag */
    uint64_t wait_ms;           /* how long a call of a procedure waits for work */
    uint64_t leader_term;       /* the only term in which a write may commit; 0: any */
    /* The idempotency key for this thread's next write; "" if there is none. */
    char key[IDEMPOTENCY_KEY_MAX + 1];
    char tag[CALL_TAG_MAX + 1]; /* for the traces of its statements */
    /* Why the program's call options are invalid, or NULL if they are valid. A command with invalid options
     * fails at once with Q_INVALID and this text. */
    const char *invalid;
    /* True if a retry loop has set TIMEOUT_MS to the remainder of the default timeout, rather than to the
     * remainder of a timeout that the program chose. */
    bool is_rest_of_default;
    /* True if the last call's timeout was restarted because the leader had a long-running write. */
    bool saw_long_write;
    /* True while this thread runs a callback of a struct quorate_queue, where blocking calls are
     * forbidden. */
    bool in_callback;
};

enum { CALL_LOOK_MS = 20 /* interval between two checks of the cancel flag */ };

/* Returns the limits of the calling thread, which the caller may change. */
struct call_limits *call_limits(void);
bool call_is_cancelled(void);
/* True if the process has a limit on the size of files. SQL must then stay off the program's threads: it may
 * write a temporary file, and only the node's threads block SIGXFSZ. */
bool call_limits_file_size(void);
/* Returns the monotonic time for the next pthread_cond_timedwait(): DEADLINE_MS, but at most CALL_LOOK_MS
 * from now if the thread has a cancel flag. */
struct timespec call_next_wakeup(uint64_t deadline_ms);

#endif
