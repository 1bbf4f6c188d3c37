/* Options from flags, environment and file: which one counts, and with what value. What is refused is in
 * tests/sessions/settings.session. */
#include "node/options/options.h"

#include <limits.h>

#include "tests/unit/node/scratch.h"

extern char **environ;

struct scene {
    struct scratch scratch;
    struct options o;
    struct error e;
    bool help, version;
};

static void forget_environment(void)
{
    for (char **p = environ; *p != NULL;) {
        char name[128];
        size_t n = strcspn(*p, "=");
        if (strncmp(*p, "QUORATE_", 8) == 0 && n < sizeof name) {
            snprintf(name, sizeof name, "%.*s", (int)n, *p);
            unsetenv(name);
            p = environ;
        } else {
            p++;
        }
    }
}

static void open_scene(struct scene *s)
{
    forget_environment();
    scratch_open(&s->scratch);
    options_init(&s->o);
}

static void close_scene(struct scene *s)
{
    options_close(&s->o);
    scratch_close(&s->scratch);
    forget_environment();
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))

/* options_arguments() with WORDS, which end with NULL. */
static int arguments(struct scene *s, ...)
{
    char *words[16] = {(char *)"quorated"};
    int n = 1;
    va_list args;
    va_start(args, s);
    for (char *word; (word = va_arg(args, char *)) != NULL;) {
        words[n++] = word;
    }
    va_end(args);
    return options_arguments(&s->o, n, words, &s->help, &s->version, &s->e);
}

/* options_file() with a file of this text. */
static int read_text(struct scene *s, const char *name, const char *text)
{
    return options_file(&s->o, scratch_text(&s->scratch, name, text), &s->e);
}

/* The same, which must succeed. */
static void use_text(struct scene *s, const char *text)
{
    if (read_text(s, "q.ini", text) != 0) {
        fail_msg("%s", s->e.text);
    }
}

static void expect_number(const struct scene *s, enum option option, uint64_t number)
{
    assert_int_equal(options_number(&s->o, option), number);
}

static void expect_text(const struct scene *s, enum option option, const char *text)
{
    assert_string_equal(options_text(&s->o, option), text);
}

static int set(struct scene *s, const char *name, const char *value)
{
    return options_set(&s->o, name, value, FROM_FLAG, &s->e);
}

/* Which one counts. */

SCENE_TEST(without_anything_the_defaults_count)
{
    assert_int_equal(arguments(s, NULL), 0);
    expect_number(s, OPTION_election, 300);
    expect_number(s, OPTION_segment_bytes, 16 * 1024 * 1024);
    expect_number(s, OPTION_io_uring, 1);
    expect_number(s, OPTION_foreign_keys, 0);
    expect_number(s, OPTION_id, 0);
    expect_text(s, OPTION_storage, "sqlite");
    expect_text(s, OPTION_dir, "");
}

SCENE_TEST(a_flag_wins_over_environment_over_file_over_default)
{
    const char *file = scratch_text(&s->scratch, "q.ini", "readers = 3\nid = 3\ncluster-name = file\n");

    setenv("QUORATE_READERS", "4", 1);
    setenv("QUORATE_ID", "4", 1);
    assert_int_equal(arguments(s, "--config", file, "--readers=5", NULL), 0);

    expect_number(s, OPTION_readers, 5);
    assert_int_equal(s->o.source[OPTION_readers], FROM_FLAG);
    expect_number(s, OPTION_id, 4);
    assert_int_equal(s->o.source[OPTION_id], FROM_ENVIRONMENT);
    expect_text(s, OPTION_cluster_name, "file");
    assert_int_equal(s->o.source[OPTION_cluster_name], FROM_FILE);
    assert_int_equal(s->o.source[OPTION_inflight], FROM_DEFAULT);
}

