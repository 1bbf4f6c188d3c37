/* A snapshot is taken as the file is, only if all of it is whole, and only what is new is stored. */
#include "tests/unit/snapshots/kit.h"

enum { PAGES = 5 * CHUNK_PAGES + 3, CHUNKS = 6 };

struct scene {
    struct rig r;
    struct snapshot snapshot;
    struct chunk_store *store;
    struct catalog *catalog;
    struct take *take;
};

/* a/db.sqlite is a snapshot of PAGES. */
static void set_up(struct scene *s)
{
    rig_init(&s->r, 1);
    s->snapshot = snapshot_make(PAGES, 1);
    rig_put(&s->r, "a/db.sqlite", s->snapshot.p, snapshot_bytes(&s->snapshot));
    must(chunk_store_open(s->r.env, "a", false, &s->store, &s->r.error), &s->r.error);
    must(catalog_open(s->r.env, "a", false, &s->catalog, &s->r.error), &s->r.error);
}

static void tear_down(struct scene *s)
{
    take_free(s->take);
    catalog_close(s->catalog);
    chunk_store_close(s->store);
    snapshot_close(&s->snapshot);
    rig_done(&s->r);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), tear_down(s))

static int start(struct scene *s, uint64_t index)
{
    struct take_config config = rig_take_config(&s->r, s->store, &s->snapshot, index);
    take_free(s->take);
    s->take = NULL;
    return take_new(&config, &s->take, &s->r.error);
}

/* Copies it all; returns what the step that failed said. */
static int copy(struct scene *s)
{
    bool copied = false;
    int rc = 0;
    while (rc == 0 && !copied) {
        rc = take_step(s->take, 2, &copied, &s->r.error);
    }
    return rc;
}

static struct take_progress take_all(struct scene *s, uint64_t index)
{
    struct take_progress progress;
    must(start(s, index), &s->r.error);
    must(copy(s), &s->r.error);
    must(take_finish(s->take, s->catalog, &s->r.error), &s->r.error);
    progress = s->take->progress;
    return progress;
}

SCENE_TEST(the_manifest_names_the_snapshot_and_the_store_has_its_chunks)
{
    struct manifest m;
    static uint8_t plain[CHUNK_BYTES];
    struct buf encoded;
    take_all(s, 100);

    must(catalog_load(s->catalog, 100, 1, &m, &s->r.error), &s->r.error);
    assert_int_equal(m.snapshot_bytes, snapshot_bytes(&s->snapshot));
    assert_int_equal(m.page_bytes, PAGE_BYTES);
    assert_int_equal(m.chunks, CHUNKS);
    assert_int_equal(m.node, 7);
    assert_int_equal(m.configuration_len, 3);
    assert_string_equal(m.sqlite, "3.40.1");
    buf_init(&encoded, CHUNK_ENCODED_MAX);
    for (uint32_t i = 0; i < m.chunks; i++) {
        size_t n;
        must(chunk_store_get(s->store, &m.chunk[i], &encoded, &s->r.error), &s->r.error);
        must(chunk_decode(encoded.data, encoded.len, &m.chunk[i], plain, &n, &s->r.error), &s->r.error);
        assert_int_equal(n, manifest_chunk_bytes(&m, i));
        assert_memory_equal(plain, s->snapshot.p + (size_t)i * CHUNK_BYTES, n);
    }
    buf_close(&encoded);
    manifest_close(&m);
}

SCENE_TEST(only_chunks_that_are_new_are_stored)
{
    struct take_progress first = take_all(s, 100);
    assert_int_equal(first.chunks_new, CHUNKS);
    assert_true(first.bytes_new > 0 && first.bytes_new < first.bytes_all);
    assert_int_equal(first.bytes_done, snapshot_bytes(&s->snapshot));
    assert_int_equal(first.bytes_all, snapshot_bytes(&s->snapshot));

    struct take_progress again = take_all(s, 101);
    assert_int_equal(again.chunks_new, 0);
    assert_int_equal(again.bytes_new, 0);

    snapshot_change(&s->snapshot, 2 * CHUNK_PAGES + 1, 5);
    rig_put(&s->r, "a/db.sqlite", s->snapshot.p, snapshot_bytes(&s->snapshot));
    assert_int_equal(take_all(s, 102).chunks_new, 1);
    assert_int_equal(s->catalog->count, 3);
}

