/* Nodes that start, are refused, start again and stop, through the public API. */
#include <arpa/inet.h>
#include <sys/socket.h>

#include "base/object.h"
#include "tests/unit/node/embedded.h"
#include "tests/unit/storage/behind.h"

/* A port that somebody listens on. */
static int take_port(char *address, size_t n)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof a;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
    assert_int_equal(listen(fd, 1), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&a, &len), 0);
    snprintf(address, n, "127.0.0.1:%d", ntohs(a.sin_port));
    return fd;
}

/* Start and stop. */

LIBRARY_TEST(what_was_written_is_there_after_a_restart)
{
    for (int64_t i = 1; i <= 3; i++) {
        embedded_start(n);
        embedded_execute(n, "CREATE TABLE IF NOT EXISTS t (x)");
        embedded_execute(n, "INSERT INTO t VALUES (1)");
        assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), i);
        embedded_stop(n);
    }
}

LIBRARY_TEST(a_database_in_memory_is_rebuilt_from_the_log)
{
    embedded_set(n, "storage", "memory");
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x)");
    embedded_stop(n);
    embedded_start(n);
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 0);
}

LIBRARY_TEST(a_temporary_node_needs_no_other_option_and_leaves_no_files)
{
    char parent[sizeof n->scratch.dir + 8];

    snprintf(parent, sizeof parent, "%s/tmp", n->scratch.dir);
    assert_int_equal(mkdir(parent, 0700), 0);
    quorate_options_free(n->options);
    n->options = quorate_options_new();
    embedded_set(n, "temporary", "true");
    embedded_set(n, "http", "");
    char *before = getenv("TMPDIR") != NULL ? strdup(getenv("TMPDIR")) : NULL;
    setenv("TMPDIR", parent, 1);
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x)");
    assert_int_equal(rmdir(parent), -1);

    embedded_stop(n);
    before != NULL ? setenv("TMPDIR", before, 1) : unsetenv("TMPDIR");
    free(before);

    assert_int_equal(rmdir(parent), 0);
}

static uint64_t disk_bytes;

static int add_disk_bytes(UNUSED const char *path, const struct stat *st, UNUSED int type,
                          UNUSED struct FTW *at)
{
    disk_bytes += (uint64_t)st->st_size;
    return 0;
}

LIBRARY_TEST(a_small_node_keeps_its_data_in_few_megabytes)
{
    static char large[600 * 1000]; /* more than a file of its log */
    const struct quorate_value value = {.type = QUORATE_BLOB, .bytes = large, .len = sizeof large};
    const char *const options[][2] = {{"small", "true"},
                                      {"dir", n->scratch.dir},
                                      {"id", "1"},
                                      {"members", "1=127.0.0.1:1"},
                                      {"listen", "127.0.0.1:0"},
                                      {"http", ""},
                                      {"secret", "sixteen bytes or more"}};
    quorate_options_free(n->options);
    n->options = quorate_options_new();
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        embedded_set(n, options[i][0], options[i][1]);
    }
    embedded_start(n);
    expect_ok(
        n, quorate_execute(n->node, "CREATE TABLE t (x); INSERT INTO t VALUES (?)", &value, 1, NULL, &n->e));
    embedded_stop(n);

    assert_int_equal(nftw(n->scratch.dir, add_disk_bytes, 16, FTW_PHYS), 0);
    assert_in_range(disk_bytes, sizeof large, 8 * 1000 * 1000);
    embedded_set(n, "small", "false");
    embedded_set(n, "ballast-bytes", "0");
    embedded_set(n, "segment-bytes", "1M");
    embedded_start(n);
    assert_int_equal(embedded_number(n, "SELECT length(x) FROM t"), sizeof large);
}

STARTED_TEST(the_status_has_the_figures_of_the_start)
{
    struct quorate_status *status;

    expect_ok(n, quorate_get_status(n->node, &status, &n->e));

    assert_true(status->start_ready_ms > 0);
    assert_int_equal(status->start_replayed_entries, 0);
    assert_false(status->start_after_crash);
    assert_int_equal(status->preferred_leader, 0);
    assert_string_equal(status->preferred_leader_waits, "");
    quorate_status_free(status);
}

LIBRARY_TEST(a_node_may_be_stopped_before_it_is_ready)
{
    for (unsigned i = 0; i < 3; i++) {
        expect_ok(n, quorate_start(n->options, &n->node, &n->e));
        embedded_stop(n);
    }
}

STARTED_TEST(options_may_be_freed_and_changed_after_the_start)
{
    embedded_set(n, "dir", "/nowhere");
    quorate_options_free(n->options);
    n->options = NULL;
    embedded_execute(n, "CREATE TABLE t (x)");
}

STARTED_TEST(the_http_port_is_told)
{
    assert_int_equal(quorate_http_port(n->node), 0);
    embedded_stop(n);
    embedded_set(n, "http", "127.0.0.1:0");
    embedded_start(n);
    assert_in_range(quorate_http_port(n->node), 1, 65535);
}

LIBRARY_TEST(options_come_from_a_file_too)
{
    const char *file = scratch_text(&n->scratch, "q.ini", "[node]\nreaders = 1\nnonsense = 1\n");

    assert_int_equal(quorate_options_file(n->options, file, &n->e), QUORATE_INVALID);
    assert_says(n->e.text, "line 3: unknown option \"nonsense\"");
    assert_int_equal(quorate_options_set(n->options, "readers", "99", &n->e), QUORATE_INVALID);
    assert_says(n->e.text, "1 to 16");
    embedded_start(n);
}

