/* Every damage to a directory of backups is found and named. */
#include "tests/unit/snapshots/backup_kit.h"

enum { PAGES = 4 * CHUNK_PAGES + 3 };

static struct snapshot snapshot;

static void set_up(struct rig *r)
{
    rig_init(r, 8);
    snapshot = snapshot_make(PAGES, 1);
}

static void tear_down(struct rig *r)
{
    rig_done(r);
    snapshot_close(&snapshot);
}

#define RIG_TEST(name) TEST_CASE_OPENED(name, struct rig, r, set_up(r), tear_down(r))

/* The file of a chunk of backup INDEX. Static until the call after the next. */
static const char *chunk_path(struct rig *r, uint64_t index, uint32_t chunk)
{
    struct backup *b = backups_open(r);
    struct manifest m;
    struct error e;

    must(catalog_load(b->catalog, index, 1, &m, &e), &e);
    const char *path = rig_chunk_path("backups", &m.chunk[chunk]);
    manifest_close(&m);
    backup_close(b);
    return path;
}

static void expect_sound(struct rig *r, unsigned backups)
{
    struct backup_verify verify = {.backups = 0};

    assert_string_equal(backups_verify(r, &verify), "");
    assert_int_equal(verify.backups, backups);
}

static void expect_damage(struct rig *r, const char *first, const char *second)
{
    struct backup_verify verify = {.backups = 0};
    const char *found = backups_verify(r, &verify);

    if (strstr(found, first) == NULL || strstr(found, second) == NULL) {
        fail_msg("\"%s\" does not say \"%s\" and \"%s\"", found, first, second);
    }
    assert_int_equal(verify.damaged_backups, 1);
}

RIG_TEST(what_is_whole_is_read_once_and_said_to_be_whole)
{
    struct backup_verify verify = {.backups = 0};

    backups_make(r, &snapshot, 10);
    snapshot_change(&snapshot, 1, 2);
    backups_make(r, &snapshot, 20);

    assert_string_equal(backups_verify(r, &verify), "");
    assert_int_equal(verify.backups, 2);
    assert_int_equal(verify.damaged_backups, 0);
    assert_int_equal(verify.chunks_read, 6);
}

/* Some say the same in other words to the decompressor. */
RIG_TEST(a_flipped_bit_anywhere_in_a_chunk_is_found_or_does_no_harm)
{
    unsigned found = 0;

    backups_make(r, &snapshot, 10);
    const char *path = chunk_path(r, 10, 2);
    for (size_t at = 0; at < 20000; at += 1777) {
        struct backup_verify verify = {.backups = 0};
        rig_flip(r, path, at, 0);
        if (backups_verify(r, &verify)[0] == 0) {
            assert_true(backups_restore(r, 10, &snapshot));
        } else {
            expect_damage(r, "backup 10-1: chunk 2, chunks/", path + strlen("backups/chunks/"));
            found++;
        }
        rig_flip(r, path, at, 0);
    }
    assert_true(found >= 8);
}

RIG_TEST(a_chunk_that_is_missing_or_cut_is_found)
{
    size_t n;

    backups_make(r, &snapshot, 10);
    const char *path = chunk_path(r, 10, 4);
    uint8_t *p = rig_get(r, path, &n);
    rig_put(r, path, p, n - 1);
    expect_damage(r, "backup 10-1: chunk 4", "");
    rig_unlink(r, path);
    expect_damage(r, "backup 10-1: chunk 4", "");
    rig_put(r, path, p, n);
    free(p);
}

RIG_TEST(a_flipped_bit_in_a_manifest_is_found)
{
    backups_make(r, &snapshot, 10);
    rig_flip(r, "backups/manifests/10-1.manifest", 60, 0);

    expect_damage(r, "backup 10-1", "manifest");
}

