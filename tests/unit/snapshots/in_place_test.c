/* Snapshots in the database file, and their cached names. The test plays the checkpoints. */
#include "storage/sqlite/page_vfs.h"
#include "tests/unit/snapshots/kit.h"
#include "tests/unit/snapshots/publish.h"

enum { CHUNKS = 12, PAGES = (CHUNKS - 1) * CHUNK_PAGES + 5 };

static const char path[] = "a/db.sqlite";
static uint8_t plain[CHUNK_BYTES];

struct scene {
    struct rig r;
    struct snapshot first, now; /* the content of the file */
    struct in_place *set;
    struct error e;
};

static void set_up(struct scene *s)
{
    rig_init(&s->r, 3);
    s->first = snapshot_make(PAGES, 1);
    s->now = snapshot_make(PAGES, 1);
    rig_put(&s->r, path, s->now.p, snapshot_bytes(&s->now));
    must(in_place_new(s->r.env, "a", &s->set, &s->e), &s->e);
}

static void tear_down(struct scene *s)
{
    in_place_close(s->set);
    snapshot_close(&s->first);
    snapshot_close(&s->now);
    rig_done(&s->r);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), tear_down(s))

static void write_page(struct scene *s, size_t number, const uint8_t *page)
{
    struct env_file *file;

    must(env_open(s->r.env, path, ENV_WRITE, &file, &s->e), &s->e);
    must(env_write(s->r.env, file, (number - 1) * PAGE_BYTES, page, PAGE_BYTES, &s->e), &s->e);
    env_close(s->r.env, file);
}

static void change_unannounced(struct scene *s, size_t number)
{
    snapshot_change(&s->now, number, 7);
    write_page(s, number, s->now.p + (number - 1) * PAGE_BYTES);
}

static void change(struct scene *s, size_t number)
{
    in_place_before_write(s->set, (number - 1) * PAGE_BYTES);
    change_unannounced(s, number);
}

static uint64_t add(struct scene *s)
{
    uint64_t number = 0;

    must(in_place_add(s->set, path, snapshot_bytes(&s->now), 0, &number, &s->e), &s->e);
    return number;
}

/* Returns how many chunks were hashed. */
static uint32_t publish(struct scene *s, uint64_t number, uint64_t index)
{
    return publish_added(s->set, number, snapshot_bytes(&s->now),
                         &(struct manifest){.index = index, .term = 1});
}

static uint32_t take(struct scene *s, uint64_t index)
{
    return publish(s, add(s), index);
}

static void expect_content(struct scene *s, uint64_t index, const struct snapshot *content)
{
    struct chunk_name name;
    struct manifest m;
    size_t n;

    must(in_place_manifest(s->set, index, 1, NULL, &m, &s->e), &s->e);
    assert_int_equal(m.snapshot_bytes, snapshot_bytes(content));
    for (size_t i = m.chunks; i-- > 0;) {
        must(in_place_read(s->set, index, 1, &m.chunk[i], plain, &n, &s->e), &s->e);
        assert_true(memcmp(plain, content->p + i * CHUNK_BYTES, n) == 0);
        chunk_name_of(plain, n, &name);
        assert_true(chunk_name_equal(&name, &m.chunk[i]));
    }
    manifest_close(&m);
}

static int read_first_chunk(struct scene *s, uint64_t index)
{
    struct manifest m;
    size_t n;

    TRY(in_place_manifest(s->set, index, 1, NULL, &m, &s->e));
    int rv = in_place_read(s->set, index, 1, &m.chunk[0], plain, &n, &s->e);
    manifest_close(&m);
    return rv;
}

SCENE_TEST(only_the_chunks_that_have_changed_are_read_and_hashed)
{
    assert_int_equal(take(s, 1), CHUNKS);
    change(s, 2);
    change(s, 3);
    change(s, PAGES);
    uint64_t reads = sim_disk_counters(sim_node_disk(s->r.node)).reads;

    assert_int_equal(take(s, 2), 2);
    assert_int_equal(take(s, 3), 0);

    assert_int_equal(sim_disk_counters(sim_node_disk(s->r.node)).reads - reads, 2);
    expect_content(s, 1, &s->first);
    expect_content(s, 3, &s->now);
}

SCENE_TEST(a_chunk_that_changes_before_it_is_named_neither_gets_nor_gives_a_cached_name)
{
    uint64_t early = add(s);
    change(s, 2);
    take(s, 2);

    publish(s, early, 1);
    take(s, 3);

    expect_content(s, 1, &s->first);
    expect_content(s, 3, &s->now);
}

SCENE_TEST(a_chunk_of_another_length_gets_another_name)
{
    take(s, 1);
    s->now.pages -= 10;

    assert_int_equal(take(s, 2), 1);

    expect_content(s, 2, &s->now);
}

