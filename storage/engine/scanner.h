/* scanner: reads the whole database at one snapshot, to check it or to copy it. The WAL grows meanwhile. A
 * scan that is cancelled, or is in the way of store_swap(), fails with Q_TIMEOUT.
 *
 * Threads: any that may wait for a free reader, many at a time. */
#ifndef QUORATE_STORAGE_ENGINE_SCANNER_H
#define QUORATE_STORAGE_ENGINE_SCANNER_H

#include "storage/command/store_types.h"

struct dump_out;

/* The store provides the memory, and sets the pointers. */
struct scanner {
    struct readers *readers;
    struct page_vfs *pages;
    atomic_bool is_cancelled; /* set it for a shutdown: running and future scans end soon */
};

/* Recomputes the digest, and compares it with the one that is kept: finds a row that changed without a
 * statement. Verifies all other pages, too. Errors: Q_CORRUPT the database is damaged. */
[[nodiscard]] int scanner_check(struct scanner *s, struct store_check *ret_check, struct error *e);
/* Writes the content as SQL; *RET_INDEX is its index. Errors: those of dump_sql(). */
[[nodiscard]] int scanner_dump(struct scanner *s, const char *tables, const struct dump_out *out,
                               uint64_t *ret_index, struct error *e);
/* Writes the content as an SQLite file of at most ROOM bytes (vacuum.h), which store_open_beside() opens.
 * Errors: those of vacuum_into(). */
[[nodiscard]] int scanner_vacuum(struct scanner *s, const char *path, uint64_t room, uint64_t *ret_index,
                                 struct error *e);

#endif
