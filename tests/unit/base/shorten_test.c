#include "base/shorten.h"

#include <errno.h>

#include "base/error.h"
#include "base/utf8.h"
#include "tests/unit/test.h"

/* Returns BEGIN, then PART so often that it has about N bytes, then END. Static until the next call. */
static const char *repeated(const char *begin, const char *part, size_t n, const char *end)
{
    static char text[8192];
    char *at = stpcpy(text, begin);

    while (at < text + n) {
        at = stpcpy(at, part);
    }
    stpcpy(at, end);
    return text;
}

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

TEST_CASE(a_message_that_just_fits_is_whole)
{
    char text[8];

    assert_true(shorten_printf(text, sizeof text, "%s/%d", "/srv", 12));
    assert_string_equal(text, "/srv/12");
    assert_false(shorten_printf(text, sizeof text, "%s/%d", "/srv", 123));
    assert_string_equal(text, "/s...23");
}

TEST_CASE(a_long_path_loses_its_middle_and_the_advice_stays)
{
    const char *path = repeated("/srv", "/orders", 3000, "/node3");
    struct error e;

    error_errno(&e, ENOENT, "cannot open %s", path);
    error_wrap(&e, "option dir %s", path);
    error_append(&e, ": run mkdir %s first", path);

    assert_non_null(strstr(e.text, "option dir /srv/orders"));
    assert_non_null(strstr(e.text, "/node3: cannot open /srv/orders"));
    assert_non_null(strstr(e.text, "/node3: No such file or directory: run mkdir /srv/orders"));
    assert_true(ends_with(e.text, "/node3 first"));
    for (const char *at = e.text; (at = strstr(at, " /srv")) != NULL; at++) {
        assert_non_null(memmem(at + 1, strcspn(at + 1, " "), SHORTEN_MARK, strlen(SHORTEN_MARK)));
    }
}

TEST_CASE(a_short_path_beside_a_long_one_stays_whole)
{
    struct error e;

    error_set(&e, Q_IO, "cannot copy %s to /srv/services-of-the-order-department/production/node3",
              repeated("/", "x", 1000, ""));

    assert_true(ends_with(e.text, "x to /srv/services-of-the-order-department/production/node3"));
}

TEST_CASE(every_cut_has_a_mark_and_keeps_characters_whole)
{
    static const char *const parts[] = {"/my data", "\u00e4", "\u20ac", "\U0001f600", "\U0001f600 ", " "};
    char text[ERROR_TEXT_MAX];

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        for (size_t size = sizeof SHORTEN_MARK; size <= sizeof text; size++) {
            assert_false(shorten_printf(text, size, "%s", repeated("", parts[i], 600, "")));

            assert_true(strlen(text) < size && utf8_valid(text, strlen(text)));
            assert_non_null(strstr(text, SHORTEN_MARK));
        }
    }
}

TEST_CASE(a_value_has_the_mark_only_if_it_is_longer)
{
    assert_string_equal(SHORTENED("abcd", 4), "abcd");
    assert_string_equal(SHORTENED("abcde", 4), "abcd...");
    assert_string_equal(SHORTENED("abc\u00e4", 4), "abc...");
    assert_string_equal(SHORTENED_N("abcde", 2, 4), "ab");
    assert_string_equal(SHORTENED_N(NULL, 0, 4), "");
}

TEST_CASE(advice_to_delete_has_the_whole_path_or_none)
{
    assert_string_equal(shorten_whole_or("/srv/node3", "its directory"), "/srv/node3");
    assert_string_equal(shorten_whole_or(repeated("", "/orders", 300, ""), "its directory"), "its directory");
}
