/* What schema tools and programs see of the stores' tables (storage/stores/store_tables.h). */
#include "tests/unit/storage/kit.h"

#define TABLES "SELECT group_concat(name) FROM sqlite_master WHERE type IN ('table', 'view')"

static void set_up(struct kit *k)
{
    kit_open_file(k);
    RUN(k, "CREATE TABLE users(id INTEGER PRIMARY KEY)", "CALL queue.put('mail', 'hello')",
        "CALL queue.cancel(1)", "CALL log.append('l', 'a')", "CALL task.claim('t', 'a')",
        "CALL usage.record('r', 'a', '{\"n\":1}')", "CALL blob.sweep()", "CALL rule.fill('.')");
}

/* On a reader, and in an entry of the log. */
static void expect_both(struct kit *k, const char *sql, const char *shown)
{
    expect_read(k, sql, shown);
    expect_answer(k, REQUEST(sql), shown);
}

static struct buf with_text(enum command_op op, const char *sql, const char *text)
{
    const struct value v = {.type = VALUE_TEXT, .bytes = kit_cursor(text)};
    struct buf command = {.max = SIZE_MAX};

    command_put_sql(&command, op, 0, 1);
    command_put_statement(&command, sql, strlen(sql), 1);
    command_put_parameter(&command, "", 0, &v);
    return command;
}

KIT_TEST(no_list_of_the_schema_has_an_object_of_a_store, set_up)
{
    expect_both(k, "SELECT name FROM sqlite_master", "rows name:TEXT | 'users'");
    expect_read(k, "SELECT m.name, p.name FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) p",
                "... | 'users','id'");
    expect_both(k, "SELECT name FROM pragma_table_list WHERE name NOT LIKE 'sqlite%'", "rows name | 'users'");
    expect_both(k, "CALL queue.stats('mail'); SELECT name FROM sqlite_master", "rows name:TEXT | 'users'");
    /* The order is that of a hash table, and depends on the version of SQLite. */
    bool users_first = strstr(kit_query(k, "PRAGMA main.table_list"), "strict | 'main','users'") != NULL;
    expect_both(k, "PRAGMA main.table_list",
                users_first ? "rows schema,name,type,ncol,wr,strict | 'main','users','table',1,0,0"
                              " | 'main','sqlite_schema','table',5,0,0"
                            : "rows schema,name,type,ncol,wr,strict | 'main','sqlite_schema','table',5,0,0"
                              " | 'main','users','table',1,0,0");
}

KIT_TEST(a_statement_finds_the_table_of_a_store_that_it_names, set_up)
{
    static const char by_parameter[] = "SELECT type FROM sqlite_master WHERE name = ?";
    RUN(k, "CREATE INDEX mine ON usage_records(task_id)",
        "INSERT INTO stored_procedures VALUES ('has', NULL, 'SELECT count(*) FROM sqlite_master WHERE name = "
        ":name')");

    expect_both(k, "SELECT count(*) FROM sqlite_master WHERE name = 'queue_messages'", "... | 1");
    expect_both(
        k,
        "SELECT count(*) FROM sqlite_master WHERE tbl_name = 'Blob_Parts' COLLATE NOCASE AND type = 'index'",
        "... | 1");
    expect_both(k, "SELECT tbl_name FROM sqlite_master WHERE name = 'mine'", "... | 'usage_records'");
    expect_both(k, "SELECT group_concat(name) FROM sqlite_master WHERE name LIKE 'task\\_%' ESCAPE '\\'",
                "... | 'task_owners,task_leases,task_states'");
    expect_both(k, "SELECT name FROM sqlite_master WHERE name NOT GLOB 'queue*' AND sql LIKE '%TABLE%'",
                "rows name:TEXT | 'users'");
    expect_both(k, "SELECT wr FROM pragma_table_list WHERE name = 'log_ends'", "... | 1");
    expect_read(k, "SELECT count(*) FROM pragma_table_info('queue_bodies')", "... | 2");
    expect_answer(k, with_text(COMMAND_SQL_REQUEST, by_parameter, "log_surplus"), "rows type:TEXT | 'view'");
    expect_answer(k, with_text(COMMAND_SQL_REQUEST, by_parameter, "x') OR 1 --"), "rows type:TEXT");
    expect_both(k, "CALL has('task_owners')", "... | 1");
    expect_both(k, "CALL has('log_records')", "... | 1");
}

