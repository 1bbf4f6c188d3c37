/* The shell of `quorate sql`, at a terminal. */
#include <poll.h>
#include <pty.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/inotify.h>
#include <sys/wait.h>

#include "tests/unit/cli/fake_node.h"
#include "tests/unit/node/scratch.h"

enum { SEEN_MAX = 64 * 1024, WAIT_MS = 60000 };

struct terminal {
    struct fake_node *node;
    pid_t pid;
    int fd;
    struct scratch scratch;
    char history[80];
    const char *locale;  /* NULL: as the test has it */
    size_t seen, looked; /* looked: what was waited for ends here */
    char text[SEEN_MAX];
};

static void type(struct terminal *t, const char *keys)
{
    assert_int_equal(write(t->fd, keys, strlen(keys)), strlen(keys));
}

/* Reads until TEXT appears behind what was waited for before. */
static void await(struct terminal *t, const char *text)
{
    const char *found;

    while ((found = strstr(t->text + t->looked, text)) == NULL) {
        struct pollfd p = {.fd = t->fd, .events = POLLIN};
        ssize_t n = poll(&p, 1, WAIT_MS) > 0 ? read(t->fd, t->text + t->seen, SEEN_MAX - 1 - t->seen) : 0;
        if (n <= 0) {
            fail_msg("no \"%s\" in: %s", text, t->text + t->looked);
        }
        t->seen += (size_t)n;
        t->text[t->seen] = 0;
    }
    t->looked = (size_t)(found - t->text) + strlen(text);
}

static void begin(struct terminal *t)
{
    t->seen = t->looked = 0;
    t->text[0] = 0;
    t->pid = forkpty(&t->fd, NULL, NULL, &(struct winsize){.ws_row = 40, .ws_col = 200});
    if (t->pid == 0) {
        setenv("TERM", "xterm", 1);
        setenv("QUORATE_HISTORY", t->history, 1);
        setenv("HOME", "/nonexistent", 1);
        if (t->locale != NULL) {
            setenv("LC_ALL", t->locale, 1);
        }
        execl(QUORATE, "quorate", "sql", "--endpoint", fake_node_url(t->node), NULL);
        _exit(127);
    }
    assert_true(t->pid > 0);
    await(t, "quorate> ");
}

static void await_request(struct terminal *t, unsigned count)
{
    for (unsigned i = 0; fake_node_requests(t->node) < count; i++) {
        assert_true(i < WAIT_MS);
        poll(NULL, 0, 1);
    }
}

static void leave(struct terminal *t)
{
    char rest[256];
    int status;

    await(t, "quorate> ");
    type(t, "\x04"); /* Ctrl-D */
    while (read(t->fd, rest, sizeof rest) > 0) {
    }
    assert_int_equal(waitpid(t->pid, &status, 0), t->pid);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
    close(t->fd);
}

static const struct fake_step changed = {.body = "{\"results\":[{\"rows_affected\":1}]}"};
static const struct fake_step answer = {
    .body = "{\"results\":[{\"columns\":[\"name\"],\"values\":[[\"customers\"],[\"city\"]]}]}"};

static void open_terminal(struct terminal *t)
{
    scratch_open(&t->scratch);
    snprintf(t->history, sizeof t->history, "%s/history", t->scratch.dir);
}

static void close_terminal(struct terminal *t)
{
    scratch_close(&t->scratch);
    fake_node_free(t->node);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct terminal, t, open_terminal(t), close_terminal(t))

SCENE_TEST(ctrl_c_drops_the_line_and_the_shell_goes_on)
{
    t->node = fake_node_new(&answer, 1);
    begin(t);
    type(t, "DELETE FROM t\rWHERE x = 'a");
    await(t, "WHERE x = 'a");

    type(t, "\x03");
    await(t, "quorate> ");
    type(t, "SELECT 2;\r");
    await(t, "city");

    assert_int_equal(fake_node_requests(t->node), 1);
    expect_request(t->node, 0, "[\"SELECT 2;\"]");
    leave(t);
}

SCENE_TEST(ctrl_c_cancels_a_statement_that_runs)
{
    t->node = FAKE_NODE({.action = FAKE_SILENT}, {.body = "{\"results\":[{\"rows_affected\":1}]}"});
    begin(t);
    type(t, "UPDATE t SET a = 1;\r");
    await_request(t, 1);

    type(t, "\x03");

    await(t, "cancelled; the outcome is unknown");
    await(t, "quorate> ");
    type(t, "UPDATE t SET a = 2;\r");
    await(t, "1 row changed");
    leave(t);
}

/* A tab is a key only if no more input waits behind it. */
static void complete(struct terminal *t, const char *keys, const char *completed)
{
    type(t, keys);
    await(t, completed);
}

