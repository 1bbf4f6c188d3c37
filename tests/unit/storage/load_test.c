/* The whole content is replaced by that of an SQLite file, through the log. */
#include "storage/engine/scanner.h"
#include "storage/transfer/load.h"

#include <unistd.h>

#include "storage/transfer/load_source.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/nasty.h"

struct scene {
    struct kit kit;
    char source[100];
    uint64_t load, pieces;
    atomic_bool is_cancelled;
    bool restarts; /* before each step */
};

static void set_up(struct scene *s)
{
    kit_open_file(&s->kit);
    snprintf(s->source, sizeof s->source, "%.63s/so?u#rce", s->kit.dir);
    s->load = 77;
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), kit_end(&s->kit))

/* A file that SQL made. */
static void make_source(struct scene *s, const char *sql)
{
    unlink(s->source);
    plain_run_file(s->source, sql);
}

static const char *step(struct scene *s, enum load_step what, uint64_t number, const void *p, size_t n)
{
    if (s->restarts) {
        kit_reopen(&s->kit);
    }
    return kit_answer(&s->kit, step_command(what, s->load, number, p, n));
}

static void expect_step(struct scene *s, enum load_step what, uint64_t number, const void *p, size_t n,
                        const char *shown)
{
    assert_string_equal(step(s, what, number, p, n), shown);
}

/* Every piece of the source, of PIECE bytes. False: one was refused, with WHY. */
static bool try_pieces(struct scene *s, size_t piece, const char *why)
{
    bool taken = true;
    struct load_source *source;
    struct buf stream;
    struct error e;
    bool end = false;

    must(load_source_open(s->source, NULL, &s->is_cancelled, &source, &e), &e);
    buf_init(&stream, SIZE_MAX);
    s->pieces = 0;
    while (!end && taken) {
        must(load_source_read(source, piece, &stream, &end, &e), &e);
        for (size_t at = 0; taken && at < stream.len; at += piece) {
            size_t n = stream.len - at < piece ? stream.len - at : piece;
            const char *result = step(s, LOAD_PIECE, ++s->pieces, stream.data + at, n);
            taken = strcmp(result, "load changed") == 0;
            assert_string_equal(result, taken ? "load changed" : why);
        }
        buf_clear(&stream);
    }
    buf_close(&stream);
    load_source_close(source);
    return taken;
}

static void send_pieces(struct scene *s, size_t piece)
{
    assert_true(try_pieces(s, piece, ""));
}

/* The file that SQL makes, whole. */
static void load_all(struct scene *s, const char *sql)
{
    make_source(s, sql);
    expect_step(s, LOAD_BEGIN, 0, NULL, 0, "load changed");
    send_pieces(s, LOAD_PIECE_MAX);
    expect_step(s, LOAD_FINISH, s->pieces, NULL, 0, "load changed");
}

/* Each index has an entry for each row, and no page is lost. */
static void expect_sound(struct scene *s)
{
    sqlite3 *db = plain_open(s->kit.path);

    expect_asked(db, "PRAGMA integrity_check", "ok");
    sqlite3_close(db);
}

static void expect_copy(struct scene *s)
{
    sqlite3 *from = plain_open(s->source), *to = plain_open(s->kit.path);

    nasty_same(from, to);
    sqlite3_close(from);
    sqlite3_close(to);
    expect_sound(s);
}

SCENE_TEST(the_old_content_goes_and_the_new_one_comes)
{
    RUN(&s->kit, "CREATE TABLE old (a)", "INSERT INTO old VALUES (1)",
        "CREATE VIEW older AS SELECT * FROM old");
    load_all(s, "CREATE TABLE new (a); INSERT INTO new VALUES (2), (3)");

    expect_read(&s->kit, "SELECT a FROM new", "rows a | 2 | 3");
    expect_read(&s->kit, "SELECT name FROM sqlite_schema WHERE name LIKE 'old%'", "rows name:TEXT");
}

SCENE_TEST(what_is_hard_to_copy_comes_as_it_was)
{
    load_all(s, nasty_sql);

    expect_copy(s);
}

