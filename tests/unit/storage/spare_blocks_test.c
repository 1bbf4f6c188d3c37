/* SQLite reuses large blocks, and they never add to its peak. */
#include "storage/sqlite/spare_blocks.h"

#include <sqlite3.h>
#include <stdlib.h>

#include "tests/unit/test.h"

enum { MIB = 1024 * 1024 };

static int allocated, freed; /* blocks */

static void *counting_malloc(int n)
{
    allocated++;
    return malloc((size_t)n);
}

static void *plain_realloc(void *p, int n)
{
    return realloc(p, (size_t)n);
}

static void counting_free(void *p)
{
    freed++;
    free(p);
}

static const sqlite3_mem_methods allocator = {
    .xMalloc = counting_malloc, .xRealloc = plain_realloc, .xFree = counting_free};

static void use(const sqlite3_mem_methods *methods, int n)
{
    spare_blocks_free(methods, spare_blocks_malloc(methods, n), n);
}

static void begin_with_a_spare_block_of_5_mib(void)
{
    spare_blocks_expire();
    use(&allocator, 5 * MIB);
    allocated = freed = 0;
}

TEST_CASE(a_large_block_is_reused_until_it_expires)
{
    begin_with_a_spare_block_of_5_mib();
    use(&allocator, 5 * MIB);
    use(&allocator, 3 * MIB);
    assert_int_equal(allocated, 0);
    assert_int_equal(freed, 0);
    spare_blocks_expire();
    assert_int_equal(freed, 1);
}

TEST_CASE(a_spare_block_is_freed_before_a_larger_one_is_allocated)
{
    begin_with_a_spare_block_of_5_mib();
    void *larger = spare_blocks_malloc(&allocator, 6 * MIB);
    assert_int_equal(allocated, 1);
    assert_int_equal(freed, 1);
    free(larger);
}

TEST_CASE(spare_blocks_are_freed_when_small_blocks_add_up)
{
    begin_with_a_spare_block_of_5_mib();
    use(&allocator, MIB);
    void *small = spare_blocks_malloc(&allocator, MIB);
    assert_int_equal(freed, 1); /* the first small block */
    small = spare_blocks_realloc(&allocator, small, MIB, 2 * MIB);
    assert_int_equal(freed, 2);
    free(small);
}

TEST_CASE(another_allocator_gets_no_spare_block)
{
    sqlite3_mem_methods other = allocator;

    begin_with_a_spare_block_of_5_mib();
    free(spare_blocks_malloc(&other, 5 * MIB));
    assert_int_equal(allocated, 1);
}