SCENE_TEST(the_order_of_setting_does_not_matter)
{
    assert_int_equal(options_set(&s->o, "readers", "5", FROM_ENVIRONMENT, &s->e), 0);
    assert_int_equal(options_set(&s->o, "readers", "6", FROM_FILE, &s->e), 0);
    expect_number(s, OPTION_readers, 5);
    assert_int_equal(options_set(&s->o, "readers", "7", FROM_FLAG, &s->e), 0);
    expect_number(s, OPTION_readers, 7);
}

SCENE_TEST(the_last_of_the_same_source_counts)
{
    assert_int_equal(arguments(s, "--id", "1", "--id", "2", NULL), 0);
    expect_number(s, OPTION_id, 2);
}

SCENE_TEST(the_environment_may_name_the_file)
{
    setenv("QUORATE_CONFIG", scratch_text(&s->scratch, "q.ini", "id = 9\n"), 1);
    assert_int_equal(arguments(s, NULL), 0);
    expect_number(s, OPTION_id, 9);
}

/* Flags. */

SCENE_TEST(flags_take_their_value_in_either_form)
{
    assert_int_equal(arguments(s, "--id=7", "--dir", "/data", "--http=", NULL), 0);
    expect_number(s, OPTION_id, 7);
    expect_text(s, OPTION_dir, "/data");
    expect_text(s, OPTION_http, "");
}

SCENE_TEST(switches_need_no_value_and_can_be_switched_off)
{
    assert_int_equal(arguments(s, "--foreign-keys", "--no-io-uring", NULL), 0);
    expect_number(s, OPTION_foreign_keys, 1);
    expect_number(s, OPTION_io_uring, 0);
    assert_int_equal(arguments(s, "--foreign-keys=off", "--io-uring=yes", NULL), 0);
    expect_number(s, OPTION_foreign_keys, 0);
    expect_number(s, OPTION_io_uring, 1);
    assert_int_equal(arguments(s, "--foreign-keys", "true", "--io-uring", "false", NULL), 0);
    expect_number(s, OPTION_foreign_keys, 1);
    expect_number(s, OPTION_io_uring, 0);
}

SCENE_TEST(help_and_version_are_noticed)
{
    assert_int_equal(arguments(s, NULL), 0);
    assert_false(s->help || s->version);
    arguments(s, "--help", NULL);
    assert_true(s->help);
    arguments(s, "-h", NULL);
    assert_true(s->help);
    arguments(s, "--version", NULL);
    assert_true(s->version && !s->help);
}

SCENE_TEST(the_help_lists_every_flag_and_no_other)
{
    char *text = NULL;
    size_t n = 0;
    FILE *to = open_memstream(&text, &n);

    options_help(to);
    fclose(to);
    for (enum option i = 0; i < OPTION_COUNT; i++) {
        char flag[80];
        snprintf(flag, sizeof flag, "  --%s ", options_name(i));
        assert_int_equal(strstr(text, flag) != NULL, i != OPTION_secret && i != OPTION_key);
    }
    free(text);
}

/* Values. */

SCENE_TEST(sizes_and_times_take_units)
{
    static const struct {
        const char *name, *value;
        enum option option;
        int64_t number;
    } rows[] = {
        {"segment-bytes", "65536", OPTION_segment_bytes, 65536},
        {"segment-bytes", "128K", OPTION_segment_bytes, 128 * 1024},
        {"segment-bytes", "2m", OPTION_segment_bytes, 2 * 1024 * 1024},
        {"segment-bytes", "1G", OPTION_segment_bytes, 1024 * 1024 * 1024},
        {"segment-bytes", "70000B", OPTION_segment_bytes, 70000},
        {"request-timeout", "1500", OPTION_request_timeout, 1500},
        {"request-timeout", "250ms", OPTION_request_timeout, 250},
        {"request-timeout", "3s", OPTION_request_timeout, 3000},
        {"request-timeout", "2m", OPTION_request_timeout, 120000},
        {"request-timeout", "1h", OPTION_request_timeout, 3600000},
        {"backup-every", "7d", OPTION_backup_every, 604800000},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        int rv = set(s, rows[i].name, rows[i].value);
        if (rv != 0 || options_number(&s->o, rows[i].option) != rows[i].number) {
            fail_msg("%s = %s: %d", rows[i].name, rows[i].value, rv);
        }
    }
}

