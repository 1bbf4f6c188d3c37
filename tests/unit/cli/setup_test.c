/* quorate setup: what it refuses, and what it leaves alone. That the files work together:
 * tests/scripts/setup_cluster. */

#include <fcntl.h>

#include "tests/unit/cli/tool.h"
#include "tests/unit/node/scratch.h"

/* The directory that setup makes, c, in another one. */
struct scene {
    struct scratch scratch;
    char dir[80];
};

static void open_scene(struct scene *s)
{
    scratch_open(&s->scratch);
    snprintf(s->dir, sizeof s->dir, "%s", scratch_path(&s->scratch, "c"));
}

static void close_scene(struct scene *s)
{
    scratch_close(&s->scratch);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))

SCENE_TEST(names_and_hosts_are_checked_before_anything_is_written)
{
    static const struct {
        const char *word, *says;
    } wrong[] = {
        {"../db1", "is no name"},   {"db 1", "is no name"},     {"", "is no name"}, {"admin", "is no name"},
        {"db1=", "reach node db1"}, {"db1=0.0.0.0", "0.0.0.0"}, {"db1=a b", "a b"}, {"db1=x:y:z", "x:y:z"},
    };

    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_int_equal(TOOL("setup", s->dir, wrong[i].word), 2);
        assert_says(run.err, wrong[i].says);
        assert_int_equal(access(s->dir, F_OK), -1);
    }
    TOOL("setup", s->dir, "a=10.0.0.1", "b=10.0.0.1");
    expect_failed("same host");
    assert_int_equal(TOOL("setup", s->dir), 2);
    assert_int_equal(access(s->dir, F_OK), -1);
}

SCENE_TEST(what_a_person_changed_stays)
{
    assert_int_equal(TOOL("setup", s->dir, "db1", "db2"), 0);
    scratch_text(&s->scratch, "c/db1/quorated.ini", "mine\n");
    scratch_text(&s->scratch, "c/secret", "my own secret, 16 letters or more\n");

    assert_int_equal(TOOL("setup", s->dir, "db1", "db2", "--renew"), 0);
    assert_string_equal(scratch_read(&s->scratch, "c/db1/quorated.ini"), "mine\n");
    assert_string_equal(scratch_read(&s->scratch, "c/secret"), "my own secret, 16 letters or more\n");
}

SCENE_TEST(a_file_that_is_missing_is_made_again)
{
    char shared[4096];

    TOOL("setup", s->dir, "db1");
    assert_int_equal(unlink(scratch_path(&s->scratch, "c/db1/accounts.json")), 0);

    TOOL("setup", s->dir, "--json");
    expect_done("\"written\":1,");
    snprintf(shared, sizeof shared, "%s", scratch_read(&s->scratch, "c/accounts.json"));
    assert_string_equal(scratch_read(&s->scratch, "c/db1/accounts.json"), shared);
}

SCENE_TEST(a_new_password_or_secret_reaches_the_files_of_all_machines)
{
    TOOL("setup", s->dir, "db1", "db2");
    scratch_text(&s->scratch, "c/accounts.json", "[]\n");
    scratch_text(&s->scratch, "c/secret", "a new secret of 16 letters or more\n");

    assert_int_equal(TOOL("setup", s->dir, "--replace", "db2"), 0);
    assert_string_equal(scratch_read(&s->scratch, "c/db1/accounts.json"), "[]\n");
    assert_string_equal(scratch_read(&s->scratch, "c/db2/accounts.json"), "[]\n");
    assert_string_equal(scratch_read(&s->scratch, "c/db2/secret"), "a new secret of 16 letters or more\n");
}

SCENE_TEST(a_machine_that_is_added_later_joins_the_first_ones)
{
    TOOL("setup", s->dir, "db1", "db2=10.0.0.2", "--peer-port", "7101");
    assert_int_equal(TOOL("setup", s->dir, "db3"), 0);
    assert_null(strstr(run.out, "root@db1"));
    assert_says(run.out, "root@db3");
    const char *text = scratch_read(&s->scratch, "c/db3/quorated.ini");
    assert_says(text, "\nid = 3\n");
    assert_says(text, "\njoin = db1:7101, 10.0.0.2:7101\n");
    assert_says(text, "\nadvertise = db3:7101\n"); /* the port of the first ones */
    assert_null(strstr(text, "members"));
}

