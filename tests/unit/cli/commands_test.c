#include <dirent.h>
#include <fcntl.h>
#include <jansson.h>
#include <sodium.h>
#include <stdbool.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/unit/cli/tool.h"
#include "tests/unit/node/scratch.h"

static unsigned lines(const char *text)
{
    unsigned n = 0;
    for (; *text != 0; text++) {
        n += *text == '\n';
    }
    return n;
}

static void assert_usage(const char *text)
{
    if (run.status != 2 || run.out[0] != '\0' || lines(run.err) != 1 || strstr(run.err, text) == NULL) {
        fail_msg("status %d, not 2 with \"%s\": %s%s", run.status, text, run.out, run.err);
    }
}

TEST_CASE(what_is_unknown_is_one_line_and_status_two)
{
    static const struct {
        const char *text, *words[10];
    } rows[] = {
        {"quorate: unknown command nonsense", {"nonsense"}},
        {"quorate: unknown command kv nonsense", {"kv", "nonsense"}},
        {"quorate: kv needs a command", {"kv"}},
        {"did you mean quorate kv get?", {"kv", "gte", "ns", "key"}},
        {"unknown command staus: did you mean quorate status?", {"staus", "--json"}},
        {"the command is missing", {"--json"}},
        {"quorate: unknown option --nonsense", {"--nonsense"}},
        {"quorate: unknown option --nonsense (see quorate sql --help)", {"sql", "--nonsense"}},
        {"quorate: KEY is missing (usage: quorate kv get NAMESPACE KEY)", {"kv", "get", "ns"}},
        {"http:// and https:// only", {"kv", "get", "a", "b", "--endpoint", "ftp://x"}},
        {"\"strict\"", {"kv", "get", "a", "b", "--level", "strict"}},
        {"VALUE is missing", {"kv", "put", "a", "b"}},
        {"only one of", {"kv", "put", "a", "b", "c", "--if-absent", "--if-version", "3"}},
        {"give one input", {"import"}},
        {"needs --key", {"import", "--jsonl", "-", "--namespace", "x"}},
        {"--mix", {"bench", "--mix", "60/50"}},
        {"--connections", {"bench", "--clients", "100", "--connections", "1"}},
        {"invalid node number \"x\"", {"local", "kill", "x", "--dir", "/tmp"}},
        {"--to DIR is missing", {"backup", "create"}},
        {"unknown --from", {"backup", "create", "--to", "/nowhere/x", "--from", "somebody"}},
        {"--keep N or --older-than TIME", {"backup", "prune", "/tmp"}},
        {"DIR is missing", {"backup", "verify"}},
        {"--dir is missing", {"restore", "--from", "/tmp"}},
        {"\"b:2\"",
         {"restore", "--from", "/tmp", "--dir", "/nowhere/x", "--id", "2", "--members", "1=a:1,b:2"}},
        {"--members does not name node 2",
         {"restore", "--from", "/tmp", "--dir", "/nowhere/x", "--id", "2", "--members", "1=a:1"}},
        {"--members does not name node 3",
         {"restore", "--from", "/tmp", "--dir", "/nowhere/x", "--id", "3", "--members",
          " 1=a:1, 2=b:2"}}, /* blanks are no fault, as in quorated's list */
        {"--dir is missing", {"local", "stop"}},
    };

    for (unsigned i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        tool_run(NULL, rows[i].words);
        assert_usage(rows[i].text);
    }
}

TEST_CASE(the_version_is_printed)
{
    static const char *const words[] = {"--version", "-V", "version"};

    for (unsigned i = 0; i < sizeof words / sizeof words[0]; i++) {
        assert_int_equal(TOOL(words[i]), 0);
        assert_int_equal(strncmp(run.out, "quorate ", 8), 0);
        assert_int_equal(lines(run.out), 1);
    }
}

NODE_TEST(options_of_every_command_may_stand_before_it)
{
    FAKE_NODE({.headers = "ETag: \"3\"\r\n", .body = "value"});

    TOOL("--timeout=5s", "kv", "--json", "get", "n", "k");

    assert_string_equal(run.err, "");
    expect_done("\"version\":3");
    TOOL("--help", "kv", "get");
    expect_done("usage: quorate kv get");
    TOOL("--transaction", "sql", "SELECT 1");
    assert_usage("unknown option --transaction (before the command");
}

TEST_CASE(help_is_at_hand_for_everything)
{
    static const char *const commands[][2] = {
        {"sql", NULL},         {"kv", "get"},        {"kv", "put"},        {"kv", "delete"},
        {"kv", "list"},        {"kv", "clear"},      {"kv", "namespaces"}, {"status", NULL},
        {"verify", NULL},      {"import", NULL},     {"bench", NULL},      {"local", "start"},
        {"local", "stop"},     {"local", "status"},  {"local", "kill"},    {"local", "restart"},
        {"local", "pause"},    {"local", "resume"},  {"backup", "create"}, {"backup", "list"},
        {"backup", "verify"},  {"backup", "prune"},  {"restore", NULL},    {"local", "add"},
        {"local", "remove"},   {"member", "list"},   {"member", "add"},    {"member", "remove"},
        {"member", "promote"}, {"member", "demote"}, {"member", "move"},   {"member", "replace"},
        {"member", "transfer"}};

    TOOL("--help");
    for (unsigned i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        expect_done(commands[i][0]);
    }
    for (unsigned i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        bool is_pair = commands[i][1] != NULL;
        TOOL(commands[i][0], is_pair ? commands[i][1] : "--help", is_pair ? "--help" : NULL);
        expect_done("usage: quorate ");
        expect_done("--timeout");
    }
    TOOL("local", "--help");
    assert_says(run.out, "local restart N");
}

