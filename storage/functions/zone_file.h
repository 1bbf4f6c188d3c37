/* zone_file: a named time zone, from a file of the machine's tzdata (TZif, version 2 or later: RFC 8536). The
 * C library knows only one zone for the whole process. Times are seconds since 1970, in the years 1 to 9999.
 */
#ifndef QUORATE_STORAGE_FUNCTIONS_ZONE_FILE_H
#define QUORATE_STORAGE_FUNCTIONS_ZONE_FILE_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

struct zone_file;

/* NAME is, for example, "Europe/Berlin". Release the zone with free(). Errors: Q_NOT_FOUND; those of
 * zone_file_decode(). */
[[nodiscard]] int zone_file_read(const char *name, struct zone_file **ret_zone, struct error *e);
/* The same for the N bytes of a file, which are copied. Errors: Q_INVALID, Q_NOMEM. */
[[nodiscard]] int zone_file_decode(const void *p, size_t n, struct zone_file **ret_zone, struct error *e);
/* The same for a POSIX rule such as CET-1CEST,M3.5.0,M10.5.0/3. Returns false if RULE is none, or without
 * memory. */
bool zone_file_of_rule(const char *rule, struct zone_file **ret_zone);

/* Seconds that the zone's clocks are ahead of UTC at the time UTC. */
int zone_file_offset(const struct zone_file *z, int64_t utc);
/* Returns the offset when the zone's clocks show LOCAL. If they skip or repeat that time, returns the offset
 * before the change. */
int zone_file_local_offset(const struct zone_file *z, int64_t local);

#endif
