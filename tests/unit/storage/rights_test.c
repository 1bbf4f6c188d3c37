/* What statements may do whose sender may not do everything: on the writer and on a reader. */
#include "storage/command/rights.h"

#include <sqlite3.h>

#include "storage/command/batch.h"
#include "storage/command/follow_rights.h"
#include "storage/command/statement_rights.h"
#include "tests/unit/storage/kit.h"

enum { READ = RIGHT_QUERY, WRITE = RIGHT_QUERY | RIGHT_EXECUTE };

static void set_up(struct kit *k)
{
    kit_open_file(k);
    RUN(k, "CREATE TABLE t (a)", "INSERT INTO t VALUES (1)", "CALL audit.configure('1h')",
        "CALL job.set('x')", "INSERT INTO stored_procedures VALUES ('y', NULL, 'SELECT 1')");
}

/* CALLS: names with a NUL behind each but the last. */
static struct buf command_of(enum command_op op, const char *sql, uint32_t bits, const char *calls)
{
    const struct rights rights = {.bits = bits,
                                  .calls = cursor_of(calls, *calls != '\0' ? strlen(calls) + 1 : 0)};
    struct buf b = sql_command(op, 0, sql, NULL);

    command_set_rights(&b, &rights);
    assert_int_equal(b.failed, Q_OK);
    return b;
}

static bool denied(const char *shown)
{
    return strncmp(shown, "error ", 6) == 0 &&
           (strstr(shown, "permission denied") != NULL || strstr(shown, "cannot be used inside") != NULL);
}

static void expect_denied(struct kit *k, const char *sql, uint32_t bits, const char *calls)
{
    const char *shown = kit_answer(k, command_of(COMMAND_SQL_REQUEST, sql, bits, calls));

    if (!denied(shown)) {
        fail_msg("%s: %s", sql, shown);
    }
}

static void expect_allowed(struct kit *k, const char *sql, uint32_t bits, const char *calls)
{
    const char *shown = kit_answer(k, command_of(COMMAND_SQL_REQUEST, sql, bits, calls));

    if (strncmp(shown, "error ", 6) == 0 || strncmp(shown, "failed ", 7) == 0) {
        fail_msg("%s: %s", sql, shown);
    }
}

/* On a reader. */
static void expect_read_with(struct kit *k, const char *sql, uint32_t bits, bool allowed)
{
    uint64_t index;
    const char *shown = kit_read(k, command_of(COMMAND_SQL_QUERY, sql, bits, ""), 0, &index);

    if (allowed ? strncmp(shown, "rows ", 5) != 0 : !denied(shown)) {
        fail_msg("%s: %s", sql, shown);
    }
}

KIT_TEST(protected_tables_need_a_permission_of_their_own, set_up)
{
    static const struct {
        const char *sql;
        uint32_t right;
    } each[] = {
        {"SELECT count(*) FROM quorate_audit", RIGHT_AUDIT},
        {"SELECT count(*) FROM main.\"QUORATE_audit\" AS a JOIN t", RIGHT_AUDIT},
        {"INSERT INTO t SELECT statement FROM quorate_audit RETURNING a", RIGHT_AUDIT},
        {"UPDATE t SET a = (SELECT max(statement) FROM quorate_audit) RETURNING a", RIGHT_AUDIT},
        {"CREATE TABLE copied AS SELECT * FROM quorate_audit", RIGHT_AUDIT},
        {"INSERT INTO stored_procedures VALUES ('p', NULL, 'SELECT 1')", RIGHT_PROCEDURE},
        {"INSERT INTO stored_jobs VALUES ('p', '1h', NULL, NULL)", RIGHT_PROCEDURE},
        {"CREATE TRIGGER x AFTER INSERT ON stored_procedures BEGIN DELETE FROM t; END", RIGHT_PROCEDURE},
        {"DROP TABLE main.stored_rules", RIGHT_PRIVACY},
    };
    for (size_t i = 0; i < sizeof each / sizeof each[0]; i++) {
        expect_denied(k, each[i].sql, WRITE, "");
        expect_allowed(k, each[i].sql, WRITE | each[i].right, "");
    }
    expect_read_with(k, each[0].sql, READ, false);
    expect_read_with(k, each[0].sql, READ | RIGHT_AUDIT, true);
    expect_read_with(k, each[0].sql, RIGHT_ALL, true);
}

