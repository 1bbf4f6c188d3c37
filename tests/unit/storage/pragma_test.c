/* Every PRAGMA that this SQLite has, read as programs do. */
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

enum { NAMES_MAX = 100 };

struct scene {
    struct kit kit;
    sqlite3 *plain; /* a connection without any rules */
    char name[NAMES_MAX][40];
    unsigned names;
};

static void set_up(struct scene *s)
{
    sqlite3_stmt *names;

    kit_open_file(&s->kit);
    kit_execute(&s->kit, "CREATE TABLE t (a)");
    s->plain = plain_open(":memory:");
    assert_int_equal(sqlite3_prepare_v2(s->plain, "PRAGMA pragma_list", -1, &names, NULL), SQLITE_OK);
    while (sqlite3_step(names) == SQLITE_ROW && s->names < NAMES_MAX) {
        snprintf(s->name[s->names++], 40, "%s", (const char *)sqlite3_column_text(names, 0));
    }
    sqlite3_finalize(names);
    assert_in_range(s->names, 50, NAMES_MAX - 1);
}

static void tear_down(struct scene *s)
{
    sqlite3_close(s->plain);
    kit_close(&s->kit);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), tear_down(s))

static bool is(const char *name, const char *other)
{
    return strcmp(name, other) == 0;
}

SCENE_TEST(each_is_read_with_the_columns_that_sqlite_gives)
{
    for (unsigned i = 0; i < s->names; i++) {
        char sql[60];
        sqlite3_stmt *plain;
        snprintf(sql, sizeof sql, "PRAGMA %s", s->name[i]);
        assert_int_equal(sqlite3_prepare_v2(s->plain, sql, -1, &plain, NULL), SQLITE_OK);
        sqlite3_step(plain);
        const char *wanted = is(s->name[i], "optimize")        ? "error"
                             : sqlite3_column_count(plain) > 0 ? "rows"
                                                               : "empty";
        sqlite3_finalize(plain);

        const char *answer = kit_query(&s->kit, sql);
        if (strncmp(answer, wanted, strlen(wanted)) != 0) {
            fail_msg("%s: %s, but: %s", sql, wanted, answer);
        }
        answer = kit_execute(&s->kit, sql);
        if (strcmp(answer, "write 0/0") != 0) {
            fail_msg("%s: %s", sql, answer);
        }
    }
}

/* What is the same on every node is known to each of them. */
SCENE_TEST(a_setting_that_cannot_be_changed_is_answered_beside_writes)
{
    static const char *const settings[] = {"journal_mode",       "locking_mode",   "auto_vacuum",
                                           "recursive_triggers", "trusted_schema", "writable_schema",
                                           "secure_delete",      "encoding",       "legacy_alter_table",
                                           "page_size",          "user_version",   "foreign_keys"};
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        char sql[60], wanted[100];
        snprintf(sql, sizeof sql, "PRAGMA %s", settings[i]);
        snprintf(wanted, sizeof wanted, "write 0/0; %s", kit_query(&s->kit, sql));
        expect_answer(&s->kit, REQUEST("DELETE FROM t WHERE a = 0", sql), wanted);
    }
    expect_answer(&s->kit, REQUEST("DELETE FROM t", "PRAGMA page_count"), "...may differ between nodes...");
}

