/* wal_index: a copy of the index of a WAL (https://www.sqlite.org/walformat.html), which names one snapshot.
 * A later copy into the same memory skips the parts that cannot have changed.
 *
 * Threads: one at a time; many may copy from it at once. */
#ifndef QUORATE_STORAGE_SQLITE_WAL_INDEX_H
#define QUORATE_STORAGE_SQLITE_WAL_INDEX_H

#include <sqlite3.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

enum { WAL_INDEX_REGION_BYTES = 32768 };

/* Memory of the caller; zeros at first. */
struct wal_index {
    uint8_t **region; /* read-only; SQLite keeps their addresses, so none is freed before close */
    size_t regions;

    /* Private. */
    size_t cap;
    size_t full; /* regions that cannot change until the WAL restarts */
};

void wal_index_close(struct wal_index *index);

/* Copies the WAL index of PIN, which has just begun to read. No connection may have committed or restarted
 * the WAL since then. Errors: SQLite's; Q_NOMEM. */
[[nodiscard]] int wal_index_take(struct wal_index *index, sqlite3 *pin, struct error *e);
/* Adds an empty region. Returns false if there is no memory. */
bool wal_index_grow(struct wal_index *index);
/* Errors: Q_NOMEM. */
[[nodiscard]] int wal_index_copy(struct wal_index *index, const struct wal_index *from, struct error *e);
/* Records that the database file has all frames, as a checkpoint does. Only one connection may use INDEX, and
 * it is between two transactions. Its next write restarts the WAL. */
void wal_index_mark_copied(struct wal_index *index);

/* Writes an intact header of WAL_UNKNOWN_VERSION (wal_chain.h) into REGION. Any thread. */
void wal_index_put_unknown(void volatile *region);

struct wal_commit {
    uint32_t frames; /* of the WAL */
    uint32_t database_pages;
};
/* Returns the last commit in the WAL of DB, without a statement; zeros if the index cannot be read. */
struct wal_commit wal_index_last_commit(sqlite3 *db);

#endif
