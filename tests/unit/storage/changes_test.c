/* The change feed (storage/execute/changes.h). */
#include "storage/execute/changes.h"

#include "base/rng.h"
#include "tests/unit/storage/feeds.h"
#include "tests/unit/storage/kit.h"

#define RESET "{'op':'reset'} "

static void set_up(struct kit *k)
{
    kit_open_file(k);
    k->config.foreign_keys = true;
    kit_reopen(k);
    k->time_ms = 1800000000000;
    RUN(k, "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE, note)",
        "INSERT INTO t VALUES(1, 'old', NULL)");
    RUN(k, "CALL changes.enable('T')", FEEDS_FROM_ONE);
}

/* What was recorded since the last call is EXPECTED: records, a blank behind each, and in them ' for ". */
static void expect_changes(struct kit *k, const char *table, const char *expected)
{
    static char text[20000];
    char sql[300], wanted[1000];

    snprintf(
        sql, sizeof sql,
        "SELECT ifnull(group_concat(body || ' ', ''), '') AS all_of_them FROM (SELECT body FROM log_records"
        " WHERE log = 'changes.%s' AND position > ifnull((SELECT position FROM log_groups"
        " WHERE log = 'changes.%s'), 0) ORDER BY position)",
        table, table);
    const char *shown = strchr(kit_query(k, sql), '|');
    assert_non_null(shown);
    snprintf(text, sizeof text, "%s", shown + 3); /* | ' */
    text[strlen(text) - 1] = '\0';
    snprintf(wanted, sizeof wanted, "%s", expected);
    for (char *p = wanted; (p = strchr(p, '\'')) != NULL;) {
        *p = '"';
    }
    assert_string_equal(text, wanted);
    snprintf(sql, sizeof sql,
             "CALL log.commit('changes.%s', 'test', (SELECT last FROM log_ends WHERE log = 'changes.%s'))",
             table, table);
    assert_null(strstr(kit_execute(k, sql), "error"));
}

KIT_TEST(it_begins_with_a_reset_and_has_each_row_with_its_key, set_up)
{
    expect_changes(k, "t", RESET);
    kit_execute(k, "INSERT INTO t VALUES(2, 'a \"b\"', 1.5), (3, 'c', x'0102')");
    expect_changes(k, "t",
                   "{'op':'put','key':{'id':2},'row':{'id':2,'name':'a \\'b\\'','note':1.5}} "
                   "{'op':'put','key':{'id':3},'row':{'id':3,'name':'c','note':'AQI='}} ");
    kit_execute(k, "UPDATE t SET note = 7 WHERE id = 2");
    expect_changes(k, "t", "{'op':'put','key':{'id':2},'row':{'id':2,'name':'a \\'b\\'','note':7}} ");
    kit_execute(k, "DELETE FROM t");
    expect_changes(k, "t",
                   "{'op':'delete','key':{'id':1}} {'op':'delete','key':{'id':2}} "
                   "{'op':'delete','key':{'id':3}} ");
}

KIT_TEST(what_replaces_cascades_and_triggers_do_is_in_it, set_up)
{
    kit_execute(k, "CREATE TABLE child(t INTEGER REFERENCES t ON DELETE CASCADE, n)");
    kit_execute(
        k,
        "CREATE TRIGGER counts AFTER INSERT ON child BEGIN UPDATE t SET note = new.n WHERE id = new.t; END");
    kit_execute(k, "CALL changes.enable('child')");
    expect_changes(k, "t", RESET);
    expect_changes(k, "child", RESET);

    kit_execute(k, "INSERT INTO child VALUES(1, 5)");
    expect_changes(k, "t", "{'op':'put','key':{'id':1},'row':{'id':1,'name':'old','note':5}} ");
    expect_changes(k, "child", "{'op':'put','key':{'rowid':1},'row':{'t':1,'n':5}} ");

    kit_execute(k, "REPLACE INTO t VALUES(2, 'old', NULL)");
    expect_changes(k, "t",
                   "{'op':'delete','key':{'id':1}} "
                   "{'op':'put','key':{'id':2},'row':{'id':2,'name':'old','note':null}} ");
    expect_changes(k, "child", "{'op':'delete','key':{'rowid':1}} ");
}

