/* BEGIN, COMMIT, ROLLBACK and SAVEPOINT among the statements of a request. */
#include "storage/command/transaction_control.h"

#include <stdarg.h>

#include "storage/command/command.h"
#include "tests/unit/test.h"

enum { ALONE = 0, TOGETHER = COMMAND_TRANSACTION };

/* Settles a request of these strings. Says its statements afterwards, without blanks around them, with "|"
 * between them and "transaction: " before them if it is all or nothing; or "refused: " and the first word of
 * why. */
static const char *settle(enum command_op op, unsigned flags, ...)
{
    static char shown[1024];
    const char *sql[16];
    struct command c;
    struct buf command;
    struct error e;
    uint32_t n = 0;
    va_list strings;

    va_start(strings, flags);
    while ((sql[n] = va_arg(strings, const char *)) != NULL) {
        n++;
    }
    va_end(strings);
    buf_init(&command, 4096);
    command_put_sql(&command, op, flags, n);
    for (uint32_t i = 0; i < n; i++) {
        command_put_statement(&command, sql[i], strlen(sql[i]), 0);
    }
    if (transaction_control_settle(&command, &e) != 0) {
        assert_int_equal(e.code, Q_SQL);
        snprintf(shown, sizeof shown, "refused: %.*s", (int)strcspn(e.text, " "), e.text);
    } else {
        assert_int_equal(command_decode(command.data, command.len, &c, &e), 0);
        assert_int_equal(c.statements, n);
        snprintf(shown, sizeof shown, "%s", c.flags & COMMAND_TRANSACTION ? "transaction: " : "");
        struct cursor next = c.statement;
        for (uint32_t i = 0; i < n; i++) {
            struct cursor text = command_statement(&next).sql;
            assert_int_equal(cursor_left(&text), strlen(sql[i]));
            while (cursor_left(&text) > 0 && *text.p == ' ') {
                text.p++;
            }
            while (cursor_left(&text) > 0 && text.end[-1] == ' ') {
                text.end--;
            }
            snprintf(shown + strlen(shown), sizeof shown - strlen(shown), "%s%.*s", i > 0 ? "|" : "",
                     (int)cursor_left(&text), (const char *)text.p);
        }
    }
    buf_close(&command);
    return shown;
}

#define EXECUTE(...) settle(COMMAND_SQL_EXECUTE, ALONE, __VA_ARGS__, NULL)

TEST_CASE(begin_and_commit_around_a_request_make_it_a_transaction)
{
    assert_string_equal(EXECUTE("BEGIN", "DELETE FROM t", "COMMIT"), "transaction: |DELETE FROM t|");
    assert_string_equal(EXECUTE("begin immediate transaction;", "SELECT 1", "END TRANSACTION;"),
                        "transaction: |SELECT 1|");
    assert_string_equal(EXECUTE("BEGIN TRANSACTION x; SELECT 1", "SELECT 2; /* done */ COMMIT"),
                        "transaction: SELECT 1|SELECT 2; /* done */");
    assert_string_equal(
        EXECUTE("PRAGMA foreign_keys=OFF", "BEGIN", "SELECT 1", "COMMIT", "PRAGMA foreign_keys=ON"),
        "transaction: PRAGMA foreign_keys=OFF||SELECT 1||PRAGMA foreign_keys=ON");
}

TEST_CASE(a_byte_order_mark_hides_no_statement_and_stays_in_what_sqlite_stores)
{
    assert_string_equal(EXECUTE("\ufeffBEGIN \ufeffIMMEDIATE", "\ufeffANALYZE", "\ufeffCOMMIT;\ufeff"),
                        "transaction: |\ufeffANALYZE|");
    assert_string_equal(EXECUTE("\ufeffINSERT INTO t VALUES (1)"), "\ufeffINSERT INTO t VALUES (1)");
    assert_string_equal(EXECUTE("\ufeffCREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT \ufeff'\ufeff'; END"),
                        "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT \ufeff'\ufeff'; END");
}