static sqlite3 *writer;

static int note_writer(sqlite3 *db, const char **ret_error, const struct sqlite3_api_routines *api)
{
    writer = writer == NULL && sqlite3_db_readonly(db, "main") == 0 ? db : writer;
    return SQLITE_OK;
}

/* Adds up the instructions of our queries. SQLite's own, for each CREATE and DROP, say sqlite_master. */
static int add_schema_steps(unsigned event, void *ctx, void *statement, void *elapsed)
{
    const char *sql = sqlite3_sql(statement);

    if (sql != NULL && strstr(sql, "sqlite_schema") != NULL) {
        *(int *)ctx += sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 1);
    }
    return 0;
}

SCENE_TEST(a_load_does_not_read_the_whole_schema_for_each_table)
{
    enum { TABLES = 200, STEPS_PER_TABLE_MAX = 1000 };
    struct buf sql = {.max = SIZE_MAX};
    int steps = 0;
    for (int i = 0; i < TABLES; i++) {
        buf_printf(&sql, "%sCREATE TABLE t%d (a UNIQUE);", i == 0 ? "BEGIN;" : "", i);
    }
    buf_put_bytes(&sql, "COMMIT", sizeof "COMMIT");
    sqlite3_auto_extension((void (*)(void))note_writer);
    kit_reopen(&s->kit);
    sqlite3_reset_auto_extension();

    sqlite3_trace_v2(writer, SQLITE_TRACE_PROFILE, add_schema_steps, &steps);
    load_all(s, (const char *)sql.data);
    sqlite3_trace_v2(writer, 0, NULL, NULL);

    buf_close(&sql);
    assert_in_range(steps, TABLES, TABLES * STEPS_PER_TABLE_MAX);
}

SCENE_TEST(a_file_whose_counted_tables_were_dropped_is_loaded)
{
    load_all(s, "CREATE TABLE gone (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE gone;"
                "CREATE TABLE t (a /* no AUTOINCREMENT */); INSERT INTO t VALUES (1)");
    expect_read(&s->kit, "SELECT a FROM t", "rows a | 1");
}

/* log10() of a store is more exact than SQLite's, so an index has other values. */
SCENE_TEST(a_copy_of_a_stores_database_may_have_an_index_on_any_function)
{
    struct error e;
    uint64_t index;
    RUN(&s->kit, "CREATE TABLE t (a)", "CREATE INDEX i ON t (log10(a))",
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 1000)"
        " INSERT INTO t SELECT x / 100.0 FROM c");
    must(scanner_vacuum(store_scanner(s->kit.s), s->source, UINT64_MAX, &index, &e), &e);

    expect_step(s, LOAD_BEGIN, 0, NULL, 0, "load changed");
    send_pieces(s, LOAD_PIECE_MAX);
    expect_step(s, LOAD_FINISH, s->pieces, NULL, 0, "load changed");
    expect_read(&s->kit, "SELECT count(*) FROM t", "rows count(*) | 1000");
}

SCENE_TEST(pieces_of_any_size_come_in_any_order_and_twice)
{
    make_source(s, nasty_sql);
    step(s, LOAD_BEGIN, 0, NULL, 0);

    send_pieces(s, 100);
    assert_true(s->pieces > 20);
    expect_step(s, LOAD_BEGIN, 0, NULL, 0, "load as it was");
    send_pieces(s, 100);

    expect_step(s, LOAD_FINISH, s->pieces, NULL, 0, "load changed");
    expect_step(s, LOAD_FINISH, s->pieces, NULL, 0, "load as it was");
    expect_copy(s);
}

SCENE_TEST(the_same_content_again_has_the_same_digest)
{
    struct store_position once, twice;
    load_all(s, nasty_sql);
    once = kit_position(&s->kit);
    kit_execute(&s->kit, "INSERT INTO plain VALUES (77, 'more', 1, 1)");

    s->load = 78; /* finished: a new one has another number */
    load_all(s, nasty_sql);
    s->load = 77;
    load_all(s, nasty_sql);

    twice = kit_position(&s->kit);
    assert_memory_equal(once.digest, twice.digest, DIGEST_BYTES);
}