KIT_TEST(a_row_that_gets_another_key_leaves_the_old_one, set_up)
{
    RUN(k, "CREATE TABLE named(name TEXT PRIMARY KEY, n)", "INSERT INTO named VALUES('a', 1)",
        "CALL changes.enable('named')");
    expect_changes(k, "t", RESET);
    expect_changes(k, "named", RESET);

    kit_execute(k, "UPDATE t SET id = 9");
    expect_changes(k, "t",
                   "{'op':'delete','key':{'id':1}} "
                   "{'op':'put','key':{'id':9},'row':{'id':9,'name':'old','note':null}} ");
    kit_execute(k, "UPDATE named SET name = 'b'");
    expect_changes(k, "named",
                   "{'op':'delete','key':{'name':'a'}} "
                   "{'op':'put','key':{'name':'b'},'row':{'name':'b','n':1}} ");
}

KIT_TEST(what_was_not_done_is_not_in_it, set_up)
{
    expect_changes(k, "t", RESET);
    expect_write(k, "INSERT INTO t VALUES(2, 'new', 1), (3, 'old', 1)", "...UNIQUE...");
    kit_add(k, EXECUTE("UPDATE t SET note = 2; INSERT INTO t VALUES(5, 'old', 1)",
                       "INSERT INTO t VALUES(6, 'y', 1)"));
    kit_apply(k);
    expect_changes(k, "t", "{'op':'put','key':{'id':6},'row':{'id':6,'name':'y','note':1}} ");
    kit_add(k, TOGETHER("INSERT INTO t VALUES(7, 'z', 1)", "INSERT INTO t VALUES(8, 'z', 1)"));
    kit_apply(k);
    expect_changes(k, "t", "");
}

KIT_TEST(a_table_that_is_made_anew_begins_again, set_up)
{
    expect_changes(k, "t", RESET);
    kit_execute(k, "ALTER TABLE t ADD COLUMN more DEFAULT 3");
    expect_changes(k, "t", RESET);
    kit_execute(k, "UPDATE t SET note = 1");
    expect_changes(k, "t", "{'op':'put','key':{'id':1},'row':{'id':1,'name':'old','note':1,'more':3}} ");
    kit_execute(k, "CREATE TABLE new(id INTEGER PRIMARY KEY, name); INSERT INTO new SELECT id, name FROM t;"
                   "DROP TABLE t; ALTER TABLE new RENAME TO t");
    expect_changes(k, "t", RESET);
    kit_execute(k, "DROP TABLE t");
    expect_changes(k, "t", RESET);
    kit_execute(k, "CREATE TABLE other(a)");
    expect_changes(k, "t", "");
    RUN(k, "CREATE TABLE t(a)", "INSERT INTO t VALUES(1)");
    expect_changes(k, "t", RESET "{'op':'put','key':{'rowid':1},'row':{'a':1}} ");
}

KIT_TEST(a_restart_is_no_reset, set_up)
{
    expect_changes(k, "t", RESET);
    kit_reopen(k);
    kit_execute(k, "DELETE FROM t");
    expect_changes(k, "t", "{'op':'delete','key':{'id':1}} ");
}

KIT_TEST(its_beginning_goes_and_who_is_behind_is_told, set_up)
{
    kit_execute(k, "CALL changes.enable('t', 1048576, '1m')");
    for (int i = 0; i < 5; i++) {
        kit_execute(k, "UPDATE t SET note = hex(zeroblob(200000))");
    }
    kit_execute(k, "CALL log.sweep");
    expect_read(k, "SELECT first, last FROM log_ends", "rows first:INTEGER,last:INTEGER | 4,6");
    expect_read(k, "CALL changes.read('t', 3)", "error gone: ...");
    expect_read(k, "CALL changes.read('t', 8)", "error gone: ...");
    expect_read(k, "CALL changes.read('t', 7)", "rows position:INTEGER,at:INTEGER,body:ANY");
    kit_execute(k, "UPDATE t SET note = hex(zeroblob(600000))");
    expect_read(k, "SELECT body FROM log_records WHERE position = 7",
                "rows body:ANY | '{\"op\":\"put\",\"key\":{\"id\":1},\"large\":true}'");
}

KIT_TEST(a_group_goes_on_behind_what_it_has_committed, set_up)
{
    kit_execute(k, "UPDATE t SET note = 1");
    expect_read(k, "CALL changes.read('T', 0, 1)", "...| 1,...");
    expect_write(k, "CALL changes.commit('T', 'g', 1)", "...| 1...");
    expect_read(k, "CALL changes.read('T', 0, 1, 1000, 'g')", "...| 2,...");
    expect_write(k, "CALL changes.commit('t', 'g', 2)", "...| 2...");
    expect_write(k, "CALL changes.commit('t', 'g', 1)", "...| 2...");
    assert_null(strchr(kit_query(k, "CALL changes.read('t', 0, 1, 1000, 'g')"), '|'));
    expect_write(k, "CALL changes.commit('t', 'g', 3)", "error gone: ...");
}

