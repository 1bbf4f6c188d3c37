/* dump and load: what they ask of a node, and what they leave behind. */
#include <fcntl.h>
#include <stdbool.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/unit/cli/tool.h"
#include "tests/unit/node/scratch.h"

static struct scratch scratch;

static int set_up(void **state)
{
    scratch_open(&scratch);
    return 0;
}

static int tear_down(void **state)
{
    scratch_close(&scratch);
    return fake_nodes_end(state);
}

#define COPY_TEST(name) TEST_CASE_WITH(name, set_up, tear_down)

static bool is_there(const char *name)
{
    return access(scratch_path(&scratch, name), F_OK) == 0;
}

static const char sql_dump[] = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCOMMIT;\n";

COPY_TEST(a_dump_goes_to_a_file)
{
    fake_node_absent();
    struct fake_node *node = fake_node_says("SQLite format 3 and so on");
    char line[300];

    assert_int_equal(TOOL("dump", scratch_path(&scratch, "x")), 0);
    snprintf(line, sizeof line, "%s  25 bytes\n", scratch_path(&scratch, "x"));
    assert_string_equal(run.out, line);
    assert_true(is_there("x"));
    assert_false(is_there("x.part"));
    expect_request(node, 0, "GET /db/backup HTTP/1.1\r\n");

    TOOL("dump", "--sql", "--tables", "a,b c", "--local", "-");
    assert_string_equal(run.out, "SQLite format 3 and so on");
    expect_request(node, 1, "GET /db/backup?fmt=sql&noleader&tables=a%2Cb%20c HTTP");
    TOOL("dump", "--vacuum", "-");
    expect_request(node, 2, "GET /db/backup?vacuum HTTP");
}

COPY_TEST(a_dump_that_was_broken_off_is_begun_anew_if_there_are_more_nodes)
{
    static const struct fake_step part = {.action = FAKE_PART, .body = "SQLite format 3 and so on"};
    struct stat st;

    FAKE_NODE(part, {.body = "SQLite"});
    assert_int_equal(TOOL("dump", scratch_path(&scratch, "x")), 1);
    assert_false(is_there("x"));
    fake_nodes_end(NULL);

    FAKE_NODE(part, {.body = "SQLite"});
    fake_node_absent();
    TOOL("dump", scratch_path(&scratch, "x"));
    assert_string_equal(run.err, "");
    assert_int_equal(run.status, 0);
    assert_int_equal(stat(scratch_path(&scratch, "x"), &st), 0);
    assert_int_equal(st.st_size, 6);
}

COPY_TEST(the_next_node_goes_on_with_the_output_where_one_hangs)
{
    FAKE_NODE({.action = FAKE_PART_HANG, .body = "one two"});
    fake_node_says("one two three");

    TOOL("blob", "get", "a", "--timeout", "1s");

    expect_printed("one two three");
}

COPY_TEST(output_is_never_pieced_together_from_different_content)
{
    static const char *const others[] = {"one 2 three", "one"};

    for (unsigned i = 0; i < 2; i++) {
        FAKE_NODE({.action = FAKE_PART, .body = "one two"});
        fake_node_says(others[i]);

        assert_int_equal(TOOL("dump", "-"), 1);

        assert_string_equal(run.out, "one tw");
        assert_says(run.err, "incomplete");
        fake_nodes_end(NULL);
    }
}

COPY_TEST(a_dump_from_the_only_node_ends_if_that_hangs)
{
    fake_node_hung();

    TOOL("dump", "-", "--timeout", "100ms");

    expect_failed("does not respond");
}

