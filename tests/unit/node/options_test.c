/* Options from flags, environment and file: which one counts, and what is refused in which words. */
#include "node/options.h"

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

static void expect_error(const struct scene *s, int rv, enum error_code code, const char *text)
{
    assert_int_equal(rv, code);
    assert_says(s->e.text, text);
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

SCENE_TEST(a_bad_value_is_refused_even_where_it_would_not_count)
{
    setenv("QUORATE_READERS", "many", 1);
    expect_error(s, arguments(s, "--readers", "5", NULL), Q_INVALID, "QUORATE_READERS");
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

SCENE_TEST(only_switches_can_be_switched_off)
{
    expect_error(s, arguments(s, "--no-http", NULL), Q_INVALID, "unknown option --no-http");
    expect_error(s, arguments(s, "--no-io-uring=yes", NULL), Q_INVALID, "unknown option --no-io-uring");
}

SCENE_TEST(unknown_flags_and_bare_words_are_refused)
{
    expect_error(s, arguments(s, "--reader", "5", NULL), Q_INVALID, "unknown option --reader ");
    expect_error(s, arguments(s, "--result-max", "5", NULL), Q_INVALID, "unknown option --result-max");
    expect_error(s, arguments(s, "--", NULL), Q_INVALID, "unknown option --");
    expect_error(s, arguments(s, "start", NULL), Q_INVALID, "unexpected word \"start\"");
    expect_error(s, arguments(s, "-x", NULL), Q_INVALID, "unexpected word \"-x\"");
    expect_error(s, arguments(s, "--id", NULL), Q_INVALID, "option --id needs a value");
    expect_error(s, set(s, "--id", "1"), Q_INVALID, "unknown option \"--id\"");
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
        assert_int_equal(strstr(text, flag) != NULL, i != OPTION_secret);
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

SCENE_TEST(numbers_that_are_none_are_refused_with_the_limits)
{
    static const char *const bad[] = {"",   "x", "1x", "1 0", "0x10", "1.5",
                                      "-1", "0", "17", "5M",  "5ms",  "99999999999999999999999"};

    for (unsigned i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        expect_error(s, set(s, "readers", bad[i]), Q_INVALID, "is not a number from 1 to 16");
        assert_says(s->e.text, "option readers: \"");
    }
    expect_number(s, OPTION_readers, 2);
    assert_int_equal(set(s, "readers", "16"), 0);
}

SCENE_TEST(sizes_and_times_out_of_bounds_are_refused_with_the_limits)
{
    expect_error(s, set(s, "segment-bytes", "64"), Q_INVALID,
                 "\"64\" is not a size from 65536 to 1073741824 bytes (K, M and G are understood)");
    expect_error(s, set(s, "segment-bytes", "9000000000G"), Q_INVALID, "is not a size from");
    expect_error(s, set(s, "segment-bytes", "1T"), Q_INVALID, "is not a size from");
    expect_error(s, set(s, "segment-bytes", "1s"), Q_INVALID, "is not a size from");
    expect_error(s, set(s, "election-timeout", "2h"), Q_INVALID,
                 "\"2h\" is not a time from 50 to 60000 milliseconds");
    expect_error(s, set(s, "election-timeout", "1K"), Q_INVALID, "is not a time");
}

SCENE_TEST(switches_take_words_for_true_and_false)
{
    static const char *const words[] = {"true", "yes", "1", "on", "ON", "false", "no", "0", "off", "False"};

    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(set(s, "foreign-keys", words[i]), 0);
        expect_number(s, OPTION_foreign_keys, i < 5);
    }
    expect_error(s, set(s, "foreign-keys", "maybe"), Q_INVALID, "\"maybe\"");
    expect_error(s, set(s, "foreign-keys", ""), Q_INVALID, "true or false");
}

SCENE_TEST(texts_are_bounded_and_some_have_a_choice)
{
    char long_name[300];

    memset(long_name, 'x', sizeof long_name);
    long_name[256] = 0;
    expect_error(s, set(s, "cluster-name", long_name), Q_INVALID,
                 "option cluster-name: 256 bytes are not between 1 and 255");
    expect_error(s, set(s, "cluster-name", ""), Q_INVALID, "0 bytes");
    expect_error(s, set(s, "storage", "postgres"), Q_INVALID, "is not one of: sqlite, memory");
    assert_int_equal(set(s, "storage", "memory"), 0);
}

/* The secret. */

SCENE_TEST(the_secret_is_not_taken_from_the_command_line)
{
    expect_error(s, arguments(s, "--secret", "correct horse battery", NULL), Q_INVALID,
                 "not taken from the command line");
    expect_error(s, arguments(s, "--secret=correct horse battery", NULL), Q_INVALID,
                 "not taken from the command line");
    assert_null(strstr(s->e.text, "horse"));
}

SCENE_TEST(the_secret_comes_from_the_environment_or_a_file_of_ones_own)
{
    use_text(s, "secret = correct horse battery staple\n");
    expect_text(s, OPTION_secret, "correct horse battery staple");
    setenv("QUORATE_SECRET", "another secret that is long", 1);
    assert_int_equal(options_environment(&s->o, &s->e), 0);
    expect_text(s, OPTION_secret, "another secret that is long");
}

SCENE_TEST(a_short_secret_is_refused_without_showing_it)
{
    setenv("QUORATE_SECRET", "hunter2", 1);
    expect_error(s, arguments(s, NULL), Q_INVALID, "option secret: 7 bytes are not between 16 and 1024");
    assert_null(strstr(s->e.text, "hunter2"));
}

SCENE_TEST(a_file_with_the_secret_that_others_may_read_is_refused)
{
    const char *text = "secret = correct horse battery staple\n";

    expect_error(s, options_file(&s->o, scratch_file(&s->scratch, "q.ini", text, strlen(text), 0644), &s->e),
                 Q_DENIED, "can be read by others (mode 644): chmod 600 it");
}

SCENE_TEST(a_file_without_a_secret_may_be_read_by_all)
{
    assert_int_equal(options_file(&s->o, scratch_file(&s->scratch, "q.ini", "id = 1\n", 7, 0644), &s->e), 0);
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

SCENE_TEST(a_mistyped_name_is_answered_with_the_one_that_was_meant)
{
    static const char *const names[][2] = {{"clustername", "cluster-name"},
                                           {"member", "members"},
                                           {"secretfile", "secret-file"},
                                           {"HTTP", "http"},
                                           {"lsiten", "listen"},
                                           {"election-timout", "election-timeout"}};
    char text[80];

    for (unsigned i = 0; i < sizeof names / sizeof names[0]; i++) {
        snprintf(text, sizeof text, "did you mean %s?", names[i][1]);
        expect_error(s, set(s, names[i][0], "x"), Q_INVALID, text);
    }
    expect_error(s, arguments(s, "--reader", "5", NULL), Q_INVALID, "did you mean readers?");
    expect_error(s, arguments(s, "--something-else", "x", NULL), Q_INVALID, "(see --help)");
    expect_error(s, set(s, "something-else", "x"), Q_INVALID, "options.md");
}

SCENE_TEST(an_option_that_a_file_gives_twice_is_named)
{
    use_text(s, "id = 1\nhttp = a:1\n\nhttp = b:1\n");
    expect_text(s, OPTION_http, "b:1");
    assert_says(s->o.notice, "http is in line 2 and in line 4");
    assert_null(strstr(s->o.notice, "id"));
}

SCENE_TEST(text_of_windows_is_named)
{
    expect_error(
        s, options_file(&s->o, scratch_file(&s->scratch, "w.ini", "\xff\xfei\0d\0=\0001\0", 10, 0600), &s->e),
        Q_INVALID, "UTF-16");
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

SCENE_TEST(errors_of_a_file_name_the_line)
{
    expect_error(s, read_text(s, "a.ini", "id = 1\n\nsize = 4\n"), Q_INVALID,
                 "a.ini, line 3: unknown option \"size\"");
    expect_error(s, read_text(s, "b.ini", "id = none\n"), Q_INVALID,
                 "b.ini, line 1: option id: \"none\" is not a number");
    expect_error(s, read_text(s, "c.ini", "id = 1\nreaders 3\n"), Q_INVALID,
                 "c.ini, line 2: neither a section, a comment nor name = value");
    expect_error(s, read_text(s, "d.ini", "= 3\n"), Q_INVALID, "d.ini, line 1: neither");
    expect_error(s, read_text(s, "e.ini", "members = 1=a:1,\n  2=b:1\n"), Q_INVALID,
                 "e.ini, line 2: unknown option \"2\"");
    expect_error(
        s, options_file(&s->o, scratch_file(&s->scratch, "f.ini", "id = 1\nid\0 = 2\n", 15, 0600), &s->e),
        Q_INVALID, "f.ini, line 2: a byte that is 0");
}

SCENE_TEST(a_file_that_cannot_be_read_is_an_error)
{
    static char large[1024 * 1024 + 1];

    expect_error(s, options_file(&s->o, "/nowhere/q.ini", &s->e), Q_NOT_FOUND, "/nowhere/q.ini");
    expect_error(s, options_file(&s->o, s->scratch.dir, &s->e), Q_IO, s->scratch.dir);
    memset(large, '#', sizeof large);
    expect_error(s, options_file(&s->o, scratch_file(&s->scratch, "l.ini", large, sizeof large, 0600), &s->e),
                 Q_TOO_BIG, "l.ini");
    expect_error(s, arguments(s, "--config", "/nowhere/q.ini", NULL), Q_NOT_FOUND, "/nowhere/q.ini");
}

SCENE_TEST(an_empty_file_is_fine)
{
    use_text(s, "");
    use_text(s, "\xef\xbb\xbf");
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
