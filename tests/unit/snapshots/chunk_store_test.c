/* A chunk store has what was put, all of it or nothing, and says so when it does not. What it keeps as
 * differences to others it gives whole, and it keeps what they are differences to. */
#include "snapshots/chunks/sweep.h"
#include "tests/unit/snapshots/kit.h"

enum { CHUNKS = 5 };

/* One chunk after the other in the same place of a database, each a little different from the one before; the
 * last one is of other content altogether. */
struct scene {
    struct rig r;
    struct chunk_store *store;
    struct snapshot snapshot[CHUNKS];
    struct chunk_name name[CHUNKS];
    struct buf encoded[CHUNKS];
};

static void open_store(struct scene *s)
{
    must(chunk_store_open(s->r.env, "a", false, &s->store, &s->r.error), &s->r.error);
}

static void set_up(struct scene *s)
{
    rig_init(&s->r, 1);
    open_store(s);
    for (unsigned i = 0; i < CHUNKS; i++) {
        s->snapshot[i] = snapshot_make(CHUNK_PAGES, i == CHUNKS - 1 ? 2 : 1);
        for (unsigned page = 1; page <= i && i < CHUNKS - 1; page++) {
            snapshot_change(&s->snapshot[i], page, 77);
        }
        chunk_name_of(s->snapshot[i].p, CHUNK_BYTES, &s->name[i]);
        buf_init(&s->encoded[i], CHUNK_ENCODED_MAX);
        must(chunk_encode(s->snapshot[i].p, CHUNK_BYTES, &s->encoded[i], &s->r.error), &s->r.error);
    }
}

static void tear_down(struct scene *s)
{
    chunk_store_close(s->store);
    for (unsigned i = 0; i < CHUNKS; i++) {
        snapshot_close(&s->snapshot[i]);
        buf_close(&s->encoded[i]);
    }
    rig_done(&s->r);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), tear_down(s))

static int put_unsynced(struct scene *s, unsigned i)
{
    return chunk_store_put(s->store, &s->name[i], s->encoded[i].data, s->encoded[i].len, &s->r.error);
}

static int try_to_put(struct scene *s, unsigned i)
{
    int rc = put_unsynced(s, i);
    return rc != 0 ? rc : chunk_store_sync(s->store, &s->r.error);
}

static void put(struct scene *s, unsigned i)
{
    must(try_to_put(s, i), &s->r.error);
}

static void put_over(struct scene *s, unsigned i, unsigned base)
{
    put(s, i);
    rig_make_difference(&s->r, "a", &s->name[i], &s->name[base]);
}

static int get(struct scene *s, unsigned i)
{
    static uint8_t plain[CHUNK_BYTES];
    struct buf back;
    size_t n;
    buf_init(&back, CHUNK_ENCODED_MAX);
    int rc = chunk_store_get(s->store, &s->name[i], &back, &s->r.error);
    rc = rc == 0 ? chunk_decode(back.data, back.len, &s->name[i], plain, &n, &s->r.error) : rc;
    buf_close(&back);
    return rc;
}

static bool has(const struct scene *s, unsigned i)
{
    return chunk_store_has(s->store, &s->name[i]);
}

/* Its file. Static until the call after the next. */
static const char *path_of(const struct scene *s, unsigned i)
{
    return rig_chunk_path("a", &s->name[i]);
}

SCENE_TEST(what_was_put_is_there_also_for_the_next_process)
{
    assert_false(has(s, 0));
    assert_int_equal(get(s, 0), Q_NOT_FOUND);
    put(s, 0);
    put(s, 0);
    must(chunk_store_sync(s->store, &s->r.error), &s->r.error);
    assert_true(has(s, 0));
    assert_false(has(s, 1));
    chunk_store_close(s->store);

    rig_crash(&s->r);
    open_store(s);
    assert_int_equal(s->store->names.count, 1);
    assert_true(has(s, 0));
    must(get(s, 0), &s->r.error);
}