KIT_TEST(a_statement_that_leaves_out_the_own_tables_itself_finds_the_stores, set_up)
{
    expect_both(
        k,
        "SELECT count(*) FROM sqlite_schema WHERE name NOT LIKE 'quorate\\_%' ESCAPE '\\' AND type = 'table' "
        "AND name GLOB '?ueue_*'",
        "... | 4");
}

KIT_TEST(the_table_of_a_store_can_be_followed, set_up)
{
    RUN(k, "CALL changes.enable('usage_records')");

    expect_read(k, "SELECT name FROM log_changes", "... | 'usage_records'");
}

KIT_TEST(a_table_of_a_client_is_listed_and_dropped_whatever_its_name, kit_open_file)
{
    RUN(k, "CALL queue.put('mail', 'hello')", "CREATE TABLE queue_jobs(id)", "CREATE TABLE _imports(id)",
        "CREATE TABLE log_records(log TEXT NOT NULL, line)", "CREATE INDEX blob_uses ON log_records(line)");

    expect_both(k, TABLES, "... | 'queue_jobs,_imports,log_records'");
    RUN(k, "DROP INDEX blob_uses", "DROP TABLE queue_jobs", "DROP TABLE _imports", "DROP TABLE log_records");
    expect_both(k, TABLES, "... | NULL");
}

KIT_TEST(a_table_of_a_store_stays_hidden_with_an_added_column, set_up)
{
    RUN(k, "ALTER TABLE usage_records ADD COLUMN note TEXT", "ALTER TABLE log_records ADD COLUMN note TEXT");

    expect_both(k, TABLES, "... | 'users'");
}

KIT_TEST(an_object_of_a_store_is_dropped_only_with_the_name_of_its_schema, set_up)
{
    static const char *const drops[] = {
        "DROP TABLE queue_messages",
        "drop table if exists `Queue_Bodies`;",
        "DROP TABLE \"stored_procedures\"",
        "DROP VIEW [log_surplus]",
        "DROP INDEX queue_first",
        "DROP TRIGGER queue_deleted",
        "SELECT 1; /* a */ DROP TABLE stored_queue_results",
        "SELECT 1;; DROP TABLE queue_messages",
        "\xef\xbb\xbf -- from a file with a byte order mark\nDROP TABLE queue_messages",
    };

    for (size_t i = 0; i < sizeof drops / sizeof drops[0]; i++) {
        expect_write(k, drops[i], "error ...is reserved...");
    }
    expect_answer(k, REQUEST("CALL queue.take('mail')"), "...'hello'...");
    RUN(k, "DROP TABLE main.task_states", "DROP TABLE IF EXISTS task_states");
    expect_read(k, "SELECT * FROM task_states", "error no such table...");
}

KIT_TEST(entries_of_rules_3_drop_the_table_of_a_store_after_an_empty_statement, kit_open_file)
{
    k->command_version = COMMAND_VERSION_3;
    RUN(k, "CALL queue.put('mail', 'hello')");

    RUN(k, "; DROP TABLE queue_messages");

    expect_read(k, "SELECT * FROM queue_messages", "error no such table...");
}

KIT_TEST(entries_of_rules_2_list_and_drop_the_tables_of_stores, kit_open_file)
{
    k->command_version = COMMAND_VERSION_2;
    RUN(k, "CALL task.claim('t', 'a')");

    expect_answer(k, REQUEST(TABLES), "... | 'task_owners,task_states,stored_task_leases'");
    RUN(k, "DROP TABLE task_states");
}

/* ---- tables of clients that have the names of a store's ---- */

#define BASE "SELECT value FROM quorate_state WHERE key = 'base'"

static bool moves_base(struct kit *k, const char *sql)
{
    char before[100];

    snprintf(before, sizeof before, "%s", kit_query(k, BASE));
    RUN(k, sql);
    return strcmp(before, kit_query(k, BASE)) != 0;
}

