/* The tables that a store got later. retention_test.c has them in a database of older entries. */
#include "storage/stores/additions.h"

#include "tests/unit/test.h"

#define TEXT(sql) ((struct stores_text){sql, sizeof(sql) - 1})

static const char two_tables[] =
    "CREATE TABLE a(x DECIMAL(1, 2), -- y, z\n w CHECK(w IN (1, 2)), PRIMARY KEY(x, w));\n"
    "CREATE TABLE b(v);\n"
    "CREATE INDEX c ON b(v);\n";

#define EMPTY "WITH RECURSIVE a AS (SELECT NULL AS x, NULL AS w WHERE 0), b AS (SELECT NULL AS v WHERE 0)"

TEST_CASE(the_last_table_tells_that_they_were_made)
{
    char name[STORES_NAME_MAX];

    additions_last_table(TEXT(two_tables), name);
    assert_string_equal(name, "b");
    additions_last_table((struct stores_text){.p = NULL}, name);
    assert_string_equal(name, "");
}

TEST_CASE(each_statement_of_a_read_sees_the_tables_as_empty)
{
    struct buf sql = {.max = SIZE_MAX};

    additions_put_as_empty(
        TEXT(two_tables),
        TEXT("SELECT 1; WITH d AS (SELECT 2) SELECT 3; WITH RECURSIVE e AS (SELECT 4) SELECT 5"), &sql);
    buf_put_u8(&sql, 0);

    assert_string_equal((const char *)sql.data, EMPTY " SELECT 1;" EMPTY ", d AS (SELECT 2) SELECT 3;" EMPTY
                                                      ", e AS (SELECT 4) SELECT 5");
    buf_close(&sql);
}

TEST_CASE(the_additions_of_each_store_end_with_a_table_whose_name_clients_do_not_choose)
{
    struct stores_procedure one;
    char name[STORES_NAME_MAX];
    unsigned count = 0;

    for (unsigned i = 0; stores_procedure(i, &one); i++) {
        if (stores_additions(&one).p != NULL) {
            additions_last_table(stores_additions(&one), name);
            assert_memory_equal(name, "stored_", strlen("stored_"));
            count++;
        }
    }
    assert_true(count > 0);
}
