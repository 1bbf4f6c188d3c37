/* page_sum: the checksum that each page of a database file carries, in the bytes that SQLite reserves at its
 * end: XXH3-64 of the rest, seeded with the page's number, little-endian. So it detects a damaged page, and
 * also an intact page at the wrong offset.
 *
 * A blank page, which has only zeros, fails like any other: a page whose content is zeros still has its
 * checksum. SQLite's lock page, which never has content, is not checked.
 *
 * Threads: any thread. */
#ifndef QUORATE_STORAGE_SQLITE_PAGE_SUM_H
#define QUORATE_STORAGE_SQLITE_PAGE_SUM_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

enum {
    PAGE_BYTES = 4096,
    PAGE_SUM_BYTES = 8,
    PAGE_LOCK = 0x40000000 / PAGE_BYTES + 1, /* the number of the page that SQLite's locks are in */
};

/* For a connection that writes without a WAL: SQLite would not write a new page that it frees again, and
 * leave a blank one. */
#define PAGE_NO_HOLES_SQL "PRAGMA secure_delete = ON"

/* NUMBER counts from 1. PAGE is PAGE_BYTES long. */
bool page_sum_ok(const uint8_t *page, uint64_t number);
bool page_sum_is_blank(const uint8_t *page);
/* Verifies the whole pages in the N bytes at P, which are from OFFSET of the file PATH. Errors: Q_CORRUPT. */
[[nodiscard]] int page_sum_check(const uint8_t *p, size_t n, uint64_t offset, const char *path,
                                 struct error *e);
/* For a snapshot that any release may have taken: returns the number of the first damaged page in the N bytes
 * at P, or 0. P begins with page FIRST. Blank pages pass; the store checks them when it opens the file
 * (page_check.h). */
uint64_t page_sum_find_bad(const uint8_t *p, size_t n, uint64_t first);
/* True if PAGE, which fails its checksum, would pass with one bit flipped. Takes about 10 ms. */
bool page_sum_one_bit(uint8_t *page, uint64_t number);
/* A page in the WAL has zeros in place of its checksum, and keeps them if another program copies it. */
void page_sum_clear(uint8_t *page);
bool page_sum_is_absent(const uint8_t *page);
void page_sum_set(uint8_t *page, uint64_t number);

#endif
