/* GET /db/backup. The replica is a fake one; the files are real. */
#include <zlib.h>

#include "storage/sqlite/page_sum.h"
#include "tests/unit/node/copy_world.h"

static void put_entry(struct store *store, const char *sql, uint64_t index)
{
    struct batch batch = {.index = index, .term = 1, .commands = 1, .time_ms = 1};
    struct buf command, entry, results;
    struct error e;

    buf_init(&command, SIZE_MAX);
    buf_init(&entry, SIZE_MAX);
    buf_init(&results, SIZE_MAX);
    command_put_sql(&command, COMMAND_SQL_EXECUTE, 0, 1);
    command_put_statement(&command, sql, strlen(sql), 0);
    batch_put_header(&entry, &batch);
    buf_put_blob(&entry, command.data, command.len);
    must(store_apply(store, index, 1, entry.data, entry.len, &results, &e), &e);
    buf_close(&command);
    buf_close(&entry);
    buf_close(&results);
}

/* A store's file of some chunks, as a snapshot. */
static void take_snapshot(struct copy_world *s)
{
    char path[300];
    struct store_config config = {.path = path, .readers = 1, .result_max = 1024 * 1024};
    struct store *store;
    struct stat st;

    snprintf(path, sizeof path, "%s/db.sqlite", s->dir);
    must(store_open(&config, &store, &s->e), &s->e);
    put_entry(store, "CREATE TABLE t (a, b)", 1);
    put_entry(store,
              "WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c LIMIT 700)"
              " INSERT INTO t SELECT x, hex(randomblob(500)) FROM c",
              2);
    store_close(store);
    assert_int_equal(stat(path, &st), 0);
    copy_world_take(s, path, (uint64_t)st.st_size);
}

static bool has_header(struct copy_world *s, const char *line)
{
    return memmem(s->heard.data, (size_t)(s->body - s->heard.data), line, strlen(line)) != NULL;
}

static size_t snapshot_bytes(struct copy_world *s)
{
    return strtoul(strstr((char *)s->heard.data, "Content-Length: ") + 16, NULL, 10);
}

/* What came opens with SQLite, is sound, and answers. */
static void expect_database(struct copy_world *s, const void *p, size_t n)
{
    const char *path = scratch_file(&s->scratch, "copy", p, n, 0600);
    sqlite3 *db;
    sqlite3_stmt *row;

    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(
        sqlite3_prepare_v2(db, "SELECT count(*), sum(a), (SELECT * FROM pragma_integrity_check) FROM t", -1,
                           &row, NULL),
        SQLITE_OK);
    assert_int_equal(sqlite3_step(row), SQLITE_ROW);
    assert_int_equal(sqlite3_column_int(row, 0), 700);
    assert_int_equal(sqlite3_column_int(row, 1), 245350);
    assert_string_equal((const char *)sqlite3_column_text(row, 2), "ok");
    sqlite3_finalize(row);
    sqlite3_close(db);
}

COPY_TEST(the_database_comes_as_a_file)
{
    take_snapshot(s);

    assert_int_equal(copy_world_get(s, "/db/backup"), 200);
    assert_true(has_header(s, "Content-Type: application/octet-stream\r\n"));
    assert_true(has_header(s, "X-Quorate-Index: 40\r\n"));
    assert_memory_equal(s->body, "SQLite format 3", 16);
    assert_int_equal(s->body[18], 2);
    expect_database(s, s->body, s->body_len);
    assert_int_equal(s->w->replica.seen.level, READ_LINEARIZABLE);
    assert_true(s->w->replica.touched > 2);
}

COPY_TEST(without_a_wal_if_that_is_asked_for)
{
    take_snapshot(s);

    copy_world_get(s, "/db/backup?fmt=delete&noleader");

    assert_int_equal(s->body[18], 1);
    assert_int_equal(s->body[19], 1);
    expect_database(s, s->body, s->body_len);
    assert_int_equal(s->w->replica.submitted, 0);
}

