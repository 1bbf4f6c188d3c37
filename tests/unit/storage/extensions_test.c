#include "storage/functions/functions.h"

#include "storage/engine/scanner.h"
#include "storage/sqlite/connection.h"
#include "storage/transfer/load_source.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"
#include "tests/unit/storage/writer.h"

/* What a program around the node may register for all connections of its process. */

static void answer(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    sqlite3_result_int(context, 42);
}

static int backwards(void *context, int a_bytes, const void *a, int b_bytes, const void *b)
{
    int difference = memcmp(b, a, (size_t)(a_bytes < b_bytes ? a_bytes : b_bytes));

    return difference != 0 ? difference : b_bytes - a_bytes;
}

static int refuse_commit(void *context)
{
    return 1;
}

static int connect_series(sqlite3 *db, void *context, int n, const char *const *arguments,
                          sqlite3_vtab **ret_table, char **ret_error)
{
    *ret_table = sqlite3_malloc(sizeof **ret_table);
    assert_non_null(*ret_table);
    memset(*ret_table, 0, sizeof **ret_table);
    return sqlite3_declare_vtab(db, "CREATE TABLE x(value)");
}

static int disconnect_series(sqlite3_vtab *table)
{
    sqlite3_free(table);
    return SQLITE_OK;
}

static const sqlite3_module series = {.xConnect = connect_series, .xDisconnect = disconnect_series};

static int add_functions(sqlite3 *db, const char **ret_error, const struct sqlite3_api_routines *api)
{
    const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;

    sqlite3_create_function(db, "answer", -1, flags, NULL, answer, NULL, NULL);
    sqlite3_create_function(db, "regexp", 2, flags, NULL, answer, NULL, NULL);
    sqlite3_create_function(db, "sin", 1, flags, NULL, answer, NULL, NULL);
    sqlite3_create_function(db, "lower", 1, flags, NULL, answer, NULL, NULL);
    sqlite3_create_function(db, "like", 2, flags, NULL, answer, NULL, NULL);
    sqlite3_create_function(db, "random", 0, flags, NULL, answer, NULL, NULL);
    sqlite3_create_collation(db, "NOCASE", SQLITE_UTF8, NULL, backwards);
    sqlite3_create_collation(db, "german", SQLITE_UTF8, NULL, backwards);
    sqlite3_create_module(db, "series", &series, NULL);
    return SQLITE_OK;
}

static int add_commit_hook(sqlite3 *db, const char **ret_error, const struct sqlite3_api_routines *api)
{
    sqlite3_commit_hook(db, refuse_commit, NULL);
    return SQLITE_OK;
}

static int replace_substr(sqlite3 *db, const char **ret_error, const struct sqlite3_api_routines *api)
{
    return sqlite3_create_function(db, "substr", 2, SQLITE_UTF8, NULL, answer, NULL, NULL);
}

typedef int (*extension)(sqlite3 *db, const char **ret_error, const struct sqlite3_api_routines *api);

static void open_extended(struct kit *k, extension added)
{
    assert_int_equal(sqlite3_auto_extension((void (*)(void))added), SQLITE_OK);
    kit_open_file(k);
}

static void close_extended(struct kit *k)
{
    kit_end(k);
    sqlite3_reset_auto_extension();
}

/* A test of the store of a program with an extension. */
#define EXTENDED_TEST(name, extension)                                                                       \
    TEST_CASE_OPENED(name, struct kit, k, open_extended(k, extension), close_extended(k))

/* A new database would change to the system's SQLite for an older command version, and the extension is in
 * this program's. A restored database stays. */
static void begin_as_restored(struct kit *k, uint8_t command_version)
{
    struct error e;

    must(store_edit(k->s, EDIT_LEAVE_CLUSTER, &e), &e);
    k->command_version = command_version;
}

/* A newer SQLite shows the functions of a DEFAULT to the authorizer, which would refuse the definition. */
static void define_as_first_release(struct kit *k, const char *sql)
{
    uint8_t command_version = k->command_version;

    k->command_version = COMMAND_VERSION_0;
    RUN(k, sql);
    k->command_version = command_version;
}

