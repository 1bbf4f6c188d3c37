/* A database's file that SQLite has open in the same process. */
#include <fcntl.h>
#include <sqlite3.h>
#include <sys/wait.h>
#include <unistd.h>

#include "env/env_disk.h"
#include "tests/unit/node/scratch.h"

struct scene {
    struct scratch scratch;
    const char *path;
    sqlite3 *db;
    struct env_disk disk;
    struct env_file *file;
    struct error e;
};

static void run(struct scene *s, const char *sql)
{
    if (sqlite3_exec(s->db, sql, NULL, NULL, NULL) != SQLITE_OK) {
        fail_msg("%s: %s", sql, sqlite3_errmsg(s->db));
    }
}

static void open_scene(struct scene *s)
{
    struct error e;

    scratch_open(&s->scratch);
    s->path = scratch_text(&s->scratch, "db", "");
    assert_int_equal(sqlite3_open(s->path, &s->db), SQLITE_OK);
    run(s, "PRAGMA journal_mode = WAL");
    run(s, "CREATE TABLE t (x); INSERT INTO t VALUES (1); PRAGMA wal_checkpoint");
    s->disk = (struct env_disk){.vfs = NULL};
    env_disk_init(&s->disk, 0);
    if (env_disk_open(&s->disk.env, s->path, ENV_DATABASE, &s->file, &e) != 0) {
        fail_msg("%s", e.text);
    }
}

static void close_scene(struct scene *s)
{
    env_disk_close(s->file);
    env_disk_end(&s->disk);
    sqlite3_close(s->db);
    scratch_close(&s->scratch);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))

/* Whether another process finds a lock on the bytes that SQLite locks (sqlite.org/src, os.h: SHARED_FIRST).
 */
static bool others_see_a_lock(const struct scene *s)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = 0x40000002, .l_len = 510};
    int status;
    pid_t child = fork();

    if (child == 0) {
        int fd = open(s->path, O_RDWR);
        _exit(fd < 0 || fcntl(fd, F_GETLK, &lock) != 0 ? 2 : lock.l_type != F_UNLCK);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) < 2);
    return WEXITSTATUS(status) == 1;
}

SCENE_TEST(sqlite_keeps_its_locks_when_the_file_is_closed)
{
    assert_true(others_see_a_lock(s));
    env_disk_close(s->file);
    s->file = NULL;
    assert_true(others_see_a_lock(s));
}

SCENE_TEST(it_reads_as_any_file_does)
{
    char got[8192];
    uint64_t size;
    size_t n = 0;

    assert_int_equal(env_disk_size(s->file, &size, &s->e), 0);
    assert_int_equal(size, 8192);
    assert_int_equal(env_disk_read(s->file, 0, got, sizeof got, &n, &s->e), 0);
    assert_int_equal(n, 8192);
    assert_memory_equal(got, "SQLite format 3", 16);
    assert_int_equal(env_disk_read(s->file, 8000, got, sizeof got, &n, &s->e), 0);
    assert_int_equal(n, 192);
    assert_int_equal(env_disk_read(s->file, 9000, got, sizeof got, &n, &s->e), 0);
    assert_int_equal(n, 0);
}

SCENE_TEST(a_missing_one_is_not_found)
{
    struct env_file *missing;

    assert_int_equal(env_disk_open(&s->disk.env, "/nowhere/db", ENV_DATABASE, &missing, &s->e), Q_NOT_FOUND);
    assert_says(s->e.text, "/nowhere/db");
}
