/* The tables are those of a systemd service, without the mounts that are not on the path. The test bed in
 * tests/hosts has the real thing. */
#include "env/mount_watch.h"

#include "tests/unit/errors.h"
#include "tests/unit/node/scratch.h"

/* In a table, @ stands for the scratch directory. */
#define ROOT "1 0 8:1 / / ro shared:50 master:1 - ext4 /dev/sda1 rw\n"
/* The storage, and the bind mount of ReadWritePaths= in it. TAG tells whether the machine still has it. */
#define PINNED(parent, tag)                                                                                  \
    "2 " parent " 0:60 / @/my\\040backups ro shared:51" tag " - nfs4 old:/export rw\n"                       \
    "3 2 0:60 /orders @/my\\040backups/orders rw shared:52" tag " - nfs4 old:/export rw\n"
#define MOUNTED           " master:7"
#define UNMOUNTED         ""
#define NEW_MOUNT(device) "4 1 " device " / @/my\\040backups rw shared:53 master:8 - nfs4 new:/export rw\n"

struct scene {
    struct scratch scratch;
    char table[128];
    struct mount_watch watch;
    struct error e;
};

static void open_scene(struct scene *s)
{
    scratch_open(&s->scratch);
    assert_int_equal(mkdir(scratch_path(&s->scratch, "my backups"), 0700), 0);
    assert_int_equal(mkdir(scratch_path(&s->scratch, "my backups/orders"), 0700), 0);
    assert_int_equal(symlink("my backups/orders", scratch_path(&s->scratch, "link")), 0);
    snprintf(s->table, sizeof s->table, "%s", scratch_path(&s->scratch, "table"));
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), scratch_close(&s->scratch))

static void write_table(struct scene *s, const char *table)
{
    FILE *file = fopen(s->table, "w");

    assert_non_null(file);
    for (const char *p = table; *p != '\0'; p++) {
        assert_true((*p == '@' ? fputs(s->scratch.dir, file) : fputc(*p, file)) >= 0);
    }
    assert_int_equal(fclose(file), 0);
}

static int check_change(struct scene *s, const char *at_start, const char *now)
{
    write_table(s, at_start);
    must(mount_watch_init(&s->watch, s->table, &s->e), &s->e);
    write_table(s, now);
    return mount_watch_check(&s->watch, scratch_path(&s->scratch, "link"), &s->e);
}

SCENE_TEST(storage_that_the_machine_has_unmounted_or_replaced_is_refused)
{
    static const char start[] = ROOT PINNED("1", MOUNTED);

    must(check_change(s, start, start), &s->e);
    must_fail(check_change(s, start, ROOT PINNED("1", UNMOUNTED)), &s->e, Q_IO, "restart");
    must_fail(check_change(s, start, ROOT PINNED("4", UNMOUNTED) NEW_MOUNT("0:61")), &s->e, Q_IO, "restart");
}

SCENE_TEST(replaced_storage_is_refused_also_while_the_machine_has_it_at_another_path)
{
    int rv = check_change(s, ROOT PINNED("1", MOUNTED), ROOT PINNED("4", MOUNTED) NEW_MOUNT("0:61"));

    must_fail(rv, &s->e, Q_IO, "restart");
}

SCENE_TEST(replaced_storage_is_refused_also_if_the_new_mount_reuses_an_id)
{
#define LOGIN "4 1 0:61 / /run/user/1000 rw shared:55 master:8 - tmpfs tmpfs rw\n"
    int rv = check_change(s, ROOT LOGIN PINNED("1", MOUNTED), ROOT PINNED("4", MOUNTED) NEW_MOUNT("0:61"));

    must_fail(rv, &s->e, Q_IO, "restart");
}

SCENE_TEST(a_mount_with_a_high_id_is_watched)
{
#define HIGH(tag)                                                                                            \
    "70002 1 0:60 /export @/my\\040backups ro shared:51" tag " - nfs4 old:/ rw\n"                            \
    "70003 70002 0:60 /export/orders @/my\\040backups/orders rw shared:52" tag " - nfs4 old:/ rw\n"
    must_fail(check_change(s, ROOT HIGH(MOUNTED), ROOT HIGH(UNMOUNTED)), &s->e, Q_IO, "restart");
}

SCENE_TEST(storage_that_the_process_has_at_another_path_may_be_mounted_again)
{
#define VOLUME(tag) "3 1 0:60 /orders @/my\\040backups/orders rw shared:52" tag " - nfs4 old:/export rw\n"
    must(check_change(s, ROOT VOLUME(MOUNTED), ROOT VOLUME(UNMOUNTED)), &s->e);
}

SCENE_TEST(the_same_storage_may_be_mounted_again)
{
    must(check_change(s, ROOT PINNED("1", MOUNTED), ROOT PINNED("4", UNMOUNTED) NEW_MOUNT("0:60")), &s->e);
}

SCENE_TEST(an_automount_may_expire)
{
#define AUTOMOUNT "5 1 0:40 / @/my\\040backups ro shared:54 master:9 - autofs systemd-1 rw\n"
    must(check_change(s, ROOT AUTOMOUNT PINNED("5", MOUNTED), ROOT AUTOMOUNT PINNED("5", UNMOUNTED)), &s->e);
}

SCENE_TEST(a_mount_that_the_process_follows_passes)
{
    must(check_change(s, ROOT, ROOT NEW_MOUNT("0:61")), &s->e);
    must(check_change(s, ROOT NEW_MOUNT("0:60"), ROOT NEW_MOUNT("0:61")), &s->e);
    must(check_change(s, ROOT NEW_MOUNT("0:60"), ROOT), &s->e);
}

SCENE_TEST(a_volume_of_a_container_passes_although_it_follows_no_mount)
{
    must(check_change(s, ROOT PINNED("1", ""), ROOT PINNED("1", "")), &s->e);
}

SCENE_TEST(a_table_that_cannot_be_parsed_refuses_nothing)
{
    must(check_change(s, ROOT PINNED("1", MOUNTED), "\n2 1\n- - - - - - -\n3 3 0:1 / / rw - x\n"), &s->e);
}