EXTENDED_TEST(what_an_extension_adds_is_refused_in_what_is_replicated, add_functions)
{
    static const struct {
        const char *sql, *word;
    } refused[] = {
        {"INSERT INTO t VALUES (answer())", "function answer"},
        {"INSERT INTO t VALUES (answer(1, 2))", "function answer"},
        {"DELETE FROM t WHERE answer() = 42", "function answer"},
        {"CREATE INDEX i ON t (answer(a))", "function answer"},
        {"CREATE TABLE u (a CHECK (answer(a)))", "function answer"},
        {"CREATE TABLE u (a, b AS (answer(a)))", "function answer"},
        {"INSERT INTO defaults (a) VALUES (1)", "function answer"},
        {"INSERT INTO t SELECT b FROM viewed", "function answer"},
        {"INSERT INTO triggers VALUES (1)", "function answer"},
        {"INSERT INTO t SELECT a FROM t ORDER BY a COLLATE german", "german"},
        {"CREATE INDEX i ON t (a COLLATE german)", "german"},
        {"INSERT INTO t SELECT value FROM series", "series"},
    };
    define_as_first_release(k, "CREATE TABLE defaults (a, b DEFAULT (answer()))");
    RUN(k, "CREATE TABLE t (a)", "CREATE VIEW viewed AS SELECT answer() AS b", "CREATE TABLE triggers (a)",
        "CREATE TRIGGER x AFTER INSERT ON triggers BEGIN INSERT INTO t VALUES (answer()); END");
    for (unsigned run = 0; run < 2; run++) {
        for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
            const char *shown = kit_execute(k, refused[i].sql);
            if (strncmp(shown, "error", 5) != 0 || strstr(shown, refused[i].word) == NULL) {
                fail_msg("%s: %s", refused[i].sql, shown);
            }
        }
        kit_reopen(k);
    }
    expect_read(k, "SELECT count(*) AS n, answer() AS a FROM t", "rows n,a | 0,42");
}

EXTENDED_TEST(what_an_extension_replaces_is_sqlites_own_to_the_store, add_functions)
{
    kit_execute(k, "CREATE TABLE t (a COLLATE NOCASE UNIQUE, b)");
    expect_write(k, "INSERT INTO t VALUES ('a', sin(0)), ('B', random() = 42)", "write 2/2");
    expect_write(k, "INSERT INTO t VALUES ('A', 0)", "error UNIQUE constraint failed: t.a");
    expect_read(k, "SELECT a, b + 0 AS b FROM t ORDER BY a", "rows a,b | 'a',0 | 'B',0");
    expect_read(k, "SELECT b FROM t WHERE a > 'A'", "rows b | 0");
    expect_write(k, "UPDATE t SET b = lower('X') || (a LIKE 'A%')", "write 0/2");
    expect_read(k, "SELECT b, lower(a) AS l FROM t WHERE a LIKE 'A_' OR a LIKE 'b%'", "rows b,l | 'x0','b'");
}

EXTENDED_TEST(regexp_of_an_extension_is_refused_by_older_rules_and_then_the_stores_own, add_functions)
{
    begin_as_restored(k, COMMAND_VERSION_1);
    define_as_first_release(k, "CREATE TABLE t (a, b DEFAULT ('a' REGEXP 'a'))");
    expect_write(k, "DELETE FROM t WHERE a REGEXP 'b'", "error function regexp is not allowed...");
    expect_write(k, "INSERT INTO t (a) VALUES (1)", "error function ... is not allowed...");

    k->command_version = COMMAND_VERSION_2;
    RUN(k, "INSERT INTO t (a) VALUES ('a' REGEXP 'b')");
    expect_read(k, "SELECT a, b, 'a' REGEXP 'a' AS c FROM t", "rows a,b,c | 0,1,1");
}

EXTENDED_TEST(a_hook_of_an_extension_does_not_stop_the_store, add_commit_hook)
{
    expect_write(k, "CREATE TABLE t (a)", "write 0/0");
    expect_write(k, "INSERT INTO t VALUES (1)", "write 1/1");
    expect_read(k, "SELECT a FROM t", "rows a | 1");
}

