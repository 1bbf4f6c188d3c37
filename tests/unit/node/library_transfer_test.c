/* Blobs, the change feed, dumps and backups through the public API. */
#include <pthread.h>
#include <sqlite3.h>

#include "tests/unit/node/connected.h"

enum { PIECE = 256 * 1024 };

/* ---- blobs ---- */

static struct quorate_blob *write_blob(struct embedded *n, const void *bytes, size_t len, size_t at_once)
{
    struct quorate_blob *blob;

    expect_ok(n, quorate_blob_create(n->node, NULL, "photo", "image/png", &blob, &n->e));
    for (size_t at = 0; at < len; at += at_once) {
        expect_ok(n, quorate_blob_write(blob, (const char *)bytes + at,
                                        len - at < at_once ? len - at : at_once, &n->e));
    }
    return blob;
}

static void expect_bytes(struct embedded *n, struct quorate_blob *blob, uint64_t offset, size_t asked,
                         const void *expected, size_t len)
{
    static char got[3 * PIECE];
    size_t got_len;

    expect_ok(n, quorate_blob_read(blob, offset, got, asked, &got_len, &n->e));
    assert_int_equal(got_len, len);
    assert_int_equal(memcmp(got, expected, len), 0);
}

STARTED_TEST(a_blob_is_written_and_read_in_pieces_and_keeps_its_content_for_a_reader)
{
    static unsigned char bytes[2 * PIECE];
    struct quorate_blob *reader;
    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = (unsigned char)(i % 251);
    }
    struct quorate_blob *first = write_blob(n, bytes, sizeof bytes, 100000),
                        *second = write_blob(n, "abc", 3, 1);
    assert_int_equal(quorate_blob_open(n->node, NULL, QUORATE_NONE, "photo", &reader, &n->e),
                     QUORATE_NOT_FOUND);

    expect_ok(n, quorate_blob_commit(first, "", &n->e));
    expect_ok(n, quorate_blob_open(n->node, NULL, QUORATE_LINEARIZABLE, "photo", &reader, &n->e));
    assert_int_equal(quorate_blob_commit(second, "", &n->e), QUORATE_CONFLICT);
    expect_ok(n, quorate_blob_commit(second, quorate_blob_sha256(reader), &n->e));

    assert_string_equal(quorate_blob_sha256(second),
                        "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
    assert_string_equal(quorate_blob_type(reader), "image/png");
    assert_int_equal(quorate_blob_bytes(reader), sizeof bytes);
    expect_bytes(n, reader, PIECE - 5, 10, bytes + PIECE - 5, 10);
    expect_bytes(n, reader, 0, sizeof bytes + 1, bytes, sizeof bytes);
    expect_bytes(n, reader, UINT64_MAX, 1, "", 0);
    expect_bytes(n, second, 1, 10, "bc", 2);
    assert_int_equal(quorate_blob_write(reader, "x", 1, &n->e), QUORATE_INVALID);
    quorate_blob_close(first);
    quorate_blob_close(second);
    quorate_blob_close(reader);
}

STARTED_TEST(a_blob_may_be_empty_and_one_that_lacks_bytes_is_not_committed)
{
    struct quorate_blob *empty = write_blob(n, "", 0, 1), *broken = write_blob(n, "abc", 3, 3),
                        *late = write_blob(n, "", 0, 1);

    expect_ok(n, quorate_blob_commit(empty, NULL, &n->e));
    assert_int_equal(quorate_blob_write(broken, "", (size_t)1 << 30, &n->e), QUORATE_TOO_BIG);

    assert_int_equal(quorate_blob_commit(broken, NULL, &n->e), QUORATE_INVALID);
    assert_int_equal(embedded_number(n, "SELECT size FROM blob_names"), 0);
    quorate_blob_close(broken);
    assert_int_equal(quorate_blob_create(n->node, NULL, "a\nb", NULL, &broken, &n->e), QUORATE_INVALID);
    assert_int_equal(quorate_blob_commit(NULL, NULL, NULL), QUORATE_INVALID);
    embedded_stop(n);
    assert_int_equal(quorate_blob_commit(late, NULL, &n->e), QUORATE_CLOSED);
    quorate_blob_close(late);
    quorate_blob_close(empty);
}

STARTED_TEST(a_blob_of_several_pieces_has_one_row_in_the_audit)
{
    static const char bytes[3 * PIECE];
    embedded_execute(n, "CALL audit.configure('1d')");
    int64_t before = embedded_number(n, "SELECT count(*) FROM quorate_audit");
    struct quorate_blob *blob = write_blob(n, bytes, sizeof bytes, PIECE);

    expect_ok(n, quorate_blob_commit(blob, NULL, &n->e));

    assert_int_equal(embedded_number(n, "SELECT count(*) FROM quorate_audit"), before + 1);
    quorate_blob_close(blob);
}

/* ---- changes ---- */