KIT_TEST(only_tables_with_rowids_can_be_followed, set_up)
{
    kit_execute(k, "CREATE TABLE w(a PRIMARY KEY) WITHOUT ROWID; CREATE VIEW v AS SELECT 1");
    expect_write(k, "CALL changes.enable('w')", "error not_found: ...");
    expect_write(k, "CALL changes.enable('v')", "error not_found: ...");
    expect_write(k, "CALL changes.enable('none')", "error not_found: ...");
    expect_write(k, "CALL changes.enable('t', 5)", "error invalid: ...");
    expect_read(k, "CALL changes.read('w')", "error not_found: ...");
}

KIT_TEST(who_ends_it_and_begins_again_gets_a_reset, set_up)
{
    expect_changes(k, "t", RESET);
    RUN(k, "CALL changes.disable('t')", "UPDATE t SET note = 1");
    expect_changes(k, "t", "");
    expect_write(k, "CALL changes.enable('t')", "rows position | 2");
    expect_changes(k, "t", RESET);
}

KIT_TEST(too_many_rows_at_once_are_a_reset, set_up)
{
    expect_changes(k, "t", RESET);
    kit_execute(k, "WITH RECURSIVE n(i) AS (SELECT 2 UNION ALL SELECT i + 1 FROM n WHERE i < 110000)"
                   " INSERT INTO t SELECT i, i, i FROM n");
    expect_changes(k, "t", RESET);
}

/* A copy that is kept up to date by the records alone. */
static void copy_changes(struct kit *k)
{
    kit_execute(
        k, "DELETE FROM copy WHERE EXISTS (SELECT 1 FROM log_records WHERE log = 'changes.t' AND position >"
           " (SELECT position FROM log_groups) AND body ->> 'op' = 'reset')");
    kit_execute(
        k, "INSERT OR REPLACE INTO copy SELECT body ->> 'key', body ->> 'row' FROM log_records"
           " WHERE log = 'changes.t' AND position > (SELECT position FROM log_groups) ORDER BY position");
    RUN(k, "DELETE FROM copy WHERE row IS NULL",
        "CALL log.commit('changes.t', 'test', (SELECT last FROM log_ends WHERE log = 'changes.t'))");
}

/* In them @ stands for a digit. */
KIT_TEST(who_applies_all_records_has_the_table, set_up)
{
    static const char *const statements[] = {
        "INSERT OR IGNORE INTO t VALUES(@, @, 1)",
        "REPLACE INTO t VALUES(@, @, 2)",
        "UPDATE OR IGNORE t SET id = @ WHERE id = @",
        "UPDATE OR REPLACE t SET name = @ WHERE id = @",
        "UPDATE t SET note = note + @ WHERE id < @",
        "DELETE FROM t WHERE id = @ OR name = @",
        "INSERT INTO t VALUES(@, @, 3) ON CONFLICT(id) DO UPDATE SET name = NULL, note = note + 1",
        "UPDATE OR FAIL t SET name = @ WHERE id IN (@, 1, 2)",
    };
    struct rng rng;

    rng_init(&rng, 5);
    expect_changes(k, "t", RESET);
    RUN(k, "CREATE TABLE copy(key TEXT PRIMARY KEY, row)", "DELETE FROM t");
    for (int round = 0; round < 150; round++) {
        char sql[1000];
        size_t at = 0;

        for (uint64_t n = rng_between(&rng, 1, 6); n > 0; n--) {
            for (const char *from = statements[rng_between(&rng, 0, 7)]; *from != '\0'; from++) {
                sql[at++] = *from == '@' ? (char)('0' + rng_between(&rng, 1, 8)) : *from;
            }
            sql[at++] = ';';
        }
        sql[at] = '\0';
        kit_execute(k, sql);
        copy_changes(k);
        expect_read(k,
                    "SELECT (SELECT count(*) FROM t) - (SELECT count(*) FROM copy) AS "
                    "more, count(*) AS other FROM"
                    " (SELECT json_object('id', id, 'name', name, 'note', note) FROM t "
                    "EXCEPT SELECT row FROM copy)",
                    "rows more,other | 0,0");
    }
}