SCENE_TEST(clients_go_on_with_what_was_loaded)
{
    load_all(s, nasty_sql);

    expect_write(&s->kit, "INSERT INTO words VALUES ('a quick one', 3)", "write 3/1");
    expect_write(&s->kit, "INSERT INTO counted (x) VALUES ('next')", "write 1001/1");
    expect_write(&s->kit, "INSERT INTO boxes VALUES (3, 5, 9)", "write 3/1");
    expect_read(&s->kit, "SELECT rowid FROM words WHERE words MATCH 'quick'", "rows rowid:INTEGER | 1 | 3");
    expect_read(&s->kit, "SELECT count(*) FROM boxes WHERE x0 <= 5 AND x1 >= 7", "rows count(*) | 3");
    expect_write(&s->kit, "INSERT INTO words (words) VALUES ('integrity-check')", "write 0/1");
    kit_check(&s->kit);
    kit_reopen(&s->kit);
    expect_write(&s->kit, "INSERT INTO words (words) VALUES ('integrity-check')", "write 0/1");
}

SCENE_TEST(the_store_keeps_what_is_its_own)
{
    kit_put(&s->kit, "app", "key", "value");
    load_all(s, "CREATE TABLE quorate_kv (ns, key); CREATE TABLE quorate_state (x); CREATE TABLE t (a)");

    expect_read(&s->kit, "SELECT key, value FROM quorate_kv",
                "rows key:BLOB,value:BLOB | x'6b6579',x'76616c7565'");
    expect_read(&s->kit, "SELECT count(*) FROM t", "rows count(*) | 0");
}

SCENE_TEST(tables_stay_followed_and_their_feeds_go_on_with_a_reset)
{
    struct kit *k = &s->kit;

    RUN(k, "CREATE TABLE t(a)", "CALL changes.enable('t')", "INSERT INTO t VALUES(1)");
    load_all(s, "CREATE TABLE t(a, b); INSERT INTO t VALUES(2, 2)");
    kit_execute(k, "INSERT INTO t VALUES(3, 3)");

    expect_read(k, "CALL changes.read('t', 2)", "error gone: ...");
    expect_read(k, "SELECT (position % 1000000) || body AS r FROM log_records",
                "rows r | '1{\"op\":\"reset\"}'"
                " | '2{\"op\":\"put\",\"key\":{\"rowid\":2},\"row\":{\"a\":3,\"b\":3}}'");
}

/* The load fails with TEXT, at the latest when it is finished, and everything is as it was. */
static void expect_refusal(struct scene *s, const char *source, const char *text)
{
    struct store_position before, after;
    make_source(s, source);
    step(s, LOAD_BEGIN, 0, NULL, 0);
    bool taken = try_pieces(s, LOAD_PIECE_MAX, text);
    before = kit_position(&s->kit);

    expect_step(s, LOAD_FINISH, s->pieces, NULL, 0,
                taken ? text : "failed conflict: pieces of the load are missing");

    after = kit_position(&s->kit);
    assert_memory_equal(before.digest, after.digest, DIGEST_BYTES);
    expect_read(&s->kit, "SELECT a FROM old", "rows a | 1");
    expect_step(s, LOAD_ABORT, 0, NULL, 0, "load changed");
}

SCENE_TEST(what_cannot_be_here_leaves_everything_as_it_was)
{
    RUN(&s->kit, "CREATE TABLE old (a)", "INSERT INTO old VALUES (1)");

    expect_refusal(
        s, "CREATE TABLE t (a); INSERT INTO t (rowid) VALUES (9223372036854775807)",
        "failed invalid: table t would hold the rowid 9223372036854775807, after which SQLite chooses rowids "
        "at random");
    expect_refusal(
        s, "CREATE VIRTUAL TABLE t USING fts4 (a)",
        "failed sql: virtual tables of module fts4 are not allowed, in: CREATE VIRTUAL TABLE t USING "
        "fts4 (a)");
    expect_refusal(s, "CREATE VIEW v AS SELECT 1 FROM t NATURAL JOIN dbstat",
                   "failed sql: table dbstat is not allowed here together with USING or NATURAL: join with "
                   "ON, in: CREATE VIEW v AS SELECT 1 FROM t NATURAL JOIN dbstat");
    expect_refusal(
        s, "CREATE TABLE t (a REFERENCES \xef\xbb\xbfquorate_state (x))",
        "failed denied: quorate_state is reserved: names that begin with quorate_ are the store's own");
}

