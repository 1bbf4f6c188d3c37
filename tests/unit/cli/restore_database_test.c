/* The database of a moment, out of backups and an archived log that the test writes itself. Entry N inserts
 * the number N, and has the time N seconds unless the test sets the clock. */
#include "backup/restore/restore_database.h"

#include <inttypes.h>

#include "backup/restore/log_search.h"
#include "backup/restore/restore_node.h"
#include "backup/restore/succession.h"
#include "base/shorten.h"
#include "cli/common/files.h"
#include "cli/common/local_files.h"
#include "storage/engine/checkpointer.h"
#include "storage/sql/build.h"
#include "tests/lib/apply_entry.h"
#include "tests/unit/node/scratch.h"
#include "tests/unit/snapshots/take.h"
#include "tests/unit/storage/kit.h"

struct scene {
    struct scratch scratch;
    struct kit kit;
    struct backup_place place;
    const char *semantics, *sqlite; /* of the next backup; NULL: the SQLite of the database */
    int64_t clock_ms;               /* is added to the time of an entry */
    int64_t backup_clock_ms;        /* and to the time at which a backup is made */
    uint64_t wrong_digest;          /* the leader names another one for this index */
    struct archive_object object;   /* the entries that are not archived yet */
    struct archive_name name;       /* of the last object */
    struct manifest last_backup;
    bool archives_other_history, archives_digest;
    bool omits_digests, changes_sqlite; /* of the next entries */
    /* Of the last restore. */
    unsigned restores;
    bool ignores_digests;
    struct restore_database made;
    struct restore_notes notes;
    struct error error;
};

static void write_sql(struct scene *s, const char *sql)
{
    const struct store_position before = kit_position(&s->kit);
    struct batch batch = {.index = before.index + 1,
                          .term = 1,
                          .command_version = COMMAND_VERSION_MAX,
                          .commands = 1,
                          .time_ms = (uint64_t)((int64_t)before.index * 1000 + 1000 + s->clock_ms),
                          .pinned_sqlite = s->changes_sqlite ? build_pinned() : 0,
                          .digest_index = s->omits_digests ? 0 : before.index};
    struct buf command = EXECUTE(sql), entry = {.max = SIZE_MAX}, results = {.max = SIZE_MAX};
    struct error e;

    memcpy(batch.digest, before.digest, sizeof batch.digest);
    batch.digest[0] ^= before.index == s->wrong_digest;
    batch_put_header(&entry, &batch);
    buf_put_blob(&entry, command.data, command.len);
    assert_int_equal(apply_entry(s->kit.s, batch.index, 1, entry.data, entry.len, &results, &e), 0);
    const struct archive_entry archived = {.index = batch.index,
                                           .term = 1,
                                           .type = ARCHIVE_COMMANDS,
                                           .data = entry.data,
                                           .len = (uint32_t)entry.len};
    assert_int_equal(archive_object_add(&s->object, &archived, &e), 0);
    buf_close(&command);
    buf_close(&entry);
    buf_close(&results);
}

static void write_up_to(struct scene *s, uint64_t last)
{
    char sql[80];

    for (uint64_t index = kit_position(&s->kit).index + 1; index <= last; index++) {
        snprintf(sql, sizeof sql, "INSERT INTO t VALUES (%" PRIu64 ", random())", index);
        write_sql(s, sql);
    }
}

/* The entries up to LAST get into no object. */
static void lose_up_to(struct scene *s, uint64_t last)
{
    write_up_to(s, last);
    archive_object_begin(&s->object, kit_position(&s->kit).index, 1);
}

static void archive_up_to(struct scene *s, uint64_t last)
{
    struct error e;

    write_up_to(s, last);
    s->object.history = kit_position(&s->kit).history;
    s->object.history.bytes[0] ^= s->archives_other_history;
    if (s->archives_digest) {
        s->object.end_sum = archive_digest_sum(kit_position(&s->kit).digest) ^ (last == s->wrong_digest);
    }
    s->name = (struct archive_name){s->object.first, s->object.last, s->object.time_ms, 1};
    assert_int_equal(archive_prepare(s->place.env, s->place.dir, 1, &e), 0);
    assert_int_equal(archive_write(s->place.env, s->place.dir, &s->object, 1, NULL, &e), 0);
    lose_up_to(s, last);
}

