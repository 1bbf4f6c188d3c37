/* call_limits: the per-thread limits that end a blocking call early: a timeout, and a cancellation flag that
 * the program sets. */
#ifndef QUORATE_NODE_CALL_LIMITS_H
#define QUORATE_NODE_CALL_LIMITS_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#include "storage/command/command.h"

/* What ends the calls of one thread early, and the idempotency key of its next one that writes. */
struct call_limits {
    uint64_t timeout_ms;               /* 0: the node's request-timeout */
    const volatile int *cancel;        /* not 0 any more: soon; NULL: nothing */
    char key[IDEMPOTENCY_KEY_MAX + 1]; /* "": none */
    const char *invalid; /* why a command fails with Q_INVALID before it begins; NULL: it does not */
    bool in_callback;    /* of a queue: the thread must not wait for a node */
};

enum { CALL_LOOK_MS = 20 /* between two looks at CANCEL */ };

/* Those of the calling thread, to read and to set. */
struct call_limits *call_limits(void);
bool call_is_cancelled(void);
uint64_t call_now_ms(void);
/* For a wait that CALL_LOOK_MS may divide: the time that pthread_cond_timedwait() waits for, on the monotonic
 * clock. */
struct timespec call_next_wakeup(uint64_t deadline_ms);

#endif