SCENE_TEST(what_was_removed_is_not_there_and_can_be_put_again)
{
    put(s, 0);
    must(chunk_store_remove(s->store, &s->name[0], &s->r.error), &s->r.error);
    must(chunk_store_remove(s->store, &s->name[0], &s->r.error), &s->r.error);
    assert_false(has(s, 0));
    assert_int_equal(get(s, 0), Q_NOT_FOUND);
    put(s, 0);
    must(get(s, 0), &s->r.error);
}

SCENE_TEST(files_with_other_names_are_no_chunks_and_left_ones_are_removed)
{
    char left[160];
    put(s, 0);
    chunk_store_close(s->store);
    snprintf(left, sizeof left, "%s.new", path_of(s, 0));
    rig_put(&s->r, left, "half", 4);
    rig_put(&s->r, "a/chunks/notes", "mine", 4);

    open_store(s);
    assert_int_equal(s->store->names.count, 1);
    assert_false(rig_exists(&s->r, left));
    assert_true(rig_exists(&s->r, "a/chunks/notes"));
    must(get(s, 0), &s->r.error);
}

SCENE_TEST(a_flipped_bit_in_a_chunks_file_is_found_and_named)
{
    put(s, 0);
    const char *path = path_of(s, 0);
    for (size_t at = 0; at < CHUNK_HEADER_BYTES; at++) {
        rig_flip(&s->r, path, at, 3);
        must_fail(get(s, 0), &s->r.error, Q_CORRUPT, path + strlen("a/chunks/"));
        rig_flip(&s->r, path, at, 3);
    }
    uint8_t *large = calloc(1, CHUNK_ENCODED_MAX + 1);
    rig_put(&s->r, path, large, CHUNK_ENCODED_MAX + 1);
    assert_int_equal(get(s, 0), Q_CORRUPT);
    free(large);
    rig_put(&s->r, path, "", 0);
    assert_int_equal(get(s, 0), Q_CORRUPT);
}

SCENE_TEST(a_full_disk_leaves_all_as_it_was)
{
    char left[160];
    put(s, 0);
    rig_fill_disk(&s->r);
    assert_int_equal(try_to_put(s, 1), Q_NO_SPACE);
    assert_false(has(s, 1));
    assert_int_equal(s->store->names.count, 1);
    snprintf(left, sizeof left, "%s.new", path_of(s, 1));
    assert_false(rig_exists(&s->r, left));
    assert_false(rig_exists(&s->r, path_of(s, 1)));
    must(get(s, 0), &s->r.error);

    sim_disk_capacity(s->r.node, 0);
    put(s, 1);
    must(get(s, 1), &s->r.error);
}

static const struct sim_disk_faults sick = {.sync_eio = 1000000}, well = {0};

SCENE_TEST(a_failed_sync_leaves_no_name)
{
    sim_node_disk_faults(s->r.node, &sick);
    assert_int_equal(try_to_put(s, 0), Q_IO);
    assert_false(has(s, 0));
    assert_false(rig_exists(&s->r, path_of(s, 0)));
    sim_node_disk_faults(s->r.node, &well);
}

SCENE_TEST(chunks_that_wait_for_their_sync_are_there_until_it_fails)
{
    must(put_unsynced(s, 0), &s->r.error);
    assert_true(has(s, 0));
    must(get(s, 0), &s->r.error);
    must(put_unsynced(s, 1), &s->r.error);
    must(put_unsynced(s, 2), &s->r.error);
    sim_node_disk_faults(s->r.node, &sick);
    assert_int_equal(chunk_store_sync(s->store, &s->r.error), Q_IO);
    sim_node_disk_faults(s->r.node, &well);
    assert_true(has(s, 0));
    for (unsigned i = 1; i < 3; i++) {
        assert_false(has(s, i));
        assert_false(rig_exists(&s->r, path_of(s, i)));
    }
}

/* ---- chunks that earlier releases stored as differences to others ---- */

