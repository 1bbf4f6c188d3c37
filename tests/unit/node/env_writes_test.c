#include "tests/unit/node/world.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/object.h"
#include "env/env_disk.h"

enum { WRITES_MAX = 300 };

struct job {
    struct env_write write;
    struct fixture *f;
    unsigned done;
    int code;
    char text[ERROR_TEXT_MAX];
};

/* One world, a file in it, and writes with a pattern that tells them apart. */
struct fixture {
    struct world w;
    struct env_file *file;
    struct job jobs[WRITES_MAX];
    uint8_t *data; /* WRITES_MAX blocks, aligned */
    unsigned done, failed;
    unsigned again; /* writes that DONE starts */
};

static void open_fixture(struct fixture *f, bool no_io_uring)
{
    world_open(&f->w, &(struct env_uv_config){.no_io_uring = no_io_uring});
    assert_int_equal(posix_memalign((void **)&f->data, ENV_BLOCK, WRITES_MAX * ENV_BLOCK), 0);
    for (unsigned i = 0; i < WRITES_MAX; i++) {
        memset(f->data + i * ENV_BLOCK, (int)(i % 251 + 1), ENV_BLOCK);
    }
}

static void close_fixture(struct fixture *f)
{
    if (f->file != NULL) {
        env_close(f->w.env, f->file);
    }
    world_close(&f->w);
    free(f->data);
}