SCENE_TEST(switches_take_words_for_true_and_false)
{
    static const char *const words[] = {"true", "yes", "1", "on", "ON", "false", "no", "0", "off", "False"};

    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(set(s, "foreign-keys", words[i]), 0);
        expect_number(s, OPTION_foreign_keys, i < 5);
    }
    assert_int_equal(set(s, "foreign-keys", "maybe"), Q_INVALID);
    assert_int_equal(set(s, "--foreign-keys", "on"), Q_INVALID);
    expect_number(s, OPTION_foreign_keys, 0);
}

/* The secret. */

SCENE_TEST(the_secret_comes_from_the_environment_or_a_file_of_ones_own)
{
    use_text(s, "secret = correct horse battery staple\n");
    expect_text(s, OPTION_secret, "correct horse battery staple");
    setenv("QUORATE_SECRET", "another secret that is long", 1);
    assert_int_equal(options_environment(&s->o, &s->e), 0);
    expect_text(s, OPTION_secret, "another secret that is long");
}

/* Files. */

SCENE_TEST(a_file_has_comments_sections_and_blanks)
{
    use_text(s, "\xef\xbb\xbf; the first node\r\n"
                "# of three\n"
                "\n"
                "[node]\n"
                "  id   =  5  ; not 6\r\n"
                "dir: /data/a;b\n"
                "cluster-name = a = b\n"
                "http =\n"
                "\treaders=3");
    expect_number(s, OPTION_id, 5);
    expect_text(s, OPTION_dir, "/data/a;b");
    expect_text(s, OPTION_cluster_name, "a = b");
    expect_text(s, OPTION_http, "");
    expect_number(s, OPTION_readers, 3);
}

SCENE_TEST(the_lines_of_a_file_may_end_with_a_carriage_return_alone)
{
    use_text(s, "[node]\rid = 5\rreaders = 3\r");
    expect_number(s, OPTION_id, 5);
    expect_number(s, OPTION_readers, 3);
}

SCENE_TEST(a_value_may_stand_in_quotes_and_have_a_comment_behind)
{
    use_text(s, "id = 1  # db1\n"
                "http = \"127.0.0.1:4001\"\r\n"
                "dir = '/data/a # b'  # of the first disk\n"
                "members = \"1=a:1, 2=b:1\" ; both\n"
                "backup-dir = /data/#1\n"
                "advertise = \"\"\n"
                "http-advertise = ; the same\n"
                "listen = \"a:1\" or \"b:1\"\n");
    expect_number(s, OPTION_id, 1);
    expect_text(s, OPTION_http, "127.0.0.1:4001");
    expect_text(s, OPTION_dir, "/data/a # b");
    expect_text(s, OPTION_members, "1=a:1, 2=b:1");
    expect_text(s, OPTION_backup_dir, "/data/#1");
    expect_text(s, OPTION_advertise, "");
    expect_text(s, OPTION_http_advertise, "");
    expect_text(s, OPTION_listen, "\"a:1\" or \"b:1\"");
}

SCENE_TEST(a_name_may_be_written_as_in_the_environment)
{
    use_text(s, "cluster_name = x\n");
    expect_text(s, OPTION_cluster_name, "x");
    assert_int_equal(arguments(s, "--cluster_name=y", NULL), 0);
    expect_text(s, OPTION_cluster_name, "y");
}

SCENE_TEST(an_option_that_a_file_gives_twice_is_named)
{
    use_text(s, "id = 1\nhttp = a:1\n\nhttp = b:1\n");
    expect_text(s, OPTION_http, "b:1");
    assert_says(s->o.notice, "http is in line 2 and in line 4");
    assert_null(strstr(s->o.notice, "id"));
}

