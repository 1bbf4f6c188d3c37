/* A snapshot is put together elsewhere: what is there is reused, what is not is fetched, all of it verified.
 * */
#include "snapshots/chunks/delta.h"
#include "tests/unit/snapshots/kit.h"

enum { PAGES = 5 * CHUNK_PAGES + 3, CHUNKS = 6 };

struct scene {
    struct rig r;
    struct snapshot snapshot;
    struct manifest m;
    struct stage *stage;
    struct stage_progress progress;
    struct buf bytes; /* of a chunk or a delta, encoded */
    uint8_t sums[DELTA_SUMS_BYTES];
};

/* "a" has the snapshot of index 100. */
static void set_up(struct scene *s)
{
    rig_init(&s->r, 1);
    s->snapshot = snapshot_make(PAGES, 1);
    buf_init(&s->bytes, DELTA_ENCODED_MAX);
    rig_take(&s->r, &s->snapshot, 100, &s->m);
}

static void tear_down(struct scene *s)
{
    stage_close(s->stage);
    buf_close(&s->bytes);
    manifest_close(&s->m);
    snapshot_close(&s->snapshot);
    rig_done(&s->r);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), tear_down(s))

static void open_stage(struct scene *s, struct chunk_store *store)
{
    stage_close(s->stage);
    s->stage = rig_stage(&s->r, &s->m, store);
    rig_scan(&s->r, s->stage);
    s->progress = s->stage->progress;
}

/* Fetches what is missing, and ends it. */
static void complete(struct scene *s)
{
    rig_fetch(&s->r, s->stage, &s->m, UINT32_MAX);
    must(stage_finish(s->stage, &s->r.error), &s->r.error);
    s->progress = s->stage->progress;
    stage_close(s->stage);
    s->stage = NULL;
    must(stage_swap(s->r.env, "b", s->m.index, s->m.term, &s->r.error), &s->r.error);
    assert_true(rig_holds(&s->r, "b/db.sqlite", &s->snapshot));
}

static void put_own(struct scene *s)
{
    rig_put(&s->r, "b/db.sqlite", s->snapshot.p, snapshot_bytes(&s->snapshot));
}

/* The next snapshot: page 2 of chunk I has other content; it is taken in "a" as of index 101. */
static void change(struct scene *s, uint32_t chunk)
{
    snapshot_change(&s->snapshot, (size_t)chunk * CHUNK_PAGES + 2, 77);
    manifest_close(&s->m);
    rig_take(&s->r, &s->snapshot, 101, &s->m);
}

static void get_chunk(struct scene *s, uint32_t chunk)
{
    must(rig_read_chunk(&s->r, "a", &s->m.chunk[chunk], &s->bytes, &s->r.error), &s->r.error);
}

static int put_chunk(struct scene *s, uint32_t chunk)
{
    return stage_put(s->stage, chunk, false, s->bytes.data, s->bytes.len, &s->r.error);
}

static int put_delta(struct scene *s, uint32_t chunk)
{
    return stage_put(s->stage, chunk, true, s->bytes.data, s->bytes.len, &s->r.error);
}

/* The first chunk that is missing. */
static void expect_missing(struct scene *s, uint32_t chunk)
{
    uint32_t missing;
    assert_true(stage_missing(s->stage, 0, &missing));
    assert_int_equal(missing, chunk);
}

SCENE_TEST(a_snapshot_that_was_taken_takes_the_place_of_another_database)
{
    rig_put(&s->r, "b/db.sqlite", "old", 3);
    rig_put(&s->r, "b/db.sqlite-wal", "old", 3);
    rig_put(&s->r, "b/db.sqlite-shm", "old", 3);

    open_stage(s, NULL);
    assert_int_equal(s->progress.chunks_all, CHUNKS);
    assert_int_equal(s->progress.chunks_reused, 0);
    complete(s);

    assert_int_equal(s->progress.chunks_fetched, CHUNKS);
    assert_false(rig_exists(&s->r, "b/db.sqlite-wal"));
    assert_false(rig_exists(&s->r, "b/db.sqlite-shm"));
    assert_false(rig_exists(&s->r, "b/stage/db.sqlite"));
}

SCENE_TEST(chunks_of_the_own_database_are_reused)
{
    uint32_t missing;
    put_own(s);
    change(s, 3);

    open_stage(s, NULL);
    assert_int_equal(s->progress.chunks_reused, CHUNKS - 1);
    expect_missing(s, 3);
    assert_false(stage_missing(s->stage, 4, &missing));
    complete(s);
    assert_int_equal(s->progress.chunks_fetched, 1);
}

