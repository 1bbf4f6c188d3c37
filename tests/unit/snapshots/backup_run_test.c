/* Runs from snapshots in place of a/db.sqlite into the directory "backups". */
#include "backup/make/backup_run.h"

#include "tests/unit/snapshots/backup_kit.h"
#include "tests/unit/snapshots/publish.h"

enum { CHUNKS = 12 }; /* more than one step */

static const char path[] = "a/db.sqlite";

struct scene {
    struct rig r;
    struct snapshot content;
    struct in_place *set;
    struct snapshot_source source;
    struct backup_run run;
    struct error e;
};

static void end_run(struct scene *s)
{
    backup_run_close(&s->run);
    snapshot_source_close(&s->source);
    in_place_close(s->set);
    s->set = NULL;
}

/* Opens the directory for a snapshot at INDEX, whose first chunk differs from that of any other index. */
static void open_run(struct scene *s, uint64_t index)
{
    const struct backup_place_config place = {
        .env = s->r.env, .dir = "backups", .owner = &(struct history_mark){.index = index}};

    end_run(s);
    snapshot_change(&s->content, 2, (unsigned)index);
    rig_put(&s->r, path, s->content.p, snapshot_bytes(&s->content));
    must(in_place_new(s->r.env, "a", &s->set, &s->e), &s->e);
    publish_file(s->set, path, snapshot_bytes(&s->content), &(struct manifest){.index = index, .term = 1});
    snapshot_source_init(&s->source, in_place_hold(s->set), index, 1);
    s->run = (struct backup_run){.source = &s->source.source};
    must(backup_place_open(&place, BACKUP_CREATE, &s->run.place, &s->e), &s->e);
    s->run.backup = backups_open(&s->r);
}

static int try_run(struct scene *s)
{
    TRY(backup_run_begin(&s->run, UINT64_MAX, &s->e));
    while (!s->run.is_done) {
        TRY(backup_run_step(&s->run, &s->e));
    }
    return 0;
}

static void set_up(struct scene *s)
{
    *s = (struct scene){.content = snapshot_make((size_t)CHUNKS * CHUNK_PAGES, 1)};
    rig_init(&s->r, 3);
    open_run(s, 10);
}

static void tear_down(struct scene *s)
{
    end_run(s);
    snapshot_close(&s->content);
    rig_done(&s->r);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), tear_down(s))

SCENE_TEST(a_run_copies_only_what_the_directory_lacks)
{
    must(try_run(s), &s->e);
    assert_int_equal(s->run.totals.chunks_new, CHUNKS);

    open_run(s, 20);
    must(try_run(s), &s->e);
    assert_int_equal(s->run.totals.chunks_new, 1);
    assert_false(s->run.existed);

    must(try_run(s), &s->e);
    assert_true(s->run.existed);
    assert_int_equal(s->run.totals.chunks_new, 0);
    end_run(s);
    assert_true(backups_restore(&s->r, 20, &s->content));
}

SCENE_TEST(a_run_that_begins_again_reuses_its_chunks)
{
    must(backup_run_begin(&s->run, 10, &s->e), &s->e);
    must(backup_run_step(&s->run, &s->e), &s->e);
    assert_false(s->run.is_done);
    assert_int_equal(backups_count(&s->r, "manifests"), 0);
    uint32_t copied = s->run.totals.chunks_new;

    must(try_run(s), &s->e);

    assert_int_equal(s->run.totals.chunks_new, CHUNKS - copied);
    end_run(s);
    assert_true(backups_restore(&s->r, 10, &s->content));
}

SCENE_TEST(a_damaged_snapshot_is_blamed_and_gives_no_backup)
{
    rig_flip(&s->r, path, 3 * CHUNK_BYTES + 100, 1);

    assert_int_equal(try_run(s), Q_CORRUPT);

    assert_true(s->source.is_damaged);
    assert_int_equal(backups_count(&s->r, "manifests"), 0);
}

SCENE_TEST(a_full_disk_is_not_blamed_on_the_snapshot)
{
    rig_fill_disk(&s->r);

    assert_int_equal(try_run(s), Q_NO_SPACE);

    assert_false(s->source.is_damaged);
}

SCENE_TEST(a_purge_keeps_only_its_own_backup_and_refuses_a_newer_one)
{
    struct backup_prune prune;

    must(try_run(s), &s->e);
    open_run(s, 20);
    s->run.purges = true;
    must(try_run(s), &s->e);
    must(backup_run_prune(&s->run, NULL, &prune, &s->e), &s->e);
    assert_int_equal(prune.backups, 1);
    assert_int_equal(backups_count(&s->r, "chunks"), CHUNKS);

    open_run(s, 15);
    s->run.purges = true;
    assert_int_equal(try_run(s), Q_MISMATCH);
}