COPY_TEST(what_a_dump_goes_to_stays_what_it_is)
{
    char text[64], link[200];
    struct stat st;
    int pipe;

    fake_node_says("SQLite format 3 and so on");
    assert_int_equal(mkfifo(scratch_path(&scratch, "pipe"), 0600), 0);
    pipe = open(scratch_path(&scratch, "pipe"), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    TOOL("dump", scratch_path(&scratch, "pipe"));
    expect_printed("");
    assert_int_equal(read(pipe, text, sizeof text), 25);
    close(pipe);

    snprintf(link, sizeof link, "%s", scratch_path(&scratch, "link"));
    assert_int_equal(symlink(scratch_text(&scratch, "x", sql_dump), link), 0);
    assert_int_equal(TOOL("dump", link), 0);
    assert_true(readlink(link, text, sizeof text) > 0);
    assert_int_equal(stat(scratch_path(&scratch, "x"), &st), 0);
    assert_int_equal(st.st_size, 25);
    TOOL("dump", scratch.dir);
    assert_says(run.err, "Is a directory");
}

COPY_TEST(a_dump_replaces_an_earlier_one_and_nothing_else_unasked)
{
    static const char foreign[] = "SQLite format 3\0\x10\0\1\1\0\x40\x20\x20",
                      ours[] = "SQLite format 3\0\x10\0\1\1\x08\x40\x20\x20";
    struct fake_node *node = fake_node_says("new");
    struct stat st;

    TOOL("dump", scratch_file(&scratch, "x", foreign, sizeof foreign, 0600));
    expect_failed("--replace");
    assert_int_equal(TOOL("dump", scratch_text(&scratch, "notes", "notes")), 1);
    assert_int_equal(fake_node_requests(node), 0);

    assert_int_equal(TOOL("dump", "--replace", scratch_path(&scratch, "notes")), 0);
    assert_int_equal(TOOL("dump", scratch_file(&scratch, "y", ours, sizeof ours, 0600)), 0);
    assert_int_equal(TOOL("dump", scratch_file(&scratch, "z", "", 0, 0600)), 0);
    assert_int_equal(stat(scratch_path(&scratch, "x"), &st), 0);
    assert_int_equal(st.st_size, sizeof foreign);
}

COPY_TEST(a_dump_that_fails_leaves_no_file)
{
    FAKE_NODE({.status = 503, .body = "leader not found\n"});

    TOOL("dump", scratch_path(&scratch, "x"));
    expect_failed("leader not found");
    assert_int_equal(TOOL("dump", "--tables", "a", scratch_path(&scratch, "x")), 2);
    assert_false(is_there("x"));
    assert_false(is_there("x.part"));
}

COPY_TEST(a_file_is_loaded)
{
    struct fake_node *node =
        FAKE_NODE({.body = "{\"results\":[]}"}, {.body = "{\"results\":[{\"error\":\"no such table: t\"}]}"},
                  {.status = 400, .body = "invalid SQLite data: x\n"}, {.action = FAKE_CLOSE});
    char path[200];
    snprintf(path, sizeof path, "%s", scratch_text(&scratch, "x", "the content"));

    TOOL("load", path, "--json");
    expect_printed("{\"bytes\":11}\n");
    expect_request(node, 0, "POST /db/load HTTP/1.1\r\n");
    expect_request(node, 0, "\r\n\r\nthe content");
    assert_int_equal(TOOL("load", path), 1);
    assert_string_equal(run.err, "quorate: no such table: t\n");
    TOOL("load", path);
    assert_says(run.err, "invalid SQLite data: x");
    TOOL("load", path);
    expect_failed("it may or may not have been loaded");
    TOOL("load", scratch_path(&scratch, "nope"));
    expect_failed("No such file");
}

COPY_TEST(a_file_replaces_tables_only_when_that_is_asked_for)
{
    struct fake_node *node = FAKE_NODE(
        {.body = "{\"results\":[{\"columns\":[\"n\"],\"values\":[[37]]}]}"},
        {.body = "{\"results\":[{\"columns\":[\"n\"],\"values\":[[37]]}]}"}, {.body = "{\"results\":[]}"},
        {.body = "{\"results\":[{\"columns\":[\"n\"],\"values\":[[6]]}]}"},
        {.body = "{\"results\":[{\"columns\":[\"n\"],\"values\":[[0]]}]}"}, {.body = "{\"results\":[]}"});
    char path[200];
    snprintf(path, sizeof path, "%s", scratch_file(&scratch, "x", "SQLite format 3\0...", 20, 0600));

    TOOL("load", path);
    expect_failed("--replace");
    assert_int_equal(fake_node_requests(node), 1);

    TOOL("load", path, "--replace");
    expect_done("37 tables with 6");

    TOOL("load", path); /* into an empty database */
    assert_int_equal(run.status, 0);
    expect_request(node, 5, "POST /db/load");
}

COPY_TEST(what_is_loaded_may_come_from_a_pipe)
{
    struct fake_node *node = fake_node_says("{\"results\":[]}");

    TOOL_WITH("CREATE TABLE t (a)", "load", "-");
    expect_printed("-  18 bytes\n");
    expect_request(node, 0, "\r\n\r\nCREATE TABLE t (a)");

    TOOL_WITH("", "load", "-");
    assert_says(run.err, "standard input is empty");
    TOOL("load", scratch.dir);
    assert_says(run.err, "is a directory");
    assert_int_equal(fake_node_requests(node), 1);
}

COPY_TEST(a_directory_of_backups_is_refused_with_the_way_that_works)
{
    struct fake_node *node = fake_node_says("{\"results\":[]}");

    assert_int_equal(mkdir(scratch_path(&scratch, "manifests"), 0700), 0);
    assert_int_not_equal(TOOL("load", scratch.dir), 0);
    assert_says(run.err, "quorate restore");
    assert_int_equal(fake_node_requests(node), 0);
    assert_int_equal(rmdir(scratch_path(&scratch, "manifests")), 0);
}

COPY_TEST(a_node_that_dies_while_it_loads_leaves_the_outcome_unknown)
{
    FAKE_NODE({.action = FAKE_CLOSE, .status = 100});

    TOOL("load", scratch_text(&scratch, "x", "the content"));
    expect_failed("it may or may not have been loaded");
}

/* Two nodes that answer so, and behind them one that cannot be reached. */
static void run_at_three(const char *word, const char *path, const struct fake_step *first,
                         const struct fake_step *second, struct fake_node *ret_nodes[2])
{
    ret_nodes[0] = FAKE_NODE(*first);
    ret_nodes[1] = FAKE_NODE(*second);
    fake_node_absent();
    TOOL(word, path);
}

COPY_TEST(after_a_node_that_can_do_nothing_the_next_is_asked)
{
    static const struct fake_step removed = {
        .status = 503, .body = "leader not found: node 4 was removed from the cluster, ask another member\n"};
    static const struct fake_step good = {.body = "{\"results\":[]}"};
    struct fake_node *nodes[2];
    scratch_text(&scratch, "x", "the content");

    run_at_three("dump", "-", &removed, &good, nodes);
    expect_printed("{\"results\":[]}");
    fake_nodes_end(NULL);

    run_at_three("load", scratch_path(&scratch, "x"), &removed, &good, nodes);
    assert_int_equal(run.status, 0);
    expect_request(nodes[1], 0, "\r\n\r\nthe content");
    fake_nodes_end(NULL);

    run_at_three("load", scratch_path(&scratch, "x"), &removed, &removed, nodes);
    expect_failed("node 4 was removed");
}

COPY_TEST(what_may_have_been_loaded_is_not_loaded_again)
{
    static const struct fake_step unsure = {.status = 503, .body = "the outcome is unknown\n"};
    static const struct fake_step good = {.body = "{\"results\":[]}"};
    struct fake_node *nodes[2];

    run_at_three("load", scratch_text(&scratch, "x", "the content"), &unsure, &good, nodes);
    expect_failed("the outcome is unknown");
    assert_int_equal(fake_node_requests(nodes[1]), 0);
}

COPY_TEST(an_import_of_sql_whose_outcome_is_unknown_does_not_say_that_nothing_was_changed)
{
    const char *path = scratch_text(&scratch, "x.sql", "CREATE TABLE t (a);");

    FAKE_NODE({.body = "{\"results\":[],\"error\":\"leadership lost\",\"outcome\":\"unknown\"}"},
              {.body = "{\"results\":[],\"error\":\"disallowed pragma\"}"});
    TOOL("import", path);
    assert_string_equal(run.err, "quorate: leadership lost\n");

    TOOL("import", path);
    assert_string_equal(run.err, "quorate: nothing was changed: disallowed pragma\n");
}

COPY_TEST(a_file_that_is_not_all_of_its_database_is_not_loaded)
{
    static const char *const endings[] = {"-wal", "-journal"};
    struct fake_node *node = fake_node_says("{\"results\":[]}");
    char name[20], wanted[1000];
    scratch_text(&scratch, "x", "the content");

    for (unsigned i = 0; i < 2; i++) {
        snprintf(name, sizeof name, "x%s", endings[i]);
        scratch_file(&scratch, name, "the rest", 8, 0600);
        assert_int_equal(TOOL("load", scratch_path(&scratch, "x")), 1);
        snprintf(wanted, sizeof wanted, "%s holds a part of the database", scratch_path(&scratch, name));
        assert_says(run.err, wanted);
        assert_int_equal(fake_node_requests(node), i);

        /* As SQLite leaves a journal that counts no more. */
        scratch_file(&scratch, name, i == 0 ? "" : "\0\0\0\0", i == 0 ? 0 : 4, 0600);
        assert_int_equal(TOOL("load", scratch_path(&scratch, "x")), 0);
    }
}

COPY_TEST(a_file_without_content_is_refused)
{
    struct fake_node *node = fake_node_says("{\"results\":[]}");

    TOOL("load", scratch_file(&scratch, "x", "", 0, 0600));
    expect_failed("x is empty");
    assert_int_equal(fake_node_requests(node), 0);
}

COPY_TEST(the_node_gives_a_load_as_long_as_its_user_does)
{
    struct fake_node *node = fake_node_says("{\"results\":[]}");

    assert_int_equal(TOOL("load", scratch_file(&scratch, "x", "SELECT 1", 8, 0600), "--timeout", "60s"), 0);
    expect_request(node, 0, "POST /db/load?timeout=60000ms HTTP/1.1\r\n");
    assert_int_equal(TOOL("import", scratch_file(&scratch, "x.sql", "SELECT 1", 8, 0600)), 0);
    expect_request(node, 1, "POST /db/load?timeout=60000ms HTTP/1.1\r\n"); /* its default */
}

COPY_TEST(a_blob_is_sent_to_the_next_node_if_the_first_one_dies)
{
    struct fake_node *nodes[2] = {FAKE_NODE({.action = FAKE_CLOSE, .status = 100}),
                                  fake_node_says("{\"size\":11,\"sha256\":\"ab\",\"index\":7}")};
    const char *path = scratch_text(&scratch, "x", "the content");

    TOOL("blob", "put", "a b/c", path, "--type", "text/plain", "--if-absent");
    expect_printed("a b/c  11 bytes  sha256 ab\n");
    const char *first = fake_node_request(nodes[0], 0), *second = fake_node_request(nodes[1], 0);
    assert_says(second, "PUT /v1/blobs/a%20b%2Fc HTTP/1.1\r\n");
    assert_says(second, "\r\nContent-Type: text/plain\r\n");
    assert_null(strstr(second, "octet-stream"));
    assert_says(second, "\r\nIf-None-Match: *\r\n");
    assert_says(second, "\r\n\r\nthe content");
    const char *key = strstr(second, "Idempotency-Key: ");
    assert_non_null(key); /* the same: it is done once */
    assert_memory_equal(strstr(first, "Idempotency-Key: "), key, 49);
}

COPY_TEST(a_blob_goes_to_a_file_whole_or_not_at_all)
{
    struct stat st;

    FAKE_NODE({.body = "new"}, {.action = FAKE_PART, .body = "newer"},
              {.status = 404, .body = "{\"error\":\"no such blob\"}"});
    assert_int_equal(TOOL("blob", "get", "a", scratch_text(&scratch, "x", "the old one")), 0);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(TOOL("blob", "get", "a", scratch_path(&scratch, "x")), 1);
        assert_int_equal(stat(scratch_path(&scratch, "x"), &st), 0);
        assert_int_equal(st.st_size, 3);
        assert_false(is_there("x.part"));
    }
    assert_says(run.err, ": no such blob\n");
}
