/* Where a master key comes from, and which texts are refused. */
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/unit/crypt/known_keys.h"

static void assert_is_key_a(struct master_key *key)
{
    assert_string_equal(hex_of(key->id.bytes, KEY_ID_BYTES), "49c2c2b64419f2a7");
    assert_int_equal(key->bytes[31], 31);
    master_key_free(key);
}

static struct master_key *read_key(struct master_key_source source)
{
    struct master_key *key;
    struct error e;

    must(master_key_read(&source, &key, &e), &e);
    return key;
}

static void assert_refused(struct master_key_source source, enum error_code code, const char *cause)
{
    struct master_key *key = NULL;
    struct error e;

    must_fail(master_key_read(&source, &key, &e), &e, code, cause);
    assert_null(key);
    assert_null(strstr(e.text, "AAECAwQF"));
}

TEST_CASE(line_ends_quotes_a_byte_order_mark_and_missing_padding_do_not_change_a_key)
{
    static const char *const texts[] = {KEY_A,
                                        KEY_A "\n",
                                        "\xef\xbb\xbf" KEY_A "\r\n",
                                        " \t" KEY_A " \n\n",
                                        "\"" KEY_A "\"\r\n",
                                        "'" KEY_A "'",
                                        "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8"};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        assert_is_key_a(known_master_key(texts[i]));
    }
}

TEST_CASE(a_text_that_is_no_key_is_refused_with_the_cause_and_is_not_shown)
{
    static const char *const rows[][2] = {
        {"\n", "empty"},
        {"\"\"", "empty"},
        {"\"" KEY_A, "not valid base64"},
        {"AAECAwQFBgcICQoLDA0ODw==", "short (16 bytes)"},
        {"AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8gISIj", "long (36 bytes)"},
        {"AAECAwQF is my passphrase", "not valid base64"},
        {KEY_A "\n" KEY_B "\n", "more than one line"},
        {"\xff\xfeQ", "UTF-16"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_refused((struct master_key_source){.text = rows[i][0]}, Q_INVALID, rows[i][1]);
    }
}

TEST_CASE(there_is_one_source_or_none)
{
    assert_null(read_key((struct master_key_source){.file = ""}));
    assert_refused((struct master_key_source){.text = KEY_A, .command = "true"}, Q_INVALID, "more than one");
}

TEST_CASE(a_key_file_is_read_unless_every_user_can_change_it)
{
    char path[] = "/tmp/quorate-key-XXXXXX";
    struct master_key_source source = {.file = path};
    int fd = mkstemp(path);

    assert_int_equal(write(fd, KEY_A "\n", 45), 45);
    close(fd);
    assert_is_key_a(read_key(source));

    chmod(path, 0666);
    assert_refused(source, Q_DENIED, "chmod");

    unlink(path);
    assert_refused(source, Q_INVALID, path);
}

TEST_CASE(a_key_in_place_of_a_path_is_not_shown)
{
    assert_refused((struct master_key_source){.file = KEY_A}, Q_INVALID, "in place of the path");
}

TEST_CASE(a_command_gives_the_key_only_if_it_succeeds)
{
    assert_is_key_a(read_key((struct master_key_source){.command = "echo " KEY_A}));
    assert_refused((struct master_key_source){.command = "echo " KEY_A "; exit 3"}, Q_INVALID, "status 3");
    assert_refused((struct master_key_source){.command = "kill -9 $$"}, Q_INVALID, "signal 9");
    assert_refused((struct master_key_source){.command = "true"}, Q_INVALID, "empty");
    assert_refused((struct master_key_source){.command = "yes"}, Q_INVALID, "too long");
}

TEST_CASE(a_failed_command_is_noticed_in_a_program_that_ignores_sigchld)
{
    sighandler_t before = signal(SIGCHLD, SIG_IGN);

    assert_is_key_a(read_key((struct master_key_source){.command = "echo " KEY_A}));
    assert_refused((struct master_key_source){.command = "echo " KEY_A "; exit 3"}, Q_INVALID, "status 3");
    assert_refused((struct master_key_source){.command = "echo " KEY_A "; kill 0"}, Q_INVALID, "signal");
    signal(SIGCHLD, before);
}

TEST_CASE(a_command_may_read_a_descriptor_that_the_program_has_inherited)
{
    char command[40];
    int ends[2];

    assert_int_equal(pipe(ends), 0);
    dprintf(ends[1], KEY_A);
    close(ends[1]);
    snprintf(command, sizeof command, "cat /dev/fd/%d", ends[0]);
    assert_is_key_a(read_key((struct master_key_source){.command = command}));
    close(ends[0]);
}
