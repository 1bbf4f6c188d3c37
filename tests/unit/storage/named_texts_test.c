/* Named texts in the SQL files of the stores. */
#include "storage/stores/named_texts.h"

#include <string.h>

#include "base/crc32c.h"
#include "storage/stores/stores.h"
#include "tests/unit/test.h"

#define HEAD "-- a store\n-- definitions\n-- a comment\n{late} = @due <= 1\n{lost} = @lease AND {late}\n\n"

static void expect(const char *file, const char *expected)
{
    char text[200];

    assert_int_equal(named_texts_expand(file, "\n{shared} = 7\n", text, sizeof text), strlen(expected) + 1);
    assert_string_equal(text, expected);
}

TEST_CASE(names_are_expanded_and_their_definitions_are_left_out)
{
    expect(HEAD "SELECT {late}, {lost}, {shared}", "-- a store\nSELECT due <= 1, lease AND due <= 1, 7");
}

TEST_CASE(a_row_qualifies_the_columns_of_nested_texts)
{
    expect(HEAD "{OLD.lost}; {late}", "-- a store\nOLD.lease AND OLD.due <= 1; due <= 1");
}

TEST_CASE(other_braces_and_signs_stay)
{
    expect(HEAD "'{}' '{\"a\":{late}}' {lat} a@b {", "-- a store\n'{}' '{\"a\":due <= 1}' {lat} a@b {");
}

TEST_CASE(a_file_without_definitions_needs_no_copy)
{
    char text[1];

    assert_int_equal(named_texts_expand("-- a store\nSELECT {shared}", "\n{shared} = 7\n", text, 1), 0);
}

/* Returns the checksum of the tables, indexes and triggers of the store that has this procedure. */
static uint32_t sum_of_schema(const char *name)
{
    struct stores_procedure p;

    assert_true(stores_find(name, strlen(name), &p));
    const char *from = strstr(p.store, "\nCREATE "), *to = strstr(p.store, "\n-- procedure ");
    return crc32c(0, from, (size_t)(to - from));
}

/* SQLite stores these statements, so a changed definition would give nodes of two releases different
 * schemas. */
TEST_CASE(definitions_do_not_change_the_stored_schema)
{
    assert_int_equal(sum_of_schema("queue.put"), 0xd8e7af75);
    assert_int_equal(sum_of_schema("kv.put"), 0xc75c8acc);
}
