/* The answers of credential_process, and the cache of keys. No test here names a role:
 * tests/sessions/object_store_roles.session does that. */
#include <stdio.h>
#include <stdlib.h>

#include "backup/s3/temporary_keys.h"
#include "tests/unit/errors.h"

#define KEYS(id, more) "{\"Version\":1,\"AccessKeyId\":\"" id "\",\"SecretAccessKey\":\"hidden\"" more "}"
#define UNTIL(text)    ",\"SessionToken\":\"t\",\"Expiration\":\"" text "\""

static struct error e;
static struct credentials credentials = {.timeout_s = 60};

/* Starts with an empty cache. The command prints $ANSWER. */
static void new_source(void)
{
    static unsigned count;

    snprintf(credentials.process, sizeof credentials.process, "printf %%s \"$ANSWER\" # hidden %u", count++);
}

static int fill(time_t now, const char *answer)
{
    setenv("ANSWER", answer, 1);
    return temporary_keys_fill(&credentials, "", now, &e);
}

static const char *key_at(time_t now, const char *answer)
{
    must(fill(now, answer), &e);
    return credentials.key_id;
}

TEST_CASE(keys_are_cached_and_renewed_after_half_of_their_time)
{
    new_source();

    assert_string_equal(key_at(0, KEYS("a", UNTIL("1970-01-01T00:20:00Z"))), "a");
    assert_string_equal(credentials.token, "t");
    assert_string_equal(key_at(599, KEYS("b", "")), "a");
    assert_string_equal(key_at(700, KEYS("b", "")), "b");
    assert_string_equal(credentials.token, "");
}

TEST_CASE(keys_that_do_not_expire_are_renewed_after_15_minutes_or_when_the_clock_is_set_back)
{
    new_source();

    assert_string_equal(key_at(0, KEYS("a", ",\"Expiration\":null")), "a");
    assert_string_equal(key_at(899, KEYS("b", "")), "a");
    assert_string_equal(key_at(1000, KEYS("b", "")), "b");
    assert_string_equal(key_at(500, KEYS("c", "")), "c");
}

TEST_CASE(earlier_keys_are_used_while_the_source_fails_until_they_expire)
{
    new_source();
    key_at(0, KEYS("a", UNTIL("1970-01-01T01:20:00.123+01:00")));

    assert_string_equal(key_at(700, KEYS("b", UNTIL("soon"))), "a");
    assert_string_equal(key_at(701, KEYS("b", "")), "a"); /* the source is not asked for each request */
    assert_string_equal(key_at(1199, ""), "a");
    must_fail(fill(1200, ""), &e, Q_IO, "no keys from credential_process");
    assert_string_equal(key_at(1300, KEYS("c", "")), "c");
}

TEST_CASE(new_keys_are_used_though_the_clock_says_that_they_have_expired)
{
    new_source();

    assert_string_equal(key_at(5000, KEYS("a", UNTIL("1970-01-01T00:20:00Z"))), "a");
}

TEST_CASE(a_malformed_answer_is_named_and_not_shown)
{
    static const char *const rows[][2] = {
        {"hidden", "not JSON"},
        {"[1]", "Version"},
        {"{\"Version\":1,\"AccessKeyId\":\"hidden\"}", "SecretAccessKey"},
        {KEYS("hidden\\r\\nx: y", ""), "AccessKeyId"},
        {KEYS("a", ",\"SessionToken\":7"), "SessionToken"},
        {KEYS("a", UNTIL("2030-01-02T03:04:05")), "Expiration"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        new_source();
        must_fail(fill(0, rows[i][0]), &e, Q_IO, rows[i][1]);
        assert_null(strstr(e.text, "hidden"));
    }
}
