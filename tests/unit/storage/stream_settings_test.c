/* Clients with different PRAGMAs take turns. Each gets its own settings, and no statement is compiled anew.
 */
#include "storage/stores/procedures.h"
#include "tests/unit/storage/kit.h"

enum { TURNS = 10 };

static sqlite3 *writer;

static int note_first_connection(sqlite3 *db, const char **ret_error, const struct sqlite3_api_routines *api)
{
    writer = writer == NULL && sqlite3_db_readonly(db, "main") == 0 ? db : writer;
    return SQLITE_OK;
}

static void open_family(struct kit *k)
{
    writer = NULL;
    sqlite3_auto_extension((void (*)(void))note_first_connection);
    kit_open_file(k);
    sqlite3_reset_auto_extension();
    RUN(k, "CREATE TABLE parent (id INTEGER PRIMARY KEY)", "CREATE TABLE child (parent REFERENCES parent)",
        PROCEDURES_TABLE_SQL,
        "INSERT INTO stored_procedures VALUES ('adopt', '', 'INSERT INTO child VALUES (8)')");
}

static void expect_with(struct kit *k, unsigned flags, const char *sql, const char *shown)
{
    struct buf command = EXECUTE(sql);

    command_add_stream(&command, &(struct command_stream){.flags = (uint16_t)flags});
    expect_answer(k, command, shown);
}

/* Counts the statements with that text that have run in most turns, and were compiled only once. */
static unsigned count_kept(const char *sql)
{
    unsigned count = 0;

    for (sqlite3_stmt *s = sqlite3_next_stmt(writer, NULL); s != NULL; s = sqlite3_next_stmt(writer, s)) {
        count += strcmp(sqlite3_sql(s), sql) == 0 &&
                 sqlite3_stmt_status(s, SQLITE_STMTSTATUS_RUN, 0) >= TURNS / 2 &&
                 sqlite3_stmt_status(s, SQLITE_STMTSTATUS_REPREPARE, 0) <= 1;
    }
    return count;
}

KIT_TEST(clients_with_and_without_foreign_keys_each_keep_their_statements, open_family)
{
    for (unsigned i = 0; i < TURNS; i++) {
        expect_with(k, STREAM_FOREIGN_KEYS_ON, "INSERT INTO child VALUES (NULL)", "write ...");
        expect_with(k, 0, "INSERT INTO child VALUES (NULL)", "write ...");
        expect_with(k, 0, "INSERT INTO child VALUES (7)", "write ...");
        expect_with(k, STREAM_FOREIGN_KEYS_ON, "INSERT INTO child VALUES (7)", "error FOREIGN KEY...");
        expect_with(k, 0, "CALL adopt", "write ...");
        expect_with(k, STREAM_FOREIGN_KEYS_ON, "CALL adopt", "error FOREIGN KEY...");
    }

    assert_int_equal(count_kept("INSERT INTO child VALUES (NULL)"), 2);
    assert_int_equal(count_kept("INSERT INTO child VALUES (8)"), 2);
}

KIT_TEST(clients_with_other_triggers_and_like_each_keep_their_statements, open_family)
{
    static const char replace[] = "REPLACE INTO word VALUES ('Ab')";
    static const char match[] = "INSERT INTO matched SELECT text FROM word WHERE text LIKE 'a%'";
    RUN(k, "CREATE TABLE word (text TEXT PRIMARY KEY)", "CREATE TABLE deleted (text)",
        "CREATE TABLE matched (text)", "INSERT INTO word VALUES ('Ab')",
        "CREATE TRIGGER g AFTER DELETE ON word BEGIN INSERT INTO deleted VALUES (old.text); END");

    for (unsigned i = 0; i < TURNS; i++) {
        expect_with(k, STREAM_RECURSIVE_TRIGGERS, replace, "write ...");
        expect_with(k, 0, replace, "write ...");
        expect_with(k, STREAM_CASE_SENSITIVE_LIKE, match, "write ...");
        expect_with(k, 0, match, "write ...");
    }

    expect_read(k, "SELECT (SELECT count(*) FROM deleted) AS d, count(*) AS m FROM matched",
                "rows d,m | 10,10");
    assert_int_equal(count_kept(replace), 2);
    assert_int_equal(count_kept(match), 2);
}

KIT_TEST(a_full_text_table_keeps_no_statement_that_foreign_keys_change, open_family)
{
    RUN(k, "CREATE VIRTUAL TABLE note USING fts5(text)", "INSERT INTO note VALUES ('a'), ('b'), ('c')",
        "CREATE TABLE remark (note REFERENCES note_content ON DELETE CASCADE)",
        "INSERT INTO remark VALUES (1), (2), (3)");

    expect_with(k, STREAM_FOREIGN_KEYS_ON, "DELETE FROM note WHERE rowid = 1", "write ...");
    expect_with(k, 0, "DELETE FROM note WHERE rowid = 2", "write ...");
    expect_with(k, STREAM_FOREIGN_KEYS_ON, "DELETE FROM note WHERE rowid = 3", "write ...");

    expect_read(k, "SELECT note FROM remark", "rows note | 2");
}

KIT_TEST(a_full_text_table_reads_its_view_with_the_like_of_each_client, open_family)
{
    static const char copy[] = "INSERT INTO copy SELECT body FROM search";
    RUN(k, "CREATE TABLE doc (id, kind TEXT, body)", "CREATE INDEX kinds ON doc (kind)",
        "INSERT INTO doc VALUES (1, 'public', 'a'), (2, 'Public', 'b')", "CREATE TABLE copy (body)",
        "CREATE VIEW shown AS SELECT id, body FROM doc WHERE kind Like 'pub%'",
        "CREATE VIRTUAL TABLE search USING fts5(body, content = shown, content_rowid = id)");

    expect_with(k, STREAM_CASE_SENSITIVE_LIKE, copy, "write ...");
    expect_with(k, 0, copy, "write ...");

    expect_read(k, "SELECT body FROM copy", "rows body | 'a' | 'a' | 'b'");
}

KIT_TEST(a_table_may_have_the_name_of_a_pragma, open_family)
{
    RUN(k, "CREATE TABLE pragma_foreign_key_list (a)");

    expect_with(k, STREAM_FOREIGN_KEYS_ON, "INSERT INTO child VALUES (NULL)", "write ...");
}