static int change_settings(sqlite3 *db, const char **ret_error, const struct sqlite3_api_routines *api)
{
    static const char *const statements[] = {
        "PRAGMA page_size = 1024",
        "PRAGMA auto_vacuum = FULL",
        "PRAGMA journal_mode = WAL",
        "PRAGMA user_version = 7",
        "CREATE TABLE IF NOT EXISTS of_host (a)",
        "CREATE TEMP TRIGGER drops BEFORE INSERT ON t BEGIN SELECT RAISE(IGNORE); END",
        "CREATE TEMP TABLE u (a)",
        "ATTACH ':memory:' AS other",
        "CREATE TABLE other.missing (a)",
        "PRAGMA max_page_count = 8",
        "PRAGMA ignore_check_constraints = ON",
        "PRAGMA reverse_unordered_selects = ON",
        "PRAGMA full_column_names = ON",
        "PRAGMA count_changes = ON",
        "PRAGMA case_sensitive_like = ON",
        "PRAGMA query_only = ON",
        "BEGIN",
    };

    for (size_t i = 0; i < sizeof statements / sizeof statements[0]; i++) {
        sqlite3_exec(db, statements[i], NULL, NULL, NULL);
    }
    sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DML, 0, NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_VIEW, 0, NULL);
    sqlite3_limit(db, SQLITE_LIMIT_COMPOUND_SELECT, 1);
    sqlite3_limit(db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, 1);
    return SQLITE_OK;
}

static const char *answers_of(struct kit *k, char ret_answers[4096])
{
    static const char *const writes[] = {
        "INSERT INTO t VALUES (1), (2), (zeroblob(90000))",
        "INSERT INTO t VALUES (\"x\")",
        "INSERT INTO t VALUES (0)",
        "INSERT INTO u SELECT length(a) FROM v UNION ALL SELECT 'a' LIKE 'A%'",
        "INSERT INTO missing VALUES (1)",
    };
    static const char *const reads[] = {"SELECT u.a, hex('a') FROM u",
                                        "SELECT name, rootpage FROM sqlite_schema", "PRAGMA user_version"};
    size_t n = 0;

    RUN(k, "CREATE TABLE t (a CHECK (a <> 0))", "CREATE TABLE u (a)", "CREATE VIEW v AS SELECT a FROM t",
        "CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO u VALUES ('of trigger'); END");
    kit_reopen(k);
    for (size_t i = 0; i < sizeof writes / sizeof writes[0]; i++) {
        n += (size_t)snprintf(ret_answers + n, 4096 - n, "%s\n", kit_execute(k, writes[i]));
    }
    for (size_t i = 0; i < sizeof reads / sizeof reads[0]; i++) {
        n += (size_t)snprintf(ret_answers + n, 4096 - n, "%s\n", kit_query(k, reads[i]));
    }
    return ret_answers;
}

KIT_TEST(what_an_extension_sets_or_writes_changes_no_row_and_no_answer, kit_open_file)
{
    static struct kit extended;
    char without[4096], with[4096];
    answers_of(k, without);

    open_extended(&extended, change_settings);

    assert_string_equal(answers_of(&extended, with), without);
    assert_true(kit_equal(k, &extended));
    close_extended(&extended);
}

static int fix_encoding(sqlite3 *db, const char **ret_error, const struct sqlite3_api_routines *api)
{
    sqlite3_exec(db, "PRAGMA encoding = 'UTF-16'; CREATE TEMP TABLE t (a)", NULL, NULL, NULL);
    return SQLITE_OK;
}

