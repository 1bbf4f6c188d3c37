/* Snapshots of the database over HTTP. The replica is a fake one; the files are real. */
#include "snapshots/chunks/delta.h"
#include "storage/sqlite/page_sum.h"
#include "tests/unit/node/copy_world.h"

enum { PAGES = 3 * CHUNK_PAGES + 5 };

static char *hex; /* names a chunk */

/* A world with a snapshot of a few pages. */
static void open_snapshot(struct copy_world *s)
{
    uint8_t *p = calloc(PAGES, PAGE_BYTES);

    copy_world_open(s);
    for (size_t i = 0; i < PAGES; i++) {
        memset(p + i * PAGE_BYTES, (int)i + 1, 100);
        page_sum_set(p + i * PAGE_BYTES, i + 1);
    }
    scratch_file(&s->scratch, "db.sqlite", p, PAGES * PAGE_BYTES, 0600);
    free(p);
    hex = copy_world_take(s, s->scratch.path, (uint64_t)PAGES * PAGE_BYTES);
}

#define SNAPSHOT_TEST(name)                                                                                  \
    TEST_CASE_OPENED(name, struct copy_world, s, open_snapshot(s), copy_world_close(s))

/* Where that chunk is. Static. */
static const char *chunk(const char *parameters)
{
    static char target[200];

    snprintf(target, sizeof target, "/v1/chunks/%s%s", hex, parameters);
    return target;
}

SNAPSHOT_TEST(a_snapshot_is_taken_and_described)
{
    expect_part(post(s->w, "/v1/snapshots?index=7", ""), 200,
                "\"node\":1,\"index\":40,\"term\":3,\"made_ms\":1234,\"bytes\":806912,\"chunks\":4,");
    assert_int_equal(s->w->replica.waited_for, 7);
}

SNAPSHOT_TEST(one_that_takes_long_is_told_to_be_asked_for_again)
{
    s->w->replica.take_hangs = true;
    expect(post(s->w, "/v1/snapshots?timeout=30ms", ""), 202, "{\"taking\":true}");
    s->w->replica.take_hangs = false;
    assert_int_equal(post(s->w, "/v1/snapshots", "").status, 200);
}

SNAPSHOT_TEST(what_the_replica_refuses_is_said)
{
    error_set(&s->w->replica.take_fails, Q_NO_SPACE, "the disk is full");
    expect(post(s->w, "/v1/snapshots", ""), 507, "{\"error\":\"the disk is full\",\"reason\":\"no_space\"}");
    error_set(&s->w->replica.take_fails, Q_INVALID, "the database is in memory");
    expect(post(s->w, "/v1/snapshots", ""), 400,
           "{\"error\":\"the database is in memory\",\"reason\":\"invalid\"}");
    error_set(&s->w->replica.take_fails, Q_NO_LEADER, "leader not found: node 1 was removed");
    expect(post(s->w, "/v1/snapshots", ""), 503,
           "{\"error\":\"leader not found: node 1 was removed\",\"reason\":\"no_leader\"}");
    assert_int_equal(post(s->w, "/v1/snapshots?index=-1", "").status, 400);
}

SNAPSHOT_TEST(those_that_are_there_are_listed)
{
    expect_part(get(s->w, "/v1/snapshots"), 200, "{\"snapshots\":[{\"node\":1,\"index\":40,\"term\":3,");
}

static void expect_length(struct reply r, size_t wanted)
{
    assert_int_equal(r.status, 200);
    assert_int_equal(strtoul(reply_header(r, "Content-Length"), NULL, 10), wanted);
}

SNAPSHOT_TEST(manifest_and_chunks_come_as_they_are_stored)
{
    struct chunk_name name;
    struct manifest m;
    struct buf bytes;

    buf_init(&bytes, MANIFEST_BYTES_MAX);
    must(catalog_read(env_uv_env(s->env), s->dir, 40, 3, &bytes, &m, &s->e), &s->e);
    manifest_close(&m);
    struct reply r = get(s->w, "/v1/snapshots/40-3/manifest");
    expect_length(r, bytes.len);
    assert_memory_equal(r.body, "QRTMANI1", 8);
    assert_true(chunk_name_parse(hex, &name));
    must(chunk_store_read(env_uv_env(s->env), s->dir, &name, &bytes, &s->e), &s->e);
    expect_length(get(s->w, chunk("?snapshot=40-3")), bytes.len);
    assert_int_equal(s->w->replica.touched, 2);
    buf_close(&bytes);
}

SNAPSHOT_TEST(a_chunk_comes_as_a_delta_to_who_has_most_of_it)
{
    char sums[DELTA_SUMS_BYTES + 1];

    memset(sums, 'x', sizeof sums - 1);
    sums[sizeof sums - 1] = 0;
    struct reply r = post(s->w, chunk("?snapshot=40-3"), sums);
    assert_int_equal(r.status, 200);
    assert_memory_equal(r.body, "QDL1", 4);
    sums[sizeof sums - 2] = 0;
    assert_int_equal(post(s->w, chunk("?snapshot=40-3"), sums).status, 400);
}

static void name_another_chunk(void)
{
    hex[0] = hex[0] == '0' ? '1' : '0';
}

SNAPSHOT_TEST(what_is_not_there_is_not_found)
{
    expect_part(get(s->w, "/v1/snapshots/41-3/manifest"), 404, "not here any more");
    assert_int_equal(get(s->w, "/v1/snapshots/40-3").status, 404);
    assert_int_equal(get(s->w, "/v1/chunks/abc").status, 404);
    name_another_chunk();
    assert_int_equal(get(s->w, chunk("")).status, 404);
    assert_int_equal(get(s->w, chunk("?snapshot=41-3")).status, 404);
    assert_int_equal(get(s->w, chunk("?snapshot=x")).status, 400);
}

static void flip(const struct copy_world *s, const char *name, long at)
{
    char path[400];
    FILE *f;
    int c;

    snprintf(path, sizeof path, "%s/%s", s->dir, name);
    f = fopen(path, "r+");
    assert_non_null(f);
    fseek(f, at, SEEK_SET);
    c = fgetc(f);
    fseek(f, at, SEEK_SET);
    fputc(c ^ 1, f);
    fclose(f);
}

/* COUNT damages were told of, the last one of a chunk or not. */
static void expect_damaged(const struct copy_world *s, unsigned count, bool is_chunk)
{
    assert_int_equal(s->w->replica.damaged, count);
    assert_int_equal(s->w->replica.damaged_chunk, is_chunk);
}

SNAPSHOT_TEST(what_is_damaged_is_told_and_not_given_away)
{
    flip(s, chunk("") + strlen("/v1/"), 30);
    assert_int_equal(get(s->w, chunk("")).status, 500);
    expect_damaged(s, 1, true);
    flip(s, "manifests/40-3.manifest", 90);
    assert_int_equal(get(s->w, "/v1/snapshots/40-3/manifest").status, 500);
    expect_damaged(s, 2, false);
    expect(get(s->w, "/v1/snapshots"), 200, "{\"snapshots\":[]}");
}

SNAPSHOT_TEST(what_a_snapshot_has_lost_is_told_and_what_it_never_had_is_not)
{
    char path[400];

    snprintf(path, sizeof path, "%s/chunks/%s", s->dir, hex);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(get(s->w, chunk("?snapshot=40-3")).status, 404);
    expect_damaged(s, 1, true);
    name_another_chunk();
    assert_int_equal(get(s->w, chunk("?snapshot=40-3")).status, 404);
    expect_damaged(s, 1, true);
}
