/* time_zone: decides what 'localtime' and 'utc' mean in SQLite's date functions.
 *
 * Threads: a struct local_time belongs to the thread of its connection. */
#ifndef QUORATE_STORAGE_FUNCTIONS_TIME_ZONE_H
#define QUORATE_STORAGE_FUNCTIONS_TIME_ZONE_H

#include "storage/functions/zone_rules.h"

struct local_time {
    struct zone_rules *rules; /* NULL: UTC, unless IS_MISSING */
    bool is_missing;          /* true if a statement that needs local time fails while there are no rules */
    bool was_missed;          /* set when a statement fails for that reason */
};

/* Makes LOCAL the zone of all statements of this thread. LOCAL is kept until the next call; with NULL, the
 * default of time_zone_attach() holds again. Returns the previous one. */
struct local_time *time_zone_select(struct local_time *local);
void time_zone_restore(struct local_time *const *before);

/* Returns false if the selected zone is missing. *RET_OFFSET gets the seconds that its clocks are ahead of
 * UTC at the Unix time UTC. */
bool time_zone_offset(int64_t utc, int *ret_offset);

/* Selects LOCAL until the end of the block. */
#define WITH_LOCAL_TIME(local)                                                                               \
    [[gnu::cleanup(time_zone_restore)]] struct local_time *const local_time_before = time_zone_select(local)

#endif