TEST_CASE(a_rollback_at_the_end_stays_to_undo_the_transaction)
{
    assert_string_equal(EXECUTE("BEGIN", "DELETE FROM t", "ROLLBACK"),
                        "transaction: |DELETE FROM t|ROLLBACK");
    assert_string_equal(EXECUTE("BEGIN; DELETE FROM t; ROLLBACK TRANSACTION"),
                        "transaction: DELETE FROM t; ROLLBACK TRANSACTION");
    assert_string_equal(settle(COMMAND_SQL_EXECUTE, TOGETHER, "DELETE FROM t", "ROLLBACK", NULL),
                        "transaction: DELETE FROM t|ROLLBACK");
    assert_string_equal(settle(COMMAND_SQL_QUERY, ALONE, "BEGIN", "SELECT 1", "ROLLBACK", NULL),
                        "transaction: |SELECT 1|");
}

TEST_CASE(pairs_go_where_all_is_one_transaction_already)
{
    assert_string_equal(EXECUTE("SELECT 1; BEGIN; SELECT 2; COMMIT; BEGIN; SELECT 3; END", "SELECT 4"),
                        "SELECT 1;        SELECT 2;                SELECT 3;|SELECT 4");
    assert_string_equal(settle(COMMAND_SQL_REQUEST, TOGETHER, "SELECT 0", "BEGIN", "SELECT 1", "COMMIT",
                               "BEGIN", "SELECT 2", "COMMIT", NULL),
                        "transaction: SELECT 0||SELECT 1|||SELECT 2|");
}

TEST_CASE(anything_else_refuses_the_whole_request)
{
    assert_string_equal(EXECUTE("BEGIN"), "refused: BEGIN");
    assert_string_equal(EXECUTE("COMMIT"), "refused: COMMIT");
    assert_string_equal(EXECUTE("BEGIN", "DELETE FROM t"), "refused: BEGIN");
    assert_string_equal(EXECUTE("DELETE FROM t", "ROLLBACK"), "refused: ROLLBACK");
    assert_string_equal(EXECUTE("DELETE FROM t", "COMMIT"), "refused: COMMIT");
    assert_string_equal(EXECUTE("SELECT 1", "BEGIN", "DELETE FROM t", "COMMIT"), "refused: BEGIN");
    assert_string_equal(EXECUTE("BEGIN", "DELETE FROM t", "COMMIT", "SELECT 1"), "refused: BEGIN");
    assert_string_equal(EXECUTE("BEGIN", "DELETE FROM t", "ROLLBACK", "DELETE FROM u"), "refused: ROLLBACK");
    assert_string_equal(EXECUTE("BEGIN", "SELECT 1", "COMMIT", "BEGIN", "SELECT 2", "COMMIT"),
                        "refused: BEGIN");
    assert_string_equal(EXECUTE("SAVEPOINT a", "DELETE FROM t", "ROLLBACK TO a"), "refused: SAVEPOINT");
    assert_string_equal(EXECUTE("DELETE FROM t; release a"), "refused: release");
    assert_string_equal(EXECUTE("BEGIN", "SAVEPOINT a", "SELECT 1", "COMMIT"), "refused: SAVEPOINT");
}

TEST_CASE(what_only_looks_so_stays)
{
    static const char *const texts[] = {
        "INSERT INTO t VALUES ('BEGIN; x; ROLLBACK')",
        "CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END; SELECT CASE WHEN 1 THEN 2 END",
        "SELECT 1 -- ; BEGIN",
        "BEGIN HERE AND THERE", /* SQLite has its own words for it */
        "EXPLAIN CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END;",
        "",
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char expected[200];
        snprintf(expected, sizeof expected, "%s|SELECT 2", texts[i]);
        assert_string_equal(EXECUTE(texts[i], "SELECT 2"), expected);
    }
}