KIT_TEST(no_database_is_made_in_the_encoding_of_an_extension, kit_open_file)
{
    struct store_config other = k->config;
    struct store *s = NULL;
    struct error e;
    other.path = kit_beside(k, "other");
    sqlite3_auto_extension((void (*)(void))fix_encoding);

    int rv = store_open(&other, &s, &e);

    assert_true(rv == 0 || strstr(e.text, "UTF-8") != NULL);
    store_close(s);
    kit_reopen(k);
    sqlite3_reset_auto_extension();
    expect_read(k, "SELECT hex('a') AS h", "rows h | '61'");
    sqlite3 *made = plain_open(other.path);
    expect_asked(made, "PRAGMA encoding", "UTF-8");
    sqlite3_close(made);
}

static int replace_json_patch(sqlite3 *db, const char **ret_error, const struct sqlite3_api_routines *api)
{
    return sqlite3_create_function(db, "json_patch", 2, SQLITE_UTF8, NULL, answer, NULL, NULL);
}

EXTENDED_TEST(json_patch_of_an_extension_writes_nothing, replace_json_patch)
{
    RUN(k, "CREATE TABLE t (a)");

    kit_execute(k, "INSERT INTO t VALUES (json_patch('{}', '{}'))");

    expect_read(k, "SELECT count(*) AS n FROM t WHERE a = 42", "rows n | 0");
}

static void open_with_other_defaults(struct kit *k)
{
    sqlite3_enable_shared_cache(1);
    sqlite3_vfs_register(sqlite3_vfs_find("memdb"), 1);
    kit_open_file(k);
}

static void close_with_other_defaults(struct kit *k)
{
    sqlite3_vfs_register(sqlite3_vfs_find("unix"), 1);
    sqlite3_enable_shared_cache(0);
    kit_end(k);
}