SCENE_TEST(chunks_of_the_own_store_are_reused_and_a_damaged_or_lost_one_is_forgotten)
{
    struct chunk_store *store;
    must(chunk_store_open(s->r.env, "b", false, &store, &s->r.error), &s->r.error);
    for (uint32_t i = 0; i < 3; i++) {
        get_chunk(s, i);
        must(chunk_store_put(store, &s->m.chunk[i], s->bytes.data, s->bytes.len, &s->r.error), &s->r.error);
    }
    must(chunk_store_sync(store, &s->r.error), &s->r.error);
    rig_flip(&s->r, rig_chunk_path("b", &s->m.chunk[1]), 10, 1);
    rig_unlink(&s->r, rig_chunk_path("b", &s->m.chunk[2]));

    open_stage(s, store);
    assert_int_equal(s->progress.chunks_reused, 1);
    assert_false(chunk_store_has(store, &s->m.chunk[1]));
    assert_false(chunk_store_has(store, &s->m.chunk[2]));
    assert_true(chunk_store_has(store, &s->m.chunk[0]));
    complete(s);
    chunk_store_close(store);
}

SCENE_TEST(what_was_staged_before_is_reused_for_a_later_snapshot_too)
{
    open_stage(s, NULL);
    rig_fetch(&s->r, s->stage, &s->m, 4);
    rig_kill(&s->r);

    open_stage(s, NULL);
    assert_int_equal(s->progress.chunks_reused, 4);
    change(s, 1);
    open_stage(s, NULL);
    assert_int_equal(s->progress.chunks_reused, 3);
    complete(s);
}

SCENE_TEST(a_staging_file_that_is_longer_than_the_snapshot_is_begun_anew)
{
    open_stage(s, NULL);
    rig_fetch(&s->r, s->stage, &s->m, UINT32_MAX);
    s->snapshot.pages -= CHUNK_PAGES;
    manifest_close(&s->m);
    rig_take(&s->r, &s->snapshot, 101, &s->m);

    open_stage(s, NULL);
    complete(s);
}

SCENE_TEST(a_flipped_bit_in_what_was_staged_is_found_by_the_next_attempt)
{
    open_stage(s, NULL);
    rig_fetch(&s->r, s->stage, &s->m, UINT32_MAX);
    rig_flip(&s->r, "b/stage/db.sqlite", 2 * CHUNK_BYTES + 77, 1);

    open_stage(s, NULL);
    expect_missing(s, 2);
    complete(s);
}

SCENE_TEST(a_flipped_bit_in_what_was_staged_is_found_at_the_end_and_healed)
{
    bool verified;
    open_stage(s, NULL);
    rig_fetch(&s->r, s->stage, &s->m, UINT32_MAX);
    rig_flip(&s->r, "b/stage/db.sqlite", 2 * CHUNK_BYTES + 77, 1);

    must(stage_verify(s->stage, 2, &verified, &s->r.error), &s->r.error);
    assert_false(verified);
    assert_int_equal(stage_verify(s->stage, 2, &verified, &s->r.error), Q_CORRUPT);
    assert_non_null(strstr(s->r.error.text, "chunk 2 of b/stage/db.sqlite"));
    expect_missing(s, 2);
    assert_int_equal(stage_finish(s->stage, &s->r.error), Q_CONFLICT);
    complete(s);
}

SCENE_TEST(a_wrong_chunk_is_refused_and_nothing_is_written)
{
    open_stage(s, NULL);
    get_chunk(s, 1);
    assert_int_equal(put_chunk(s, 0), Q_CORRUPT);
    assert_int_equal(put_chunk(s, CHUNKS), Q_INVALID);
    assert_int_equal(put_chunk(s, UINT32_MAX), Q_INVALID);
    expect_missing(s, 0);
    struct snapshot nothing = {.p = (uint8_t *)"", .pages = 0};
    assert_true(rig_holds(&s->r, "b/stage/db.sqlite", &nothing));

    must(put_chunk(s, 1), &s->r.error);
    must(stage_put(s->stage, 1, false, "anything", 8, &s->r.error),
         &s->r.error); /* it is there: not looked at */
    s->progress = s->stage->progress;
    assert_int_equal(s->progress.chunks_fetched, 1);
    assert_int_equal(s->progress.bytes_fetched, s->bytes.len);
    complete(s);
}

