/* write_quota: how many bytes SQLite may write to the WAL and to temporary files while a write is only tried,
 * so that it cannot fill the disk. A write to a file is also where a single long instruction of SQLite can be
 * stopped, such as that of DROP TABLE.
 *
 * Threads: each has a quota of its own, and none at first. */
#ifndef QUORATE_STORAGE_SQLITE_WRITE_QUOTA_H
#define QUORATE_STORAGE_SQLITE_WRITE_QUOTA_H

#include <stdbool.h>
#include <stdint.h>

/* What this thread writes is counted from now on, and ends at MAX bytes, or when ENDS says so. */
void write_quota_begin(uint64_t max, bool (*ends)(void *ctx), void *ctx);
/* Before N bytes are written: false if they may not be. Nothing is counted outside of a quota. */
bool write_quota_take(uint64_t n);
/* Whether MAX was passed, and what was written. */
bool write_quota_end(uint64_t *ret_bytes);

#endif
