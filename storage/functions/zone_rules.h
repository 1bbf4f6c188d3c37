/* zone_rules: a time zone in the form in which a cluster stores it: its name, and its offsets from 1970 to
 * January 2038. SQLite maps all other years into that range.
 *
 * Format, as text with one blank between two words:
 *     NAME OFFSET TIME:OFFSET TIME:OFFSET ...        for example: Asia/Dubai 14400
 * An OFFSET is the seconds that the zone's clocks are ahead of UTC. The first holds from 1970 on, and each
 * other from its TIME on, in Unix seconds. The times increase.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_FUNCTIONS_ZONE_RULES_H
#define QUORATE_STORAGE_FUNCTIONS_ZONE_RULES_H

#include "base/error.h"
#include "storage/command/zone_id.h"

enum { ZONE_RULES_TEXT_MAX = 8192 }; /* bytes with the NUL; no zone of tzdata needs half of it */

struct zone_rules;

/* Writes the rules of this process: those of the variable TZ, or else of /etc/localtime. Their name is "UTC"
 * if they equal UTC, and "localtime" if the machine has none for them. */
void zone_rules_of_machine(char ret_text[static ZONE_RULES_TEXT_MAX]);
/* Writes the rules of NAME, a zone of this machine's tzdata or a POSIX rule such as EET-2. Errors:
 * Q_NOT_FOUND; Q_INVALID; Q_NOMEM. */
[[nodiscard]] int zone_rules_find(const char *name, char ret_text[static ZONE_RULES_TEXT_MAX],
                                  struct error *e);

/* True if the zone of TEXT never differs from UTC. */
bool zone_rules_are_utc(const char *text);
struct zone_id zone_rules_id(const char *text);

/* Release the rules with free(). Errors: Q_INVALID; Q_NOMEM. */
[[nodiscard]] int zone_rules_decode(const char *text, struct zone_rules **ret_rules, struct error *e);
/* Returns the seconds that the zone's clocks are ahead of UTC at the Unix time UTC. */
int zone_rules_offset(const struct zone_rules *rules, int64_t utc);

#endif
