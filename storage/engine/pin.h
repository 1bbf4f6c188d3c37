/* pin: a read-only connection that holds one snapshot for the private connections (private_connection.h) that
 * see it, so that no checkpoint changes what they read.
 *
 *     new ── take ── end ── take ── ...
 *
 * Threads: one at a time; between take and end, many may read the first part. */
#ifndef QUORATE_STORAGE_ENGINE_PIN_H
#define QUORATE_STORAGE_ENGINE_PIN_H

#include "base/list.h"
#include "storage/command/foreign_keys_default.h"
#include "storage/sqlite/connection.h"
#include "storage/sqlite/wal_index.h"

struct pin {
    struct wal_index wal_index;

    /* For its owner to use. */
    uint64_t index;                 /* that was applied */
    uint8_t command_version;        /* in force then */
    enum foreign_keys_default keys; /* as well */
    uint64_t changes;               /* of the store then (store_types.h) */
    uint64_t ids_clock;             /* row_ids_clock() then */
    unsigned users;
    struct list link;

    /* Private. */
    sqlite3 *db;
    sqlite3_stmt *read;
};

/* Errors, here and below: this node's. Only free is left after one. */
int pin_new(const struct connection_place *place, struct pin **ret_pin, struct error *e);
/* At any point. NULL is fine. */
void pin_free(struct pin *pin);

/* Takes the newest snapshot. The writer is stopped during the call, which takes microseconds. */
int pin_take(struct pin *pin, struct error *e);
void pin_end(struct pin *pin);

#endif
