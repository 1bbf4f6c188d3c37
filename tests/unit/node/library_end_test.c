/* What stops a node does not stop the program that it is in. */
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <poll.h>
#include <semaphore.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include "env/tls_certificate.h"
#include "raft_glue/log/segment_pool.h"
#include "tests/unit/node/embedded.h"

enum { WAIT_MS = 30000, ROW_BYTES = 200 * 1000 };

static struct rlimit files, bytes;

static void open_node(struct embedded *n)
{
    getrlimit(RLIMIT_NOFILE, &files);
    getrlimit(RLIMIT_FSIZE, &bytes);
    embedded_open(n);
}

static void close_node(struct embedded *n)
{
    setrlimit(RLIMIT_NOFILE, &files);
    setrlimit(RLIMIT_FSIZE, &bytes);
    embedded_close(n);
}

#define END_TEST(name) TEST_CASE_OPENED(name, struct embedded, n, open_node(n), close_node(n))

/* Writes rows until one fails; returns how many were acknowledged. */
static int64_t write_until_it_fails(struct embedded *n)
{
    static char row[ROW_BYTES];
    const struct quorate_value value = {.type = QUORATE_BLOB, .bytes = row, .len = sizeof row};
    int64_t written = 0;

    while (quorate_execute(n->node, "INSERT INTO t VALUES (?)", &value, 1, NULL, &n->e) == 0) {
        written++;
        assert_in_range(written, 1, 10000);
    }
    return written;
}

static void expect_end(struct embedded *n, const char *word)
{
    struct quorate_error reason;

    assert_int_equal(quorate_wait_end(n->node, WAIT_MS, &reason), 0);
    assert_says(reason.text, word);
    assert_int_equal(quorate_execute(n->node, "SELECT 1", NULL, 0, NULL, &n->e), QUORATE_CLOSED);
    assert_says(n->e.text, word);
    assert_int_equal(quorate_wait_ready(n->node, WAIT_MS, &n->e), QUORATE_CLOSED);
    assert_says(n->e.text, word);
}

END_TEST(a_limit_on_the_size_of_files_ends_the_node_and_not_the_program)
{
    struct rlimit small = {.rlim_cur = 2 * 1000 * 1000, .rlim_max = bytes.rlim_max};
    int64_t written;

    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x)");
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    written = write_until_it_fails(n);
    expect_end(n, "File too large");
    embedded_stop(n);

    assert_int_equal(setrlimit(RLIMIT_FSIZE, &bytes), 0);
    embedded_start(n);
    assert_in_range(embedded_number(n, "SELECT count(*) FROM t"), written, written + 1);
}

/* The highest number of a segment of the log that this process has open. One may be open twice. */
static uint64_t last_open_segment(void)
{
    static const char prefix[] = "/segment-";
    uint64_t last = 0;
    glob_t links;

    assert_int_equal(glob("/proc/self/fd/*", 0, NULL, &links), 0);
    for (size_t i = 0; i < links.gl_pathc; i++) {
        char path[PATH_MAX] = "";
        const char *name =
            readlink(links.gl_pathv[i], path, sizeof path - 1) > 0 ? strstr(path, prefix) : NULL;
        uint64_t number = name != NULL ? strtoull(name + strlen(prefix), NULL, 16) : 0;

        last = number > last ? number : last;
    }
    globfree(&links);
    return last;
}

/* A new node prepares segments in the background, and a failure of that stops it. */
static void until_segments_are_prepared(void)
{
    for (unsigned ms = 0; last_open_segment() < 1 + POOL_READY; ms++) {
        assert_true(ms < WAIT_MS);
        poll(NULL, 0, 1);
    }
}

END_TEST(a_node_whose_directory_is_removed_refuses_writes_and_still_reads)
{
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t AS SELECT 17 AS x");
    until_segments_are_prepared();
    nftw(n->scratch.dir, scratch_remove, 16, FTW_DEPTH | FTW_PHYS);

    expect_error(n, quorate_execute(n->node, "DELETE FROM t", NULL, 0, NULL, &n->e), QUORATE_NO_SPACE,
                 "would lose the write");
    assert_int_equal(embedded_number(n, "SELECT x FROM t"), 17);
    embedded_stop(n);
}