static struct quorate_follower *follow(struct embedded *n, enum quorate_source source, const char *name,
                                       const char *prefix, uint64_t from)
{
    struct quorate_follower *f;

    expect_ok(n, quorate_follow(n->node, NULL, source, name, prefix, from, &f, &n->e));
    return f;
}

static uint64_t expect_change(struct embedded *n, struct quorate_follower *f, const char *json)
{
    const struct quorate_change *change;

    expect_ok(n, quorate_follow_next(f, PATIENCE_MS, &change, &n->e));
    assert_non_null(change);
    if (strstr(change->json, json) == NULL) {
        fail_msg("%s lacks %s", change->json, json);
    }
    assert_int_equal(change->reset, strstr(json, "reset") != NULL);
    return change->position;
}

static void expect_no_change(struct embedded *n, struct quorate_follower *f)
{
    const struct quorate_change *change;

    expect_ok(n, quorate_follow_next(f, 0, &change, &n->e));
    assert_null(change);
}

static void *delete_row(void *db)
{
    exec(db, "DELETE FROM t");
    return NULL;
}

CONNECTED_TEST(a_follower_gets_each_change_of_a_table_and_goes_on_at_a_position)
{
    struct embedded *n = &c->n;
    struct quorate_follower *f;
    pthread_t writer;
    assert_int_equal(quorate_follow(n->node, NULL, QUORATE_SOURCE_TABLE, "t", NULL, 0, &f, &n->e),
                     QUORATE_NOT_FOUND);
    exec_ok(c->db, "CALL changes.enable('t'); INSERT INTO t VALUES (1, 'Ada')");
    f = follow(n, QUORATE_SOURCE_TABLE, "t", NULL, QUORATE_FROM_FIRST);
    struct quorate_follower *latest = follow(n, QUORATE_SOURCE_TABLE, "t", NULL, QUORATE_FROM_LATEST);

    expect_change(n, f, "\"op\":\"reset\"");
    uint64_t put = expect_change(n, f, "\"row\":{\"id\":1,\"x\":\"Ada\"}");
    expect_no_change(n, f);
    pthread_create(&writer, NULL, delete_row, c->db);
    assert_int_equal(expect_change(n, f, "\"op\":\"delete\""), put + 1);
    pthread_join(writer, NULL);

    assert_int_equal(quorate_follow_position(f), put + 2);
    assert_int_equal(expect_change(n, latest, "\"op\":\"delete\""), put + 1);
    quorate_follow_close(latest);
    quorate_follow_close(f);
    f = follow(n, QUORATE_SOURCE_TABLE, "t", NULL, put + 100);
    expect_change(n, f, "\"op\":\"reset\"");
    assert_int_equal(quorate_follow_position(f), put + 2);
    embedded_stop(n);
    const struct quorate_change *change;
    assert_int_equal(quorate_follow_next(f, PATIENCE_MS, &change, &n->e), QUORATE_CLOSED);
    quorate_follow_close(f);
}

CONNECTED_TEST(a_follower_of_keys_gets_those_with_its_prefix)
{
    struct embedded *n = &c->n;
    exec_ok(c->db, "CALL changes.enable_keys('app')");
    struct quorate_follower *f = follow(n, QUORATE_SOURCE_KEYS, "app", "flags/", QUORATE_FROM_LATEST);

    expect_ok(n, quorate_kv_put(n->node, "app", "other", 5, "x", 1, 0, NULL, &n->e));
    expect_no_change(n, f);
    expect_ok(n, quorate_kv_put(n->node, "app", "flags/dark", 10, "on", 2, 0, NULL, &n->e));

    expect_change(n, f, "\"key\":\"flags/dark\"");
    quorate_follow_close(f);
    assert_int_equal(quorate_follow(n->node, NULL, QUORATE_SOURCE_LOG, "l", "p", 0, &f, &n->e),
                     QUORATE_INVALID);
}

/* ---- dumps and backups ---- */

static int dump(struct embedded *n, enum quorate_dump_format format, const char *tables, const char *name)
{
    return quorate_dump(n->node, NULL, format, tables, scratch_path(&n->scratch, name), NULL, &n->e);
}

