/* zone_id: identifies the cluster's time zone (docs/internals/decisions/0023-application-functions.md). */
#ifndef QUORATE_STORAGE_COMMAND_ZONE_ID_H
#define QUORATE_STORAGE_COMMAND_ZONE_ID_H

#include <stdint.h>

#define TIME_ZONE_PRAGMA "cluster_time_zone"

enum { ZONE_NAME_BYTES = 64 }; /* with the NUL */

/* The values of a hash that belong to no rules. */
enum : uint64_t {
    ZONE_UNSET,   /* the database has no zone, and local time is UTC */
    ZONE_MISSING, /* the database has no zone, and local time is an error on this node */
    ZONE_PENDING, /* the database gets its first zone with the next entry; this node assumes its own */
    ZONE_HASH_MIN,
};

struct zone_id {
    uint64_t hash; /* of the rules (storage/functions/zone_rules.h), or one of the values above */
    char name[ZONE_NAME_BYTES];
};

/* Which databases without a zone get the zone of the node that leads. */
enum zone_scope { ZONE_FOR_NONE, ZONE_FOR_NEW, ZONE_FOR_ANY };

#endif