LIBRARY_TEST(the_option_config_reads_a_file)
{
    const char *file = scratch_text(&n->scratch, "q.ini", "readers = nonsense\n");

    assert_int_equal(quorate_options_set(n->options, "config", file, &n->e), QUORATE_INVALID);
    assert_says(n->e.text, "readers");
    assert_int_equal(quorate_options_set(n->options, "config", "/nowhere.ini", &n->e), QUORATE_NOT_FOUND);
    assert_int_equal(quorate_options_set(n->options, "readers", NULL, &n->e), QUORATE_INVALID);
}

/* What cannot be started leaves nothing behind. */

LIBRARY_TEST(a_start_that_is_refused_can_be_tried_again)
{
    embedded_set(n, "election-timeout", "100ms");
    expect_start_refused(n, QUORATE_INVALID, "heartbeat-interval");
    embedded_set(n, "heartbeat-interval", "20ms");
    embedded_start(n);
}

STARTED_TEST(a_directory_in_use_is_refused)
{
    expect_start_refused(n, QUORATE_CONFLICT, "lock");
    embedded_execute(n, "CREATE TABLE t (x)"); /* the first one does not mind */
}

LIBRARY_TEST(a_directory_that_cannot_be_made_is_refused)
{
    embedded_set(n, "dir", scratch_text(&n->scratch, "file", ""));
    expect_start_refused(n, QUORATE_CONFLICT, "file");
    embedded_set(n, "dir", "/proc/quorate");
    expect_start_refused(n, QUORATE_NOT_FOUND, "/proc/quorate");
}

LIBRARY_TEST(a_port_in_use_is_refused)
{
    char address[32];
    int fd = take_port(address, sizeof address);

    embedded_set(n, "listen", address);
    expect_start_refused(n, QUORATE_CONFLICT, address);
    embedded_set(n, "listen", "127.0.0.1:0");
    embedded_set(n, "http", address);
    expect_start_refused(n, QUORATE_IO, address);
    close(fd);
    embedded_set(n, "http", "");
    embedded_start(n);
}

STARTED_TEST(another_cluster_does_not_get_the_directory)
{
    embedded_stop(n);
    embedded_set(n, "foreign-keys", "on");
    expect_start_refused(n, QUORATE_MISMATCH, "started with foreign-keys=on");
    embedded_set(n, "foreign-keys", "off");
    embedded_set(n, "cluster-name", "other");
    expect_start_refused(n, QUORATE_MISMATCH, "not \"other\"");
    embedded_set(n, "cluster-name", "quorate");
    embedded_start(n);
}

STARTED_TEST(a_database_of_another_sqlite_is_taken_over_when_it_is_said)
{
    char path[4096];

    embedded_execute(n, "CREATE TABLE t (x)");
    embedded_stop(n);
    snprintf(path, sizeof path, "%s/db.sqlite", n->scratch.dir);
    behind_run(NULL, path,
               "UPDATE quorate_state SET value = '3.39 ' || substr(value, 6) WHERE key = 'sqlite'");
    expect_start_refused(n, QUORATE_MISMATCH, "option adopt-sqlite");
    embedded_set(n, "adopt-sqlite", "on");
    embedded_start(n);
    embedded_execute(n, "INSERT INTO t VALUES (1)");
    embedded_stop(n);
    embedded_set(n, "adopt-sqlite", "off");
    embedded_start(n);
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 1);
}

/* Without a majority. */

LIBRARY_TEST(a_node_without_a_majority_is_not_ready_and_does_nothing)
{
    embedded_start_alone(n);
    assert_int_equal(quorate_wait_ready(n->node, 200, &n->e), QUORATE_TIMEOUT);
    assert_says(n->e.text, "this node is not ready: no leader is known");
    assert_int_equal(quorate_execute(n->node, "CREATE TABLE t (x)", NULL, 0, NULL, &n->e), QUORATE_NO_LEADER);
    assert_int_equal(quorate_query(n->node, QUORATE_LINEARIZABLE, "SELECT 1", NULL, 0, NULL, &n->e),
                     QUORATE_NO_LEADER);
    expect_ok(n, quorate_query(n->node, QUORATE_NONE, "SELECT 1", NULL, 0, NULL, &n->e));
}

LIBRARY_TEST(the_status_of_a_node_on_a_full_disk_has_that_condition_with_its_cure)
{
    struct quorate_status *status;

    embedded_set(n, "space-min-bytes", "1048576G"); /* more than there is */
    embedded_start(n);

    expect_ok(n, quorate_get_status(n->node, &status, &n->e));
    assert_int_equal(status->condition_count, 1);
    assert_string_equal(status->conditions[0]->name, "disk_full");
    assert_string_equal(status->conditions[0]->severity, "critical");
    assert_says(status->conditions[0]->cause, "has a full disk");
    assert_says(status->conditions[0]->cure, "quorate vacuum");
    assert_true(status->conditions[0]->since_ms > 0);
    quorate_status_free(status);
}

LIBRARY_TEST(a_node_on_a_full_disk_refuses_writes_and_still_reads)
{
    embedded_set(n, "space-min-bytes", "1048576G"); /* more than there is */
    embedded_start(n);

    assert_int_equal(quorate_execute(n->node, "CREATE TABLE t (a)", NULL, 0, NULL, &n->e), QUORATE_NO_SPACE);
    assert_says(n->e.text, "the disk of node 1 is full: ");
    assert_says(n->e.text, "option space-min-bytes");
    assert_int_equal(quorate_kv_put(n->node, "ns", "k", 1, "v", 1, QUORATE_ANY_VERSION, NULL, &n->e),
                     QUORATE_NO_SPACE);
    assert_int_equal(embedded_number(n, "SELECT 17"), 17);

    embedded_stop(n);
    embedded_set(n, "space-min-bytes", "1");
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (a)");
}