/* A NULL in the last column may stand for its default, so the digest reads such a row back. */
SCENE_TEST(an_index_may_follow_a_row_that_ends_in_null)
{
    load_all(s, "CREATE TABLE t (a, b DEFAULT 1); INSERT INTO t VALUES (1, NULL); CREATE INDEX i ON t (a)");

    expect_copy(s);
}

SCENE_TEST(a_table_with_an_index_may_not_hold_the_largest_rowid_either)
{
    RUN(&s->kit, "CREATE TABLE old (a)", "INSERT INTO old VALUES (1)");

    expect_refusal(s,
                   "CREATE TABLE t (a); INSERT INTO t (rowid) VALUES (9223372036854775807);"
                   "CREATE INDEX i ON t (a)",
                   "failed invalid: table t would hold the rowid 9223372036854775807, after which SQLite "
                   "chooses rowids at random");
}

SCENE_TEST(the_rules_of_foreign_keys_hold)
{
    s->kit.config.foreign_keys = true;
    kit_reopen(&s->kit);
    RUN(&s->kit, "CREATE TABLE old (a)", "INSERT INTO old VALUES (1)");

    expect_refusal(
        s,
        "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p); INSERT INTO c VALUES (5)",
        "failed invalid: table c breaks a foreign key");
    expect_refusal(s,
                   "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE \"\" (p REFERENCES p);"
                   "INSERT INTO \"\" VALUES (5)",
                   "failed invalid: table  breaks a foreign key");
    load_all(s, "CREATE TABLE c (p REFERENCES p); CREATE TABLE p (id INTEGER PRIMARY KEY);"
                "INSERT INTO c VALUES (5); INSERT INTO p VALUES (5)");
    expect_write(&s->kit, "INSERT INTO c VALUES (6)", "error FOREIGN KEY constraint failed");
}

SCENE_TEST(a_foreign_key_to_the_index_of_a_full_text_table_is_refused)
{
    RUN(&s->kit, "CREATE TABLE old (a)", "INSERT INTO old VALUES (1)");

    expect_refusal(s, "CREATE TABLE c (p REFERENCES f_data); CREATE VIRTUAL TABLE f USING fts5(a)",
                   "failed invalid: table c refers to an internal table of FTS5: its tables _data, _idx and "
                   "_config allow no foreign key, index or trigger");
}

static void finish_without_all_pieces(struct scene *s, uint8_t command_version)
{
    s->kit.command_version = command_version;
    kit_execute(&s->kit, "CREATE TABLE old (a)");
    make_source(s, nasty_sql);
    step(s, LOAD_BEGIN, 0, NULL, 0);
    send_pieces(s, 1000);

    expect_step(s, LOAD_FINISH, s->pieces + 1, NULL, 0, "failed conflict: pieces of the load are missing");
    expect_step(s, LOAD_FINISH, s->pieces - 1, NULL, 0, "failed conflict: pieces of the load are missing");
    expect_read(&s->kit, "SELECT count(*) FROM old", "rows count(*) | 0");
}

SCENE_TEST(a_load_with_pieces_missing_is_not_finished)
{
    finish_without_all_pieces(s, COMMAND_VERSION_MAX);
}

SCENE_TEST(the_first_release_finishes_no_load_with_pieces_missing)
{
    finish_without_all_pieces(s, COMMAND_VERSION_0);
}

