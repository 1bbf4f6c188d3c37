/* stamp: detects that a data directory is a copy.
 *
 * The file DIR/stamp records its own creation time and inode generation, which no copy preserves. A node
 * replaces it at each start and stop, so a copy that is written over the old files does not match either.
 * Device and inode numbers, owner, mode and the other times are not compared: a reboot, a remount or a chown
 * may change them. A file system that has neither value shows no copy.
 *
 * Little-endian, never encrypted: u32 version (1), u64 creation time in nanoseconds, u32 generation, 4 bytes
 * of the SHA-256 of the file `meta` if the node has stopped without a WAL, u32 CRC32C of all before it. 0
 * stands for a value that is unknown. A file that is damaged counts as missing. Releases up to 0.6.0 write
 * none, and ignore it. Without one, a directory is a copy if `meta` was born after its last write, as it is
 * if a copy preserves times.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_NODE_WATCH_STAMP_H
#define QUORATE_NODE_WATCH_STAMP_H

#include "base/error.h"

bool stamp_shows_copy(const char *dir);
/* Refuses a copy that has a WAL although its node had none. SQLite would apply that WAL of another state to
 * the database. Errors: Q_CORRUPT. */
[[nodiscard]] int stamp_check_copy(const char *dir, struct error *e);
/* Makes stamp_shows_copy() false for DIR, and true for its copies. The caller holds the directory's lock. If
 * the disk refuses the new stamp, the old one is deleted. */
void stamp_renew(const char *dir);
/* Like stamp_renew(), after the node has closed its files. */
void stamp_renew_stopped(const char *dir);
/* Makes stamp_shows_copy() true until stamp_renew(), also after `meta` has been written. */
void stamp_keep_suspect(const char *dir);

#endif