static void back_up(struct scene *s)
{
    const struct store_position at = kit_position(&s->kit);
    struct store_snapshot held;
    struct backup *backup;
    struct take *take;
    struct error e;
    bool copied;

    assert_int_equal(backup_open(s->place.env, s->place.dir, BACKUP_CREATE, &backup, &e), 0);
    assert_int_equal(checkpointer_hold(store_checkpointer(s->kit.s), true, &held, &e), 0);
    struct take_config config = {
        s->place.env, held.path, held.bytes, backup->chunks,
        .manifest = {.history = at.history,
                     .index = at.index,
                     .term = 1,
                     .time_ms = at.time_ms,
                     .made_ms = (uint64_t)((int64_t)at.time_ms + 1 + s->backup_clock_ms)}};
    memcpy(config.manifest.digest, at.digest, sizeof at.digest);
    snprintf(config.manifest.semantics, sizeof config.manifest.semantics, "%s", s->semantics);
    snprintf(config.manifest.sqlite, sizeof config.manifest.sqlite, "%s",
             s->sqlite != NULL ? s->sqlite : held.sqlite);
    assert_int_equal(take_new(&config, &take, &e), 0);
    assert_int_equal(take_step(take, 100, &copied, &e), 0);
    assert_int_equal(take_finish(take, backup->catalog, &e), 0);
    manifest_close(&s->last_backup);
    assert_int_equal(manifest_copy(&take->config.manifest, &s->last_backup, &e), 0);
    take_free(take);
    checkpointer_release(store_checkpointer(s->kit.s));
    backup_close(backup);
}

static void damage(struct scene *s, const char *folder, const char *name)
{
    char path[120];

    snprintf(path, sizeof path, "backups/%s/%.80s", folder, name);
    assert_int_equal(access(scratch_path(&s->scratch, path), F_OK), 0);
    scratch_text(&s->scratch, path, "damaged");
}

static void damage_last_object(struct scene *s)
{
    char name[ARCHIVE_NAME_MAX];

    archive_name_text(&s->name, name);
    damage(s, "log", name);
}

static void damage_last_backup(struct scene *s)
{
    char name[CHUNK_HEX];

    chunk_name_text(&s->last_backup.chunk[0], name);
    damage(s, "chunks", name);
}

/* A backup at index 10. */
static void open_scene(struct scene *s, bool foreign_keys)
{
    struct error e;

    *s = (struct scene){.semantics = foreign_keys ? "foreign-keys=on" : "foreign-keys=off",
                        .sqlite = "",
                        .wrong_digest = UINT64_MAX};
    scratch_open(&s->scratch);
    snprintf(s->place.dir, sizeof s->place.dir, "%s/backups", s->scratch.dir);
    s->place.env = local_files_open(&e);
    kit_open_file(&s->kit);
    s->kit.config.foreign_keys = foreign_keys;
    kit_reopen(&s->kit);
    archive_object_begin(&s->object, 0, 0);
    write_sql(s, "CREATE TABLE t (n INTEGER PRIMARY KEY, drawn)");
    lose_up_to(s, 10);
    back_up(s);
}

static void close_scene(struct scene *s)
{
    restore_database_close(&s->made);
    manifest_close(&s->last_backup);
    archive_object_close(&s->object);
    kit_end(&s->kit);
    local_files_close();
    scratch_close(&s->scratch);
}

#define SCENE(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s, false), close_scene(s))

#define NEWEST        ((struct restore_target){.index = 0})
#define AT(ms)        ((struct restore_target){.at_ms = (ms)})
#define BEFORE(index) ((struct restore_target){.before = (index)})

static int try_restore(struct scene *s, struct restore_target target)
{
    char name[16];

    restore_database_close(&s->made);
    s->made = (struct restore_database){
        .target = target, .notes = &s->notes, .ignores_digests = s->ignores_digests};
    s->notes.text[0] = '\0';
    snprintf(name, sizeof name, "%u", ++s->restores);
    assert_int_equal(mkdir(scratch_path(&s->scratch, name), 0700), 0);
    int rv = restore_database_open(&s->made, &s->place, &s->error);
    return rv == 0 ? restore_database_make(&s->made, s->place.env, NULL, s->scratch.path, &s->error) : rv;
}