SCENE_TEST(bytes_that_are_no_stream_change_nothing)
{
    static const char *const garbage[] = {"x", "\1\0\0\0\0", "\5\0\0\0\0", "\1\x09\0\0\0\1\0\0\0\0\0\0\0\0",
                                          "\2\x09\0\0\0DROP TABL"};
    static const size_t bytes[] = {1, 5, 5, 14, 14};
    kit_execute(&s->kit, "CREATE TABLE old (a)");

    for (unsigned i = 0; i < 5; i++) {
        s->load++;
        step(s, LOAD_BEGIN, 0, NULL, 0);
        step(s, LOAD_PIECE, 1, garbage[i], bytes[i]);
        expect_step(s, LOAD_FINISH, 1, NULL, 0, "failed invalid: the pieces are not the stream of a load");
    }
    expect_read(&s->kit, "SELECT count(*) FROM old", "rows count(*) | 0");
}

/* A pseudo-random number below N; always the same ones. */
static size_t draw(uint64_t *seed, size_t n)
{
    *seed = *seed * UINT64_C(6364136223846793005) + 1442695040888963407;
    return (size_t)(*seed >> 33) % n;
}

/* Damaged in some bytes: it may be refused, or be another content; the store goes on. */
SCENE_TEST(a_stream_with_wrong_bytes_harms_nobody)
{
    struct load_source *source;
    struct buf stream;
    struct error e;
    uint64_t seed = 1;
    bool end = false;
    unsigned refused = 0;
    make_source(s, nasty_sql);
    buf_init(&stream, SIZE_MAX);
    assert_int_equal(load_source_open(s->source, NULL, &s->is_cancelled, &source, &e), 0);
    assert_int_equal(load_source_read(source, SIZE_MAX, &stream, &end, NULL), 0);
    load_source_close(source);

    for (unsigned i = 0; i < 100; i++) {
        uint8_t *wrong = malloc(stream.len);

        memcpy(wrong, stream.data, stream.len);
        for (unsigned j = 0; j <= i % 3; j++) {
            wrong[draw(&seed, stream.len)] = (uint8_t)draw(&seed, 256);
        }
        s->load++;
        step(s, LOAD_BEGIN, 0, NULL, 0);
        step(s, LOAD_PIECE, 1, wrong, stream.len - (i % 10 == 0 ? draw(&seed, stream.len) : 0));
        refused += strcmp(step(s, LOAD_FINISH, 1, NULL, 0), "load changed") != 0;
        free(wrong);
        kit_check(&s->kit);
    }
    assert_true(refused > 20 && refused < 100);
    buf_close(&stream);
}

/* 20,000 rows of 100 bytes with an index: 3 MB. */
static const char many_sql[] =
    "CREATE TABLE many (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, n REFERENCES other);"
    "CREATE TABLE other (id INTEGER PRIMARY KEY, CHECK (other.id > 0));"
    "WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c LIMIT 20000)"
    " INSERT INTO many SELECT x, printf('%0100d', x), NULL FROM c;"
    "INSERT INTO other VALUES (1); CREATE INDEX many_n ON many (n, name);"
    "CREATE UNIQUE INDEX [a \"quoted\" one] ON many (name DESC)";

SCENE_TEST(the_last_entry_of_a_load_writes_no_rows)
{
    make_source(s, many_sql);
    step(s, LOAD_BEGIN, 0, NULL, 0);
    send_pieces(s, LOAD_PIECE_MAX);
    kit_checkpoint(&s->kit);

    expect_step(s, LOAD_FINISH, s->pieces, NULL, 0, "load changed");

    assert_in_range(store_shared(s->kit.s)->wal_bytes, 1, 64 * 4096);
    expect_sound(s);
    kit_check(&s->kit);
    expect_read(&s->kit, "SELECT count(*) FROM quorate_load", "rows count(*) | 1");
    expect_read(&s->kit, "SELECT seq FROM sqlite_sequence", "rows seq | 20000");
    kit_execute(&s->kit, "UPDATE many SET name = 'x' || id, n = 1");
    expect_sound(s);
}

