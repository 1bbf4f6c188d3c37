/* pin: a read-only connection that keeps one snapshot open, so that no checkpoint overwrites its pages.
 * Private connections (private_connection.h) take no locks themselves, and rely on a pin for that.
 *
 *     pin_new() ── pin_take() ── pin_end() ── pin_take() ── ...
 *
 * Every error is a failure of this node; after one, only pin_free() may be called.
 *
 * Threads: one at a time. Between pin_take() and pin_end(), many may read the public fields. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_PIN_H
#define QUORATE_STORAGE_TRANSACTIONS_PIN_H

#include "base/list.h"
#include "storage/command/foreign_keys_default.h"
#include "storage/sqlite/connection.h"
#include "storage/sqlite/wal_index.h"

struct pin {
    struct wal_index wal_index;

    /* Set and used by the owner. */
    uint64_t index;                 /* applied index of the snapshot */
    uint8_t command_version;        /* at that index */
    enum foreign_keys_default keys; /* at that index */
    uint64_t instructions_max;      /* at that index */
    uint64_t zone;                  /* at that index, as in struct store_shared */
    uint64_t changes;               /* the store's count of changes at that index (store_types.h) */
    uint64_t ids_clock;             /* row_ids_clock() at that index */
    unsigned users;
    struct list link;

    /* Private. */
    sqlite3 *db;
    sqlite3_stmt *read;
};

/* Opens the database at PLACE. The pin has no snapshot yet. */
[[nodiscard]] int pin_new(const struct connection_place *place, struct pin **ret_pin, struct error *e);
/* May be called in any state. Accepts NULL. */
void pin_free(struct pin *pin);

/* Takes the newest snapshot. The caller must keep the writer out during the call, which takes
 * microseconds. */
[[nodiscard]] int pin_take(struct pin *pin, struct error *e);
void pin_end(struct pin *pin);

#endif