SCENE_TEST(ctrl_c_calls_the_outcome_unknown_only_if_the_statement_may_write)
{
    static const struct {
        const char *sql;
        bool writes;
    } statements[] = {
        {"WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n) SELECT max(x) FROM n;", false},
        {"EXPLAIN DELETE FROM t;", false},
        {"PRAGMA integrity_check(5);", false},
        {"PRAGMA main.user_version;", false},
        {"WITH n AS (SELECT 1) INSERT INTO t SELECT * FROM n;", true},
        {"PRAGMA main.user_version(5);", true},
        {"PRAGMA optimize;", true},
    };
    t->node = FAKE_NODE({.action = FAKE_SILENT});
    begin(t);

    for (unsigned i = 0; i < sizeof statements / sizeof statements[0]; i++) {
        type(t, statements[i].sql);
        type(t, "\r");
        await_request(t, i + 1);
        type(t, "\x03");
        await(t, statements[i].writes ? "cancelled; the outcome is unknown" : "cancelled\r\n");
        await(t, "quorate> ");
    }
    type(t, "\r");
    leave(t);
}

SCENE_TEST(tab_completes_keywords_tables_and_commands)
{
    t->node = fake_node_new(&answer, 1);
    begin(t);

    complete(t, "sel\t", "ect ");
    complete(t, "* fro\t", "m ");
    complete(t, "CUS\t", "customers");
    type(t, ";\r");
    await(t, "city");
    await(t, "quorate> ");
    complete(t, ".sch\t", "ema ");
    complete(t, "cus\t", "tomers ");
    type(t, "\r");
    await(t, "city");

    expect_request(t->node, 1, "[\"select * from customers ;\"]");
    expect_request(t->node, 3, "tbl_name LIKE 'customers'");
    leave(t);
}

SCENE_TEST(typed_letters_arrive_whatever_the_locale_is)
{
    static const char *const locales[] = {"C", "C.UTF-8", "de_DE.UTF-8"};
    t->node = fake_node_new(&changed, 1);

    for (unsigned i = 0; i < 3; i++) {
        t->locale = locales[i];
        begin(t);
        type(t, "INSERT INTO p VALUES ('M\u00fcller \u6f22\u5b57');\r");
        await(t, "1 row changed");
        expect_request(t->node, i, "[\"INSERT INTO p VALUES ('M\u00fcller \u6f22\u5b57');\"]");
        leave(t);
    }
}

SCENE_TEST(names_beyond_ascii_are_completed)
{
    t->node = fake_node_new(
        &(struct fake_step){
            .body = "{\"results\":[{\"columns\":[\"name\"],\"values\":[[\"z\u00f6lle\"],[\"z\u00fcge\"]]}]}"},
        1);
    begin(t);

    complete(t, "SELECT z\t", "z\u00fcge");
    complete(t, "\u00f6\t", "lle ");
    type(t, ";\r");
    await_request(t, 2);

    expect_request(t->node, 1, "[\"SELECT z\u00f6lle ;\"]");
    leave(t);
}

SCENE_TEST(a_pasted_text_is_no_keys)
{
    t->node = fake_node_new(&changed, 1);
    begin(t);
    assert_non_null(strstr(t->text, "\033[?2004h"));

    type(t, "\033[200~INSERT INTO p VALUES ('cus\tx');\rselect\t1;\x03\x04\rUPDATE\033[201~");
    await(t, "UPDATE");
    assert_int_equal(fake_node_requests(t->node), 0);
    type(t, " t SET a = 1;\r");
    await_request(t, 3);

    expect_request(t->node, 0, "[\"INSERT INTO p VALUES ('cus\\tx');\"]");
    expect_request(t->node, 1, "[\"select\\t1;\"]");
    expect_request(t->node, 2, "UPDATE t SET a = 1;\"]");
    leave(t);
}

SCENE_TEST(tabs_stay_tabs_in_strings_and_within_a_text_that_comes_at_once)
{
    t->node = fake_node_new(&changed, 1);
    begin(t);

    type(t, "sel\t1;\r");
    await(t, "1 row changed");
    await(t, "quorate> ");
    type(t, "INSERT INTO p VALUES ('it''s\r");
    await(t, "...> ");
    type(t, "cus\t");
    await(t, "cus");
    poll(NULL, 0, 100);
    type(t, "x');\r");
    await(t, "1 row changed");

    expect_request(t->node, 0, "[\"sel\\t1;\"]");
    expect_request(t->node, 1, "[\"INSERT INTO p VALUES ('it''s\\ncus\\tx');\"]");
    leave(t);
}

SCENE_TEST(ctrl_c_drops_the_statements_behind_the_one_that_runs)
{
    t->node = FAKE_NODE({.action = FAKE_SILENT}, {.body = "{\"results\":[{\"rows_affected\":1}]}"});
    begin(t);
    type(t, "\033[200~UPDATE t SET a = 1; UPDATE t SET a = 2;\rUPDATE t SET a = 3;\033[201~\r");
    await_request(t, 1);

    type(t, "\x03");

    await(t, "cancelled");
    leave(t);
    assert_int_equal(fake_node_requests(t->node), 1);
}