/* Whoever runs it has more rights than the one who made it. */
KIT_TEST(no_view_trigger_or_procedure_of_a_client_reads_them_for_others, set_up)
{
    expect_allowed(k, "CREATE VIEW v AS SELECT statement FROM quorate_audit", WRITE, "");
    expect_allowed(k, "CREATE VIEW w AS WITH x AS (SELECT * FROM quorate_audit) SELECT statement FROM x",
                   WRITE, "");
    expect_allowed(k, "CREATE TABLE seen (a)", WRITE, "");
    expect_allowed(k,
                   "CREATE TRIGGER tr AFTER INSERT ON t BEGIN INSERT INTO seen SELECT * FROM "
                   "(WITH x AS (SELECT statement FROM quorate_audit) SELECT * FROM x); END",
                   WRITE, "");
    expect_allowed(k, "INSERT INTO stored_procedures VALUES ('p', '', 'SELECT count(*) FROM quorate_audit')",
                   WRITE | RIGHT_PROCEDURE, "");

    expect_denied(k, "INSERT INTO t VALUES (2)", RIGHT_ALL, "");
    expect_read_with(k, "SELECT * FROM v", RIGHT_ALL, false);
    expect_read_with(k, "SELECT * FROM w", RIGHT_ALL, false);
    expect_read_with(k, "CALL p", RIGHT_ALL, false);
    expect_denied(k, "CALL p", RIGHT_ALL, "");
    expect_read(k, "SELECT count(*) AS n FROM seen", "rows n | 0");
}

KIT_TEST(what_was_compiled_for_one_sender_is_not_run_for_another, set_up)
{
    kit_execute(k,
                "INSERT INTO stored_procedures VALUES ('p', '', 'SELECT count(*) AS n FROM quorate_audit')");
    RUN(k, "CALL p");
    expect_denied(k, "CALL p", RIGHT_ALL, "");
    RUN(k, "CALL p");
}

KIT_TEST(virtual_tables_and_new_names_do_not_get_around_it, set_up)
{
    expect_denied(k, "CREATE VIRTUAL TABLE f USING fts5(statement, content='quorate_audit')", WRITE, "");
    expect_allowed(k, "CREATE VIRTUAL TABLE g USING fts5(a)", WRITE, "");
    expect_allowed(k, "CREATE TABLE p (name TEXT PRIMARY KEY, parameters TEXT, body TEXT)", WRITE, "");
    expect_denied(k, "ALTER TABLE p RENAME TO [stored_procedures2]", WRITE, "");
    expect_allowed(k, "ALTER TABLE p RENAME TO q", WRITE, "");
}

KIT_TEST(no_name_of_a_parameter_hides_the_words_after_it, set_up)
{
    expect_write(k, "SELECT $a('); CREATE VIRTUAL TABLE f USING fts5(statement, content=quorate_audit)",
                 "...punctuation...");
    expect_write(k, "SELECT :a::b(--); CREATE TABLE c (a REFERENCES quorate_audit)", "...punctuation...");
    expect_write(k, "SELECT $a(key)", "...not enough args...");
    RUN(k, "INSERT INTO t VALUES ('$a(--)')");
}

KIT_TEST(names_that_only_resemble_a_protected_one_need_no_permission, set_up)
{
    expect_allowed(k, "ALTER TABLE t RENAME a TO restored_at", WRITE, "");
    expect_allowed(k, "ALTER TABLE t RENAME restored_at TO stored_at", WRITE, "");
    expect_allowed(k, "ALTER TABLE t RENAME TO restored_rows", WRITE, "");
    expect_allowed(k, "CREATE TABLE u (stored_at, b AS (1) VIRTUAL)", WRITE, "");
    expect_allowed(k, "CREATE VIRTUAL TABLE f USING fts5(restored_at)", WRITE, "");
}

#define STATEMENTS "SELECT statement FROM (SELECT NULL AS statement) "
#define JOINED     STATEMENTS "FULL JOIN quorate_audit USING (statement)"

KIT_TEST(a_join_by_column_names_needs_the_permission_for_its_tables, set_up)
{
    static const char *const each[] = {
        JOINED,
        STATEMENTS "NATURAL FULL JOIN quorate_audit",
        STATEMENTS "NATURAL FULL JOIN ((main.'QUORATE_audit'))",
        STATEMENTS "\xef\xbb\xbfNATURAL FULL JOIN \v quorate_audit",
        STATEMENTS "window JOIN t ON 1 IS DISTINCT FROM (SELECT 2), quorate_audit USING (statement)",
        "SELECT 1 FROM quorate_audit JOIN (SELECT 1 AS statement) USING (statement)",
        "CALL queue.stats(coalesce((" JOINED "), 'q'))",
    };
    RUN(k, "CALL queue.put('q', 1)");

    for (size_t i = 0; i < sizeof each / sizeof each[0]; i++) {
        expect_read_with(k, each[i], READ, false);
        expect_read_with(k, each[i], READ | RIGHT_AUDIT, true);
        expect_denied(k, each[i], WRITE, "");
    }
    expect_read_with(k, STATEMENTS "JOIN t ON ?1NATURAL JOIN quorate_audit", READ, false);
    expect_allowed(k,
                   "SELECT 1 AS bytecode, 'quorate_audit' FROM t JOIN t AS u USING (a) ORDER BY a, bytecode",
                   WRITE, "");
}