/* The pieces of a chunked body, put together in place. */
static size_t unchunk(uint8_t *p)
{
    uint8_t *to = p, *at = p;
    char *end;
    size_t n;

    while ((n = strtoul((char *)at, &end, 16)) > 0) {
        memmove(to, end + 2, n);
        to += n;
        at = (uint8_t *)end + 2 + n + 2;
    }
    assert_memory_equal(at, "0\r\n\r\n", 5);
    return (size_t)(to - p);
}

COPY_TEST(compressed_it_is_a_gzip_file_of_unknown_length)
{
    static uint8_t plain[4 * 1024 * 1024];
    z_stream z = {.next_out = plain, .avail_out = sizeof plain};
    take_snapshot(s);

    copy_world_get(s, "/db/backup?compress");

    assert_true(has_header(s, "Transfer-Encoding: chunked\r\n"));
    buf_put_u8(&s->heard, 0);
    s->body = memmem(s->heard.data, s->heard.len, "\r\n\r\n", 4);
    z.next_in = (uint8_t *)(uintptr_t)s->body + 4;
    z.avail_in = (unsigned)unchunk(z.next_in);
    assert_int_equal(inflateInit2(&z, 15 + 16), Z_OK);
    assert_int_equal(inflate(&z, Z_FINISH), Z_STREAM_END);
    assert_int_equal(z.avail_in, 0);
    expect_database(s, plain, z.total_out);
    inflateEnd(&z);
}

COPY_TEST(the_content_comes_as_sql)
{
    post(s->w, "/db/execute",
         "[\"CREATE TABLE a (x)\", \"INSERT INTO a VALUES (1)\", \"CREATE TABLE b (x)\"]");

    copy_world_expect_get(s, "/db/backup?fmt=sql", 200,
                          "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE a (x);\n"
                          "INSERT INTO \"a\" VALUES(1);\nCREATE TABLE b (x);\nCOMMIT;\n");
    assert_true(has_header(s, "Content-Type: application/sql\r\n"));
    copy_world_expect_get(s, "/db/backup?fmt=sql&tables=b", 200,
                          "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE b (x);\nCOMMIT;\n");
}

/* A number of the file's header. */
static size_t read_be32(const uint8_t *p)
{
    return (size_t)p[0] << 24 | (size_t)p[1] << 16 | (size_t)p[2] << 8 | p[3];
}

COPY_TEST(a_vacuumed_file_has_no_unused_pages)
{
    struct store_config config = {.readers = 1, .result_max = 1024 * 1024};
    struct replica *r = &s->w->replica;
    char path[300];
    take_snapshot(s);
    snprintf(path, sizeof path, "%s/db.sqlite", s->dir);
    config.path = path;
    store_close(r->store);
    must(store_open(&config, &r->store, &s->e), &s->e);
    put_entry(r->store, "CREATE TABLE large AS SELECT hex(randomblob(500)) FROM t", 3);
    put_entry(r->store, "DROP TABLE large", 4);

    assert_int_equal(copy_world_get(s, "/db/backup?vacuum&noleader"), 200);
    assert_true(has_header(s, "Content-Type: application/octet-stream\r\n"));
    assert_true(has_header(s, "X-Quorate-Index: 4\r\n"));
    assert_int_equal(s->body[18], 2);
    assert_int_equal(read_be32(s->body + 36), 0); /* unused pages */
    assert_int_equal(read_be32(s->body + 28) * 4096, s->body_len);
    assert_true(page_sum_ok(s->body, 1) && page_sum_ok(s->body + 4096, 2));
    expect_database(s, s->body, s->body_len);
    copy_world_get(s, "/db/backup?vacuum&noleader&fmt=delete");
    assert_int_equal(s->body[18], 1);
    expect_database(s, s->body, s->body_len);
}

