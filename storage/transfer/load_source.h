/* load_source: reads an SQLite file as the stream of a load (load.h), piece by piece.
 *
 * The file may have any version, page size and text encoding. The statistics are omitted, and so are the
 * hidden tables of a dump unless load_source_add_hidden() is called. The file is not changed, and no other
 * process may write it meanwhile. */
#ifndef QUORATE_STORAGE_TRANSFER_LOAD_SOURCE_H
#define QUORATE_STORAGE_TRANSFER_LOAD_SOURCE_H

#include <stdatomic.h>

#include "base/buf.h"

struct load_source;

/* Opens the file at PATH through SQLite's VFS named VFS (NULL: the default), and checks the integrity of the
 * whole file. Returns Q_TIMEOUT when *IS_CANCELLED, which is kept, becomes true. Errors: Q_INVALID if it is
 * not an SQLite file, is damaged, or has a virtual table of an unavailable module; SQLite's. */
[[nodiscard]] int load_source_open(const char *path, const char *vfs, atomic_bool *is_cancelled,
                                   struct load_source **ret_source, struct error *e);
void load_source_close(struct load_source *s); /* S may be NULL. */
/* Errors: Q_INVALID if a load would change a value (stored_columns.h); SQLite's. */
[[nodiscard]] int load_source_compare(struct load_source *s, struct error *e);

/* Tells whether the file is a dump, and finds its items (inventory.h). Errors: Q_INVALID if the dump is of a
 * newer release; SQLite's. */
[[nodiscard]] int load_source_inventory(struct load_source *s, bool *ret_is_dump, unsigned *ret_items,
                                        struct error *e);
/* Makes the stream include the hidden tables of a dump (load_hidden.h). Call it before the first read. */
void load_source_add_hidden(struct load_source *s);

/* Appends whole records to OUT until it has at least MOST bytes, so the last record may exceed MOST. *RET_END
 * is true if the stream has ended. Errors: SQLite's; Q_NOMEM. */
[[nodiscard]] int load_source_read(struct load_source *s, size_t most, struct buf *out, bool *ret_end,
                                   struct error *e);

struct load_source_progress {
    uint64_t rows, tables, tables_all;
};
void load_source_progress(const struct load_source *s, struct load_source_progress *ret_progress);

#endif
