#include "storage/sqlite/page_sum.h"

#include <string.h>

#include "base/buf.h"
#include "storage/sqlite/page_hash.h"

enum { SUM_AT = PAGE_BYTES - PAGE_SUM_BYTES };

bool page_sum_ok(const uint8_t *page, uint64_t number)
{
    return get_le64(page + SUM_AT) == page_hash(page, SUM_AT, number) || number == PAGE_LOCK;
}

bool page_sum_is_blank(const uint8_t *page)
{
    return page[0] == 0 && memcmp(page, page + 1, PAGE_BYTES - 1) == 0;
}

int page_sum_check(const uint8_t *p, size_t n, uint64_t offset, const char *path, struct error *e)
{
    for (size_t at = 0; at + PAGE_BYTES <= n; at += PAGE_BYTES) {
        uint64_t number = (offset + at) / PAGE_BYTES + 1;

        if (!page_sum_ok(p + at, number)) {
            return error_set(e, Q_CORRUPT, "page %llu of %s fails its checksum", (unsigned long long)number,
                             path);
        }
    }
    return 0;
}

uint64_t page_sum_find_bad(const uint8_t *p, size_t n, uint64_t first)
{
    for (size_t i = 0; i < n / PAGE_BYTES; i++) {
        if (!page_sum_ok(p + i * PAGE_BYTES, first + i) && !page_sum_is_blank(p + i * PAGE_BYTES)) {
            return first + i;
        }
    }
    return 0;
}

bool page_sum_one_bit(uint8_t *page, uint64_t number)
{
    uint64_t kept = get_le64(page + SUM_AT), differs = kept ^ page_hash(page, SUM_AT, number);
    bool found = (differs & (differs - 1)) == 0; /* a bit of the checksum itself */

    for (size_t bit = 0; bit < (size_t)SUM_AT * 8 && !found && kept != 0; bit++) {
        uint8_t mask = (uint8_t)(1 << bit % 8);
        page[bit / 8] ^= mask;
        found = page_hash(page, SUM_AT, number) == kept;
        page[bit / 8] ^= mask;
    }
    return found;
}

void page_sum_clear(uint8_t *page)
{
    put_le64(page + SUM_AT, 0);
}

bool page_sum_is_absent(const uint8_t *page)
{
    return get_le64(page + SUM_AT) == 0;
}

void page_sum_set(uint8_t *page, uint64_t number)
{
    put_le64(page + SUM_AT, page_hash(page, SUM_AT, number));
}
