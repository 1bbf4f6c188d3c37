#include "tests/unit/node/world.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "env/env_disk.h"

static struct env_file *make(struct world *w, const char *name, unsigned flags)
{
    struct env_file *f;

    assert_int_equal(
        env_open(w->env, scratch_path(&w->scratch, name), ENV_CREATE | ENV_WRITE | flags, &f, &w->e), 0);
    return f;
}

WORLD_TEST(what_was_written_is_read_back)
{
    struct env_file *f = make(w, "f", 0);
    char got[5] = {0};
    uint64_t size = 0;
    size_t n = 0;

    assert_int_equal(env_write(w->env, f, 10, "hello", 5, NULL), 0);
    assert_int_equal(env_sync(w->env, f, NULL), 0);
    assert_int_equal(env_read(w->env, f, 10, got, 5, &n, NULL), 0);
    assert_int_equal(env_size(w->env, f, &size, NULL), 0);

    assert_int_equal(n, 5);
    assert_memory_equal(got, "hello", 5);
    assert_int_equal(size, 15);
    env_close(w->env, f);
}

WORLD_TEST(a_read_is_short_only_at_the_end)
{
    struct env_file *f = make(w, "f", 0);
    char got[100];
    size_t n = 99;

    assert_int_equal(env_write(w->env, f, 0, "0123456789", 10, NULL), 0);

    assert_int_equal(env_read(w->env, f, 7, got, sizeof got, &n, NULL), 0);
    assert_int_equal(n, 3);
    assert_int_equal(env_read(w->env, f, 1000, got, sizeof got, &n, NULL), 0);
    assert_int_equal(n, 0);
    env_close(w->env, f);
}

WORLD_TEST(only_a_durable_file_is_synced_with_each_write)
{
    struct env_file *plain = make(w, "plain", 0), *durable = make(w, "durable", ENV_DIRECT | ENV_DURABLE);

    assert_int_equal(fcntl(plain->fd, F_GETFL) & O_DSYNC, 0);
    assert_int_equal(fcntl(durable->fd, F_GETFL) & O_DSYNC, O_DSYNC);
    assert_true(durable->direct_fd < 0 || (fcntl(durable->direct_fd, F_GETFL) & O_DSYNC) != 0);
    env_close(w->env, plain);
    env_close(w->env, durable);
}

WORLD_TEST(a_direct_file_takes_blocking_reads_and_writes_of_any_alignment)
{
    struct env_file *f = make(w, "f", ENV_DIRECT | ENV_DURABLE);
    char got[5] = {0};
    size_t n = 0;

    assert_int_equal(env_write(w->env, f, 3, "hello", 5, NULL), 0);
    assert_int_equal(env_read(w->env, f, 4, got, 5, &n, NULL), 0);

    assert_int_equal(n, 4);
    assert_memory_equal(got, "ello", 4);
    env_close(w->env, f);
}

WORLD_TEST(a_file_to_be_made_must_not_exist)
{
    struct env_file *f = make(w, "f", 0), *again = NULL;

    assert_int_equal(env_open(w->env, scratch_path(&w->scratch, "f"), ENV_CREATE | ENV_WRITE, &again, &w->e),
                     Q_CONFLICT);

    assert_null(again);
    assert_says(w->e.text, w->scratch.dir);
    env_close(w->env, f);
}

WORLD_TEST(a_missing_file_is_not_found_by_name)
{
    struct env_file *f = NULL;

    assert_int_equal(env_open(w->env, scratch_path(&w->scratch, "none"), 0, &f, &w->e), Q_NOT_FOUND);

    assert_null(f);
    assert_says(w->e.text, "/none: No such file");
}

WORLD_TEST(a_write_to_a_file_opened_for_reading_names_file_offset_and_cause)
{
    struct env_file *f;
    env_close(w->env, make(w, "f", 0));
    assert_int_equal(env_open(w->env, scratch_path(&w->scratch, "f"), 0, &f, NULL), 0);

    assert_int_equal(env_write(w->env, f, 4096, "x", 1, &w->e), Q_IO);

    assert_says(w->e.text, "write of 1 bytes at offset 4096 of ");
    assert_says(w->e.text, "/f: Bad file descriptor");
    env_close(w->env, f);
}

WORLD_TEST(a_full_disk_is_no_space)
{
    struct env_file *f;
    assert_int_equal(env_open(w->env, "/dev/full", ENV_WRITE, &f, &w->e), 0);

    assert_int_equal(env_write(w->env, f, 0, "x", 1, &w->e), Q_NO_SPACE);

    env_close(w->env, f);
}