COPY_TEST(without_room_for_a_snapshot_the_database_file_itself_is_given)
{
    char path[300];
    static char content[3 * CHUNK_BYTES / 2];
    FILE *f;

    for (size_t i = 0; i < sizeof content; i++) {
        content[i] = (char)(i * 7 / 5);
    }
    snprintf(path, sizeof path, "%s/db.sqlite", s->dir);
    f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(fwrite(content, 1, sizeof content, f), sizeof content);
    assert_int_equal(fclose(f), 0);
    error_set(&s->w->replica.take_fails, Q_NO_SPACE, "no room for an image");

    assert_int_equal(copy_world_get(s, "/db/backup"), 503); /* somebody else has it */
    s->w->replica.file = path;
    s->w->replica.file_bytes = sizeof content;
    assert_int_equal(copy_world_get(s, "/db/backup"), 200);
    assert_int_equal(s->body_len, sizeof content);
    assert_memory_equal(s->body, content, sizeof content);
    assert_int_equal(copy_world_get(s, "/db/backup?compress"), 200);
    assert_int_equal(s->w->replica.returned, 2);
    assert_int_equal(access(path, F_OK), 0);
}

COPY_TEST(what_cannot_be_is_said)
{
    copy_world_expect_get(s, "/db/backup?fmt=xyz", 400, "fmt is not one of: binary, delete, sql\n");
    copy_world_expect_get(s, "/db/backup?tables=a", 400, "tables can be chosen with fmt=sql alone\n");
    copy_world_expect_get(s, "/db/backup?vacuum", 400, "a database in memory gives no file\n");
    copy_world_expect_get(s, "/db/backup?fmt=sql&vacuum", 500, "invalid backup format\n");
    copy_world_expect_get(s, "/db/backup?fmt=sql&tables=nope", 404, "no such table: nope\n");
    error_set(&s->w->replica.take_fails, Q_INVALID, "the database is in memory");
    copy_world_expect_get(s, "/db/backup", 400, "the database is in memory\n");
    error_set(&s->w->replica.fail, Q_NO_LEADER, "no leader");
    copy_world_expect_get(s, "/db/backup", 503, "leader not found\n");
}

COPY_TEST(head_says_how_long_it_is)
{
    int fd = world_dial(&s->w->http);
    take_snapshot(s);

    world_say(&s->w->http, fd, "HEAD /db/backup HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n");
    copy_world_hear(s, fd);

    assert_int_equal(s->status, 200);
    assert_int_equal(s->body_len, 0);
    assert_true(snapshot_bytes(s) > 2 * CHUNK_BYTES);
}

COPY_TEST(the_next_request_of_the_connection_is_answered_behind_it)
{
    int fd = world_dial(&s->w->http);
    take_snapshot(s);

    world_say(&s->w->http, fd,
              "GET /db/backup HTTP/1.1\r\nHost: h\r\n\r\n"
              "GET /healthz HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n");
    copy_world_hear(s, fd);

    size_t snapshot = snapshot_bytes(s);
    assert_true(s->body_len > snapshot);
    assert_memory_equal(s->body + snapshot, "HTTP/1.1 200 OK", 15);
}

/* Flips a bit of the largest chunk's file. */
static void damage_chunks(struct copy_world *s)
{
    char command[400];

    snprintf(command, sizeof command,
             "for f in %s/chunks/*; do printf x | dd of=$f bs=1 seek=40 conv=notrunc 2>/dev/null; done",
             s->dir);
    assert_int_equal(system(command), 0);
}

COPY_TEST(a_damaged_chunk_cuts_the_client_off)
{
    take_snapshot(s);
    damage_chunks(s);

    copy_world_get(s, "/db/backup");

    size_t promised = snapshot_bytes(s);
    assert_int_equal(s->status, 200);
    assert_true(s->body_len < promised);
    assert_int_equal(s->w->replica.damaged, 1);
    assert_true(s->w->replica.damaged_chunk);
}