SCENE_TEST(a_replaced_file_loses_its_names_and_keeps_its_snapshots)
{
    take(s, 1);
    snapshot_change(&s->now, 100, 9);
    rig_put(&s->r, "a/new", s->now.p, snapshot_bytes(&s->now));

    in_place_before_write(s->set, PAGE_VFS_WHOLE_FILE);
    must(env_rename(s->r.env, "a/new", path, &s->e), &s->e);
    change(s, 2);

    assert_int_equal(take(s, 2), CHUNKS);
    assert_false(rig_exists(&s->r, "a/spool/pages-1"));
    expect_content(s, 1, &s->first);
    expect_content(s, 2, &s->now);
}

SCENE_TEST(a_chunk_with_a_stale_name_is_not_sent_and_the_next_snapshot_is_right)
{
    take(s, 1);
    change_unannounced(s, 2);

    must_fail(read_first_chunk(s, 1), &s->e, Q_CORRUPT, "does not match");

    assert_int_equal(take(s, 2), CHUNKS);
    expect_content(s, 2, &s->now);
}

SCENE_TEST(a_name_that_was_computed_wrongly_is_found_when_a_receiver_keeps_asking)
{
    in_place_set_name(s->set, add(s), 0, s->now.p, CHUNK_BYTES, &(struct chunk_name){{1}});
    take(s, 1);

    assert_int_equal(read_first_chunk(s, 1), 0);
    assert_int_equal(read_first_chunk(s, 1), 0);
    assert_int_equal(read_first_chunk(s, 1), Q_CORRUPT);

    take(s, 1);
    expect_content(s, 1, &s->now);
}

SCENE_TEST(a_page_that_is_flipped_or_blank_or_in_the_place_of_another_is_damage)
{
    static const uint8_t blank[PAGE_BYTES];
    uint64_t number = add(s);
    size_t n;

    rig_flip(&s->r, path, PAGE_BYTES + 9, 1);
    write_page(s, 70, blank);
    write_page(s, 140, s->now.p);

    must_fail(in_place_read_pages(s->set, number, 0, plain, &n, &s->e), &s->e, Q_CORRUPT, "page 2 ");
    must_fail(in_place_read_pages(s->set, number, 1, plain, &n, &s->e), &s->e, Q_CORRUPT, "page 70 ");
    must_fail(in_place_read_pages(s->set, number, 2, plain, &n, &s->e), &s->e, Q_CORRUPT, "page 140 ");
}

SCENE_TEST(a_damaged_saved_page_loses_the_snapshot_and_is_no_damage_of_the_database)
{
    uint64_t number = add(s);
    size_t n;

    change(s, 2);
    rig_flip(&s->r, "a/spool/pages-1", 9, 1);

    must_fail(in_place_read_pages(s->set, number, 0, plain, &n, &s->e), &s->e, Q_NOT_FOUND, "lost");
}

SCENE_TEST(a_file_that_is_too_short_or_no_whole_pages_or_not_there_is_refused)
{
    uint64_t number;
    size_t n;

    assert_int_equal(in_place_add(s->set, path, 0, 0, &number, &s->e), Q_INVALID);
    assert_int_equal(in_place_add(s->set, path, PAGE_BYTES + 1, 0, &number, &s->e), Q_INVALID);
    assert_int_equal(in_place_add(s->set, path, UINT64_C(1) << 41, 0, &number, &s->e), Q_TOO_BIG);
    assert_int_equal(in_place_add(s->set, "a/none", PAGE_BYTES, 0, &number, &s->e), Q_NOT_FOUND);
    s->now.pages++;
    assert_int_equal(in_place_read_pages(s->set, add(s), CHUNKS - 1, plain, &n, &s->e), Q_CORRUPT);
}

SCENE_TEST(a_reader_may_outlive_the_node)
{
    take(s, 1);

    in_place_close(in_place_hold(s->set));

    assert_int_equal(read_first_chunk(s, 1), Q_CLOSED);
}

SCENE_TEST(each_message_of_a_vector_gets_the_hash_that_openssl_gives)
{
    static const size_t lengths[SHA256_VECTOR_MAX] = {64, 0, 128, 192, 8192, 64, 4096, CHUNK_BYTES};
    uint8_t hashes[SHA256_VECTOR_MAX][CHUNK_NAME_BYTES];
    struct chunk_name name;

    for (unsigned count = 1; count <= SHA256_VECTOR_MAX; count++) {
        size_t n = lengths[count - 1];

        sha256_vector(s->now.p + 1, n, count, hashes);
        for (size_t i = 0; i < count; i++) {
            chunk_name_of(s->now.p + 1 + i * n, n, &name);
            assert_memory_equal(hashes[i], name.sha256, CHUNK_NAME_BYTES);
        }
    }
}