SCENE_TEST(a_load_goes_on_after_a_restart)
{
    RUN(&s->kit, "CREATE TABLE many (old)", "INSERT INTO many VALUES (1)");
    make_source(s, many_sql);
    step(s, LOAD_BEGIN, 0, NULL, 0);
    s->restarts = true;

    send_pieces(s, LOAD_PIECE_MAX);
    kit_check(&s->kit);
    expect_read(&s->kit, "SELECT old FROM many", "rows old | 1");
    expect_step(s, LOAD_FINISH, s->pieces, NULL, 0, "load changed");

    expect_sound(s);
    kit_check(&s->kit);
    expect_read(&s->kit, "SELECT count(*), count(DISTINCT name), sum(id) FROM many",
                "rows count(*),count(DISTINCT name),sum(id) | 20000,20000,200010000");
}

SCENE_TEST(a_load_that_began_by_the_first_rules_ends_by_newer_ones)
{
    make_source(s, nasty_sql);
    s->kit.command_version = COMMAND_VERSION_0;
    step(s, LOAD_BEGIN, 0, NULL, 0);
    send_pieces(s, 1000);
    s->kit.command_version = COMMAND_VERSION_MAX;

    expect_step(s, LOAD_FINISH, s->pieces, NULL, 0, "load changed");

    expect_copy(s);
}

static void put_record(struct buf *b, enum load_record kind, const void *p, size_t n)
{
    buf_put_u8(b, (uint8_t)kind);
    buf_put_blob(b, p, n);
}

/* As no sound file has it. */
SCENE_TEST(an_index_that_is_not_unique_ends_the_load)
{
    static const char table[] = "CREATE TABLE t (a)", unique[] = "CREATE UNIQUE INDEX i ON t (a)";
    struct value same = {.type = VALUE_INTEGER, .integer = 5};
    struct buf stream, row;
    kit_execute(&s->kit, "CREATE TABLE old (a)");
    buf_init(&stream, SIZE_MAX);
    buf_init(&row, SIZE_MAX);

    value_put(&row, &same);
    put_record(&stream, LOAD_HEADER, "\1\0\0\0\0\0\0\0\0", 9);
    put_record(&stream, LOAD_SCHEMA, table, sizeof table - 1);
    put_record(&stream, LOAD_TABLE,
               "\1\0\0\0t"
               "\0"
               "\1\0"
               "\1\0\0\0a",
               13);
    put_record(&stream, LOAD_ROW, row.data, row.len);
    put_record(&stream, LOAD_ROW, row.data, row.len);
    put_record(&stream, LOAD_SCHEMA, unique, sizeof unique - 1);
    put_record(&stream, LOAD_END, "", 0);
    step(s, LOAD_BEGIN, 0, NULL, 0);
    expect_step(s, LOAD_PIECE, 1, stream.data, stream.len, "load changed");

    expect_step(s, LOAD_FINISH, 1, NULL, 0, "failed sql: REINDEX main.\"i\";: UNIQUE constraint failed: t.a");

    expect_read(&s->kit, "SELECT count(*) FROM old", "rows count(*) | 0");
    kit_check(&s->kit);
    expect_step(s, LOAD_ABORT, 0, NULL, 0, "load changed");
    expect_read(&s->kit, "SELECT count(*) FROM quorate_new_t", "error no such table: quorate_new_t");
    kit_check(&s->kit);
    buf_close(&stream);
    buf_close(&row);
}

SCENE_TEST(who_begins_later_wins)
{
    step(s, LOAD_BEGIN, 0, NULL, 0);
    step(s, LOAD_PIECE, 1, "x", 1);
    s->load = 78;
    load_all(s, "CREATE TABLE t (a)");

    s->load = 77;
    expect_step(s, LOAD_PIECE, 2, "x", 1,
                "failed conflict: another load has begun meanwhile, or this one was given up");
    expect_step(s, LOAD_ABORT, 0, NULL, 0, "load as it was");
    expect_read(&s->kit, "SELECT count(*) FROM t", "rows count(*) | 0");
}

SCENE_TEST(a_client_does_not_write_the_pieces)
{
    step(s, LOAD_BEGIN, 0, NULL, 0);

    expect_write(&s->kit, "DELETE FROM quorate_load",
                 "error quorate_load is reserved: names that begin with quorate_ are the store's own");
}