COPY_TEST(a_lost_chunk_is_told_like_a_damaged_one)
{
    char command[400];
    take_snapshot(s);
    snprintf(command, sizeof command, "rm %s/chunks/*", s->dir);
    assert_int_equal(system(command), 0);

    copy_world_get(s, "/db/backup");

    assert_int_equal(s->w->replica.damaged, 1);
    assert_true(s->w->replica.damaged_chunk);
}

COPY_TEST(a_client_that_goes_leaves_nothing_behind)
{
    int fd = world_dial(&s->w->http);
    take_snapshot(s);

    world_say(&s->w->http, fd, "GET /db/backup HTTP/1.1\r\nHost: h\r\n\r\n");
    world_hear(&s->w->http, fd, "SQLite format");
    world_leave(fd);
    copy_world_get(s, "/db/backup?noleader");

    expect_database(s, s->body, s->body_len);
    /* What is left would be found at the end. */
}

static const char dump_sql[] =
    "GET /db/backup?fmt=sql&noleader HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n";

COPY_TEST(nothing_is_dumped_for_who_has_gone_before_his_turn)
{
    int first = world_dial(&s->w->http), gone = world_dial(&s->w->http), last = world_dial(&s->w->http);

    s->w->replica.dump_hangs = true;
    world_say(&s->w->http, first, dump_sql);
    world_say(&s->w->http, gone, dump_sql);
    world_leave(gone);
    copy_world_get(s, "/readyz?noleader"); /* the server has seen it meanwhile */
    fake_replica_go_on(&s->w->replica);
    copy_world_hear(s, first);
    world_say(&s->w->http, last, dump_sql);
    copy_world_hear(s, last);

    assert_int_equal(s->status, 200);
    assert_int_equal(s->w->replica.dumps, 2);
}

/* Keeps a thread busy. */
struct blocker {
    struct env_work work;
    uv_sem_t *go;
};

static void wait_for(struct env_work *work)
{
    uv_sem_wait(CONTAINER_OF(work, struct blocker, work)->go);
}

static void gone_on(struct env_work *work)
{
}

/* Both threads that read files are busy when the node ends. */
COPY_TEST(whoever_reads_files_may_outlive_the_api)
{
    static const char *const requests[] = {
        "/v1/snapshots",
        "/v1/snapshots/7-1/manifest",
        "/v1/chunks/0000000000000000000000000000000000000000000000000000000000000000?snapshot=7-1",
        "/db/backup?fmt=sql&noleader",
        "/db/backup?fmt=sql&noleader", /* waits for the one before */
        "/db/backup?noleader",
    };
    enum { COUNT = sizeof requests / sizeof requests[0] };
    struct blocker blockers[2];
    uv_sem_t go;
    char text[300];
    int fd[COUNT];

    uv_sem_init(&go, 0);
    for (unsigned i = 0; i < 2; i++) {
        blockers[i] =
            (struct blocker){.work = {.run = wait_for, .done = gone_on, .thread = ENV_READER}, .go = &go};
        env_run(env_uv_env(s->env), &blockers[i].work);
    }
    s->w->replica.holds = true;
    s->w->replica.snapshot_index = 7;
    s->w->replica.snapshot_term = 1;
    for (unsigned i = 0; i < COUNT; i++) {
        snprintf(text, sizeof text, "GET %s HTTP/1.1\r\nHost: h\r\n\r\n", requests[i]);
        fd[i] = world_dial(&s->w->http);
        world_say(&s->w->http, fd[i], text);
    }
    copy_world_get(s, "/readyz?noleader"); /* the server has seen them */
    world_stop(&s->w->http);
    service_free(s->w->api);
    s->w->api = NULL;
    fake_replica_release(&s->w->replica);
    WORLD_UNTIL(&s->w->http, s->w->replica.under_way == 0);
    uv_sem_post(&go);
    uv_sem_post(&go);
    env_uv_close(s->env, copy_world_on_closed, s);
    WORLD_UNTIL(&s->w->http, s->closed);
    uv_sem_destroy(&go);
    for (unsigned i = 0; i < COUNT; i++) {
        world_leave(fd[i]);
    }
}