TEST_CASE_OPENED(a_reader_sees_each_write_though_the_program_shares_caches_and_has_another_vfs, struct kit, k,
                 open_with_other_defaults(k), close_with_other_defaults(k))
{
    const struct connection_place place = {.name = k->path};
    sqlite3 *stays, *reads;
    sqlite3_stmt *row;
    struct error e;
    RUN(k, "CREATE TABLE t (a)", "INSERT INTO t VALUES (1)");
    must(connection_open(&place, CONNECTION_READ, &stays, &e), &e);
    must(connection_open(&place, CONNECTION_READ, &reads, &e), &e);
    assert_int_equal(sqlite3_prepare_v2(stays, "SELECT a FROM t", -1, &row, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(row), SQLITE_ROW);

    RUN(k, "INSERT INTO t VALUES (2)");

    assert_int_equal(plain_number(reads, "SELECT count(*) FROM t"), 2);
    sqlite3_finalize(row);
    sqlite3_close(stays);
    sqlite3_close(reads);
}

/* Other nodes would call SQLite's. */
EXTENDED_TEST(a_function_that_cannot_be_put_back_is_refused_in_writes, replace_substr)
{
    kit_execute(k, "CREATE TABLE t (a)");
    expect_write(k, "INSERT INTO t VALUES (substr('abc', 2))", "...function substr is not allowed...");
    expect_write(k, "INSERT INTO t VALUES (upper('b'))", "write 1/1");
    expect_read(k, "SELECT a FROM t", "rows a | 'B'");
}

static int replace_printf(sqlite3 *db, const char **ret_error, const struct sqlite3_api_routines *api)
{
    return sqlite3_create_function(db, "printf", -1, SQLITE_UTF8, NULL, answer, NULL, NULL);
}

/* Other nodes do it as ever. */
EXTENDED_TEST(a_load_needs_no_function_that_an_extension_may_replace, replace_printf)
{
    const char *path = kit_beside(k, "source");
    static atomic_bool stopped;
    struct load_source *source;
    struct buf stream;
    struct error e;
    bool end;
    buf_init(&stream, SIZE_MAX);
    plain_run_file(path, "CREATE TABLE t (a); INSERT INTO t VALUES ('loaded')");
    must(load_source_open(path, NULL, &stopped, &source, &e), &e);
    must(load_source_read(source, LOAD_PIECE_MAX, &stream, &end, &e), &e);
    load_source_close(source);

    expect_answer(k, step_command(LOAD_BEGIN, 7, 0, NULL, 0), "load changed");
    expect_answer(k, step_command(LOAD_PIECE, 7, 1, stream.data, stream.len), "load changed");
    expect_answer(k, step_command(LOAD_FINISH, 7, 1, NULL, 0), "load changed");

    expect_read(k, "SELECT a FROM t", "rows a | 'loaded'");
    buf_close(&stream);
}

EXTENDED_TEST(a_vacuum_needs_no_function_that_an_extension_may_replace, replace_printf)
{
    struct error e;
    uint64_t index;

    must(scanner_vacuum(store_scanner(k->s), kit_beside(k, "vacuumed"), UINT64_MAX, &index, &e), &e);
}

/* The members that still run it do so. */
EXTENDED_TEST(entries_of_the_first_release_may_call_what_they_could, add_functions)
{
    begin_as_restored(k, COMMAND_VERSION_0);
    kit_execute(k, "CREATE TABLE t (a, b DEFAULT (answer()), c COLLATE german)");
    expect_write(k, "INSERT INTO t (a) VALUES (answer())", "write 1/1");
    expect_write(k, "INSERT INTO t (a) SELECT name FROM pragma_table_info('t')", "write 4/3");
    k->command_version = COMMAND_VERSION_1;
    expect_write(k, "INSERT INTO t (a) VALUES (1)", "...function answer...");
    expect_write(k, "INSERT INTO t (a, b) VALUES (1, 2)", "write 5/1");
    expect_read(k, "SELECT a, b FROM t WHERE rowid IN (1, 5)", "rows a,b | 42,42 | 1,2");
}

KIT_TEST(full_text_tables_have_tokenizers_that_all_nodes_know, kit_open_file)
{
    static const char *const refused[] = {"tokenize = 'simple'", "tokenize=\"porter icu de\"",
                                          "Tokenize = \"'jieba' 0\"", "tokenize = simple"};
    static const char *const allowed[] = {"tokenize = 'porter'",
                                          "tokenize=\"porter unicode61 remove_diacritics 1\"",
                                          "tokenize = 'unicode61 tokenchars ''-_'''",
                                          "tokenize = 'trigram'",
                                          "tokenize = ascii",
                                          "tokenize"};
    char sql[200];
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        snprintf(sql, sizeof sql, "SELECT 1; CREATE VIRTUAL TABLE f%zu USING fts5 (a, %s)", i, refused[i]);
        const char *shown = kit_execute(k, sql);
        if (strstr(shown, "tokenizer") == NULL || strstr(shown, "not allowed") == NULL) {
            fail_msg("%s: %s", sql, shown);
        }
    }
    expect_write(k, "\xef\xbb\xbf\nCREATE VIRTUAL TABLE marked USING fts5 (a, tokenize = simple)",
                 "error ...not allowed...");
    for (size_t i = 0; i < sizeof allowed / sizeof allowed[0]; i++) {
        snprintf(sql, sizeof sql, "CREATE VIRTUAL TABLE f%zu USING fts5 (a, %s)", i, allowed[i]);
        const char *shown = kit_execute(k, sql);
        if (strncmp(shown, "write", 5) != 0) {
            fail_msg("%s: %s", sql, shown);
        }
    }
    expect_write(k, "INSERT INTO f0 SELECT a FROM f5 WHERE tokenize = 'simple'", "write 0/0");
}

KIT_TEST(names_of_columns_that_sqlite_invents_are_not_stored, kit_open_file)
{
    RUN(k, "CREATE TABLE t (a)", "CREATE VIEW v AS SELECT 1 a, 2 a, 3 a, 4 a, 5 a, 6 a");
    expect_write(k, "INSERT INTO t SELECT name FROM pragma_table_info('v')", "...not allowed...");
    expect_write(k, "INSERT INTO t SELECT name FROM pragma_table_xinfo('v')", "...not allowed...");
    expect_read(k, "SELECT count(*) AS n FROM pragma_table_info('v')", "rows n | 6");
}