static void expect_no_source(struct scene *s, const char *text)
{
    struct load_source *source;
    struct error e;

    must_fail(load_source_open(s->source, NULL, &s->is_cancelled, &source, &e), &e, Q_INVALID, text);
}

SCENE_TEST(a_file_that_is_damaged_is_no_source)
{
    FILE *f;
    make_source(
        s, "CREATE TABLE t (a PRIMARY KEY); WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM"
           " c LIMIT 5000) INSERT INTO t SELECT x FROM c");

    f = fopen(s->source, "r+");
    fseek(f, 3 * 4096 + 2000, SEEK_SET);
    for (int i = 0; i < 300; i++) {
        fputc(0x5a, f);
    }
    fclose(f);
    expect_no_source(s, "invalid SQLite data: ");
    f = fopen(s->source, "w");
    fputs("SQLite format 3, it says", f);
    fclose(f);
    expect_no_source(s, "invalid SQLite data: ");
}

SCENE_TEST(a_file_whose_tables_are_still_in_its_wal_is_no_source)
{
    load_all(s, "CREATE TABLE t (a); DROP TABLE t"); /* an empty database may be meant */

    make_source(s, "PRAGMA journal_mode = WAL; CREATE TABLE t (a); DROP TABLE t");
    expect_no_source(s, "invalid SQLite data: the file has no tables. They may be in its -wal file");
}

SCENE_TEST(a_strangers_table_with_a_name_of_the_stores_is_refused_by_name)
{
    make_source(s, "CREATE TABLE t (a); CREATE TABLE Quorate_x (a)");
    expect_no_source(s, "it has something named Quorate_x, but is not a store's database: give that "
                        "another name");
    make_source(s, "CREATE TABLE t (a); CREATE INDEX quorate_i ON t (a)");
    expect_no_source(s, "it has something named quorate_i, but");
}

/* COLUMNS of them, the last one with REST. */
static void put_wide(struct buf *b, unsigned columns, const char *rest)
{
    buf_clear(b);
    buf_printf(b, "CREATE TABLE wide (");
    for (unsigned i = 0; i < columns; i++) {
        buf_printf(b, "%sc%u", i > 0 ? "," : "", i);
    }
    buf_printf(b, "%s", rest);
    buf_put_u8(b, 0);
}

SCENE_TEST(a_table_with_more_columns_than_can_be_read_is_refused_by_name)
{
    static const char refusal[] = "table wide has 2000 columns, and the most that one can have here are 1999";
    struct load_source *source;
    struct buf sql, stream;
    struct error e;
    bool end;
    buf_init(&sql, SIZE_MAX);
    buf_init(&stream, SIZE_MAX);

    put_wide(&sql, 2000, "); INSERT INTO wide (c1999) VALUES (7)");
    make_source(s, (const char *)sql.data);
    must(load_source_open(s->source, NULL, &s->is_cancelled, &source, &e), &e);
    must_fail(load_source_read(source, SIZE_MAX, &stream, &end, &e), &e, Q_INVALID, refusal);
    load_source_close(source);
    put_wide(&sql, 2000, ")");
    assert_says(kit_execute(&s->kit, (const char *)sql.data), refusal);
    put_wide(&sql, 1999, "); INSERT INTO wide (c1998) VALUES (7)");
    load_all(s, (const char *)sql.data);

    expect_read(&s->kit, "SELECT c1998 FROM wide", "rows c1998 | 7");
    buf_close(&stream);
    buf_close(&sql);
}

/* A file with DEFINITION, an SQL expression, as the text of its only table. */
static void expect_definition_refused(struct scene *s, const char *definition, const char *why)
{
    char *sql = sqlite3_mprintf(
        "CREATE TABLE t (a); PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = %s", definition);
    struct load_source *source;
    struct error e;

    make_source(s, sql);
    sqlite3_free(sql);
    must_fail(load_source_open(s->source, NULL, &s->is_cancelled, &source, &e), &e, Q_INVALID, why);
}