WORLD_TEST(the_free_space_is_that_of_the_file_system_of_a_path)
{
    uint64_t left = 0;

    assert_int_equal(env_space(w->env, scratch_path(&w->scratch, "."), &left, &w->e), 0);
    assert_true(left > 0 && left < UINT64_MAX);
    assert_int_equal(env_space(w->env, "/proc", &left, &w->e), 0);
    assert_int_equal(left, 0);
    assert_int_equal(env_space(w->env, scratch_path(&w->scratch, "absent"), &left, &w->e), Q_NOT_FOUND);
    assert_says(w->e.text, "absent");
}

WORLD_TEST(a_short_write_is_continued_to_where_it_fails)
{
    struct env_file *f = make(w, "f", 0);
    struct rlimit was, limit;
    static char data[8192];
    uint64_t size = 0;
    getrlimit(RLIMIT_FSIZE, &was);
    limit = was;
    limit.rlim_cur = 6000;

    setrlimit(RLIMIT_FSIZE, &limit);
    int rc = env_write(w->env, f, 0, data, sizeof data, &w->e);
    setrlimit(RLIMIT_FSIZE, &was);

    assert_int_equal(rc, Q_IO);
    assert_says(w->e.text, "write of 2192 bytes at offset 6000 of ");
    assert_says(w->e.text, "File too large");
    assert_int_equal(env_size(w->env, f, &size, NULL), 0);
    assert_int_equal(size, 6000);
    env_close(w->env, f);
}

