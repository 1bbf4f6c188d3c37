/* pace: a rate limit in bytes per second. After an idle time it allows a burst of a quarter of the rate. An
 * amount of any size may be spent at once; the next one then waits until the rate has caught up. The caller
 * supplies the time. */
#ifndef QUORATE_BASE_PACE_H
#define QUORATE_BASE_PACE_H

#include <stdint.h>

struct pace {
    uint64_t rate; /* bytes per second; 0: no limit */
    double left;   /* bytes that may be sent now; negative while the sender is ahead of the rate */
    uint64_t seen_us;
};

void pace_init(struct pace *p, uint64_t rate, uint64_t now_us);
/* True if more bytes may be sent now. */
bool pace_allows(struct pace *p, uint64_t now_us);
void pace_spend(struct pace *p, uint64_t bytes);

#endif