SCENE_TEST(with_an_earlier_release_a_transaction_at_the_prompt_is_one_request)
{
    t->node = fake_node_new(&changed, 1);
    fake_node_set_answer(t->node, "/v3", &(struct fake_step){.status = 404});
    begin(t);

    type(t, "BEGIN;\r");
    await(t, "COMMIT");
    await(t, "quorate*> ");
    type(t, "UPDATE t SET a = 1;\r");
    await(t, "quorate*> ");
    type(t, "ROLLBACK;\r");
    await(t, "nothing was done");
    await(t, "quorate> ");
    assert_int_equal(fake_node_requests(t->node), 1); /* each BEGIN asks for /v3 */
    type(t, "begin; UPDATE t SET a = 2;\r");
    await(t, "quorate*> ");
    type(t, "COMMIT;\r");
    await(t, "1 row changed");

    assert_int_equal(fake_node_requests(t->node), 3);
    expect_request(t->node, 2, "begin");
    expect_request(t->node, 2, "SET a = 2");
    expect_request(t->node, 2, "COMMIT");
    leave(t);
}

/* The answer of /v3/pipeline to a statement without rows. */
#define DONE(baton, autocommit)                                                                              \
    "{\"baton\":\"" baton                                                                                    \
    "\",\"results\":[{\"response\":{\"result\":{\"step_results\":[{}],\"step_errors\":[]}}},"                \
    "{\"response\":{\"is_autocommit\":" autocommit "}}]}"

SCENE_TEST(a_commit_with_an_unknown_outcome_is_the_same_request_when_it_is_typed_again)
{
    t->node = FAKE_NODE({.body = ""}, {.body = ""}, {.body = DONE("first", "false")}, {.status = 504},
                        {.body = DONE("second", "true")});
    begin(t);
    type(t, "BEGIN;\r");
    await(t, "quorate*> ");

    type(t, "COMMIT;\r");
    await(t, "the outcome is unknown");
    await(t, "type COMMIT; again");
    await(t, "quorate> ");
    type(t, "ROLLBACK;\r");
    await(t, "cannot roll back");
    await(t, "quorate> ");
    type(t, "end transaction;\r");
    leave(t);

    assert_int_equal(fake_node_requests(t->node), 5);
    expect_request(t->node, 2, "Idempotency-Key");
    assert_string_equal(strchr(fake_node_request(t->node, 4), '{'),
                        strchr(fake_node_request(t->node, 3), '{'));
}

SCENE_TEST(a_dump_to_the_terminal_has_no_progress_in_it)
{
    t->node = fake_node_says("PRAGMA foreign_keys=OFF;\n");
    begin(t);

    type(t, ".dump w\r");
    await(t, "PRAGMA foreign_keys=OFF;");
    await(t, "quorate> ");

    assert_null(strstr(t->text, "MiB"));
    type(t, "\r");
    leave(t);
}

SCENE_TEST(the_shell_ends_with_its_terminal)
{
    int status;
    t->node = fake_node_new(&answer, 1);
    signal(SIGHUP, SIG_IGN); /* as nohup does it; the shell inherits that */
    begin(t);

    close(t->fd);

    assert_int_equal(waitpid(t->pid, &status, 0), t->pid);
    assert_true(WIFEXITED(status));
    signal(SIGHUP, SIG_DFL);
}

SCENE_TEST(many_lines_that_come_at_once_are_written_to_the_history_together)
{
    enum { LINES = 100, TIMES_MAX = 20 };
    char text[LINES * 10 + 1] = "", events[4096];
    int watch = inotify_init1(IN_NONBLOCK);
    ssize_t n;
    t->node = fake_node_new(&changed, 1);
    begin(t);
    for (unsigned i = 0; i < LINES; i++) {
        snprintf(text + strlen(text), sizeof text - strlen(text), "A = %u;\r", i);
    }
    assert_true(inotify_add_watch(watch, t->scratch.dir, IN_CLOSE_WRITE) > 0);

    type(t, text);
    await_request(t, LINES);
    await(t, "A = 99;");
    leave(t);

    n = read(watch, events, sizeof events);
    assert_in_range(n, 1, TIMES_MAX * (sizeof(struct inotify_event) + sizeof "history....."));
    close(watch);
}

SCENE_TEST(a_line_is_remembered_at_once_and_for_its_user_alone)
{
    struct stat s;
    int status;
    t->node = fake_node_new(&answer, 1);
    begin(t);
    type(t, "SELECT 'secret';\r");
    await(t, "city");

    assert_int_equal(kill(t->pid, SIGKILL), 0);
    assert_int_equal(waitpid(t->pid, &status, 0), t->pid);
    close(t->fd);

    assert_int_equal(stat(t->history, &s), 0);
    assert_int_equal(s.st_mode & 0777, 0600);
    begin(t);
    type(t, "\x10\r"); /* Ctrl-P: the line before */
    await(t, "city");
    expect_request(t->node, 1, "[\"SELECT 'secret';\"]");
    leave(t);
}