/* A chunk with the right name whose page is wrong: the snapshot was damaged when its hash was made. */
RIG_TEST(a_page_that_was_bad_from_the_beginning_is_found)
{
    struct manifest m;
    struct backup *b;
    struct buf encoded;
    struct error e;
    uint8_t *plain = malloc(CHUNK_BYTES);

    rig_take(r, &snapshot, 10, &m);
    memcpy(plain, snapshot.p, CHUNK_BYTES);
    plain[5 * PAGE_BYTES + 17] ^= 1;
    chunk_name_of(plain, CHUNK_BYTES, &m.chunk[0]);
    buf_init(&encoded, CHUNK_ENCODED_MAX);
    must(chunk_encode(plain, CHUNK_BYTES, &encoded, &e), &e);
    b = backups_open(r);
    must(backup_begin(b, &m, &e), &e);
    must(backup_put(b, 0, false, encoded.data, encoded.len, &e), &e);
    assert_int_equal(backups_copy(r, b, &m, UINT32_MAX), 4);
    must(backup_commit(b, &e), &e);
    backup_close(b);

    expect_damage(r, "backup 10-1: chunk 0", "page 6 of the snapshot fails its checksum");
    free(plain);
    buf_close(&encoded);
    manifest_close(&m);
}

/* Verifies while one read in four fails, until a chunk is hit and its manifest is not. */
static void verify_on_bad_sectors(struct rig *r, struct backup_verify *verify, char text[BACKUPS_TEXT_MAX])
{
    struct backup *b = backups_open(r);
    struct error e;

    verify->damage = backups_on_damage;
    verify->ctx = text;
    sim_node_disk_faults(r->node, &(struct sim_disk_faults){.read_eio = 250000});
    for (unsigned i = 0; i < 1000 && verify->chunks_damaged == 0; i++) {
        text[0] = 0;
        must(backup_verify(b, verify, &e), &e);
    }
    sim_node_disk_faults(r->node, &(struct sim_disk_faults){.read_eio = 0});
    backup_close(b);
}

RIG_TEST(a_chunk_on_a_bad_sector_is_named_and_removed_like_any_damage)
{
    struct backup_verify verify = {.remove_damaged = true};
    char text[BACKUPS_TEXT_MAX];

    backups_make(r, &snapshot, 10);
    verify_on_bad_sectors(r, &verify, text);
    assert_says(text, "backup 10-1: chunk ");
    assert_says(text, "Input/output error");

    assert_true(backups_make(r, &snapshot, 20).chunks_new >= verify.chunks_damaged);
    expect_sound(r, 2);
}

/* Else whoever lacks a permission would remove everything. */
RIG_TEST(a_chunk_that_cannot_be_opened_is_an_error_and_stays)
{
    struct backup_verify verify = {.remove_damaged = true, .damage = backups_on_damage};
    char text[BACKUPS_TEXT_MAX] = "";
    struct backup *b;
    struct error e;

    backups_make(r, &snapshot, 10);
    const char *path = chunk_path(r, 10, 2);
    rig_unlink(r, path);
    must(env_make_dir(r->env, path, &e), &e);
    b = backups_open(r);
    verify.ctx = text;

    assert_int_equal(backup_verify(b, &verify, &e), Q_IO);
    assert_string_equal(text, "");
    assert_int_equal(env_make_dir(r->env, path, &e), 0);
    backup_close(b);
}

RIG_TEST(damage_that_two_backups_share_is_told_of_both_chunks_once)
{
    struct backup_verify verify = {.backups = 0};

    backups_make(r, &snapshot, 10);
    snapshot_change(&snapshot, 1, 2);
    backups_make(r, &snapshot, 20);
    rig_flip(r, chunk_path(r, 10, 2), 1000, 0);

    assert_says(backups_verify(r, &verify), "backup 20-1: chunk 2");
    assert_int_equal(verify.damaged_backups, 2);
    assert_int_equal(verify.chunks_damaged, 1);
}

struct verdicts {
    struct reporter reporter;
    struct rig *rig;
    const char *prune[2]; /* files that go when the first chunk was looked at */
    char text[1000];
};

static void on_backup(void *ctx, const struct catalog_entry *entry, bool whole)
{
    struct verdicts *v = ctx;
    size_t n = strlen(v->text);
    snprintf(v->text + n, sizeof v->text - n, "%d %s,", (int)entry->index, whole ? "whole" : "damaged");
}

static void on_verdict(void *ctx, const struct error *what)
{
    struct verdicts *v = ctx;
    size_t n = strlen(v->text);
    snprintf(v->text + n, sizeof v->text - n, "%s,", what->text);
}

static void on_progress(struct reporter *reporter, const struct reporter_step *step)
{
    struct verdicts *v = (struct verdicts *)reporter;
    struct error e;

    assert_true(step == NULL || step->bytes <= step->bytes_total);
    for (unsigned i = 0; i < 2 && v->prune[i] != NULL; i++) {
        must(env_unlink(v->rig->env, v->prune[i], &e), &e);
        v->prune[i] = NULL;
    }
}