/* A test with each back end. Where the kernel refuses io_uring, the first runs by thread too. */
#define WRITES_TEST(name)                                                                                    \
    static void name(struct fixture *f);                                                                     \
    TEST_CASE_OPENED(name##_with_io_uring, struct fixture, f, open_fixture(f, false), close_fixture(f))      \
    {                                                                                                        \
        name(f);                                                                                             \
    }                                                                                                        \
    TEST_CASE_OPENED(name##_with_a_thread, struct fixture, f, open_fixture(f, true), close_fixture(f))       \
    {                                                                                                        \
        name(f);                                                                                             \
    }                                                                                                        \
    static void name(struct fixture *f)

static void make_file(struct fixture *f, unsigned flags)
{
    assert_int_equal(env_open(f->w.env, scratch_path(&f->w.scratch, "f"),
                              ENV_CREATE | ENV_WRITE | ENV_DURABLE | flags, &f->file, NULL),
                     0);
}

static void submit(struct fixture *f, unsigned i, size_t len, uint64_t offset);

static void on_done(struct env_write *write, const struct error *failed)
{
    struct job *j = CONTAINER_OF(write, struct job, write);
    struct fixture *f = j->f;

    assert_int_equal(f->w.closed, 0);
    j->done++;
    f->done++;
    if (failed != NULL) {
        f->failed++;
        j->code = (int)failed->code;
        snprintf(j->text, sizeof j->text, "%s", failed->text);
    }
    if (f->again > 0) {
        f->again--;
        submit(f, f->done, ENV_BLOCK, (uint64_t)f->done * ENV_BLOCK);
    }
}

static void submit(struct fixture *f, unsigned i, size_t len, uint64_t offset)
{
    struct job *j = &f->jobs[i];

    *j = (struct job){
        .f = f,
        .write = {
            .file = f->file, .data = f->data + i * ENV_BLOCK, .len = len, .offset = offset, .done = on_done}};
    env_submit_write(f->w.env, &j->write);
}

static void assert_block(struct fixture *f, unsigned at, unsigned i)
{
    uint8_t got[ENV_BLOCK];
    size_t n = 0;

    assert_int_equal(env_read(f->w.env, f->file, (uint64_t)at * ENV_BLOCK, got, sizeof got, &n, NULL), 0);
    assert_int_equal(n, ENV_BLOCK);
    assert_memory_equal(got, f->data + i * ENV_BLOCK, ENV_BLOCK);
}

/* A full pipe takes no write, as a disk that hangs. */
TEST_CASE_OPENED(a_write_that_hangs_in_the_ring_is_late, struct fixture, f, open_fixture(f, false),
                 close_fixture(f))
{
    char drained[ENV_BLOCK];
    int ends[2];

    if (strcmp(env_uv_disk(f->w.u)->writes_by, "io_uring") != 0) {
        return;
    }
    make_file(f, 0);
    assert_int_equal(pipe(ends), 0);
    int bytes = fcntl(ends[1], F_SETPIPE_SZ, ENV_BLOCK);
    assert_int_equal(write(ends[1], f->data, (size_t)bytes), bytes);
    assert_int_equal(dup2(ends[1], f->file->fd), f->file->fd);

    submit(f, 0, ENV_BLOCK, 0);
    while (env_uv_disk_wait(f->w.u).commit_late_us == 0) {
        uv_sleep(1);
    }
    assert_string_equal(env_uv_disk_wait(f->w.u).file, "log");

    for (int i = 0; i < bytes / ENV_BLOCK; i++) {
        assert_int_equal(read(ends[0], drained, sizeof drained), sizeof drained);
    }
    while (env_uv_disk_wait(f->w.u).late_us > 0) { /* although the loop has not taken the completion */
        uv_sleep(1);
    }
    while (f->done == 0) {
        uv_run(&f->w.loop, UV_RUN_ONCE);
    }
    close(ends[0]);
    close(ends[1]);
}

TEST_CASE(a_sync_gets_time_for_its_bytes_and_so_do_the_calls_that_begin_meanwhile)
{
    static struct disk_calls calls;
    struct disk_call sync, commit;

    disk_calls_init(&calls);
    disk_call_add(&sync, &calls, DISK_DATABASE);
    disk_call_add(&commit, &calls, DISK_LOG);
    disk_call_begin(&sync, DISK_WRITE, UINT64_C(3600) * DISK_CALLS_BYTES_PER_SECOND);
    disk_call_begin(&sync, DISK_SYNC, 0);
    disk_call_begin(&commit, DISK_COMMIT, 1);
    uv_sleep(2);
    assert_int_equal(disk_calls_look(&calls).late_us, 0);

    disk_call_end(&sync);
    assert_int_equal(disk_calls_look(&calls).late_us, 0);
    disk_call_begin(&sync, DISK_SYNC, 0);
    uv_sleep(2);
    assert_string_equal(disk_calls_look(&calls).call, "sync");
    disk_calls_close(&calls);
}

TEST_CASE(a_side_file_is_watched_but_gets_more_time_and_gives_none_to_other_calls)
{
    static struct disk_calls calls;
    struct disk_call side, commit;

    disk_calls_init(&calls);
    disk_calls_watch(&calls, "/d");
    assert_int_equal(disk_calls_file(&calls, "/d/chunks"), DISK_CHUNKS);
    assert_int_equal(disk_calls_file(&calls, "/d/events.new"), DISK_EVENTS);
    assert_int_equal(disk_calls_file(&calls, "/d/db.sqlite-wal"), DISK_WAL);
    assert_int_equal(disk_calls_file(&calls, "/d/chunks-backup/a"), DISK_OTHER);
    disk_call_add(&side, &calls, disk_calls_file(&calls, "/d/chunks/a"));
    disk_call_add(&commit, &calls, DISK_LOG);

    disk_call_begin(&side, DISK_SYNC, UINT64_C(3600) * DISK_CALLS_BYTES_PER_SECOND);
    side.began_us -= 2 * DISK_CALLS_SIDE_US;
    assert_int_equal(disk_calls_look(&calls).late_us, 0);
    disk_call_begin(&commit, DISK_COMMIT, 1);
    uv_sleep(2);
    assert_string_equal(disk_calls_look(&calls).file, "log");
    disk_call_end(&commit);

    disk_call_begin(&side, DISK_LOOKUP, 0);
    side.began_us -= 2 * DISK_CALLS_SIDE_US;
    assert_string_equal(disk_calls_look(&calls).file, "chunks");
    assert_true(disk_calls_look(&calls).late_us >= DISK_CALLS_SIDE_US);
    disk_calls_close(&calls);
}

WRITES_TEST(the_back_end_is_told)
{
    const char *told = env_uv_disk(f->w.u)->writes_by;

    assert_true(strcmp(told, "io_uring") == 0 || strncmp(told, "thread (io_uring: ", 18) == 0);
}

TEST_CASE_OPENED(the_option_forces_the_thread, struct fixture, f, open_fixture(f, true), close_fixture(f))
{
    assert_string_equal(env_uv_disk(f->w.u)->writes_by, "thread (io_uring: switched off)");
}

static void count(void *owner)
{
    ++*(unsigned *)owner;
}

TEST_CASE(where_io_uring_cannot_be_had_the_thread_takes_over_and_says_why)
{
    uv_loop_t loop;
    struct env_uv *u;
    struct rlimit was, none;
    unsigned closed = 0;
    uv_loop_init(&loop);
    int next = dup(0);
    close(next);
    getrlimit(RLIMIT_NOFILE, &was);
    none = was;
    none.rlim_cur = (rlim_t)next;

    setrlimit(RLIMIT_NOFILE, &none);
    int rc = env_uv_new(&(struct env_uv_config){.loop = &loop, .readers = 1}, &u, NULL);
    setrlimit(RLIMIT_NOFILE, &was);

    assert_int_equal(rc, 0);
    if (strcmp(env_uv_disk(u)->writes_by, "thread (io_uring: Function not implemented)") != 0) { /* qemu */
        assert_string_equal(env_uv_disk(u)->writes_by, "thread (io_uring: Too many open files)");
    }
    env_uv_close(u, count, &closed);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(closed, 1);
    assert_int_equal(uv_loop_close(&loop), 0);
}

WRITES_TEST(all_of_many_writes_in_flight_land_in_their_places)
{
    make_file(f, ENV_DIRECT);

    for (unsigned i = 0; i < WRITES_MAX; i++) {
        submit(f, i, ENV_BLOCK, (uint64_t)(i ^ 1) * ENV_BLOCK);
    }
    assert_int_equal(f->done, 0);
    run_until(&f->w, &f->done, WRITES_MAX);

    assert_int_equal(f->failed, 0);
    for (unsigned i = 0; i < WRITES_MAX; i++) {
        assert_int_equal(f->jobs[i].done, 1);
        assert_block(f, i ^ 1, i);
    }
}

WRITES_TEST(neighbours_land_in_their_places)
{
    make_file(f, ENV_DIRECT);

    for (unsigned i = 0; i < WRITES_MAX; i++) {
        submit(f, i, ENV_BLOCK, (uint64_t)i * ENV_BLOCK);
    }
    run_until(&f->w, &f->done, WRITES_MAX);

    assert_int_equal(f->failed, 0);
    for (unsigned i = 0; i < WRITES_MAX; i++) {
        assert_block(f, i, i);
    }
}

WRITES_TEST(lengths_and_offsets_need_no_alignment)
{
    make_file(f, ENV_DIRECT);

    submit(f, 0, 1, 0);
    submit(f, 1, 4095, 1);
    submit(f, 2, ENV_BLOCK, 3 * ENV_BLOCK + 7);
    submit(f, 3, 0, 5);
    run_until(&f->w, &f->done, 4);

    uint8_t got[ENV_BLOCK];
    size_t n = 0;
    assert_int_equal(f->failed, 0);
    assert_int_equal(env_read(f->w.env, f->file, 0, got, ENV_BLOCK, &n, NULL), 0);
    assert_int_equal(got[0], f->data[0]);
    assert_memory_equal(got + 1, f->data + ENV_BLOCK, 4095);
    assert_int_equal(env_read(f->w.env, f->file, 3 * ENV_BLOCK + 7, got, ENV_BLOCK, &n, NULL), 0);
    assert_memory_equal(got, f->data + 2 * ENV_BLOCK, ENV_BLOCK);
}

WRITES_TEST(done_may_start_the_next_write)
{
    make_file(f, 0);
    f->again = 20;

    submit(f, 0, ENV_BLOCK, 0);
    run_until(&f->w, &f->done, 21);

    assert_int_equal(f->failed, 0);
    assert_block(f, 20, 20);
}

WRITES_TEST(a_file_opened_for_reading_refuses_with_name_offset_and_cause)
{
    make_file(f, 0);
    env_close(f->w.env, f->file);
    assert_int_equal(env_open(f->w.env, scratch_path(&f->w.scratch, "f"), ENV_DURABLE, &f->file, NULL), 0);

    submit(f, 0, ENV_BLOCK, 8192);
    assert_int_equal(f->done, 0);
    run_until(&f->w, &f->done, 1);

    assert_int_equal(f->jobs[0].code, Q_IO);
    assert_says(f->jobs[0].text, "write of 4096 bytes at offset 8192 of ");
    assert_says(f->jobs[0].text, "/f: Bad file descriptor");
}

WRITES_TEST(a_full_disk_is_no_space)
{
    assert_int_equal(env_open(f->w.env, "/dev/full", ENV_WRITE | ENV_DURABLE, &f->file, NULL), 0);

    submit(f, 0, ENV_BLOCK, 0);
    run_until(&f->w, &f->done, 1);

    assert_int_equal(f->jobs[0].code, Q_NO_SPACE);
}

static void limit_file_size(uint64_t bytes, struct rlimit *ret_was)
{
    struct rlimit limit;

    getrlimit(RLIMIT_FSIZE, ret_was);
    limit = *ret_was;
    limit.rlim_cur = bytes;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

WRITES_TEST(a_short_write_is_continued_to_where_it_fails)
{
    struct rlimit was;
    uint64_t size = 0;
    make_file(f, 0);

    limit_file_size(6000, &was);
    submit(f, 0, 2 * ENV_BLOCK, 0);
    run_until(&f->w, &f->done, 1);
    setrlimit(RLIMIT_FSIZE, &was);

    assert_int_equal(f->jobs[0].code, Q_IO);
    assert_says(f->jobs[0].text, "write of 2192 bytes at offset 6000 of ");
    assert_int_equal(env_size(f->w.env, f->file, &size, NULL), 0);
    assert_int_equal(size, 6000);
}

WRITES_TEST(a_failure_among_neighbours_is_only_of_those_who_failed)
{
    enum { BEFORE = 10, ALL = 16 };
    struct rlimit was;
    make_file(f, 0);

    limit_file_size(BEFORE * ENV_BLOCK, &was);
    for (unsigned i = 0; i < ALL; i++) {
        submit(f, i, ENV_BLOCK, (uint64_t)i * ENV_BLOCK);
    }
    run_until(&f->w, &f->done, ALL);
    setrlimit(RLIMIT_FSIZE, &was);

    for (unsigned i = 0; i < ALL; i++) {
        assert_int_equal(f->jobs[i].code, i < BEFORE ? 0 : Q_IO);
        assert_int_equal(f->jobs[i].done, 1);
    }
    for (unsigned i = 0; i < BEFORE; i++) {
        assert_block(f, i, i);
    }
}

WRITES_TEST(the_end_waits_for_writes_and_for_what_their_done_starts)
{
    make_file(f, 0);
    f->again = 5;

    submit(f, 0, ENV_BLOCK, 0);
    world_end(&f->w);
    run_until(&f->w, &f->w.closed, 1);

    assert_int_equal(f->done, 6);
    assert_int_equal(f->failed, 0);
    env_disk_close(f->file);
    f->file = NULL;
}