/* The file alone has the rows up to INDEX. */
static void expect_restored(struct scene *s, struct restore_target target, uint64_t index)
{
    char path[200], rows[80];
    struct kit made;

    if (try_restore(s, target) != 0) {
        fail_msg("%s", s->error.text);
    }
    assert_int_equal(s->made.at.index, index);
    snprintf(path, sizeof path, "%s/db.sqlite-wal", s->scratch.path);
    unlink(path);
    path[strlen(path) - strlen("-wal")] = '\0';
    kit_open_at(&made, path, NULL);
    snprintf(rows, sizeof rows, "rows n | %" PRIu64, index);
    expect_read(&made, "SELECT max(n) AS n FROM t", rows);
    assert_true(index != kit_position(&s->kit).index || kit_equal(&made, &s->kit));
    kit_end(&made);
}

static void expect_refused(struct scene *s, struct restore_target target, int code, const char *text)
{
    assert_int_equal(try_restore(s, target), code);
    if (strstr(s->error.text, text) == NULL) {
        fail_msg("\"%s\" is not in: %s", text, s->error.text);
    }
}

SCENE(each_way_to_name_a_moment_gives_its_rows)
{
    archive_up_to(s, 15);
    write_up_to(s, 17);
    back_up(s);
    archive_up_to(s, 20);
    archive_up_to(s, 100);

    expect_restored(s, NEWEST, 100);
    assert_int_equal(s->made.manifest.index, 17);
    expect_restored(s, BEFORE(11), 10);
    expect_restored(s, BEFORE(17), 16);
    expect_restored(s, AT(13999), 13);
    expect_restored(s, AT(14000), 14);
    expect_restored(s, AT(20500), 20);
    expect_restored(s, (struct restore_target){.index = 17}, 17);
    assert_int_equal(s->made.at.time_ms, 17000);
}

SCENE(a_moment_outside_of_the_archive_is_refused)
{
    archive_up_to(s, 15);

    expect_refused(s, AT(60000), Q_NOT_FOUND, "--before 16");
    expect_refused(s, AT(5000), Q_NOT_FOUND, "--index 10-1");
    expect_refused(s, BEFORE(10), Q_NOT_FOUND, "--index 10-1");
    expect_refused(s, BEFORE(17), Q_NOT_FOUND, "--before 16");
    expect_refused(s, AT(env_wall_ms(s->place.env) + 3600000), Q_INVALID, "future");
}

SCENE(what_a_node_archives_during_a_restore_does_not_disturb_it)
{
    struct restore_source source;
    struct restore_point point;

    archive_up_to(s, 15);
    assert_int_equal(restore_source_open(&s->place, BACKUP_READ, NULL, &source, &s->error), 0);
    archive_up_to(s, 20);

    assert_int_equal(restore_point_find(&source, &AT(18000), &point, &s->error), Q_NOT_FOUND);
    assert_non_null(strstr(s->error.text, "--before 16"));
    restore_source_close(&source);
}

SCENE(without_a_log_a_time_is_refused_and_the_backup_before_it_is_named)
{
    lose_up_to(s, 20);
    back_up(s);

    expect_refused(s, AT(19000), Q_NOT_FOUND, "--index 10-1");
    expect_refused(s, AT(21000), Q_NOT_FOUND, "--index 20-1");
    expect_refused(s, BEFORE(15), Q_NOT_FOUND, "--before 11");
}

SCENE(a_hole_is_passed_only_by_a_backup)
{
    archive_up_to(s, 15);
    lose_up_to(s, 20);
    archive_up_to(s, 25);

    expect_refused(s, NEWEST, Q_NOT_FOUND, "16 to 20");
    expect_refused(s, AT(18000), Q_NOT_FOUND, "--before 16");
    expect_refused(s, AT(23000), Q_NOT_FOUND, "--before 16");
    expect_restored(s, BEFORE(16), 15);

    back_up(s);
    archive_up_to(s, 30);

    expect_restored(s, NEWEST, 30);
    expect_refused(s, AT(23000), Q_NOT_FOUND, "--index 25-1");
}

SCENE(a_hole_right_behind_the_only_backup_is_named)
{
    lose_up_to(s, 15);
    archive_up_to(s, 20);

    expect_refused(s, AT(13000), Q_NOT_FOUND, "11 to 15");
}