static void judge(struct rig *r, struct verdicts *v)
{
    struct backup_verify verify = {
        .damage = on_verdict, .backup = on_backup, .reporter = &v->reporter, .ctx = v};
    struct backup *b;
    struct error e;

    v->rig = r;
    v->reporter.step = on_progress;
    must(backup_open(r->env, "backups", BACKUP_READ, &b, &e), &e);
    must(backup_verify(b, &verify, &e), &e);
    backup_close(b);
}

RIG_TEST(each_backup_is_said_to_be_whole_or_damaged)
{
    struct verdicts own = {.text = ""}, shared = {.text = ""};

    for (unsigned i = 1; i <= 3; i++) {
        backups_make(r, &snapshot, i * 10);
        snapshot_change(&snapshot, 2 * CHUNK_PAGES + 1, 10 + i);
    }
    const char *path = chunk_path(r, 30, 2);
    rig_flip(r, path, 1000, 0);
    judge(r, &own);
    rig_flip(r, path, 1000, 0);
    rig_flip(r, chunk_path(r, 30, 3), 1000, 0);
    judge(r, &shared);

    assert_says(own.text, "30 damaged,20 whole,10 whole,");
    assert_says(shared.text, "30 damaged,20 damaged,10 damaged,");
}

RIG_TEST(a_backup_that_is_pruned_meanwhile_is_not_damaged)
{
    struct verdicts v = {.text = ""};

    backups_make(r, &snapshot, 10);
    v.prune[0] = "backups/manifests/10-1.manifest";
    v.prune[1] = chunk_path(r, 10, 3);
    judge(r, &v);

    assert_string_equal(v.text, "");
}

RIG_TEST(chunks_without_any_manifest_are_no_sound_directory)
{
    struct verdicts v = {.text = ""};

    backups_make(r, &snapshot, 10);
    rig_unlink(r, "backups/manifests/10-1.manifest");
    judge(r, &v);

    assert_says(v.text, "5 chunks, but no manifest");
}

RIG_TEST(the_first_backup_is_no_damage_while_it_is_made_nor_when_it_has_just_been)
{
    struct verdicts v = {.text = ""};
    struct backup_verify verify = {.damage = on_verdict, .backup = on_backup, .ctx = &v};
    struct backup *writer, *reader;
    struct manifest m;
    struct error e;

    rig_take(r, &snapshot, 10, &m);
    writer = backups_open(r);
    must(backup_begin(writer, &m, &e), &e);
    assert_int_equal(backups_copy(r, writer, &m, 2), 2);
    must(chunk_store_sync(writer->chunks, &e), &e);
    must(backup_open(r->env, "backups", BACKUP_READ, &reader, &e), &e);
    must(backup_verify(reader, &verify, &e), &e);
    assert_string_equal(v.text, "");
    assert_true(verify.being_made);

    assert_int_equal(backups_copy(r, writer, &m, 3), 3);
    must(backup_commit(writer, &e), &e);
    backup_close(writer);
    must(backup_verify(reader, &verify, &e), &e);
    assert_string_equal(v.text, "");
    backup_close(reader);
    manifest_close(&m);
}

RIG_TEST(a_damaged_chunk_that_was_removed_comes_back_with_the_next_backup)
{
    struct backup_verify verify = {.remove_damaged = true};

    backups_make(r, &snapshot, 10);
    const char *path = chunk_path(r, 10, 2);
    rig_flip(r, path, 1000, 0);
    backups_verify(r, &verify);
    assert_int_equal(verify.chunks_damaged, 1);
    assert_false(rig_exists(r, path));
    snapshot_change(&snapshot, 1, 2);

    assert_int_equal(backups_make(r, &snapshot, 20).chunks_new, 2);
    expect_sound(r, 2);
}

RIG_TEST(a_chunk_that_was_lost_before_is_damage_but_not_removed)
{
    struct backup_verify verify = {.remove_damaged = true};

    backups_make(r, &snapshot, 10);
    rig_unlink(r, chunk_path(r, 10, 1));
    rig_flip(r, chunk_path(r, 10, 2), 1000, 0);
    backups_verify(r, &verify);

    assert_int_equal(verify.chunks_damaged, 2);
    assert_int_equal(verify.chunks_removed, 1);
}
