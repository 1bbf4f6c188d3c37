#include "cli/import/once/history.h"

#include "tests/unit/test.h"

static bool has_moved(const struct history *h, int reason, size_t statement)
{
    return history_has_moved(h, &(struct error){.code = Q_SQL, .reason = reason, .number = statement});
}

TEST_CASE(only_the_statement_before_the_rows_tells_of_another_import)
{
    struct import im = {.table = "t"};
    struct destination table = {.im = &im};
    struct fingerprint print;
    struct error e;

    fingerprint_init(&print);
    for (int continues = 0; continues < 2; continues++) {
        const struct history h = {.table = &table, .continues = continues};
        struct buf body = {.max = INSERT_BODY_MAX};

        assert_int_equal(history_put_before(&h, &print, &body, &e), 0);
        json_t *statements = json_loadb((const char *)body.data, body.len, 0, NULL);
        size_t last = json_array_size(statements);

        assert_true(has_moved(&h, REASON_NOT_NULL, last));
        assert_true(has_moved(&h, REASON_UNIQUE, last));
        assert_false(has_moved(&h, REASON_NO_SUCH_TABLE, last));
        assert_false(has_moved(&h, REASON_UNIQUE, last + 1));
        json_decref(statements);
        buf_close(&body);
    }
}
