/* call_options: converts struct quorate_call_options to the limits of a call. Threads: any. */
#ifndef QUORATE_LIBRARY_CALL_OPTIONS_H
#define QUORATE_LIBRARY_CALL_OPTIONS_H

#include "node/call_limits.h"
#include "node/quorate.h"

/* OPTIONS may be NULL. If they are wrong, INVALID of the limits says why. */
void call_options_read(const struct quorate_call_options *options, struct call_limits *ret_limits);
/* Makes OPTIONS the limits of the calling thread, and returns those that it had. */
struct call_limits call_options_use(const struct quorate_call_options *options);
/* Gives them back, and returns RV. */
int call_options_restore(const struct call_limits *before, int rv);

#endif