/* In a child, since rights do not come back. */
static int end_without_rights(struct embedded *n)
{
    struct quorate_error reason;

    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x)");
    until_segments_are_prepared(); /* setuid() reaches one thread after the other */
    if (setgid(65534) != 0 || setuid(65534) != 0) {
        return 2;
    }
    write_until_it_fails(n);
    if (quorate_wait_end(n->node, WAIT_MS, &reason) != 0) {
        return 3;
    }
    quorate_stop(n->node);
    return strstr(reason.text, "changed its user") != NULL ? 0 : 4;
}

END_TEST(rights_that_are_given_up_too_late_are_named)
{
    int status;
    pid_t child;

    if (geteuid() != 0) {
        skip(); /* there are none to give up */
    }
    child = fork();
    if (child == 0) {
        _exit(end_without_rights(n));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
}

static bool exits_with_a_node;

/* Runs behind all handlers of exit(), when the node's threads still do. */
__attribute__((destructor)) static void use_openssl_last(void)
{
    struct buf certificate = {0}, key = {0};

    if (exits_with_a_node) {
        _exit(tls_make_certificate(&(struct tls_subject){0}, &certificate, &key, NULL));
    }
}

END_TEST(a_program_that_exits_while_its_node_runs_leaves_openssl_usable)
{
    int status;

    fflush(NULL);
    pid_t child = fork();
    if (child == 0) {
        embedded_start(n);
        exits_with_a_node = true;
        exit(1);
    }

    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static sem_t stopped;

static void on_end(void *ctx, const struct quorate_error *reason)
{
    struct embedded *n = ctx;

    assert_says(reason->text, "File too large");
    embedded_stop(n);
    sem_post(&stopped);
}

END_TEST(a_program_that_is_told_of_the_end_may_stop_the_node_at_once)
{
    struct rlimit small = {.rlim_cur = 64 * 1000, .rlim_max = bytes.rlim_max};

    sem_init(&stopped, 0, 0);
    quorate_options_on_end(n->options, on_end, n);
    embedded_set(n, "ballast-bytes", "64M"); /* grows by itself */
    embedded_start(n);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    while (sem_wait(&stopped) != 0) {
    }
}

END_TEST(a_limit_that_is_too_low_is_named_at_the_start)
{
    struct rlimit small = {.rlim_cur = 500 * 1000, .rlim_max = bytes.rlim_max};

    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    assert_int_equal(quorate_start(n->options, &n->node, &n->e), QUORATE_INVALID);
    assert_says(n->e.text, "ulimit -f");
}

END_TEST(a_node_that_runs_has_no_end)
{
    embedded_start(n);
    assert_int_equal(quorate_wait_end(n->node, 0, &n->e), QUORATE_TIMEOUT);
    assert_int_equal(quorate_wait_end(n->node, 10, NULL), QUORATE_TIMEOUT);
}

/* Takes all descriptors that the process may have. */
static unsigned take_descriptors(int *taken, unsigned max)
{
    unsigned n = 0;

    while (n < max && (taken[n] = open("/dev/null", O_RDONLY | O_CLOEXEC)) >= 0) {
        n++;
    }
    assert_in_range(n, 1, max - 1);
    return n;
}

END_TEST(a_node_leaves_some_of_few_descriptors_to_its_clients)
{
    struct rlimit few = {.rlim_cur = 64, .rlim_max = files.rlim_max};
    int taken[64];

    embedded_set(n, "http", "127.0.0.1:0");
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
    embedded_start(n);
    unsigned count = take_descriptors(taken, 64);
    assert_in_range(count, 8, 64);
    while (count > 0) {
        close(taken[--count]);
    }
}

END_TEST(a_process_without_file_descriptors_goes_on_with_its_node)
{
    struct rlimit few = {.rlim_cur = 256, .rlim_max = files.rlim_max};
    static char row[ROW_BYTES];
    const struct quorate_value value = {.type = QUORATE_BLOB, .bytes = row, .len = sizeof row};
    int taken[256];
    unsigned count;

    assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
    embedded_set(n, "ballast-bytes", "4M");
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x)");
    count = take_descriptors(taken, 256);
    for (unsigned i = 0; i < 40; i++) { /* eight segments of the log */
        if (quorate_execute(n->node, "INSERT INTO t VALUES (?)", &value, 1, NULL, &n->e) != 0) {
            fail_msg("%u: %s", i, n->e.text);
        }
    }
    assert_int_equal(quorate_wait_end(n->node, 0, &n->e), QUORATE_TIMEOUT);
    while (count > 0) {
        close(taken[--count]);
    }
    embedded_stop(n);
    embedded_start(n);
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 40);
}