KIT_TEST(tuning_is_answered_as_sqlite_does_and_has_no_effect, kit_open_file)
{
    static const char *const answers[][2] = {
        {"PRAGMA journal_mode=WAL;", "rows journal_mode | 'wal'"},
        {"pragma \"main\".Journal_Mode('delete')", "rows journal_mode | 'wal'"},
        {"PRAGMA busy_timeout = 5000", "rows timeout | 5000"},
        {"PRAGMA journal_size_limit = -1", "rows journal_size_limit | -1"},
        {"PRAGMA mmap_size = '1; DROP TABLE t'", "rows mmap_size | 1"},
        {"PRAGMA locking_mode = NORMAL", "rows locking_mode | 'normal'"},
        {"PRAGMA secure_delete = OFF; PRAGMA journal_mode", "rows journal_mode | 'wal'"},
        {"PRAGMA wal_checkpoint(TRUNCATE)", "rows busy,log,checkpointed | 0,0,0"},
        {"PRAGMA synchronous = NORMAL", "empty"},
        {"PRAGMA page_size = 8192", "empty"},
        {"PRAGMA auto_vacuum = INCREMENTAL", "empty"},
        {"PRAGMA encoding = 'utf8'", "empty"},
        {"PRAGMA trusted_schema = OFF", "empty"},
        {"PRAGMA locking_mode = EXCLUSIVE", "error ...not set..."},
        {"PRAGMA journal_mode = WAL DELETE", "error ..."},
        {"PRAGMA busy_timeout(5", "error ..."},
    };
    for (size_t i = 0; i < sizeof answers / sizeof answers[0]; i++) {
        expect_read(k, answers[i][0], answers[i][1]);
        expect_answer(k, REQUEST(answers[i][0]), answers[i][1]);
    }
    expect_read(k, "PRAGMA busy_timeout", "rows timeout | 10000");
    expect_answer(k, REQUEST("PRAGMA secure_delete", "PRAGMA trusted_schema"), "... | 1; ... | 1");
}

KIT_TEST(older_rules_refuse_another_journal_mode_as_their_release_does, kit_open_file)
{
    k->command_version = COMMAND_VERSION_1;
    expect_write(k, "PRAGMA journal_mode = DELETE", "error ...may be read but not set...");
    expect_answer(k, REQUEST("PRAGMA busy_timeout = 5"), "empty");
}

KIT_TEST(legacy_alter_table_lasts_to_the_end_of_its_request, kit_open_file)
{
#define REBUILD "CREATE TABLE new(a CHECK (a > 0)); DROP TABLE t; ALTER TABLE new RENAME TO t"
    RUN(k, "CREATE TABLE t(a)", "CREATE VIEW v AS SELECT a FROM t");
    expect_write(k, "PRAGMA legacy_alter_table = ON", "error ...ends with its request...");
    expect_write(k, "PRAGMA legacy_alter_table = ON x; SELECT 1", "error ...syntax...");
    expect_write(k, "PRAGMA legacy_alter_table = ON; SELECT nothing", "error ...");
    expect_write(k, "PRAGMA legacy_alter_table = ON; PRAGMA legacy_alter_table = OFF; " REBUILD,
                 "error ...view v...");
    expect_write(k, REBUILD, "error ...view v...");
    expect_answer(k, REQUEST("PRAGMA legacy_alter_table = 1", REBUILD, "PRAGMA legacy_alter_table"),
                  "...write...| 1");
    expect_answer(k, REQUEST("PRAGMA legacy_alter_table"), "... | 0");
    expect_read(k, "SELECT count(*) FROM v", "... | 0");
    /* SQLite would leave a name in the schema that it cannot read. */
    expect_write(
        k, "PRAGMA legacy_alter_table = ON; CREATE INDEX i ON t(a) WHERE t.a; ALTER TABLE t RENAME TO u",
        "error ...");
    kit_reopen(k);
#undef REBUILD
}

/* Statements of procedures stay compiled. */
KIT_TEST(recursive_triggers_last_to_the_end_of_their_request, kit_open_file)
{
    RUN(k, "CREATE TABLE t(a)", "CALL job.list",
        "CREATE TRIGGER r AFTER INSERT ON t WHEN new.a < 5 BEGIN INSERT INTO t VALUES (new.a + 1); END",
        "INSERT INTO stored_procedures VALUES ('p', NULL, 'DELETE FROM t; INSERT INTO t VALUES (1); SELECT "
        "max(a) FROM t')");
    expect_write(k, "CALL p", "... | 2");
    expect_write(k, "PRAGMA recursive_triggers = ON; CALL p", "... | 5");
    expect_write(k, "CALL p", "... | 2");
    expect_write(k, "PRAGMA recursive_triggers = ON; CALL p; INSERT OR ROLLBACK INTO t(rowid) VALUES (1)",
                 "...UNIQUE...");
    expect_write(k, "CALL p", "... | 2");
}