KIT_TEST(a_copy_of_whole_rows_needs_the_permission_for_its_table, set_up)
{
    RUN(k, "CREATE TABLE mine (number INTEGER PRIMARY KEY, at INTEGER, log_index INTEGER, client TEXT, "
           "request TEXT, statement TEXT, result TEXT)");

    expect_denied(k, "INSERT INTO mine SELECT * FROM quorate_audit", WRITE, "");
    expect_denied(k, "REPLACE INTO mine SELECT ALL * FROM (main.quorate_audit)", WRITE, "");
    expect_allowed(k, "INSERT INTO mine SELECT * FROM quorate_audit", WRITE | RIGHT_AUDIT, "");
}

KIT_TEST(the_name_of_the_trigger_of_jobs_opens_no_other_table, set_up)
{
    RUN(k, "CREATE VIEW v AS WITH stored_jobs_end AS (SELECT statement FROM quorate_audit) SELECT * FROM "
           "stored_jobs_end");

    expect_read_with(k, "SELECT * FROM v", RIGHT_ALL, false);
    expect_denied(k, "INSERT INTO t SELECT * FROM v", RIGHT_ALL, "");
}

KIT_TEST(no_join_or_copy_hides_a_restricted_table_in_a_write_or_a_definition, set_up)
{
    static const char *const each[] = {
        "CREATE VIEW v AS " JOINED,
        "CREATE VIEW v AS SELECT sql FROM (SELECT 1 AS sql) NATURAL FULL JOIN sqlite_stmt",
        "CREATE VIEW v AS SELECT rootpage FROM (SELECT 1 AS rootpage) FULL JOIN sqlite_schema USING "
        "(rootpage)",
        "CREATE TRIGGER x AFTER DELETE ON t BEGIN SELECT 1; INSERT INTO t " JOINED "; END",
        "CREATE TRIGGER x AFTER DELETE ON t BEGIN INSERT INTO mine SELECT * FROM quorate_audit; END",
        "CREATE TRIGGER x AFTER DELETE ON t BEGIN INSERT INTO mine SELECT * FROM sqlite_master; END",
        "INSERT INTO t SELECT pageno FROM (SELECT 1 AS pageno) NATURAL FULL JOIN dbstat",
        "INSERT INTO t SELECT data_version FROM (SELECT 0 AS data_version) NATURAL FULL JOIN "
        "pragma_data_version",
        "CALL queue.put('q', (SELECT max(rootpage) FROM (SELECT 1 AS rootpage) NATURAL FULL JOIN "
        "sqlite_master))",
    };
    RUN(k, "CREATE TABLE mine AS SELECT * FROM sqlite_schema");

    for (size_t i = 0; i < sizeof each / sizeof each[0]; i++) {
        expect_write(k, each[i], "...not allowed...");
    }
    expect_write(k, "ALTER TABLE t RENAME TO dbstat", "...reserved...");
    RUN(k, "INSERT INTO mine SELECT * FROM sqlite_schema",
        "INSERT INTO t SELECT name FROM mine JOIN sqlite_schema USING (name)");
    expect_read(k, "SELECT count(rootpage) AS n FROM mine", "rows n | 0");
}

KIT_TEST(entries_of_rules_3_are_checked_as_their_release_did, kit_open_file)
{
    k->command_version = COMMAND_VERSION_3;
    RUN(k, "CREATE TABLE t (a)", "CALL audit.configure('1h')");

    /* Since 3.54, SQLite itself reports the columns of USING to the authorizer, also to that release's. */
    if (sqlite3_libversion_number() < 3054000) {
        expect_allowed(k, "INSERT INTO t " JOINED, WRITE, "");
    } else {
        expect_denied(k, "INSERT INTO t " JOINED, WRITE, "");
    }
    expect_denied(k, "ALTER TABLE t RENAME a TO restored_at", WRITE, "");
}