SCENE(a_damaged_object_ends_what_can_be_restored)
{
    archive_up_to(s, 15);
    archive_up_to(s, 20);
    damage_last_object(s);
    archive_up_to(s, 25);

    expect_refused(s, NEWEST, Q_CORRUPT, "--before 16");
    expect_refused(s, AT(18000), Q_CORRUPT, "--before 16");
    expect_restored(s, AT(14500), 14);
    expect_restored(s, BEFORE(16), 15);
}

SCENE(an_older_backup_stands_in_for_a_damaged_one_if_the_log_reaches)
{
    write_up_to(s, 15);
    back_up(s);
    damage_last_backup(s);

    expect_refused(s, NEWEST, Q_CORRUPT, "backup 15-1");

    archive_up_to(s, 20);

    expect_restored(s, NEWEST, 20);
    assert_int_equal(s->made.manifest.index, 10);
    assert_non_null(strstr(s->notes.text, "backup 15-1"));
    expect_refused(s, (struct restore_target){.index = 15}, Q_CORRUPT, "backup 15-1");
}

SCENE(a_digest_that_differs_ends_the_replay)
{
    s->wrong_digest = 14;
    archive_up_to(s, 20);

    expect_refused(s, NEWEST, Q_MISMATCH, "--before 14");
    expect_refused(s, BEFORE(15), Q_MISMATCH, "index 14"); /* only the entry behind the last one tells */
    expect_restored(s, BEFORE(14), 13);

    s->ignores_digests = true;
    expect_restored(s, NEWEST, 20);
}

SCENE(another_sqlite_is_named_only_if_it_gives_other_data)
{
    s->sqlite = "3.7 ENABLE_FTS5";
    s->wrong_digest = 18;
    archive_up_to(s, 12);
    back_up(s);
    archive_up_to(s, 20);

    expect_restored(s, BEFORE(17), 16);
    expect_refused(s, NEWEST, Q_MISMATCH, "(3.7, not 3.");
}

SCENE(the_end_of_the_archive_is_compared_with_the_digest_in_its_object)
{
    s->sqlite = "3.7";
    s->archives_digest = true;
    archive_up_to(s, 12);
    back_up(s);
    archive_up_to(s, 15);

    expect_restored(s, NEWEST, 15);
    assert_string_equal(s->notes.text, "");

    s->wrong_digest = 20;
    archive_up_to(s, 20);

    expect_refused(s, NEWEST, Q_MISMATCH, "--before 20");
    expect_refused(s, NEWEST, Q_MISMATCH, "(3.7, not 3.");
    expect_refused(s, BEFORE(21), Q_MISMATCH, "another digest");

    s->wrong_digest = UINT64_MAX; /* the leader's digest in the next entry counts for more */
    archive_up_to(s, 21);

    expect_restored(s, BEFORE(21), 20);
}

SCENE(entries_that_no_digest_confirms_need_the_sqlite_of_the_cluster)
{
    char own[BUILD_TEXT_MAX], other[BUILD_TEXT_MAX + 40];

    assert_int_equal(build_text(own, COMMAND_VERSION_MAX, &s->error), 0);
    s->sqlite = own;
    archive_up_to(s, 12);
    back_up(s);
    archive_up_to(s, 15);
    expect_restored(s, NEWEST, 15);

    s->object.sqlite_version = 3007; /* the nodes got it after their backup */
    archive_up_to(s, 16);
    expect_refused(s, NEWEST, Q_MISMATCH, "(3.7, not 3.");
    s->object.sqlite_version = 0;

    s->sqlite = other;
    *strrchr(own, ' ') = '\0';
    snprintf(other, sizeof other, "%s ARCHITECTURE=vax", own);
    back_up(s);
    archive_up_to(s, 20);
    expect_refused(s, NEWEST, Q_MISMATCH, "architecture than this program (vax, not ");
    expect_refused(s, NEWEST, Q_MISMATCH, "entries 20 to 20");
    expect_restored(s, BEFORE(20), 19);
    expect_restored(s, (struct restore_target){.index = 16}, 16);

    snprintf(other, sizeof other, "%s OMIT_ALL %s", own, build_architecture);
    back_up(s);
    archive_up_to(s, 25);
    expect_refused(s, NEWEST, Q_MISMATCH, "compile options");

    s->ignores_digests = true;
    expect_restored(s, NEWEST, 25);
    assert_non_null(strstr(s->notes.text, "entries 21 to 25"));
}