SCENE_TEST(a_machine_that_is_added_gets_the_options_that_a_person_added)
{
    TOOL("setup", s->dir, "db1", "db2");
    scratch_text(
        &s->scratch, "c/db2/quorated.ini",
        "id = 2\nlisten = 10.0.0.2:7001\nbackup_dir = /backups/orders ; shared\nbackup-every = 1h\n");

    assert_int_equal(TOOL("setup", s->dir, "db3"), 0);

    assert_says(run.out, "ReadWritePaths=/backups/orders");
    const char *text = scratch_read(&s->scratch, "c/db3/quorated.ini");
    assert_says(text, "\nbackup-dir = /backups/orders\nbackup-every = 1h\n");
    assert_null(strstr(text, "10.0.0.2"));
    assert_null(strstr(text, "id = 2"));
}

SCENE_TEST(a_machine_that_lost_its_disk_gets_a_new_id_in_the_same_place)
{
    char old[4096];

    TOOL("setup", s->dir, "db1", "db2", "db3=10.0.0.3", "--http-port", "4101");
    snprintf(old, sizeof old, "%s", scratch_read(&s->scratch, "c/db3/http.pem"));
    FILE *f = fopen(scratch_path(&s->scratch, "c/db3/quorated.ini"), "a");
    assert_non_null(f);
    fputs("voters = 5\n", f);
    fclose(f);

    assert_int_equal(TOOL("setup", s->dir, "--replace", "db3"), 0);
    assert_says(run.out, "db3 becomes member 4 in place of member 3");
    assert_null(strstr(run.out, "root@db1"));
    const char *text = scratch_read(&s->scratch, "c/db3/quorated.ini");
    assert_says(text, "\nid = 4\njoin = db1:7001, db2:7001\nreplace = 3\nadvertise = 10.0.0.3:7001\n");
    assert_says(text, "\nvoters = 5\n");
    assert_null(strstr(text, "members"));
    assert_string_not_equal(scratch_read(&s->scratch, "c/db3/http.pem"), old);

    assert_int_equal(TOOL("setup", s->dir, "--replace", "db1=10.0.0.9"), 0);
    assert_says(scratch_read(&s->scratch, "c/db1/quorated.ini"),
                "\nid = 5\njoin = db2:7001, 10.0.0.3:7001\nreplace = 1\nadvertise = 10.0.0.9:7001\n");
    assert_says(scratch_read(&s->scratch, "c/admin/env"), "https://10.0.0.9:4101");
    TOOL("setup", s->dir, "--replace", "db4");
    expect_failed("no machine \"db4\"");
}

SCENE_TEST(a_machine_that_is_removed_stays_away_and_its_id_is_not_used_again)
{
    TOOL("setup", s->dir, "db1", "db2", "db3");

    assert_int_equal(TOOL("setup", s->dir, "--remove", "db3"), 0);
    assert_says(run.out, "quorate member remove 3");
    assert_int_equal(access(scratch_path(&s->scratch, "c/db3"), F_OK), -1);
    assert_int_equal(TOOL("setup", s->dir), 0);
    assert_null(strstr(scratch_read(&s->scratch, "c/admin/env"), "db3"));

    assert_int_equal(TOOL("setup", s->dir, "db3"), 0);
    assert_says(scratch_read(&s->scratch, "c/db3/quorated.ini"), "\nid = 4\njoin = db1:7001, db2:7001\n");
    assert_int_equal(TOOL("setup", s->dir, "--remove", "db1", "db2"), 0);
    TOOL("setup", s->dir, "--remove", "db3");
    expect_failed("the only machine");
    assert_int_equal(TOOL("setup", s->dir, "--remove"), 2);
}

SCENE_TEST(only_the_named_machines_get_new_certificates)
{
    char old[2][4096];

    TOOL("setup", s->dir, "db1", "db2");
    snprintf(old[0], sizeof old[0], "%s", scratch_read(&s->scratch, "c/db1/http.pem"));
    snprintf(old[1], sizeof old[1], "%s", scratch_read(&s->scratch, "c/db2/http.pem"));

    assert_int_equal(TOOL("setup", s->dir, "--renew", "db1"), 0);
    assert_null(strstr(run.out, "root@db2"));
    assert_string_not_equal(scratch_read(&s->scratch, "c/db1/http.pem"), old[0]);
    assert_string_equal(scratch_read(&s->scratch, "c/db2/http.pem"), old[1]);
    assert_int_equal(TOOL("setup", s->dir, "--renew"), 0);
    assert_string_not_equal(scratch_read(&s->scratch, "c/db2/http.pem"), old[1]);
}