KIT_TEST(a_call_needs_its_permission_or_that_to_write, set_up)
{
    expect_denied(k, "CALL queue.put('q', 'x')", 0, "");
    expect_denied(k, "CALL queue.put('q', 'x')", 0, "log.*");
    expect_denied(k, "CALL queue.put('q', 'x')", READ, "");
    expect_allowed(k, "CALL queue.put('q', 'x')", 0, "queue.*");
    expect_allowed(k, "CALL queue.put('q', 'x')", RIGHT_EXECUTE, "");
    expect_allowed(k, "CALL queue.take.ready('q')", 0, "queue.take");
    expect_allowed(k, "CALL queue.stats('q')", READ, "");
    expect_read_with(k, "CALL queue.stats('q')", READ, true);
}

KIT_TEST(procedures_of_the_audit_and_of_rules_need_more_than_to_write, set_up)
{
    static const struct {
        const char *sql;
        uint32_t right;
    } each[] = {
        {"CALL audit.configure('2h')", RIGHT_AUDIT},
        {"CALL job.set('y', '1h')", RIGHT_PROCEDURE},
        {"CALL rule.add('r', 't', 'a', 's', '30d')", RIGHT_PRIVACY},
        {"CALL rule.confirm('r')", RIGHT_PRIVACY},
        {"CALL \"rule:r\"('[]')", RIGHT_PRIVACY},
        {"CALL rule.delete('r')", RIGHT_PRIVACY},
    };
    for (size_t i = 0; i < sizeof each / sizeof each[0]; i++) {
        expect_denied(k, each[i].sql, WRITE, "*");
        expect_allowed(k, each[i].sql, each[i].right, "");
    }
}

KIT_TEST(a_call_needs_no_permission_for_what_its_procedure_calls, set_up)
{
    RUN(k, "INSERT INTO stored_procedures(name, body) VALUES ('inner', 'INSERT INTO t VALUES (2)'),"
           " ('outer', 'CALL inner; CALL kv.put(''n'', ''k'', 1); CALL queue.put(''q'', 1)'),"
           " ('reads', 'CALL y'), ('writes', 'CALL y; CALL inner')");

    expect_allowed(k, "CALL outer", 0, "outer");
    expect_denied(k, "CALL outer; CALL inner", 0, "outer");
    expect_denied(k, "CALL outer", 0, "inner");
    expect_allowed(k, "CALL reads", READ, "");
    expect_denied(k, "CALL writes", READ, "");

    expect_read(k, "SELECT count(*) AS n FROM t", "rows n | 2");
}

KIT_TEST(a_procedure_gains_no_permission_by_a_call, set_up)
{
    static const char *const bodies[] = {
        "CALL audit.list()",
        "CALL job.set(''y'', ''1h'')",
        "CALL queue.put(''q'', (SELECT max(statement) FROM quorate_audit))",
        "CALL queue.put(''q'', 1); SELECT * FROM quorate_audit",
        "CALL y; DELETE FROM stored_procedures",
    };
    char sql[200];

    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
        snprintf(sql, sizeof sql, "REPLACE INTO stored_procedures VALUES ('p', NULL, '%s')", bodies[i]);
        RUN(k, sql);
        expect_denied(k, "CALL p", RIGHT_ALL, "");
        expect_denied(k, "EXPLAIN CALL p", RIGHT_ALL, "");
    }
}

TEST_CASE(only_a_call_with_values_needs_neither_query_nor_execute)
{
    static const struct {
        const char *sql;
        uint32_t needed;
    } each[] = {
        {"CALL a.b-c; call \"d(\" ( ) ; -- SELECT", 0},
        {"CALL p(?, ?2, :a, @b, $c, -1.5e+3, 'it''s; FROM t', x'00', NULL, true, from => 1)", 0},
        {"BEGIN IMMEDIATE; CALL p; COMMIT; ROLLBACK", 0},
        {"CALL p((SELECT a FROM t))", RIGHT_QUERY},
        {"CALL p(a FROM t)", RIGHT_QUERY},
        {"CALL p(1 IN t)", RIGHT_QUERY},
        {"CALL p(?1in e)", RIGHT_QUERY},
        {"CALL p(0x1in e)", RIGHT_QUERY},
        {"CALL p(1) FROM (t)", RIGHT_QUERY},
        {"CALL p(zeroblob(9))", RIGHT_QUERY},
        {"CALL p; SELECT count(*) FROM t; VALUES (1)", RIGHT_QUERY},
        {"CALL p; DELETE FROM t", RIGHT_EXECUTE},
        {"WITH x AS (SELECT 1) DELETE FROM t", RIGHT_EXECUTE},
        {"PRAGMA foreign_keys = OFF; CALL p", RIGHT_EXECUTE},
        {"SAVEPOINT s", RIGHT_EXECUTE},
        {"SELECT $a('); DELETE FROM t; --')", RIGHT_EXECUTE},
    };
    for (size_t i = 0; i < sizeof each / sizeof each[0]; i++) {
        if (statement_rights_needed(kit_cursor(each[i].sql)) != each[i].needed) {
            fail_msg("%s", each[i].sql);
        }
    }
}