WORLD_TEST(files_and_directories_are_private_and_closed_on_exec)
{
    struct env_file *f = make(w, "f", ENV_DIRECT), *lock;
    struct stat st;

    assert_int_equal(env_lock(w->env, scratch_path(&w->scratch, "lock"), &lock, NULL), 0);
    assert_int_equal(env_make_dir(w->env, scratch_path(&w->scratch, "d"), NULL), 0);

    assert_int_equal(stat(scratch_path(&w->scratch, "f"), &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    assert_int_equal(stat(scratch_path(&w->scratch, "lock"), &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    assert_int_equal(stat(scratch_path(&w->scratch, "d"), &st), 0);
    assert_int_equal(st.st_mode & 07777, 0700);
    assert_true(fcntl(f->fd, F_GETFD) & FD_CLOEXEC);
    assert_true(f->direct_fd < 0 || fcntl(f->direct_fd, F_GETFD) & FD_CLOEXEC);
    assert_true(fcntl(lock->fd, F_GETFD) & FD_CLOEXEC);
    env_close(w->env, f);
    env_close(w->env, lock);
}

WORLD_TEST(a_directory_may_exist_but_a_file_in_its_place_may_not)
{
    env_close(w->env, make(w, "f", 0));

    assert_int_equal(env_make_dir(w->env, scratch_path(&w->scratch, "d"), &w->e), 0);
    assert_int_equal(env_make_dir(w->env, scratch_path(&w->scratch, "d"), &w->e), 0);
    assert_int_equal(env_make_dir(w->env, scratch_path(&w->scratch, "f"), &w->e), Q_CONFLICT);
    assert_int_equal(env_make_dir(w->env, scratch_path(&w->scratch, "none/d"), &w->e), Q_NOT_FOUND);
}

struct names {
    unsigned count;
    bool a, b;
};

static void see(void *ctx, const char *name)
{
    struct names *names = ctx;

    names->count++;
    names->a |= strcmp(name, "a") == 0;
    names->b |= strcmp(name, "b") == 0;
}

WORLD_TEST(a_rename_replaces_and_an_unlink_removes)
{
    struct names names = {0};
    char from[128];
    struct env_file *a = make(w, "a", 0), *c = make(w, "c", 0);
    assert_int_equal(env_write(w->env, c, 0, "new", 3, NULL), 0);
    env_close(w->env, a);
    env_close(w->env, c);
    env_close(w->env, make(w, "b", 0));
    env_close(w->env, make(w, "gone", 0));

    snprintf(from, sizeof from, "%s", scratch_path(&w->scratch, "c"));
    assert_int_equal(env_rename(w->env, from, scratch_path(&w->scratch, "a"), &w->e), 0);
    assert_int_equal(env_unlink(w->env, scratch_path(&w->scratch, "gone"), &w->e), 0);
    assert_int_equal(env_sync_dir(w->env, w->scratch.dir, &w->e), 0);
    assert_int_equal(env_list_dir(w->env, w->scratch.dir, see, &names, &w->e), 0);

    assert_int_equal(names.count, 2);
    assert_true(names.a && names.b);
    uint64_t size = 0;
    assert_int_equal(env_open(w->env, scratch_path(&w->scratch, "a"), 0, &a, &w->e), 0);
    assert_int_equal(env_size(w->env, a, &size, &w->e), 0);
    assert_int_equal(size, 3);
    env_close(w->env, a);
}

WORLD_TEST(what_is_missing_is_not_found)
{
    struct names names = {0};
    char none[128];
    snprintf(none, sizeof none, "%s", scratch_path(&w->scratch, "none"));

    assert_int_equal(env_rename(w->env, none, scratch_path(&w->scratch, "a"), &w->e), Q_NOT_FOUND);
    assert_int_equal(env_unlink(w->env, none, &w->e), Q_NOT_FOUND);
    assert_int_equal(env_sync_dir(w->env, none, &w->e), Q_NOT_FOUND);
    assert_int_equal(env_list_dir(w->env, none, see, &names, &w->e), Q_NOT_FOUND);
    assert_says(w->e.text, none);
}

WORLD_TEST(a_lock_is_for_one_descriptor_only)
{
    struct env_file *first, *second = NULL;

    assert_int_equal(env_lock(w->env, scratch_path(&w->scratch, "lock"), &first, &w->e), 0);
    assert_int_equal(env_lock(w->env, scratch_path(&w->scratch, "lock"), &second, &w->e), Q_CONFLICT);
    assert_null(second);
    assert_says(w->e.text, "in use");

    env_close(w->env, first);
    assert_int_equal(env_lock(w->env, scratch_path(&w->scratch, "lock"), &second, &w->e), 0);
    env_close(w->env, second);
}

TEST_CASE(a_lock_dies_with_its_process)
{
    char path[] = "/tmp/quorate-lock-XXXXXX";
    int ready[2], finish[2], status;
    struct env_file *f = NULL;
    struct env_disk disk = {.vfs = NULL};
    char byte;
    env_disk_init(&disk, 0);
    close(mkstemp(path));
    assert_int_equal(pipe2(ready, O_CLOEXEC), 0);
    assert_int_equal(pipe2(finish, O_CLOEXEC), 0);

    pid_t child = fork();
    if (child == 0) {
        byte = env_disk_lock(&disk.env, path, &f, NULL) == 0 ? 'y' : 'n';
        close(finish[1]);
        if (write(ready[1], &byte, 1) == 1 && read(finish[0], &byte, 1) == 0) {
            _exit(0);
        }
        _exit(1);
    }
    assert_int_equal(read(ready[0], &byte, 1), 1);
    assert_int_equal(byte, 'y');
    assert_int_equal(env_disk_lock(&disk.env, path, &f, NULL), Q_CONFLICT);
    close(finish[1]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);

    assert_int_equal(env_disk_lock(&disk.env, path, &f, NULL), 0);
    env_disk_close(f);
    env_disk_end(&disk);
    close(ready[0]);
    close(ready[1]);
    close(finish[0]);
    unlink(path);
}

TEST_CASE(descriptors_are_counted_where_proc_is_not_mounted)
{
    enum { NOT_PERMITTED = 77 };
    char empty[] = "/tmp/quorate-test-XXXXXX";
    int status;

    assert_non_null(mkdtemp(empty));
    pid_t child = fork();
    if (child == 0) {
        uint64_t listed, counted, limit;

        descriptors_count(&listed, &limit);
        if (chroot(empty) != 0) {
            _exit(NOT_PERMITTED);
        }
        descriptors_count(&counted, &limit);
        _exit(counted != listed);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    rmdir(empty);
    if (WEXITSTATUS(status) == NOT_PERMITTED) {
        skip();
    }
    assert_int_equal(status, 0);
}

static struct disk_calls *observed;
static const struct list *newest_call;

/* Replaces the function of the C library, to look at the calls in progress. */
int unlink(const char *name)
{
    newest_call = observed != NULL ? observed->all.prev : NULL;
    return unlinkat(AT_FDCWD, name, 0);
}

static bool is_deletion_watched(struct world *w, const char *name)
{
    env_close(w->env, make(w, name, 0));
    observed = &env_uv_disk(w->u)->calls;
    assert_int_equal(env_unlink(w->env, scratch_path(&w->scratch, name), &w->e), 0);
    bool was_watched = newest_call != observed->all.prev;
    observed = NULL;
    return was_watched;
}

WORLD_TEST(the_directory_and_deletions_of_its_files_are_watched_but_no_backup)
{
    struct disk_calls *calls = &env_uv_disk(w->u)->calls;

    disk_calls_watch(calls, scratch_path(&w->scratch, "."));

    assert_int_equal(disk_calls_file(calls, calls->dir), DISK_DATABASE);
    assert_true(is_deletion_watched(w, "./ballast"));
    assert_false(is_deletion_watched(w, "./backup"));
}