SCENE_TEST(a_file_with_a_definition_that_is_too_deep_is_refused_before_it_is_parsed)
{
    expect_definition_refused(
        s,
        "replace('CREATE TABLE t (a, b AS (a$), c AS (b$))', '$', replace(hex(zeroblob(900)), '00', '+1'))",
        "generated column c");
    expect_definition_refused(
        s, "'CREATE TABLE t (a DEFAULT (1' || replace(hex(zeroblob(300000)), '00', ' COLLATE rtrim') || '))'",
        "nested too deeply");
}

SCENE_TEST(added_views_are_counted_with_those_of_the_database)
{
    char terms[1801] = "";
    for (size_t i = 0; i + 1 < sizeof terms; i++) {
        terms[i] = "1+"[i % 2];
    }
    char *old = sqlite3_mprintf("CREATE VIEW a AS SELECT %sx x FROM (SELECT %s1 x)", terms, terms);
    char *added = sqlite3_mprintf("CREATE VIEW b AS SELECT %sx x FROM (SELECT %sx x FROM a)", terms, terms);
    RUN(&s->kit, old);
    make_source(s, added);
    expect_step(s, LOAD_BEGIN, 0, NULL, 0, "load changed");
    send_pieces(s, LOAD_PIECE_MAX);

    assert_says(step(s, LOAD_ADD, s->pieces, NULL, 0), "nested too deeply");
    sqlite3_free(old);
    sqlite3_free(added);
}

SCENE_TEST(an_added_table_without_a_twin_has_only_the_counter_of_its_source)
{
    kit_answer(
        &s->kit,
        EXECUTE("CREATE TABLE old (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO old VALUES (5)"));
    make_source(s, "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT CHECK (t.id > 0));"
                   "INSERT INTO t VALUES (1), (7); DELETE FROM t WHERE id = 7");
    expect_step(s, LOAD_BEGIN, 0, NULL, 0, "load changed");
    send_pieces(s, LOAD_PIECE_MAX);

    expect_step(s, LOAD_ADD, s->pieces, NULL, 0, "load changed");

    expect_read(&s->kit, "SELECT group_concat(name || '=' || seq) AS c FROM sqlite_sequence",
                "rows c | 'old=5,t=7'");
}

SCENE_TEST(a_generated_value_that_is_too_large_is_reported_with_its_table_and_the_limit)
{
    make_source(s,
                "CREATE TABLE b (n); INSERT INTO b VALUES (70000000); ALTER TABLE b ADD h AS (zeroblob(n))");
    expect_step(s, LOAD_BEGIN, 0, NULL, 0, "load changed");

    assert_false(try_pieces(s, LOAD_PIECE_MAX,
                            "failed too_big: table b: string or blob too big: the limit is 67108864 bytes "
                            "for a row, and for a generated value"));
}

SCENE_TEST(a_node_that_is_to_stop_does_not_check_a_file_to_its_end)
{
    struct load_source *source;
    struct error e;
    make_source(s,
                "CREATE TABLE t (a); WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT "
                "5000) INSERT INTO t SELECT x FROM c");
    s->is_cancelled = true;

    assert_int_equal(load_source_open(s->source, NULL, &s->is_cancelled, &source, &e), Q_TIMEOUT);
}

SCENE_TEST(text_of_another_encoding_becomes_utf_8)
{
    load_all(s, "PRAGMA encoding = 'UTF-16le'; PRAGMA page_size = 512; CREATE TABLE t (a); INSERT INTO t "
                "VALUES ('h\xc3\xa9')");

    expect_read(&s->kit, "SELECT a, hex(a) FROM t", "rows a,hex(a) | 'h\xc3\xa9','68C3A9'");
}

SCENE_TEST(what_the_header_says_comes_along)
{
    load_all(s, "PRAGMA user_version = -5; PRAGMA application_id = 1234; PRAGMA journal_mode = WAL; "
                "CREATE TABLE t (a)");

    expect_read(&s->kit, "PRAGMA user_version", "rows user_version | -5");
    expect_read(&s->kit, "PRAGMA application_id", "rows application_id | 1234");
}
