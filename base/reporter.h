/* reporter: how a library tells its user about long work without printing. The command line shows it on
 * standard error; a test collects it. Each function accepts NULL as R, and then does nothing.
 * Threads: that of the library's caller. */
#ifndef QUORATE_BASE_REPORTER_H
#define QUORATE_BASE_REPORTER_H

#include <stdint.h>

enum { REPORTER_WAIT_MS = 2000 }; /* a shorter wait is not worth a report */

/* How far the work is. Work has a unit or a stage, or it waits for a response. */
struct reporter_step {
    const char *unit;  /* what UNITS counts, such as "chunks" */
    const char *done;  /* what has happened to them, such as "copied" */
    const char *stage; /* for work that is measured only in bytes, such as "sending" */
    uint64_t units, bytes;
    uint64_t bytes_total;  /* 0 if it is unknown */
    uint64_t bytes_before; /* what an earlier run has done of BYTES_TOTAL; for work with a unit */
    uint64_t retried;      /* the number of requests that were sent again */
    uint64_t begun_us;     /* on the monotonic clock, if the work began before its first step; or 0 */
    uint64_t waited_ms;    /* how long a request has had no response, or 0 */
    bool is_running;       /* a node says that it works on that request */
};

struct reporter {
    void (*note)(struct reporter *r, const char *text);
    /* STEP is NULL when the work is over. */
    void (*step)(struct reporter *r, const struct reporter_step *step);
};

/* Reports one line of information, without a line break. */
[[gnu::format(printf, 2, 3)]] void reporter_note(struct reporter *r, const char *format, ...);
/* The first step starts the clock for rates. So does the first one after reporter_end(). */
void reporter_step(struct reporter *r, struct reporter_step step);
void reporter_end(struct reporter *r);

#endif