TEST_CASE(help_of_a_command_fits_on_a_screen)
{
    static const char *const longest[] = {"import", "sql", "bench", "restore", "verify"};

    for (unsigned i = 0; i < sizeof longest / sizeof longest[0]; i++) {
        TOOL(longest[i], "--help");

        assert_in_range(lines(run.out), 5, 48);
        for (const char *line = run.out; *line != 0; line += strcspn(line, "\n") + 1) {
            assert_in_range(strcspn(line, "\n"), 0, 100);
        }
    }
}

NODE_TEST(a_status_shows_what_each_node_says_of_itself)
{
    static const struct {
        const char *name, *says, *shown;
    } cases[] = {
        {"how far a node is", "\"term\":4,\"commit\":10,\"applied\":9,\"digest\":\"abcd\",\"ready\":true",
         "4      10        9  abcd    yes"},
        {"a full disk", "\"disk\":{\"full\":true}", "follower (disk full)"},
        {"a snapshot on its way to a node",
         "\"shipment\":{\"role\":\"target\",\"state\":\"fetching\",\"peer\":3,\"bytes\":9000,\"chunks\":4,"
         "\"chunks_reused\":2,\"chunks_fetched\":1,\"bytes_on_the_wire\":500000,\"bytes_per_second\":700000,"
         "\"eta_ms\":null}",
         "gets an image of the database: fetching, from node 3, 3 of 4 chunks (2 were here), 0.5 MB on the "
         "wire, "
         "0.7 MB/s\n"},
        {"where and why a node is fenced",
         "\"fenced\":true,\"fence\":{\"index\":17,\"reason\":\"a majority has another content\"}",
         "node 1 is fenced at index 17: a majority has another content."},
        {"secrets while they are changed", "\"secrets\":[\"s1\",\"s2\"]",
         "node 1 accepts the secrets: s1, s2\n"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char status[600];
        struct fake_node *node;

        snprintf(status, sizeof status, "{\"quorate\":{\"id\":1,\"leader\":1,\"state\":\"follower\",%s}}",
                 cases[i].says);
        node = fake_node_says(status);
        assert_int_equal(TOOL("status"), 0);
        if (strstr(run.out, cases[i].shown) == NULL) {
            fail_msg("%s: %s", cases[i].name, run.out);
        }
        fake_node_free(node);
    }
}

NODE_TEST(a_node_without_secrets_does_not_say_that_they_are_changed)
{
    fake_node_says("{\"quorate\":{\"id\":1,\"leader\":1,\"state\":\"leader\",\"secrets\":[]}}");
    fake_node_says("{\"quorate\":{\"id\":2,\"leader\":1,\"state\":\"follower\",\"secrets\":[\"s1\"]}}");

    assert_int_equal(TOOL("status"), 0);
    assert_says(run.out, "follower");
    assert_null(strstr(run.out, "accepts the secrets"));
}

NODE_TEST(a_node_that_refuses_the_login_is_shown_with_the_reason)
{
    fake_node_says("{\"quorate\":{\"id\":1,\"leader\":1,\"state\":\"leader\"}}");
    FAKE_NODE({.status = 401});

    assert_int_equal(TOOL("status"), 0);
    assert_says(run.out, "no status from http");
}

NODE_TEST(failures_are_one_line_and_status_one)
{
    fake_node_absent();

    assert_int_equal(TOOL("kv", "get", "a", "b", "--timeout", "100ms"), 1);
    assert_int_equal(lines(run.err), 1);
    assert_says(run.err, "no node answered within 0.1 s");
}

NODE_TEST(output_that_cannot_be_written_is_a_failure_and_a_closed_pipe_is_none)
{
    static const char *const commands[][4] = {{"sql", "SELECT 1"},     {"kv", "list", "n"},
                                              {"kv", "get", "n", "k"}, {"status"},
                                              {"dump", "-"},           {"--help"}};
    fake_node_says("{\"keys\":[{\"key\":\"a\",\"version\":1}],\"results\":[{"
                   "\"columns\":[\"1\"],\"values\":[[1]]}],\"quorate\":{"
                   "\"id\":1,\"leader\":1,\"state\":\"leader\"},\"members\":[]}");
    int full = open("/dev/full", O_WRONLY | O_CLOEXEC), ends[2];
    assert_int_equal(pipe(ends), 0);
    close(ends[0]);

    for (unsigned i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        const char *const words[] = {commands[i][0], commands[i][1], commands[i][2], commands[i][3], NULL};
        assert_int_equal(tool_status(words, full), 1);
        assert_int_equal(tool_status(words, ends[1]), 0);
        assert_int_equal(tool_status(words, -1), 0); /* closed by whoever does not want to see it */
    }
    close(full);
    close(ends[1]);
}

NODE_TEST(verify_fails_if_a_node_does_not_have_what_its_digest_names)
{
    static const char status[] = "{\"quorate\":{\"id\":1,\"state\":\"leader\",\"term\":1,\"leader\":1}}";
    struct fake_node *node = FAKE_NODE(
        {.body = status},
        {.body = "{\"node\":1,\"index\":17,\"digest\":\"abcdef0123456789\",\"ok\":true,\"differing\":\"\"}"},
        {.body = status},
        {.body =
             "{\"node\":1,\"index\":17,\"digest\":\"abcdef0123456789\",\"ok\":false,\"differing\":\"t\"}"});

    TOOL("verify");
    expect_done("abcdef012345  ok");
    expect_request(node, 1, "POST /v1/verify HTTP/1.1\r\n");

    assert_int_equal(TOOL("verify"), 1);
    assert_says(run.out, "wrong: t");
}

NODE_TEST(vacuum_shows_what_each_file_had_and_has_and_fails_if_a_node_was_left_out)
{
    static const char status[] = "{\"quorate\":{\"id\":1,\"state\":\"leader\",\"term\":1,\"leader\":1}}";
    static const char idle[] = "{\"running\":false,\"error\":\"\",\"nodes\":[]}";
    static const char running[] =
        "{\"running\":true,\"error\":\"\",\"nodes\":["
        "{\"node\":1,\"state\":\"running\",\"bytes_before\":8192,\"reason\":\"\"}]}";
    static const char done[] = "{\"running\":false,\"error\":\"\",\"nodes\":["
                               "{\"node\":1,\"state\":\"done\",\"bytes_before\":8192,\"bytes_after\":4096}]}";
    static const char skipped[] = "{\"running\":false,\"error\":\"\",\"nodes\":["
                                  "{\"node\":2,\"state\":\"skipped\",\"reason\":\"it does not answer\"}]}";
    static const char busy[] = "{\"running\":false,\"error\":\"another one runs\",\"nodes\":[]}";
    struct fake_node *node =
        FAKE_NODE({.body = status}, {.body = idle}, {.status = 202, .body = running}, {.body = done},
                  {.body = status}, {.body = running}, {.body = skipped}, {.body = status}, {.status = 404},
                  {.status = 404}, {.body = status}, {.body = idle}, {.status = 202, .body = busy});

    TOOL("vacuum");
    expect_done("8192");
    expect_done("4096  ok");
    expect_request(node, 2, "POST /v1/vacuum HTTP/1.1\r\n");

    TOOL("vacuum"); /* one runs already */
    assert_int_equal(run.status, 1);
    assert_says(run.out, "skipped: it does not answer");

    TOOL("vacuum");
    expect_failed("older release");

    TOOL("vacuum");
    expect_failed("another one runs");
}

NODE_TEST(a_vacuum_by_sql_names_the_nodes_that_were_left_out)
{
    FAKE_NODE({.body = "{\"results\":[{}]}"},
              {.body = "{\"nodes\":[{\"node\":1,\"state\":\"done\"},"
                       "{\"node\":2,\"state\":\"skipped\",\"reason\":\"it does not answer\"}]}"},
              {.body = "{\"results\":[{}]}"}, {.body = "{\"nodes\":[{\"node\":1,\"state\":\"done\"}]}"});

    assert_int_equal(TOOL("sql", "VACUUM"), 1);
    assert_says(run.err, "node 2 skipped: it does not answer");
    assert_int_equal(TOOL("sql", "VACUUM"), 0);
}

NODE_TEST(what_a_node_of_an_older_release_does_not_know_is_said_so)
{
    FAKE_NODE({.status = 404});

    assert_int_equal(TOOL("procedure", "list"), 1);
    assert_says(run.err, "older release");
    assert_int_equal(TOOL("blob", "get", "x"), 1);
    assert_says(run.err, "older release");
}

NODE_TEST(verify_names_who_has_another_content_at_the_same_index)
{
    static const char *const digests[] = {"aaaa", "aaaa", "bbbb"};
    char status[3][100], answer[3][100], wanted[1000];
    struct fake_node *nodes[3];

    for (unsigned i = 0; i < 3; i++) {
        snprintf(status[i], sizeof status[i], "{\"quorate\":{\"id\":%u,\"state\":\"follower\"}}", i + 1);
        snprintf(answer[i], sizeof answer[i], "{\"node\":%u,\"index\":17,\"digest\":\"%s\",\"ok\":true}",
                 i + 1, digests[i]);
        nodes[i] = fake_node_says(status[i]);
        fake_node_set_answer(nodes[i], "/v1/verify", &(struct fake_step){.body = answer[i]});
    }
    assert_int_equal(TOOL("verify"), 1);
    assert_says(run.out, "1     17  aaaa    ok");
    assert_says(run.out, "2     17  aaaa    ok");
    assert_says(run.out, "3     17  bbbb    differs from node 1");

    assert_int_equal(TOOL("verify", "--json"), 1);
    snprintf(wanted, sizeof wanted,
             "{\"nodes\":[{\"node\":1,\"index\":17,\"digest\":\"aaaa\",\"ok\":true,\"reason\":\"\",\"http\":"
             "\"%s\",\"digest_corrected\":false},"
             "{\"node\":2,\"index\":17,\"digest\":\"aaaa\",\"ok\":true,\"reason\":\"\",\"http\":\"%s\","
             "\"digest_corrected\":false},"
             "{\"node\":3,\"index\":17,\"digest\":\"bbbb\",\"ok\":false,\"reason\":\"differs from node "
             "1\",\"http\":\"%s\",\"digest_corrected\":false}]}\n",
             fake_node_url(nodes[0]), fake_node_url(nodes[1]), fake_node_url(nodes[2]));
    assert_string_equal(run.out, wanted);
}

NODE_TEST(a_put_sends_the_value_and_prints_the_version)
{
    struct fake_node *node = fake_node_says("{\"version\":3,\"index\":9}");

    TOOL("kv", "put", "app", "a/b c", "value");

    expect_printed("version 3\n");
    expect_request(node, 0, "PUT /v1/kv/app/a%2Fb%20c?timeout=9500ms HTTP/1.1\r\n");
    expect_request(node, 0, "\r\n\r\nvalue");
    assert_null(strstr(fake_node_request(node, 0), "If-"));

    TOOL_WITH("from stdin", "kv", "put", "app", "k", "-", "--if-version", "7", "--json");
    assert_string_equal(run.out, "{\"version\":3,\"index\":9}\n");
    expect_request(node, 1, "If-Match: \"7\"\r\n");
    expect_request(node, 1, "\r\n\r\nfrom stdin");

    TOOL("kv", "put", "app", "k", "", "--if-absent");
    expect_request(node, 2, "If-None-Match: *\r\n");
    expect_request(node, 2, "Content-Length: 0\r\n");
}

NODE_TEST(a_quiet_command_prints_only_failures)
{
    FAKE_NODE({.body = "{\"version\":3,\"index\":9}"}, {.status = 507, .body = "the disk is full"});

    TOOL("kv", "put", "app", "k", "v", "--quiet");
    expect_printed("");
    assert_string_equal(run.err, "");

    assert_int_equal(TOOL("kv", "put", "app", "k", "v", "--quiet"), 1);
    assert_int_equal(lines(run.err), 1);
}

NODE_TEST(a_conditional_put_of_unknown_outcome_is_repeated_with_its_key)
{
    struct fake_node *node =
        FAKE_NODE({.action = FAKE_CLOSE}, {.action = FAKE_CLOSE}, {.body = "{\"version\":1,\"index\":1}"});
    fake_node_know_keys(node);

    TOOL("kv", "put", "app", "k", "v", "--if-absent");

    expect_printed("version 1\n");
    expect_request(node, 2, "\r\nIdempotency-Key: ");
}

NODE_TEST(without_keys_a_conditional_put_of_unknown_outcome_is_not_repeated)
{
    struct fake_node *node = FAKE_NODE({.action = FAKE_CLOSE}, {.body = "{\"version\":1,\"index\":1}"});

    TOOL("kv", "put", "app", "k", "v", "--if-absent");

    expect_failed("the outcome is unknown");
    assert_int_equal(fake_node_requests(node), 1);
}

NODE_TEST(a_condition_that_does_not_hold_is_a_failure)
{
    struct fake_node *node =
        FAKE_NODE({.status = 412, .body = "{\"error\":\"the key has version 2\",\"version\":2}"});

    assert_int_equal(TOOL("kv", "delete", "app", "k", "--if-version", "1"), 1);
    assert_string_equal(run.err, "quorate: the key has version 2\n");
    expect_request(node, 0, "DELETE /v1/kv/app/k?timeout=9500ms HTTP/1.1\r\n");
}

NODE_TEST(a_get_prints_the_bytes_and_nothing_else)
{
    struct fake_node *node = FAKE_NODE({.headers = "ETag: \"5\"\r\n", .body = "bytes"});

    TOOL("kv", "get", "app", "k", "--level", "none");
    assert_string_equal(run.out, "bytes");
    expect_request(node, 0, "GET /v1/kv/app/k?level=none&timeout=9500ms HTTP/1.1\r\n");
    TOOL("kv", "get", "app", "k", "--json");
    assert_string_equal(run.out, "{\"key\":\"k\",\"version\":5,\"value\":\"bytes\"}\n");
}

NODE_TEST(a_key_is_waited_for_until_it_has_another_version)
{
    struct fake_node *node = FAKE_NODE({.status = 304}, {.headers = "ETag: \"6\"\r\n", .body = "new"});

    TOOL("kv", "get", "app", "a", "--wait", "1h", "--newer-than", "5");

    assert_string_equal(run.out, "new");
    assert_int_equal(fake_node_requests(node), 2);
    for (unsigned i = 0; i < 2; i++) {
        expect_request(node, i, "&wait=20000ms&");
        expect_request(node, i, "If-None-Match: \"5\"\r\n");
    }
}

NODE_TEST(a_query_is_waited_for_until_it_returns_a_row)
{
    struct fake_node *node = FAKE_NODE(
        {.headers = "ETag: \"none\"\r\n", .body = "{\"results\":[{\"columns\":[\"a\"],\"types\":[\"\"]}]}"},
        {.status = 304},
        {.headers = "ETag: \"one\"\r\n",
         .body = "{\"results\":[{\"columns\":[\"a\"],\"types\":[\"\"],\"values\":[[7]]}]}"});

    TOOL("sql", "--wait", "1h", "--csv", "SELECT a FROM t");

    assert_string_equal(run.out, "a\n7\n");
    expect_request(node, 0, "POST /db/query?level=linearizable&exact&wait=20000ms&");
    assert_null(strstr(fake_node_request(node, 0), "If-None-Match"));
    expect_request(node, 2, "If-None-Match: \"none\"\r\n");
}

NODE_TEST(a_list_says_when_a_key_expires)
{
    fake_node_says("{\"keys\":[{\"key\":\"a\",\"version\":1,\"expires\":1800000000000},"
                   "{\"key\":\"b\",\"version\":2}],\"more\":false}");

    TOOL("kv", "list", "app");

    assert_string_equal(run.out, "key  version  expires\n---  -------  --------------------\n"
                                 "a          1  2027-01-15T08:00:00Z\nb          2  \n");
}

NODE_TEST(a_list_follows_all_pages)
{
    struct fake_node *node = FAKE_NODE(
        {.body = "{\"keys\":[{\"key\":\"a\",\"version\":1},{\"key\":\"b c\",\"version\":22}],\"more\":true,"
                 "\"next\":\"b c\"}"},
        {.body = "{\"keys\":[{\"key_base64\":\"/w==\",\"version\":3}],\"more\":true,"
                 "\"next_base64\":\"/w==\"}"},
        {.body = "{\"keys\":[],\"more\":false}"});

    TOOL("kv", "list", "app", "--prefix", "&");

    expect_printed("key  version\n---  -------\na          1\nb c       22\n\xff          3\n");
    expect_request(node, 0, "GET /v1/kv/app?limit=10000&level=linearizable&prefix=%26&timeout=9500ms ");
    expect_request(node, 1, "&prefix=%26&after=b%20c&timeout=");
    expect_request(node, 2, "&prefix=%26&after_base64=%2Fw%3D%3D&timeout=");
}

NODE_TEST(a_list_as_json_is_one_document_of_all_pages)
{
    json_t *root, *wanted = json_loads("{\"count\":3,\"more\":false,\"keys\":[{\"key\":\"a\",\"version\":1},"
                                       "{\"key\":\"b\",\"version\":2},{\"key\":\"c\",\"version\":3}]}",
                                       0, NULL);

    FAKE_NODE(
        {.body =
             "{\"keys\":[{\"key\":\"a\",\"version\":1},{\"key\":\"b\",\"version\":2}],\"more\":true,\"next\":"
             "\"b\"}"},
        {.body = "{\"keys\":[{\"key\":\"c\",\"version\":3}],\"more\":false}"},
        {.body = "{\"keys\":[],\"more\":false}"});
    assert_int_equal(TOOL("kv", "list", "app", "--json"), 0);
    root = json_loads(run.out, 0, NULL);
    assert_true(json_equal(root, wanted));
    assert_int_equal(lines(run.out), 1);
    json_decref(root);
    json_decref(wanted);

    TOOL("kv", "list", "app", "--json");
    assert_string_equal(run.out, "{\"keys\":[],\"count\":0,\"more\":false}\n");
}

NODE_TEST(keys_are_counted_by_the_node)
{
    struct fake_node *node = fake_node_says("{\"count\":1000000}");

    TOOL("kv", "list", "app", "--count");
    assert_string_equal(run.out, "1000000\n");
    assert_int_equal(fake_node_requests(node), 1);
    expect_request(node, 0, "&count&");
    TOOL("kv", "list", "app", "--count", "--limit", "20000");
    assert_string_equal(run.out, "20000\n");
}

NODE_TEST(a_list_stops_at_its_limit)
{
    struct fake_node *node = fake_node_says(
        "{\"keys\":[{\"key\":\"a\",\"version\":1},{\"key\":\"b\",\"version\":2}],\"more\":true,"
        "\"next\":\"b\"}");

    TOOL("kv", "list", "app", "--limit", "3", "--count");

    assert_string_equal(run.out, "3\n");
    expect_request(node, 0, "limit=3&");
    expect_request(node, 1, "limit=1&");
}

NODE_TEST(statements_go_in_one_request)
{
    struct fake_node *node =
        fake_node_says("{\"results\":[{\"rows_affected\":1},{\"columns\":[\"1\"],\"values\":[[1]]}]}");

    TOOL("sql", "INSERT INTO t VALUES ('a;b')", "SELECT 1", "--transaction");

    expect_printed("1 row changed\n1\n-\n1\n");
    assert_int_equal(fake_node_requests(node), 1);
    expect_request(node, 0, "POST /db/request?level=linearizable&transaction&exact&timeout=9500ms HTTP/1.1");
}

NODE_TEST(a_script_gets_the_bare_value)
{
    static const char *const options[][2] = {
        {"--list", "--list"}, {"--csv", "--no-header"}, {"--no-header", "--timer"}};
    fake_node_says("{\"results\":[{\"columns\":[\"count(*)\"],\"values\":[[42]]}]}");

    for (unsigned i = 0; i < sizeof options / sizeof options[0]; i++) {
        TOOL("sql", options[i][0], options[i][1], "SELECT count(*) FROM t");
        expect_printed("42\n");
    }
    TOOL("sql", "--csv", "--json", "SELECT 1");
    assert_usage("only one of");
}

NODE_TEST(parameters_travel_beside_the_statement)
{
    struct fake_node *node = fake_node_says("{\"results\":[{\"rows_affected\":1}]}");

    assert_int_equal(TOOL("sql", "INSERT INTO t VALUES (:id, :name)", "--param", "name='); DROP TABLE t; --",
                          "--param", "id:=7"),
                     0);
    expect_request(node, 0, "[[\"INSERT INTO t VALUES (:id, :name)\\n;\",7,\"'); DROP TABLE t; --\"]]");

    TOOL("sql", "SELECT :id");
    expect_failed("--param id=VALUE");
    assert_int_equal(fake_node_requests(node), 1);
}

NODE_TEST(dot_commands_work_in_files_and_as_arguments)
{
    struct scratch scratch;
    struct fake_node *node =
        fake_node_says("{\"results\":[{\"columns\":[\"a\",\"b\"],\"values\":[[1,null]]}]}");

    scratch_open(&scratch);
    TOOL("sql", "-f",
         scratch_text(
             &scratch, "x",
             "\n.mode csv\n.nullvalue nil\nSELECT a,\n  b FROM t;\n.headers off\nSELECT 1;\n.mod x\n"));
    scratch_close(&scratch);
    assert_string_equal(run.out, "a,b\n1,nil\n1,nil\n");
    expect_failed("line 8: unknown mode \"x\"");

    TOOL("sql", ".mode list", "SELECT 1", ".tables");
    expect_printed("1|\n1|\n");
    expect_request(node, 3, "FROM sqlite_schema");
    TOOL("sql", ".tabels");
    expect_failed("did you mean .tables?");
}

NODE_TEST(a_transaction_that_failed_reports_no_changes)
{
    fake_node_says("{\"results\":[{\"rows_affected\":1},{\"error\":\"no such table: n\"}]}");

    assert_int_equal(TOOL("sql", "--transaction", "INSERT INTO t VALUES (1)", "INSERT INTO n VALUES (1)"), 1);
    assert_string_equal(run.out, "");
    assert_says(run.err, "nothing was changed");
}

NODE_TEST(every_number_is_shown_with_its_digits)
{
    fake_node_says(
        "{\"results\":[{\"columns\":[\"v\"],\"values\":[[100000000000000000000],[-9223372036854775809],["
        "9223372036854775807],"
        "[-9223372036854775808],[-0],[5e-324],[0.30000000000000004],[1e+21],[\"99999999999999999999 \\\" "
        "1e999\"]]}]}");

    assert_int_equal(TOOL("sql", "SELECT v FROM t"), 0);
    for (const char *const *v =
             (const char *const[]){" 1e+20\n", " -9.223372036854776e+18\n", " 9223372036854775807\n",
                                   "-9223372036854775808\n", " -0.0\n", " 5e-324\n", " 0.30000000000000004\n",
                                   " 1e+21\n", "99999999999999999999 \" 1e999\n", NULL};
         *v != NULL; v++) {
        assert_says(run.out, *v);
    }
}

NODE_TEST(numbers_of_a_call_keep_their_digits_on_both_ways)
{
    struct fake_node *node = fake_node_says("{\"rows\":[{\"v\":0.1,\"w\":-1.5e-300,\"x\":\"\\\\\\\"0."
                                            "10000000000000001\",\"y\":12345678901234567}]}");

    TOOL("call", "f", "a:= {\"p\": 0.1, \"id\": 18446744073709551615} ", "b:=0.1", "c:=\"d\"");
    expect_done("0.1  -1.5e-300  \\\"0.10000000000000001  12345678901234567\n");
    expect_request(node, 0, "{\"a\":\"{\\\"p\\\":0.1,\\\"id\\\":18446744073709551615}\",\"b\":0.1");
    TOOL("call", "f", "--json");
    expect_printed("{\"rows\":[{\"v\":0.1,\"w\":-1.5e-300,\"x\":\"\\\\\\\"0.10000000000000001\",\"y\":"
                   "12345678901234567}]}\n");
    TOOL("call", "f", "a:={\"p\":}");
    expect_failed_with(2, "not JSON");
    TOOL("call", "f", "a:=[1] 2");
    expect_failed_with(2, "not JSON");
}

NODE_TEST(a_mistyped_table_is_answered_with_the_one_that_was_meant)
{
    FAKE_NODE({.body = "{\"results\":[{\"error\":\"no such table: slaes\"}]}"},
              {.body = "{\"results\":[{\"columns\":[\"name\"],\"values\":[[\"orders\"],[\"sales\"]]}]}"});

    TOOL("sql", "SELECT * FROM slaes");

    expect_failed("did you mean sales?");
}

NODE_TEST(a_statement_without_quotes_is_recognized)
{
    fake_node_says("{\"results\":[{\"error\":\"near \\\";\\\": syntax error\"}]}");

    TOOL("sql", "SELECT", "1");
    assert_says(run.err, "quotes");
    TOOL("sql", "SELEC 1", "SELECT 1");

    assert_null(strstr(run.err, "quotes"));
}

NODE_TEST(deleting_a_key_that_is_not_there_says_so)
{
    FAKE_NODE({.status = 412,
               .body = "{\"error\":\"the condition does not hold: there is no such key\",\"version\":0}"},
              {.body = "{\"version\":0,\"index\":3}"});

    TOOL("kv", "delete", "app", "nokey");
    expect_done("no key nokey");
    TOOL("kv", "delete", "app", "key");

    expect_printed("deleted\n");
}

NODE_TEST(an_sqlite_file_is_no_sql)
{
    struct scratch scratch;
    fake_node_absent();
    scratch_open(&scratch);

    TOOL("sql", "-f", scratch_file(&scratch, "x.db", "SQLite format 3\0\x10", 17, 0600));

    expect_failed("quorate load");
    scratch_close(&scratch);
}

NODE_TEST(a_table_is_no_sql)
{
    struct fake_node *node = fake_node_says("{\"results\":[]}");
    struct scratch scratch;
    scratch_open(&scratch);

    TOOL("load", scratch_text(&scratch, "x.csv", "day,sum\n1,2\n"));

    expect_failed("quorate import");
    assert_int_equal(fake_node_requests(node), 0);
    scratch_close(&scratch);
}

NODE_TEST(standard_input_runs_statement_by_statement_until_one_fails)
{
    struct fake_node *node = FAKE_NODE({.body = "{\"results\":[{\"rows_affected\":1}]}"},
                                       {.body = "{\"results\":[{\"error\":\"no such table: t\"}]}"});

    assert_int_equal(
        TOOL_WITH("INSERT INTO\n s VALUES (1);\n-- one more\nINSERT INTO t VALUES (1); SELECT 1;", "sql"), 1);
    assert_string_equal(run.out, "1 row changed\n");
    assert_says(run.err, "line 4: no such table: t");
    assert_null(strstr(fake_node_request(node, 2), "SELECT 1")); /* it asks which tables there are */
}

NODE_TEST(a_transaction_of_a_file_is_one_request)
{
    struct fake_node *node = fake_node_says("{\"results\":[{}]}");

    assert_int_equal(
        TOOL_WITH("SELECT 1;\nbegin;\nDELETE FROM a;\n-- all of it\nDELETE FROM b;\nCOMMIT; SELECT 2;",
                  "sql"),
        0);
    assert_int_equal(fake_node_requests(node), 3);
    expect_request(node, 1, "DELETE FROM a;");
    expect_request(node, 1, "COMMIT;");
}

NODE_TEST(a_dump_that_sql_reads_leaves_the_counters_of_other_tables)
{
    struct fake_node *node = fake_node_says("{\"results\":[{}]}");

    assert_int_equal(
        TOOL_WITH("PRAGMA foreign_keys=OFF;\nBEGIN;\nCREATE TABLE t (a);\n"
                  "DELETE FROM sqlite_sequence;\nINSERT INTO sqlite_sequence VALUES('t',3);\nCOMMIT;",
                  "sql"),
        0);
    expect_request(node, 1, "DELETE FROM sqlite_sequence WHERE name='t'");
    assert_null(strstr(fake_node_request(node, 1), "DELETE FROM sqlite_sequence;"));
}

/* The status of a node, which a bench asks for first. */
static const struct fake_step leader = {
    .body = "{\"quorate\":{\"id\":1,\"state\":\"leader\",\"leader\":1,\"term\":1,\"members\":[]}}"};

NODE_TEST(a_bench_counts_what_succeeded_and_what_did_not)
{
    struct fake_node *node =
        FAKE_NODE(leader, {.body = "{}"}, {.body = "{}"}, {.status = 503, .body = "leader not found"});

    TOOL("bench", "--seconds", "500ms", "--warmup", "0", "--clients", "1", "--mix", "put", "--value-size",
         "3", "--keys", "1");

    expect_done("operations   2 (2 puts, 0 gets)");
    expect_done("the first: status 503: leader not found");
    expect_request(node, 1, "PUT /v1/kv/bench/key00000000 HTTP/1.1\r\n");
    expect_request(node, 1, "Content-Length: 3\r\n");
    assert_true(fake_node_requests(node) < 40); /* it does not flood a cluster without a leader */
}

NODE_TEST(a_bench_that_ends_in_silence_counts_it_as_a_gap)
{
    const char *gap;

    FAKE_NODE(leader, {.status = 503, .body = "leader not found"});
    assert_int_equal(
        TOOL("bench", "--seconds", "100ms", "--warmup", "0", "--clients", "1", "--mix", "put", "--json"), 0);
    gap = strstr(run.out, "\"longest_gap_ms\":");
    assert_non_null(gap);
    assert_true(strtod(strchr(gap, ':') + 1, NULL) >= 100);
}

NODE_TEST(clients_of_a_bench_can_share_a_connection)
{
    struct fake_node *node = FAKE_NODE(leader, {.body = "{}"});

    TOOL("bench", "--seconds", "100ms", "--warmup", "0", "--clients", "5", "--connections", "2", "--mix",
         "put", "--json");

    expect_done("\"errors\":0,");
    assert_null(strstr(run.out, "{\"puts\":0,"));
    expect_request(node, 1, "\r\nX-Quorate-Order: any\r\n");
}

NODE_TEST(a_bench_fills_what_it_gets)
{
    struct fake_node *node = FAKE_NODE(leader, {.body = "{}"});

    TOOL("bench", "--seconds", "100ms", "--warmup", "0", "--clients", "4", "--mix", "get", "--keys", "10",
         "--level", "none", "--json");

    expect_done("{\"puts\":0,\"gets\":");
    expect_done("\"errors\":0,");
    for (unsigned i = 1; i <= 10; i++) {
        expect_request(node, i, "PUT /v1/kv/bench/key0000000");
    }
    expect_request(node, 11, "GET /v1/kv/bench/key0000000");
    expect_request(node, 11, "?level=none HTTP/1.1\r\n");
}

NODE_TEST(a_bench_of_updates_creates_the_table_and_its_rows_first)
{
    struct fake_node *node = FAKE_NODE(leader, {.body = "{\"results\":[{}]}"});

    TOOL("bench", "--seconds", "100ms", "--warmup", "0", "--clients", "1", "--mix", "update", "--keys", "2",
         "--value-size", "3", "--namespace", "n.1", "--json");

    expect_done("{\"puts\":0,\"gets\":0,\"inserts\":0,\"updates\":");
    assert_null(strstr(run.out, "\"updates\":0,"));
    expect_request(node, 1, "CREATE TABLE IF NOT EXISTS \\\"n.1\\\" ");
    expect_request(node, 2, "INSERT OR REPLACE INTO \\\"n.1\\\" ");
    expect_request(node, 4, "POST /db/execute HTTP/1.1\r\n");
    expect_request(node, 4, "UPDATE \\\"n.1\\\" SET value = ? WHERE id = ?\",\"");
}

NODE_TEST(a_bench_counts_statements_that_fail_as_errors)
{
    FAKE_NODE(leader, {.body = "{\"results\":[{}]}"},
              {.body = "{\"results\":[{\"last_insert_id\":1,\"rows_affected\":1}]}"},
              {.body = "{\"results\":[{\"error\":\"no column value\"}]}"});

    TOOL("bench", "--seconds", "100ms", "--warmup", "0", "--clients", "1", "--mix", "insert");

    expect_done("operations   1 (inserts)");
    expect_done("no column value");
}

TEST_CASE(a_directory_without_cluster_is_told)
{
    char dir[] = "/tmp/quorate-test.XXXXXX";
    assert_non_null(mkdtemp(dir));

    TOOL("local", "stop", "--dir", dir);

    expect_failed("holds no cluster");
    rmdir(dir);
}

static void expect_empty(const char *dir)
{
    struct dirent *entry;
    DIR *d = opendir(dir);

    while ((entry = readdir(d)) != NULL) {
        if (entry->d_name[0] != '.') {
            fail_msg("%s is there", entry->d_name);
        }
    }
    closedir(d);
}

/* A program that ends at once stands in for the daemon. */
NODE_TEST(a_cluster_that_never_began_settles_nothing)
{
    struct fake_node *somebody = FAKE_NODE({.status = 200});
    unsigned taken = (unsigned)strtoul(strrchr(fake_node_url(somebody), ':') + 1, NULL, 10);
    char dir[] = "/tmp/quorate-test.XXXXXX", before[16], log[64];
    assert_non_null(mkdtemp(dir));
    snprintf(before, sizeof before, "%u", taken - 1);

    /* The port of node 2. */
    TOOL("local", "start", "--dir", dir, "--nodes", "2", "--http-port", before, "--quorated", "/bin/true");
    expect_failed("is in use");
    expect_empty(dir);

    for (unsigned i = 0; i < 2; i++) {
        TOOL("local", "start", "--dir", dir, "--nodes", "1", "--http-port", "0", "--quorated", "/bin/true",
             "--", "--nonsense");
        expect_failed("node 1 has ended");
    }
    snprintf(log, sizeof log, "%s/node1.log", dir);
    unlink(log);
    assert_int_equal(rmdir(dir), 0);
}

TEST_CASE(a_hash_and_a_token_are_made_for_the_file_of_accounts)
{
    assert_int_equal(TOOL_WITH("secret\n", "account", "hash"), 0);
    assert_memory_equal(run.out, "$argon2id$v=19$m=19456,t=2,p=1$", 31);
    run.out[strcspn(run.out, "\n")] = '\0';
    assert_int_equal(crypto_pwhash_str_verify(run.out, "secret", 6), 0);

    unsigned char hash[crypto_hash_sha256_BYTES];
    char hex[2 * sizeof hash + 1];
    assert_int_equal(TOOL("account", "token", "backup"), 0);
    run.out[strcspn(run.out, "\n")] = '\0';
    crypto_hash_sha256(hash, (const unsigned char *)run.out, strlen(run.out));
    sodium_bin2hex(hex, sizeof hex, hash, sizeof hash);
    assert_says(run.err, hex);
    assert_says(run.err, "{\"username\": \"backup\"");
}

TEST_CASE(what_is_wrong_with_a_password_file_is_said_before_a_node_is_asked)
{
    static const struct {
        const char *text;
        size_t n;
        const char *says;
    } files[] = {{"", 0, "no password"}, {"\nsecret\n", 8, "no password"}, {"\xff\xfep\0\n\0", 6, "UTF-16"}};
    struct scratch scratch;

    scratch_open(&scratch);
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        TOOL("kv", "get", "n", "k", "--user", "a", "--password-file",
             scratch_file(&scratch, "password", files[i].text, files[i].n, 0600));
        expect_failed_with(2, files[i].says);
    }
    scratch_close(&scratch);
}

NODE_TEST(a_mark_before_a_password_is_no_part_of_it)
{
    struct fake_node *node = FAKE_NODE({.headers = "ETag: \"3\"\r\n", .body = "value"});
    struct scratch scratch;

    scratch_open(&scratch);
    TOOL("kv", "get", "n", "k", "--user", "a", "--password-file",
         scratch_text(&scratch, "password", "\xef\xbb\xbfp\r\n"));
    scratch_close(&scratch);

    expect_done("value");
    expect_request(node, 0, "Authorization: Basic YTpw\r\n");
}