SCENE(entries_that_were_archived_after_the_change_to_the_pinned_sqlite_are_restored)
{
    s->sqlite = NULL;
    s->omits_digests = true;
    archive_up_to(s, 12);
    back_up(s);
    s->object.sqlite_version = 3000 + build_pinned();
    archive_up_to(s, 15);
    archive_up_to(s, 17);
    expect_refused(s, BEFORE(15), Q_MISMATCH, "another SQLite"); /* it may have been the system's */

    s->changes_sqlite = true;
    archive_up_to(s, 18);
    expect_restored(s, BEFORE(15), 14);

    s->omits_digests = false;
    archive_up_to(s, 19);
    expect_restored(s, BEFORE(18), 17);
}

SCENE(a_time_that_two_leaders_had_is_ambiguous)
{
    archive_up_to(s, 20);
    s->clock_ms = -5000;
    archive_up_to(s, 30);

    expect_refused(s, AT(18500), Q_CONFLICT, "--before 19 or --before 24");
    expect_restored(s, AT(15500), 15);
    expect_restored(s, AT(22500), 27);
}

SCENE(a_backup_does_not_hide_that_a_time_is_ambiguous)
{
    archive_up_to(s, 20);
    s->clock_ms = -5000;
    archive_up_to(s, 22);
    back_up(s);
    archive_up_to(s, 30);

    expect_refused(s, AT(18500), Q_CONFLICT, "--before 19 or --before 24");
    expect_restored(s, AT(22500), 27);
}

SCENE(a_backup_by_a_slow_clock_gives_no_later_writes)
{
    archive_up_to(s, 20);
    s->backup_clock_ms = -8000;
    back_up(s);

    expect_restored(s, AT(15500), 15);
}

SCENE(a_backup_by_a_fast_clock_promises_no_later_moment)
{
    struct restore_source source;

    lose_up_to(s, 20);
    s->backup_clock_ms = 86400000;
    back_up(s);

    expect_refused(s, AT(25000), Q_NOT_FOUND, "--index 20-1");
    assert_int_equal(restore_source_open(&s->place, BACKUP_READ, NULL, &source, &s->error), 0);
    assert_int_equal(restore_source_reach(&source, &source.backup->catalog->entry[1]).time_ms, 20000);
    restore_source_close(&source);
}

SCENE(a_time_in_the_future_is_neither_promised_nor_in_the_way)
{
    struct restore_source source;

    archive_up_to(s, 15);
    s->clock_ms = (int64_t)env_wall_ms(s->place.env) + 86400000;
    archive_up_to(s, 20);

    assert_int_equal(restore_source_open(&s->place, BACKUP_READ, NULL, &source, &s->error), 0);
    assert_int_equal(restore_source_reach(&source, &source.backup->catalog->entry[0]).time_ms, 15000);
    restore_source_close(&source);

    s->clock_ms = 0;
    archive_up_to(s, 25);
    back_up(s);
    archive_up_to(s, 30);

    expect_restored(s, AT(27500), 27);
}

SCENE(the_log_of_another_history_is_not_applied)
{
    archive_up_to(s, 15);
    s->archives_other_history = true;
    archive_up_to(s, 20);

    expect_refused(s, NEWEST, Q_MISMATCH, "--before 16");
}

SCENE(one_entry_from_the_future_does_not_cut_a_restore_short)
{
    write_up_to(s, 12);
    s->clock_ms = 1000000;
    write_up_to(s, 13);
    s->clock_ms = 0;
    archive_up_to(s, 20);
    archive_up_to(s, 30);
    archive_up_to(s, 40);

    expect_refused(s, AT(35500), Q_CONFLICT, "--before 13 or --before 36");
}

TEST_CASE_OPENED(the_log_is_applied_by_the_options_of_the_backup, struct scene, s, open_scene(s, true),
                 close_scene(s))
{
    write_sql(s, "CREATE TABLE child (n REFERENCES t ON DELETE CASCADE); INSERT INTO child VALUES (5)");
    write_sql(s, "DELETE FROM t WHERE n = 5");
    archive_up_to(s, 15);

    expect_restored(s, NEWEST, 15);
}