SCENE_TEST(a_file_with_two_lists_of_members_is_refused)
{
    assert_int_equal(read_text(s, "q.ini", "members = 1=a:1\nmembers = 2=b:1\n"), Q_INVALID);
    assert_says(s->e.text, "another value in line 1");
}

SCENE_TEST(a_flag_that_is_given_twice_is_named_unless_the_values_are_the_same)
{
    assert_int_equal(arguments(s, "--join=a:1", "--join=b:1", "--small", "--small=yes", "--http-memory=1G",
                               "--http-memory=1024M", "--encrypt", "--no-encrypt", NULL),
                     0);
    use_text(s, "dir = d\ndir = 'd'\njoin = c:1\n");

    expect_text(s, OPTION_join, "b:1");
    assert_says(s->o.notice, "--join ");
    assert_says(s->o.notice, "--encrypt ");
    assert_null(strstr(s->o.notice, "small"));
    assert_null(strstr(s->o.notice, "memory"));
    assert_null(strstr(s->o.notice, "line"));
}

SCENE_TEST(names_and_numbers_may_be_written_as_in_toml)
{
    use_text(s, "\"http-memory\" = '64M'\n'id' = 1_000_000\ncluster_name = 1_2\n");

    expect_number(s, OPTION_http_memory, 64 << 20);
    expect_number(s, OPTION_id, 1000000);
    expect_text(s, OPTION_cluster_name, "1_2");
    assert_int_equal(read_text(s, "a.ini", "id = 1__0\n"), Q_INVALID);
    assert_int_equal(read_text(s, "b.ini", "id = 1_\n"), Q_INVALID);
}

SCENE_TEST(a_no_break_space_is_a_blank_unless_it_is_quoted_or_in_a_path_that_exists)
{
    char path[PATH_MAX], file[2 * PATH_MAX];

    snprintf(path, sizeof path, "%s", scratch_text(&s->scratch, "used\u00a0", ""));
    snprintf(file, sizeof file,
             "\u00a0\n\u00a0# a comment\ncluster-name\u00a0=\u00a0prod\u202f ; it\nid = 7\u00a0\n"
             "http = \u00a0'a:1'\nbackup-dir = '\u00a0b'\ndir = %s\n",
             path);
    use_text(s, file);

    expect_text(s, OPTION_cluster_name, "prod");
    expect_number(s, OPTION_id, 7);
    expect_text(s, OPTION_http, "a:1");
    expect_text(s, OPTION_backup_dir, "\u00a0b");
    expect_text(s, OPTION_dir, path);
}

SCENE_TEST(a_line_may_be_as_long_as_its_value)
{
    char members[4000] = "", file[5000];
    size_t n = 0;

    for (unsigned i = 1; i <= 60; i++) {
        n += (size_t)snprintf(members + n, sizeof members - n, "%s%u=node%u.a-long-domain.example:7001",
                              i > 1 ? "," : "", i, i);
    }
    assert_true(n > 1000);
    snprintf(file, sizeof file, "id = 1\nmembers = %s\nreaders = 3\n", members);
    use_text(s, file);
    expect_text(s, OPTION_members, members);
    expect_number(s, OPTION_readers, 3);
}

/* Copies. */

SCENE_TEST(a_copy_stands_alone)
{
    struct options copy;

    assert_int_equal(set(s, "dir", "/data"), 0);
    assert_int_equal(set(s, "secret", "correct horse battery"), 0);
    assert_int_equal(options_copy(&s->o, &copy, &s->e), 0);
    assert_int_equal(set(s, "dir", "/other"), 0);

    assert_string_equal(options_text(&copy, OPTION_dir), "/data");
    assert_string_equal(options_text(&copy, OPTION_secret), "correct horse battery");
    assert_int_equal(options_number(&copy, OPTION_readers), 2);
    options_close(&copy);
    options_close(&copy);
}