SCENE_TEST(a_bad_page_is_named_and_ends_it)
{
    rig_flip(&s->r, "a/db.sqlite", 199 * PAGE_BYTES + 5, 1);
    must(start(s, 100), &s->r.error);
    assert_int_equal(copy(s), Q_CORRUPT);
    assert_non_null(strstr(s->r.error.text, "page 200 of a/db.sqlite "));
    assert_int_equal(s->catalog->count, 0);
}

SCENE_TEST(a_page_of_zeros_is_bad)
{
    memset(s->snapshot.p + 10 * PAGE_BYTES, 0, PAGE_BYTES);
    rig_put(&s->r, "a/db.sqlite", s->snapshot.p, snapshot_bytes(&s->snapshot));
    must(start(s, 100), &s->r.error);
    assert_int_equal(copy(s), Q_CORRUPT);
    assert_non_null(strstr(s->r.error.text, "page 11 "));
}

SCENE_TEST(a_page_in_the_place_of_another_is_bad)
{
    memcpy(s->snapshot.p + 10 * PAGE_BYTES, s->snapshot.p + 9 * PAGE_BYTES, PAGE_BYTES);
    rig_put(&s->r, "a/db.sqlite", s->snapshot.p, snapshot_bytes(&s->snapshot));
    must(start(s, 100), &s->r.error);
    assert_int_equal(copy(s), Q_CORRUPT);
    assert_non_null(strstr(s->r.error.text, "page 11 "));
}

SCENE_TEST(what_the_file_has_behind_the_snapshot_is_not_looked_at)
{
    s->snapshot.pages -= 2;
    assert_int_equal(take_all(s, 100).bytes_done, snapshot_bytes(&s->snapshot));
    assert_int_equal(s->take->config.manifest.snapshot_bytes, snapshot_bytes(&s->snapshot));
}

SCENE_TEST(a_file_that_is_too_short_or_no_whole_pages_or_not_there_is_refused)
{
    s->snapshot.pages += 1;
    must(start(s, 100), &s->r.error);
    assert_int_equal(copy(s), Q_CORRUPT);

    struct take_config config = rig_take_config(&s->r, s->store, &s->snapshot, 100);
    struct take *t;
    config.bytes = 0;
    assert_int_equal(take_new(&config, &t, &s->r.error), Q_INVALID);
    config.bytes = PAGE_BYTES + 1;
    assert_int_equal(take_new(&config, &t, &s->r.error), Q_INVALID);
    config.bytes = UINT64_C(4) << 40;
    assert_int_equal(take_new(&config, &t, &s->r.error), Q_TOO_BIG);
    config.bytes = PAGE_BYTES;
    config.path = "a/nothing";
    assert_int_equal(take_new(&config, &t, &s->r.error), Q_NOT_FOUND);
}

SCENE_TEST(a_full_disk_ends_it_and_the_next_take_goes_on_with_what_is_stored)
{
    struct take_progress before, after;
    sim_disk_capacity(s->r.node, sim_disk_used(sim_node_disk(s->r.node)) + 3 * CHUNK_BYTES / 2);
    must(start(s, 100), &s->r.error);
    assert_int_equal(copy(s), Q_NO_SPACE);
    before = s->take->progress;
    assert_true(before.chunks_new > 0 && before.chunks_new < CHUNKS);
    assert_int_equal(s->store->names.count, before.chunks_new);

    sim_disk_capacity(s->r.node, 0);
    after = take_all(s, 100);
    assert_int_equal(after.chunks_new, CHUNKS - before.chunks_new);
}

SCENE_TEST(the_chunks_so_far_can_be_kept_by_a_sweep)
{
    bool copied;
    must(start(s, 100), &s->r.error);
    must(take_step(s->take, 2, &copied, &s->r.error), &s->r.error);
    assert_false(copied);
    assert_int_equal(s->take->config.manifest.chunks, 2);
    assert_true(chunk_store_has(s->store, &s->take->config.manifest.chunk[1]));
}