static void expect_ada(sqlite3 *db)
{
    sqlite3_stmt *s;

    assert_int_equal(sqlite3_prepare_v2(db, "SELECT x FROM t", -1, &s, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(s), SQLITE_ROW);
    assert_string_equal((const char *)sqlite3_column_text(s, 0), "Ada");
    sqlite3_finalize(s);
    sqlite3_close(db);
}

CONNECTED_TEST(sqlite_reads_both_kinds_of_dump_and_one_that_fails_leaves_the_old_file)
{
    struct embedded *n = &c->n;
    sqlite3 *db;
    exec_ok(c->db, "INSERT INTO t VALUES (1, 'Ada')");
    assert_int_equal(mkdir(scratch_path(&n->scratch, "out"), 0700), 0);
    scratch_text(&n->scratch, "out/copy.sql", "older");

    expect_ok(n, dump(n, QUORATE_DUMP_SQL, "t", "out/copy.sql"));
    expect_ok(n, dump(n, QUORATE_DUMP_SQLITE, NULL, "out/copy.db"));
    assert_int_equal(dump(n, QUORATE_DUMP_SQL, "missing", "out/copy.sql"), QUORATE_NOT_FOUND);
    assert_int_equal(dump(n, QUORATE_DUMP_SQL, NULL, "missing/copy.sql"), QUORATE_NOT_FOUND);
    assert_int_equal(dump(n, QUORATE_DUMP_SQLITE, "t", "out/copy.db"), QUORATE_INVALID);
    assert_int_equal(dump(n, QUORATE_DUMP_SQLITE, NULL, "db.sqlite"), QUORATE_INVALID);
    assert_int_equal(dump(n, QUORATE_DUMP_SQL, NULL, "out/."), QUORATE_INVALID);

    assert_int_equal(count_files(c, "out/*") + count_files(c, "spool/*"), 2);
    sqlite3_open(":memory:", &db);
    assert_int_equal(sqlite3_exec(db, scratch_read(&n->scratch, "out/copy.sql"), NULL, NULL, NULL),
                     SQLITE_OK);
    expect_ada(db);
    sqlite3_open(scratch_path(&n->scratch, "out/copy.db"), &db);
    expect_ada(db);
}

static uint64_t back_up(struct embedded *n)
{
    uint64_t index;

    expect_ok(n, quorate_backup(n->node, NULL, scratch_path(&n->scratch, "backups"), &index, &n->e));
    return index;
}

CONNECTED_TEST(a_backup_has_the_last_write_and_a_directory_is_for_one_cluster)
{
    static const int cancelled = 1;
    const struct quorate_call_options options = {.size = sizeof options, .cancel = &cancelled};
    struct embedded *n = &c->n, other;
    uint64_t first = back_up(n);

    embedded_execute(n, "INSERT INTO t VALUES (1, 'Ada')");
    uint64_t second = back_up(n);

    assert_true(first < quorate_result_index(n->result) && quorate_result_index(n->result) <= second);
    assert_int_equal(count_files(c, "backups/manifests/*"), 2);
    assert_true(count_files(c, "backups/chunks/*") > 0);
    assert_true(back_up(n) >= second);
    assert_int_equal(quorate_backup(n->node, &options, scratch_path(&n->scratch, "none"), NULL, &n->e),
                     QUORATE_TIMEOUT);
    embedded_open(&other);
    embedded_set(&other, "cluster-name", "other");
    embedded_start(&other);
    int rv = quorate_backup(other.node, NULL, scratch_path(&n->scratch, "backups"), NULL, &n->e);
    embedded_close(&other);
    assert_int_equal(rv, QUORATE_MISMATCH);
}

static bool file_holds(const char *pattern, const char *text)
{
    static char bytes[1024 * 1024];
    glob_t found;

    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    FILE *f = fopen(found.gl_pathv[0], "r");
    size_t n = fread(bytes, 1, sizeof bytes, f);
    fclose(f);
    globfree(&found);
    return memmem(bytes, n, text, strlen(text)) != NULL;
}

LIBRARY_TEST(an_encrypted_node_encrypts_the_rows_that_wait_and_its_backups_and_not_its_dumps)
{
    struct quorate_db *db;
    sqlite3 *copy;
    struct scratch out;
    scratch_open(&out);
    embedded_set(n, "key-file", scratch_text(&out, "key", "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="));
    embedded_set(n, "backup-key-file", out.path);
    embedded_set(n, "request-timeout", "60s");
    embedded_start(n);
    assert_int_equal(dump(n, QUORATE_DUMP_SQLITE, NULL, "refused.db"), QUORATE_DENIED);
    embedded_stop(n);
    embedded_set(n, "backup-plain", "true");
    embedded_start(n);
    quorate_db_open(n->node, &db);
    exec_ok(db, "CREATE TABLE t (x); INSERT INTO t VALUES ('Ada')");
    struct quorate_stmt *s = prepare(
        db,
        "VALUES (7, '', zeroblob(20000)), (8, 'Ada Lovelace', zeroblob(5000000))"); /* the backup drains it */

    assert_int_equal(next_number(s), 7);
    expect_ok(n, quorate_dump(n->node, NULL, QUORATE_DUMP_SQLITE, NULL, scratch_path(&out, "copy.db"), NULL,
                              &n->e));
    expect_ok(n, quorate_backup(n->node, NULL, scratch_path(&out, "backups"), NULL, &n->e));

    assert_false(file_holds(scratch_path(&n->scratch, "spool/*"), "Ada Lovelace"));
    sqlite3_open(scratch_path(&out, "copy.db"), &copy);
    expect_ada(copy);
    quorate_finalize(s);
    quorate_db_close(db);
    embedded_stop(n);
    embedded_set(n, "backup-key-file", "");
    embedded_start(n);
    assert_int_not_equal(quorate_backup(n->node, NULL, scratch_path(&out, "backups"), NULL, &n->e), 0);
    assert_non_null(strstr(n->e.text, "encrypted"));
    scratch_close(&out);
}
