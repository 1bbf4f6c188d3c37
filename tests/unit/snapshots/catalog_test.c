/* The catalog lists the manifests that are there, names the damaged ones, and loads none of those. */
#include "tests/unit/snapshots/kit.h"

struct scene {
    struct rig r;
    struct catalog *catalog;
};

static void open_catalog(struct scene *s)
{
    must(catalog_open(s->r.env, "a", false, &s->catalog, &s->r.error), &s->r.error);
}

static void set_up(struct scene *s)
{
    rig_init(&s->r, 1);
    open_catalog(s);
}

static void tear_down(struct scene *s)
{
    catalog_close(s->catalog);
    rig_done(&s->r);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), tear_down(s))

/* As the next process does, after a power loss if CRASH. */
static void reopen(struct scene *s, bool crash)
{
    catalog_close(s->catalog);
    if (crash) {
        rig_crash(&s->r);
    }
    open_catalog(s);
}

static void save(struct scene *s, uint64_t index, uint64_t term)
{
    struct chunk_name chunk[2];
    struct error e;
    struct manifest m = {.index = index,
                         .term = term,
                         .made_ms = index * 10,
                         .node = 7,
                         .page_bytes = PAGE_BYTES,
                         .snapshot_bytes = CHUNK_BYTES + PAGE_BYTES,
                         .chunks = 2,
                         .chunk = chunk};
    chunk_name_of(&index, sizeof index, &chunk[0]);
    chunk_name_of(&term, sizeof term, &chunk[1]);
    must(catalog_save(s->catalog, &m, false, &e), &e);
    assert_memory_equal(m.hash, catalog_find(s->catalog, index, term)->hash, sizeof m.hash);
}

static void expect(const struct scene *s, unsigned at, uint64_t index, uint64_t term)
{
    assert_int_equal(s->catalog->entry[at].index, index);
    assert_int_equal(s->catalog->entry[at].term, term);
}

SCENE_TEST(what_was_saved_is_listed_in_order_and_loaded_also_after_power_loss)
{
    struct manifest m = {0};
    save(s, 100, 2);
    save(s, 9, 1);
    save(s, 100, 1);
    save(s, 100, 2);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(s->catalog->count, 3);
        expect(s, 0, 9, 1);
        expect(s, 1, 100, 1);
        expect(s, 2, 100, 2);
        const struct catalog_entry *last = &s->catalog->entry[2];
        assert_false(last->damaged);
        assert_int_equal(last->made_ms, 1000);
        assert_int_equal(last->node, 7);
        assert_int_equal(last->snapshot_bytes, CHUNK_BYTES + PAGE_BYTES);
        assert_int_equal(last->chunks, 2);
        must(catalog_load(s->catalog, 100, 2, &m, &s->r.error), &s->r.error);
        assert_int_equal(m.index, 100);
        assert_int_equal(m.term, 2);
        assert_memory_equal(m.hash, last->hash, sizeof m.hash);
        manifest_close(&m);
        assert_int_equal(catalog_load(s->catalog, 100, 3, &m, &s->r.error), Q_NOT_FOUND);
        reopen(s, true);
    }
}

TEST_CASE(what_was_removed_does_not_come_back_by_power_loss)
{
    for (unsigned seed = 0; seed < 20; seed++) {
        struct scene s;
        rig_init(&s.r, seed);
        open_catalog(&s);
        save(&s, 1, 1);
        save(&s, 2, 1);
        save(&s, 3, 1);
        must(catalog_remove(s.catalog, 2, 1, &s.r.error), &s.r.error);
        must(catalog_remove(s.catalog, 2, 1, &s.r.error), &s.r.error);
        for (unsigned i = 0; i < 2; i++) {
            assert_int_equal(s.catalog->count, 2);
            expect(&s, 0, 1, 1);
            expect(&s, 1, 3, 1);
            assert_null(catalog_find(s.catalog, 2, 1));
            reopen(&s, true);
        }
        catalog_close(s.catalog);
        rig_done(&s.r);
    }
}

SCENE_TEST(a_damaged_one_is_named_and_not_loaded_and_can_be_removed)
{
    struct manifest m;
    save(s, 1, 1);
    save(s, 2, 1);
    rig_flip(&s->r, "a/manifests/2-1.manifest", 60, 1);

    reopen(s, false);
    assert_int_equal(s->catalog->count, 2);
    assert_false(s->catalog->entry[0].damaged);
    assert_true(s->catalog->entry[1].damaged);
    must_fail(catalog_load(s->catalog, 2, 1, &m, &s->r.error), &s->r.error, Q_CORRUPT,
              "a/manifests/2-1.manifest");
    must(catalog_remove(s->catalog, 2, 1, &s->r.error), &s->r.error);
    assert_int_equal(s->catalog->count, 1);
}

SCENE_TEST(a_manifest_under_the_name_of_another_is_damaged)
{
    struct manifest m;
    size_t n;
    save(s, 1, 1);
    uint8_t *bytes = rig_get(&s->r, "a/manifests/1-1.manifest", &n);
    rig_put(&s->r, "a/manifests/5-1.manifest", bytes, n);
    free(bytes);

    reopen(s, false);
    assert_true(catalog_find(s->catalog, 5, 1)->damaged);
    assert_int_equal(catalog_load(s->catalog, 5, 1, &m, &s->r.error), Q_CORRUPT);
}

SCENE_TEST(other_files_are_left_alone_and_unfinished_ones_removed)
{
    static const char *const others[] = {"a/manifests/notes", "a/manifests/1-1.manifest.txt",
                                         "a/manifests/01-1.manifest", "a/manifests/1.manifest",
                                         "a/manifests/-1-1.manifest"};
    for (unsigned i = 0; i < sizeof others / sizeof others[0]; i++) {
        rig_put(&s->r, others[i], "x", 1);
    }
    rig_put(&s->r, "a/manifests/1-1.manifest.new", "half", 4);

    reopen(s, false);
    assert_int_equal(s->catalog->count, 0);
    for (unsigned i = 0; i < sizeof others / sizeof others[0]; i++) {
        assert_true(rig_exists(&s->r, others[i]));
    }
    assert_false(rig_exists(&s->r, "a/manifests/1-1.manifest.new"));
}

SCENE_TEST(a_full_disk_leaves_all_as_it_was)
{
    struct chunk_name chunk = {{1}};
    struct manifest m = {.index = 2,
                         .term = 1,
                         .page_bytes = PAGE_BYTES,
                         .snapshot_bytes = PAGE_BYTES,
                         .chunks = 1,
                         .chunk = &chunk};
    save(s, 1, 1);
    rig_fill_disk(&s->r);
    assert_int_equal(catalog_save(s->catalog, &m, false, &s->r.error), Q_NO_SPACE);
    assert_int_equal(s->catalog->count, 1);
    assert_false(rig_exists(&s->r, "a/manifests/2-1.manifest.new"));
}