SCENE_TEST(a_machine_with_a_new_address_keeps_its_id_and_gets_a_certificate_for_it)
{
    char old[4096];

    TOOL("setup", s->dir, "db1=10.0.0.1", "db2=10.0.0.2");
    snprintf(old, sizeof old, "%s", scratch_read(&s->scratch, "c/db1/http.pem"));
    TOOL("setup", s->dir, "db1=10.0.0.9");
    expect_failed("--renew db1=10.0.0.9");
    TOOL("setup", s->dir, "--renew", "db1=10.0.0.2");
    expect_failed("same host");

    assert_int_equal(TOOL("setup", s->dir, "--renew", "db1=10.0.0.9"), 0);
    assert_says(run.out, "root@10.0.0.9");
    assert_says(run.out, "systemctl restart quorated");
    assert_string_not_equal(scratch_read(&s->scratch, "c/db1/http.pem"), old);
    assert_says(scratch_read(&s->scratch, "c/db1/quorated.ini"),
                "\nid = 1\nmembers = 1=10.0.0.9:7001, 2=10.0.0.2:7001\nadvertise = 10.0.0.9:7001\n"
                "http-advertise = 10.0.0.9:4001\n");
    assert_says(scratch_read(&s->scratch, "c/admin/env"), "https://10.0.0.9:4001");
}

SCENE_TEST(a_file_made_for_a_token_is_one_that_can_be_used)
{
    const char *token = scratch_file(&s->scratch, "token", "", 0, 0644);
    struct fake_node *node = FAKE_NODE({.body = "v"});
    int fd = open(token, O_WRONLY | O_CLOEXEC);

    assert_int_equal(tool_status((const char *const[]){"account", "token", "app", NULL}, fd), 0);
    close(fd);
    assert_int_equal(TOOL("kv", "get", "n", "k", "--token-file", token), 0);
    expect_request(node, 0, "Authorization: Bearer ");

    assert_int_equal(chmod(token, 0644), 0);
    TOOL("kv", "get", "n", "k", "--token-file", token);
    assert_says(run.err, "chmod 600 /tmp/");
    fake_nodes_end(NULL);
}

/* Without a terminal, where it would ask for the password. */
static int get_without_terminal(const char *user)
{
    char command[500];

    snprintf(command, sizeof command, "setsid --wait " QUORATE " kv get n k --user %s --endpoint %s", user,
             fake_nodes_urls());
    return system(command);
}

SCENE_TEST(the_password_of_the_administrator_is_not_sent_for_another_user)
{
    struct fake_node *node = FAKE_NODE({.body = "v"});

    setenv("QUORATE_USER", "admin", 1);
    setenv("QUORATE_PASSWORD", "secret", 1);
    assert_int_not_equal(get_without_terminal("app"), 0);
    assert_int_equal(fake_node_requests(node), 0);
    assert_int_equal(get_without_terminal("admin"), 0);
    unsetenv("QUORATE_USER");
    assert_int_equal(get_without_terminal("app"), 0);
    expect_request(node, 1, "Authorization: Basic YXBwOnNlY3JldA==\r\n");
    unsetenv("QUORATE_PASSWORD");
    fake_nodes_end(NULL);
}

/* Its nodes have no certificates for each other. */
SCENE_TEST(a_machine_that_is_added_to_an_older_cluster_uses_the_secret)
{
    TOOL("setup", s->dir, "db1");
    const char *text = scratch_read(&s->scratch, "c/db1/quorated.ini");
    assert_says(text, "\npeer-security = tls\nnode-cert = ");
    assert_says(text, "\nmembers = 1=db1:7001\nadvertise = db1:7001\n");
    assert_int_equal(unlink(scratch_path(&s->scratch, "c/db1/ca.pem")), 0);

    assert_int_equal(TOOL("setup", s->dir, "db2"), 0);
    text = scratch_read(&s->scratch, "c/db2/quorated.ini");
    assert_says(text, "\npeer-security = tls\n");
    assert_null(strstr(text, "node-cert"));
}

SCENE_TEST(only_its_user_reads_the_secrets)
{
    static const char *const names[] = {"secret", "ca.key", "admin/password", "admin/env"};
    struct stat st;
    char path[200];

    TOOL("setup", s->dir, "db1");
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        snprintf(path, sizeof path, "c/%s", names[i]);
        assert_int_equal(stat(scratch_path(&s->scratch, path), &st), 0);
        assert_int_equal(st.st_mode & 077, 0);
    }
}