/* ---- what leads to a restore, and what follows it ---- */

struct finds {
    struct log_search search;
    char text[100];
};

static bool on_found(struct log_search *search, const struct archive_entry *entry,
                     const struct logged_write *, const uint8_t *)
{
    struct finds *f = (struct finds *)search;

    shorten_append(f->text, sizeof f->text, "%" PRIu64 " ", entry->index);
    return true;
}

static void on_skipped(struct log_search *search, const struct error *why)
{
    struct finds *f = (struct finds *)search;

    shorten_append(f->text, sizeof f->text, "%s ", why->code == Q_NOT_FOUND ? "hole" : "damage");
}

static void expect_found(struct scene *s, const char *find, uint64_t since_ms, uint64_t until_ms,
                         const char *expected)
{
    struct finds f = {.search = {.find = find,
                                 .since_ms = since_ms,
                                 .until_ms = until_ms,
                                 .found = on_found,
                                 .skipped = on_skipped}};
    struct restore_source source;

    assert_int_equal(restore_source_open(&s->place, BACKUP_READ, NULL, &source, &s->error), 0);
    assert_int_equal(log_search_run(&f.search, &source, &s->error), 0);
    restore_source_close(&source);
    assert_string_equal(f.text, expected);
}

SCENE(a_search_finds_writes_by_text_and_time_and_continues_after_a_hole)
{
    archive_up_to(s, 13);
    lose_up_to(s, 15);
    archive_up_to(s, 17);

    expect_found(s, NULL, 0, UINT64_MAX, "11 12 13 hole 16 17 ");
    expect_found(s, "values   (16,", 0, UINT64_MAX, "hole 16 ");
    expect_found(s, NULL, 12000, 12999, "12 ");
}

SCENE(a_named_history_is_a_folder_of_the_directory)
{
    const struct backup_place_config config = {.env = s->place.env, .dir = s->place.dir};
    char dir[WHOLE_FILE_PATH_MAX];

    assert_int_equal(succession_find(&config, NULL, &NEWEST, dir, &s->error), 0);
    assert_string_equal(dir, s->place.dir);
    assert_int_equal(succession_find(&config, BACKUP_PLACE_TOP, &NEWEST, dir, &s->error), 0);
    assert_string_equal(dir, s->place.dir);
    assert_int_equal(succession_find(&config, "0a1b2c3d", &NEWEST, dir, &s->error), 0);
    assert_string_equal(dir, scratch_path(&s->scratch, "backups/0a1b2c3d"));
}

static int try_node(struct scene *s, uint64_t *ret_index)
{
    char dir[sizeof s->scratch.path];
    struct restore_node r = {.env = s->place.env,
                             .make_dir = files_make_folder,
                             .empty_dir = files_empty_folder,
                             .database = &s->made,
                             .dir = dir,
                             .id = 1,
                             .members = &(struct peers_member){.id = 1, .address = "127.0.0.1:7001"},
                             .count = 1,
                             .cluster_name = "new",
                             .notes = &s->notes};

    snprintf(dir, sizeof dir, "%s", scratch_path(&s->scratch, "node"));
    restore_database_close(&s->made);
    s->made = (struct restore_database){.notes = &s->notes};
    assert_int_equal(restore_database_open(&s->made, &s->place, &s->error), 0);
    int rv = restore_node_run(&r, &s->error);
    *ret_index = r.at_index;
    return rv;
}

SCENE(a_node_is_restored_once_into_a_directory)
{
    uint64_t index;

    archive_up_to(s, 13);

    assert_int_equal(try_node(s, &index), 0);
    assert_int_equal(index, 13);
    assert_int_equal(try_node(s, &index), Q_CONFLICT);
    assert_int_equal(access(scratch_path(&s->scratch, "node/db.sqlite"), F_OK), 0);
}

SCENE(a_failed_restore_of_a_node_leaves_its_directory_empty)
{
    uint64_t index;

    damage_last_backup(s);

    assert_int_equal(try_node(s, &index), Q_CORRUPT);
    assert_int_equal(rmdir(scratch_path(&s->scratch, "node")), 0);
}