/* A delta for CHUNK as its owner makes it, to the base that the stage has for it. */
static void make_delta(struct scene *s, uint32_t chunk)
{
    bool has_base = false;
    must(stage_base_sums(s->stage, chunk, s->sums, &has_base, &s->r.error), &s->r.error);
    assert_true(has_base);
    buf_clear(&s->bytes);
    must(delta_encode(s->snapshot.p + (size_t)chunk * CHUNK_BYTES, manifest_chunk_bytes(&s->m, chunk),
                      &s->m.chunk[chunk], s->sums, &s->bytes, &s->r.error),
         &s->r.error);
}

SCENE_TEST(of_a_chunk_that_changed_a_little_only_what_is_new_travels)
{
    put_own(s);
    change(s, 3);
    open_stage(s, NULL);

    make_delta(s, 3);
    assert_true(s->bytes.len < 2 * PAGE_BYTES);
    must(put_delta(s, 3), &s->r.error);
    s->progress = s->stage->progress;
    assert_int_equal(s->progress.bytes_fetched, s->bytes.len);
    complete(s);
}

SCENE_TEST(where_nothing_stands_there_is_no_base)
{
    bool has_base = true;
    open_stage(s, NULL);
    must(stage_base_sums(s->stage, 5, s->sums, &has_base, &s->r.error), &s->r.error);
    assert_false(has_base);
    assert_int_equal(stage_base_sums(s->stage, CHUNKS, s->sums, &has_base, &s->r.error), Q_INVALID);
}

/* Half of the chunk's pages are in the staging file, as a crash may leave it; the others are in the own one.
 */
SCENE_TEST(a_base_is_made_of_what_was_staged_and_of_the_own_database)
{
    put_own(s);
    change(s, 0); /* page 2 */
    rig_take(&s->r, &s->snapshot, 101, NULL);
    must(env_make_dir(s->r.env, "b/stage", &s->r.error), &s->r.error);
    rig_put(&s->r, "b/stage/db.sqlite", s->snapshot.p, 2 * PAGE_BYTES);
    snapshot_change(&s->snapshot, 5, 78);
    manifest_close(&s->m);
    rig_take(&s->r, &s->snapshot, 102, &s->m);

    open_stage(s, NULL);
    make_delta(s, 0);
    assert_true(s->bytes.len < 2 * PAGE_BYTES);
    must(put_delta(s, 0), &s->r.error);
    complete(s);
}

SCENE_TEST(a_delta_whose_base_changed_meanwhile_is_a_conflict_and_what_is_none_is_corrupt)
{
    put_own(s);
    change(s, 3);
    open_stage(s, NULL);
    make_delta(s, 3);
    s->bytes.data[0] ^= 1;
    assert_int_equal(put_delta(s, 3), Q_CORRUPT);
    s->bytes.data[0] ^= 1;
    rig_flip(&s->r, "b/db.sqlite", 3 * CHUNK_BYTES + 50 * PAGE_BYTES, 1);
    assert_int_equal(put_delta(s, 3), Q_CONFLICT);
    assert_int_equal(put_delta(s, CHUNKS), Q_INVALID);
    complete(s);
}

SCENE_TEST(a_snapshot_with_a_bad_page_is_refused_although_its_hashes_are_right)
{
    s->snapshot.p[(3 * CHUNK_PAGES + 8) * PAGE_BYTES + 9] ^= 1;
    chunk_name_of(s->snapshot.p + 3 * CHUNK_BYTES, CHUNK_BYTES, &s->m.chunk[3]);
    must(chunk_encode(s->snapshot.p + 3 * CHUNK_BYTES, CHUNK_BYTES, &s->bytes, &s->r.error), &s->r.error);

    open_stage(s, NULL);
    assert_int_equal(put_chunk(s, 3), Q_MISMATCH);
    assert_non_null(strstr(s->r.error.text, "page 201 of the snapshot of index 100 "));
}

SCENE_TEST(a_full_disk_is_waited_out)
{
    open_stage(s, NULL);
    rig_fetch(&s->r, s->stage, &s->m, 2);
    rig_fill_disk(&s->r);
    get_chunk(s, 2);
    assert_int_equal(put_chunk(s, 2), Q_NO_SPACE);
    expect_missing(s, 2);
    sim_disk_capacity(s->r.node, 0);
    complete(s);
}

