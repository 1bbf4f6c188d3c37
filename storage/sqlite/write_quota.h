/* write_quota: how many bytes SQLite may write to the WAL and to temporary files during a watched write or an
 * open transaction, so that a statement cannot fill the disk. A write to a file is also where a single long
 * instruction of SQLite can be stopped, such as that of DROP TABLE.
 *
 * Threads: each has a quota of its own, and none at first. */
#ifndef QUORATE_STORAGE_SQLITE_WRITE_QUOTA_H
#define QUORATE_STORAGE_SQLITE_WRITE_QUOTA_H

#include <stdint.h>

/* SQLite's code for a refused write to a temporary file. It ends the whole transaction. After SQLITE_FULL,
 * SQLite would take back only the statement, and for that write all its changed pages again. */
#define WRITE_QUOTA_REFUSED SQLITE_IOERR_WRITE

/* Starts counting this thread's writes. They are refused beyond MAX bytes, or when ENDS returns true. */
void write_quota_begin(uint64_t max, bool (*ends)(void *ctx), void *ctx);
/* Call before writing N bytes. Returns false if the write is refused. Nothing is counted outside of a
 * quota. */
bool write_quota_take(uint64_t n);
/* Ends the quota. Returns true if MAX was exceeded; *RET_BYTES is the number of bytes written. */
bool write_quota_end(uint64_t *ret_bytes);

#endif