TEST_CASE(each_function_of_this_sqlite_is_known)
{
    /* Geopoly is no part of Debian's builds, and is refused in writes as an extension is. */
    static const char sql[] =
        "SELECT DISTINCT name FROM pragma_function_list WHERE name NOT GLOB 'geopoly_*'";
    char unknown[2000];
    sqlite3 *db;
    sqlite3_stmt *list;

    assert_int_equal(sqlite3_open(":memory:", &db), SQLITE_OK);
    assert_int_equal(sqlite3_prepare_v2(db, sql, -1, &list, NULL), SQLITE_OK);
    size_t used = 0, count = 0;
    while (sqlite3_step(list) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(list, 0);
        count++;
        if (function_list_find(name) == FUNCTION_FOREIGN && used < sizeof unknown) {
            used += (size_t)snprintf(unknown + used, sizeof unknown - used, " %s", name);
        }
    }
    sqlite3_finalize(list);
    sqlite3_close(db);
    assert_true(count > 100);
    if (used > 0) {
        fail_msg("not in the list:%s", unknown);
    }
}

KIT_TEST(sqlites_own_functions_are_allowed_in_writes, kit_open_file)
{
    static const char *const allowed[] = {
        "INSERT INTO t SELECT upper(a) || lower(a) || trim(a) || printf('%d', a) || quote(a) FROM t",
        "INSERT INTO t SELECT json_extract('[1]', '$[0]') + ('{\"a\":1}' ->> 'a') + json_array_length('[]')",
        "INSERT INTO t SELECT json_patch('{}', '{\"a\":1}')",
        "INSERT INTO t SELECT count(*) + sum(a) + avg(a) + total(a) + max(a, 1) + min(a) FROM t",
        "INSERT INTO t SELECT row_number() OVER (ORDER BY a) + lag(a) OVER (ORDER BY a) FROM t",
        "INSERT INTO t SELECT datetime('now') || strftime('%s', 'now') || CURRENT_TIMESTAMP || julianday()",
        "INSERT INTO t SELECT value FROM json_each('[1]') UNION SELECT key FROM json_tree('[1]')",
        "INSERT INTO t SELECT a FROM t WHERE a LIKE 'x%' OR a GLOB 'x*' OR instr(a, 'x') OR likely(a)",
        "INSERT INTO t SELECT sin(a) + ceil(a) + sqrt(abs(a)) + pi() + random() + changes() FROM t",
        "CREATE TABLE u (a, b)",
        "ALTER TABLE u RENAME COLUMN a TO c",
        "ALTER TABLE u DROP COLUMN c",
        "ALTER TABLE u ADD COLUMN d",
        "ALTER TABLE u RENAME TO w",
        "CREATE INDEX i ON w (d COLLATE NOCASE, upper(b))",
        "REINDEX",
        "ANALYZE w",
        "DROP TABLE w",
    };
    kit_execute(k, "CREATE TABLE t (a)");
    for (size_t i = 0; i < sizeof allowed / sizeof allowed[0]; i++) {
        const char *shown = kit_execute(k, allowed[i]);
        if (strncmp(shown, "write", 5) != 0) {
            fail_msg("%s: %s", allowed[i], shown);
        }
    }
}

/* Else it is taken for one of an extension, and refused. The writer replaces changes(), and the functions of
 * dates and JSON paths, after it has looked. */
KIT_TEST(functions_that_the_store_replaces_are_listed_as_its_own, kit_open_file)
{
    char names[8192], *rest = names;
    unsigned count = 0;

    snprintf(
        names, sizeof names, "%s",
        kit_query(
            k, "SELECT DISTINCT name FROM pragma_function_list WHERE NOT builtin AND name NOT IN ('changes', "
               "'date', 'datetime', 'julianday', 'strftime', 'time', 'unixepoch', '->', '->>', "
               "'json_extract', 'json_type')"));
    strsep(&rest, "'");
    for (const char *name; (name = strsep(&rest, "'")) != NULL && rest != NULL; strsep(&rest, "'")) {
        if (function_list_find(name) == FUNCTION_SQLITES) {
            fail_msg("%s is listed as SQLite's", name);
        }
        count++;
    }
    assert_true(count > 50);
}