/* Whether it is stored as a difference, and to which one. */
static bool is_over(struct scene *s, unsigned i, unsigned base)
{
    struct chunk_name found;
    bool over = false;
    must(chunk_store_base(s->store, &s->name[i], &over, &found, &s->r.error), &s->r.error);
    return over && chunk_name_equal(&found, &s->name[base]);
}

static uint64_t bytes_of(struct scene *s, unsigned i)
{
    uint64_t bytes = 0;
    must(chunk_store_bytes(s->store, &s->name[i], &bytes, &s->r.error), &s->r.error);
    return bytes;
}

SCENE_TEST(a_difference_is_given_whole_and_can_be_stored_whole)
{
    put(s, 0);
    put_over(s, 1, 0);
    assert_true(is_over(s, 1, 0));
    must(get(s, 1), &s->r.error);

    must(chunk_store_make_whole(s->store, &s->name[1], &s->r.error), &s->r.error);

    assert_int_equal(bytes_of(s, 1), s->encoded[1].len);
    must(get(s, 1), &s->r.error);
}

SCENE_TEST(a_difference_to_a_damaged_base_names_both_chunks)
{
    char text[CHUNK_HEX];
    put(s, 0);
    put_over(s, 1, 0);
    const char *path = path_of(s, 0);
    rig_flip(&s->r, path, 500, 1);
    assert_int_equal(get(s, 1), Q_CORRUPT);
    chunk_name_text(&s->name[1], text);
    assert_non_null(strstr(s->r.error.text, text));
    chunk_name_text(&s->name[0], text);
    assert_non_null(strstr(s->r.error.text, text));

    must(chunk_store_remove(s->store, &s->name[0], &s->r.error), &s->r.error);
    assert_int_equal(get(s, 1), Q_CORRUPT);
    assert_int_equal(get(s, 0), Q_NOT_FOUND);
    put(s, 0);
    must(get(s, 1), &s->r.error);
}

/* All but what chunk I needs goes. Returns how many. */
static uint64_t sweep_all_but(struct scene *s, unsigned i)
{
    struct manifest last = {.snapshot_bytes = CHUNK_BYTES, .chunks = 1, .chunk = &s->name[i]};
    struct sweep w = {.store = s->store};
    uint64_t chunks, bytes;

    must(sweep_keep(&w, &last, &s->r.error), &s->r.error);
    must(sweep_end(&w, 0, &chunks, &bytes, &s->r.error), &s->r.error);
    return chunks;
}

/* As it comes when a base was damaged, removed, and put again over another one. */
SCENE_TEST(a_base_may_become_a_difference_itself)
{
    put(s, 0);
    put(s, 1);
    put_over(s, 2, 0);
    must(chunk_store_remove(s->store, &s->name[0], &s->r.error), &s->r.error);
    put_over(s, 0, 1);
    assert_true(is_over(s, 0, 1));
    must(get(s, 2), &s->r.error);

    assert_int_equal(sweep_all_but(s, 2), 0);
    must(get(s, 2), &s->r.error);
}

SCENE_TEST(a_sweep_keeps_what_kept_chunks_are_differences_to)
{
    put(s, 0);
    put_over(s, 1, 0);
    put_over(s, 2, 0);
    assert_int_equal(sweep_all_but(s, 2), 1);
    assert_false(has(s, 1));
    must(get(s, 2), &s->r.error);
}

SCENE_TEST(a_flipped_bit_in_a_difference_is_found_or_harmless)
{
    put(s, 0);
    put_over(s, 1, 0);
    const char *path = path_of(s, 1);
    for (uint64_t at = 0; at < bytes_of(s, 1); at += 7) {
        rig_flip(&s->r, path, at, at % 8);
        int rc = get(s, 1);
        assert_true(rc == 0 || rc == Q_CORRUPT);
        rig_flip(&s->r, path, at, at % 8);
    }
    must(get(s, 1), &s->r.error);
}
