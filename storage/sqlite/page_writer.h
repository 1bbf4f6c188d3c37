/* page_writer: reads and writes whole pages of the live database, through SQLite's table sqlite_dbpage. So
 * readers, spills, checkpoints and recovery treat its transactions like any other. It needs the pinned
 * SQLite, and no other connection may write while it is open.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_SQLITE_PAGE_WRITER_H
#define QUORATE_STORAGE_SQLITE_PAGE_WRITER_H

#include "storage/sqlite/connection.h"
#include "storage/sqlite/page_layer.h"

struct page_writer;

/* Errors: SQLite's. */
[[nodiscard]] int page_writer_new(const struct connection_place *place, struct page_writer **ret_writer,
                                  struct error *e);
/* Accepts NULL. */
void page_writer_free(struct page_writer *p);
sqlite3 *page_writer_connection(const struct page_writer *p);
/* The size of the database. */
uint32_t page_writer_pages(const struct page_writer *p);

/* Reads a page of the database. P holds a snapshot from then on. Returns SQLite's code. */
int page_writer_read(struct page_writer *p, uint32_t number, uint8_t *ret_page);
/* Ends that snapshot, if there is one. */
void page_writer_end_reads(struct page_writer *p);

/* Writes the first COUNT sealed LAYERS in one transaction. After an error the database is unchanged, and P
 * must be freed. Errors: SQLite's. */
[[nodiscard]] int page_writer_store(struct page_writer *p, const struct list *layers, unsigned count,
                                    struct error *e);

#endif