static int no_room_to_sync(struct env_file *file, struct error *e)
{
    return error_set(e, Q_NO_SPACE, "no room");
}

/* The page cache may have let go of it, and a sync that succeeds says nothing of that. */
SCENE_TEST(what_a_failed_sync_may_have_lost_is_written_again)
{
    open_stage(s, NULL);
    rig_fetch(&s->r, s->stage, &s->m, UINT32_MAX);
    const struct env_ops *ops = s->r.env->ops;
    struct env_ops full = *ops;
    full.sync = no_room_to_sync;
    s->r.env->ops = &full;
    assert_int_equal(stage_finish(s->stage, &s->r.error), Q_NO_SPACE);
    s->r.env->ops = ops;

    assert_int_equal(stage_finish(s->stage, &s->r.error), Q_CONFLICT);
    expect_missing(s, 0);
    uint64_t writes = sim_disk_counters(sim_node_disk(s->r.node)).writes;
    rig_scan(&s->r, s->stage);
    assert_int_equal(sim_disk_counters(sim_node_disk(s->r.node)).writes - writes, CHUNKS);
    s->progress = s->stage->progress;
    assert_int_equal(s->progress.chunks_reused, CHUNKS);
    assert_int_equal(s->progress.chunks_fetched, 0);
    complete(s);
}

SCENE_TEST(a_snapshot_with_missing_chunks_is_not_finished)
{
    open_stage(s, NULL);
    rig_fetch(&s->r, s->stage, &s->m, CHUNKS - 1);
    assert_int_equal(stage_finish(s->stage, &s->r.error), Q_CONFLICT);
    stage_close(s->stage);
    s->stage = NULL;
    assert_int_equal(stage_swap(s->r.env, "b", 100, 1, &s->r.error), Q_NOT_FOUND);
}

SCENE_TEST(only_a_snapshot_that_is_ready_is_put_in_place_and_once)
{
    struct snapshot old = {.p = (uint8_t *)"", .pages = 0};
    rig_put(&s->r, "b/db.sqlite", "", 0);
    rig_put(&s->r, "b/db.sqlite-wal", "old", 3);
    assert_int_equal(stage_swap(s->r.env, "b", 100, 1, &s->r.error), Q_NOT_FOUND);
    open_stage(s, NULL);
    rig_fetch(&s->r, s->stage, &s->m, UINT32_MAX);
    must(stage_finish(s->stage, &s->r.error), &s->r.error);
    assert_int_equal(stage_swap(s->r.env, "b", 101, 1, &s->r.error), Q_NOT_FOUND);
    assert_int_equal(stage_swap(s->r.env, "b", 100, 2, &s->r.error), Q_NOT_FOUND);
    open_stage(s, NULL); /* it goes on: not ready any more */
    assert_int_equal(stage_swap(s->r.env, "b", 100, 1, &s->r.error), Q_NOT_FOUND);
    assert_true(rig_holds(&s->r, "b/db.sqlite", &old));
    assert_true(rig_exists(&s->r, "b/db.sqlite-wal"));

    complete(s);
    rig_put(&s->r, "b/db.sqlite-wal", "new", 3);
    must(stage_swap(s->r.env, "b", 100, 1, &s->r.error), &s->r.error);
    assert_true(rig_exists(&s->r, "b/db.sqlite-wal"));
    assert_int_equal(stage_swap(s->r.env, "b", 101, 1, &s->r.error), Q_NOT_FOUND);
    rig_unlink(&s->r, "b/db.sqlite");
    assert_int_equal(stage_swap(s->r.env, "b", 100, 1, &s->r.error), Q_NOT_FOUND);
}

SCENE_TEST(what_was_staged_can_be_cleared)
{
    must(stage_clear(s->r.env, "b", &s->r.error), &s->r.error);
    open_stage(s, NULL);
    rig_fetch(&s->r, s->stage, &s->m, UINT32_MAX);
    must(stage_finish(s->stage, &s->r.error), &s->r.error);
    stage_close(s->stage);
    s->stage = NULL;
    must(stage_clear(s->r.env, "b", &s->r.error), &s->r.error);
    assert_false(rig_exists(&s->r, "b/stage/db.sqlite"));
    assert_int_equal(stage_swap(s->r.env, "b", 100, 1, &s->r.error), Q_NOT_FOUND);
}