/* Static until the next call. */
static struct rights following(const char *permission)
{
    static uint8_t bytes[200];
    struct buf calls = {.max = sizeof bytes};

    buf_put_bytes(&calls, "orders", sizeof "orders"); /* call:orders */
    assert_int_equal(follow_rights_put(&calls, permission, NULL), 0);
    memcpy(bytes, calls.data, calls.len);
    struct rights rights = {.calls = cursor_of(bytes, calls.len)};
    buf_close(&calls);
    return rights;
}

TEST_CASE(a_permission_to_follow_covers_its_table_or_the_keys_below_its_prefix)
{
    static const struct {
        const char *permission, *name, *prefix; /* PREFIX NULL: a table */
        bool allows;
    } each[] = {
        {"follow:Users", "users", NULL, true},       {"follow:users", "users2", NULL, false},
        {"follow:users", "orders", NULL, false},     {"follow:users", "users", "", false},
        {"follow:shop_*", "shop_items", NULL, true}, {"follow:shop_*", "shop", NULL, false},
        {"follow:*", "users", NULL, true},           {"follow:*", "Quorate_kv", NULL, false},
        {"follow-keys:app", "app", "", true},        {"follow-keys:app/", "app", "a", true},
        {"follow-keys:app", "app2", "", false},      {"follow-keys:app", "app", NULL, false},
        {"follow-keys:app/a/", "app", "a/", true},   {"follow-keys:app/a/", "app", "a/b", true},
        {"follow-keys:app/a/", "app", "a", false},   {"follow-keys:app/a/", "app", "A/", false},
    };
    for (size_t i = 0; i < sizeof each / sizeof each[0]; i++) {
        const struct rights rights = following(each[i].permission);
        const char *prefix = each[i].prefix;

        if (follow_rights_allow(&rights, prefix != NULL ? FOLLOW_KEYS : FOLLOW_TABLE,
                                kit_cursor(each[i].name),
                                kit_cursor(prefix != NULL ? prefix : "")) != each[i].allows) {
            fail_msg("row %zu: %s", i, each[i].permission);
        }
    }
}

static const char *answer_to_follower(struct kit *k, const char *sql)
{
    const struct rights rights = following("follow:t");
    struct buf b = REQUEST(sql);

    command_set_rights(&b, &rights);
    return kit_answer(k, b);
}

static void set_up_feeds_by_rules_1(struct kit *k)
{
    kit_open_file(k);
    k->command_version = COMMAND_VERSION_1;
    RUN(k, "CREATE TABLE t (a); CREATE TABLE u (a)", "CALL changes.enable('t'); CALL changes.enable('u')",
        "INSERT INTO t VALUES ('mine')");
}

KIT_TEST(an_account_reads_the_changes_of_the_table_that_it_may_follow, set_up_feeds_by_rules_1)
{
    assert_true(denied(answer_to_follower(k, "CALL changes.read('t')")));

    k->command_version = COMMAND_VERSION_2;

    assert_says(answer_to_follower(k, "CALL changes.read(max => 9, table => 'T')"), "mine");
    assert_says(answer_to_follower(k, "CALL changes.read.ready('t')"), "rows");
    assert_true(denied(answer_to_follower(k, "CALL changes.read('u')")));
    assert_true(denied(answer_to_follower(k, "CALL changes.read(group => 't', table => 'u')")));
    assert_true(denied(answer_to_follower(k, "CALL changes.disable('t')")));
    assert_true(denied(answer_to_follower(k, "CALL log.read('changes.u')")));
}

TEST_CASE(rights_can_be_set_again_and_come_before_key_and_sender)
{
    struct buf b = command_of(COMMAND_SQL_REQUEST, "SELECT 1", READ, "a"),
               again = command_of(COMMAND_SQL_REQUEST, "SELECT 1", WRITE, "");
    const struct rights other = {.bits = WRITE};

    command_set_rights(&b, &other);
    assert_int_equal(b.len, again.len);
    assert_memory_equal(b.data, again.data, b.len);
    command_add_key(&b, "scope", "key", 3, false);
    command_add_sender(&b, "ada@h POST /", 12);

    struct command command = kit_decode(&b);
    assert_int_equal(command.rights.bits, WRITE);
    assert_int_equal(cursor_left(&command.sender), 12);
    buf_close(&b);
    buf_close(&again);
}