KIT_TEST(only_a_change_of_a_clients_table_moves_the_base_whatever_its_name, kit_open_file)
{
    k->command_version = COMMAND_VERSION_3;
    RUN(k, "CREATE TABLE t(n)");
    assert_false(moves_base(k, "CREATE TABLE usage_records(n)"));
    assert_false(moves_base(k, "INSERT INTO usage_records VALUES (1)"));

    k->command_version = COMMAND_VERSION_4;

    assert_false(moves_base(k, "CALL queue.put('mail', 'hello')"));
    assert_false(moves_base(k, "CALL log.append('l', 'a')"));
    assert_false(moves_base(k, "CALL queue.cancel(1)"));
    assert_true(moves_base(k, "UPDATE usage_records SET n = 2"));
    assert_true(moves_base(k, "CREATE INDEX mine ON usage_records(n)"));
    assert_true(moves_base(k, "CREATE VIEW task_states AS SELECT 1"));
    kit_reopen(k);
    assert_true(moves_base(k, "UPDATE usage_records SET n = 3"));
    assert_false(moves_base(k, "CALL blob.sweep()"));
}

KIT_TEST(a_clients_table_log_changes_is_no_list_of_feeds, kit_open_file)
{
    RUN(k, "CREATE TABLE log_changes(what)", "INSERT INTO log_changes VALUES ('x')", "CREATE TABLE t(n)");

    expect_read(k, "SELECT what FROM log_changes", "... | 'x'");
}

KIT_TEST(a_store_does_not_write_the_tables_of_a_client, kit_open_file)
{
    RUN(k, "CREATE TABLE task_owners(task PRIMARY KEY, agent, token, until, version DEFAULT 0)",
        "CREATE TABLE task_states(task, version, agent, at, data)");

    expect_write(k, "CALL task.claim('t', 'a')", "error conflict: ...task_owners already exists");
    expect_read(k, "SELECT count(*) FROM task_owners", "... | 0");
}

KIT_TEST(a_clients_table_is_analyzed_whatever_its_name, kit_open_file)
{
    RUN(k, "CALL queue.put('mail', 'hello')", "CREATE TABLE usage_records(n)",
        "INSERT INTO usage_records VALUES (1)", "ANALYZE");

    expect_read(k, "SELECT tbl FROM sqlite_stat1", "rows tbl | 'usage_records'");
}

/* ---- the stored files ---- */

KIT_TEST(the_tables_of_the_files_are_hidden_and_guarded_from_rules_4_on, kit_open_file)
{
    static const char tables[] = "CREATE TABLE IF NOT EXISTS stored_files(\n  name       TEXT PRIMARY KEY,\n "
                                 " format     INTEGER NOT NULL, tag);"
                                 "CREATE TABLE IF NOT EXISTS stored_file_pages(name TEXT NOT NULL, page "
                                 "INTEGER NOT NULL, version INTEGER NOT NULL, data);"
                                 "CREATE TABLE IF NOT EXISTS stored_file_changes(name TEXT, version INTEGER, "
                                 "page INTEGER, base INTEGER, at);";
    k->command_version = COMMAND_VERSION_3;
    RUN(k, tables, "DROP TABLE stored_file_changes", tables);
    expect_answer(k, REQUEST(TABLES), "... | 'stored_files,stored_file_pages,stored_file_changes'");

    k->command_version = COMMAND_VERSION_4;

    expect_both(k, "SELECT count(*) FROM sqlite_master", "... | 0");
    expect_write(k, "DROP TABLE stored_files", "error ...is reserved...");
    expect_write(k, "DROP TABLE IF EXISTS `stored_file_pages`", "error ...is reserved...");
    expect_write(k, "DROP TABLE stored_file_changes", "error ...is reserved...");
    RUN(k, "DROP TABLE main.stored_files", "CREATE TABLE stored_files(name TEXT PRIMARY KEY)");
    expect_both(k, TABLES, "... | 'stored_files'");
}

KIT_TEST(a_byte_order_mark_does_not_hide_a_reserved_name, kit_open_file)
{
    RUN(k, "CREATE TABLE t (\xef\xbb\xbfid)");

    expect_write(k, "CREATE TABLE r (a REFERENCES \xef\xbb\xbfquorate_state (x))", "error ...reserved...");
    expect_write(k, "ALTER TABLE t ADD a REFERENCES \vquorate_state (x)", "error ...reserved...");
    expect_write(k, "ALTER TABLE t RENAME TO \xef\xbb\xbfquorate_mine", "error ...reserved...");

    expect_read(k, "SELECT id FROM t", "rows id...");
}
