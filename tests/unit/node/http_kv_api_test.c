#include "tests/unit/node/api_world.h"

static struct reply put(struct api_world *w, const char *target, const char *headers, const char *value)
{
    return ask(w, "PUT", target, headers, value);
}

API_TEST(a_value_is_put_and_got_and_deleted)
{
    struct reply r = put(w, "/v1/kv/ns/key", "", "value");
    expect(r, 200, "{\"version\":1,\"index\":1}");
    expect_header(r, "ETag", "\"1\"");
    expect_header(r, "X-Quorate-Index", "1");

    r = get(w, "/v1/kv/ns/key");
    expect(r, 200, "value");
    expect_header(r, "ETag", "\"1\"");
    expect_header(r, "Content-Type", "application/octet-stream");
    expect_header(r, "X-Quorate-Index", "1");

    expect(put(w, "/v1/kv/ns/key", "", ""), 200, "{\"version\":2,\"index\":2}");
    expect(get(w, "/v1/kv/ns/key"), 200, "");
    r = ask(w, "HEAD", "/v1/kv/ns/key", "", NULL);
    expect(r, 200, "");
    expect_header(r, "ETag", "\"2\"");

    r = ask(w, "DELETE", "/v1/kv/ns/key", "", NULL);
    expect(r, 200, "{\"version\":0,\"deleted\":true,\"index\":3}");
    assert_null(reply_header(r, "ETag"));
    r = get(w, "/v1/kv/ns/key");
    expect(r, 404, "{\"error\":\"no such key\",\"reason\":\"not_found\"}");
    expect_header(r, "X-Quorate-Index", "3");
    expect(ask(w, "HEAD", "/v1/kv/ns/key", "", NULL), 404, "");
}

API_TEST(namespaces_are_listed_and_counted)
{
    expect(get(w, "/v1/kv/"), 200, "{\"namespaces\":[]}");
    put(w, "/v1/kv/b/1", "", "");
    put(w, "/v1/kv/a/1", "", "");
    put(w, "/v1/kv/b/2", "", "");

    expect(get(w, "/v1/kv/"), 200, "{\"namespaces\":[{\"namespace\":\"a\"},{\"namespace\":\"b\"}]}");
    expect(get(w, "/v1/kv/?count&level=none"), 200,
           "{\"namespaces\":[{\"namespace\":\"a\",\"keys\":1},{\"namespace\":\"b\",\"keys\":2}]}");
}

API_TEST(keys_are_bytes)
{
    assert_int_equal(put(w, "/v1/kv/ns/a%2Fb%20c", "", "1").status, 200);
    expect(get(w, "/v1/kv/ns/a/b%20c"), 200, "1"); /* the same key */
    assert_int_equal(put(w, "/v1/kv/ns/%00%ff", "", "2").status, 200);
    expect(get(w, "/v1/kv/ns/%00%FF"), 200, "2");
    expect(get(w, "/v1/kv/ns/%00"), 404, "{\"error\":\"no such key\",\"reason\":\"not_found\"}");
    assert_int_equal(put(w, "/v1/kv/ns/a+b", "", "3").status, 200);
    expect(get(w, "/v1/kv/ns/a%2Bb"), 200, "3");
    expect(get(w, "/v1/kv/n%73/a%2Bb"), 200, "3");
}

API_TEST(conditions_hold_or_change_nothing)
{
    expect(put(w, "/v1/kv/ns/k", "If-Match: *\r\n", "a"), 412,
           "{\"error\":\"the condition does not hold: there is no such "
           "key\",\"reason\":\"condition_failed\",\"version\":0}");
    expect(put(w, "/v1/kv/ns/k", "If-Match: \"1\"\r\n", "a"), 412,
           "{\"error\":\"the condition does not hold: there is no such "
           "key\",\"reason\":\"condition_failed\",\"version\":0}");
    assert_int_equal(put(w, "/v1/kv/ns/k", "If-None-Match: *\r\n", "a").status, 200);
    struct reply r = put(w, "/v1/kv/ns/k", "If-None-Match: *\r\n", "b");
    uint64_t version = strtoull(reply_header(r, "ETag") + 1, NULL, 10);
    char expected[200], header[100];
    snprintf(expected, sizeof expected,
             "{\"error\":\"the condition does not hold: the key has version "
             "%llu\",\"reason\":\"condition_failed\",\"number\":%llu,\"version\":%llu}",
             (unsigned long long)version, (unsigned long long)version, (unsigned long long)version);
    expect(r, 412, expected);
    snprintf(header, sizeof header, "If-Match: \"%llu\"\r\n", (unsigned long long)version + 1);
    expect(put(w, "/v1/kv/ns/k", header, "b"), 412, expected);
    expect(ask(w, "DELETE", "/v1/kv/ns/k", header, NULL), 412, expected);
    expect(get(w, "/v1/kv/ns/k"), 200, "a");
    snprintf(header, sizeof header, "If-Match: \"%llu\"\r\n", (unsigned long long)version);
    assert_int_equal(put(w, "/v1/kv/ns/k", header, "b").status, 200);
    assert_int_equal(put(w, "/v1/kv/ns/k", "If-Match: *\r\n", "c").status, 200);
    expect(get(w, "/v1/kv/ns/k"), 200, "c");
}

API_TEST(a_known_version_is_not_sent_again)
{
    put(w, "/v1/kv/ns/k", "", "a");
    struct reply r = ask(w, "GET", "/v1/kv/ns/k", "If-None-Match: \"1\"\r\n", NULL);
    expect(r, 304, "");
    expect_header(r, "ETag", "\"1\"");
    expect(ask(w, "GET", "/v1/kv/ns/k", "If-None-Match: \"2\"\r\n", NULL), 200, "a");
    static const struct {
        const char *tags;
        int status;
    } cases[] = {{"W/\"1\"", 304}, {"\"7\", \"1\"", 304}, {"\"a,b\", W/\"x-y\",\"1\"", 304},
                 {"*", 304},       {"\"11\"", 200},       {"\"7\", \"21\"", 200},
                 {"1", 304},       {"\"1", 200},          {"w/\"1\"", 200}};
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char header[100];
        snprintf(header, sizeof header, "If-None-Match: %s\r\n", cases[i].tags);
        assert_int_equal(ask(w, "GET", "/v1/kv/ns/k", header, NULL).status, cases[i].status);
    }
}

API_TEST(bad_requests_are_told_in_json_and_go_nowhere)
{
    static const struct {
        const char *method, *target, *headers, *error;
    } cases[] = {
        {"PUT", "/v1/kv/ns/k", "If-Match: 7\r\n",
         "If-Match must be * or one version in quotes, such as \\\"7\\\""},
        {"PUT", "/v1/kv/ns/k", "If-Match: \"a\"\r\n",
         "If-Match must be * or one version in quotes, such as \\\"7\\\""},
        {"PUT", "/v1/kv/ns/k", "If-Match: \"1\", \"2\"\r\n",
         "If-Match must be * or one version in quotes, such as \\\"7\\\""},
        {"PUT", "/v1/kv/ns/k", "If-Match: \"99999999999999999999\"\r\n",
         "If-Match must be * or one version in quotes, such as \\\"7\\\""},
        {"PUT", "/v1/kv/ns/k", "If-None-Match: \"1\"\r\n", "If-None-Match of a write can only be *"},
        {"DELETE", "/v1/kv/ns/k", "If-Match: *\r\nIf-None-Match: *\r\n",
         "If-Match and If-None-Match together"},
        {"PUT", "/v1/kv/ns", "", "the path has no key: /v1/kv/{namespace}/{key}"},
        {"PUT", "/v1/kv/ns/", "", "a key has 1 to 4096 bytes, this one has 0"},
        {"GET", "/v1/kv/ns/", "", "a key has 1 to 4096 bytes, this one has 0"},
        {"GET", "/v1/kv//k", "", "a namespace has 1 to 128 bytes, this one has 0"},
        {"GET", "/v1/kv/n%20s/k", "", "a namespace holds only letters, digits, '_', '.' and '-'"},
        {"GET", "/v1/kv/ns/%zz", "", "the key has a malformed percent escape"},
        {"GET", "/v1/kv/%zz/k", "", "the namespace has a malformed percent escape"},
        {"GET", "/v1/kv/ns/k?level=weird", "", "level must be none, weak, linearizable or strong"},
        {"GET", "/v1/kv/ns?limit=0", "", "limit must be a number from 1 to 10000"},
        {"GET", "/v1/kv/ns?limit=10001", "", "limit must be a number from 1 to 10000"},
        {"GET", "/v1/kv/ns?limit=x", "", "limit must be a number from 1 to 10000"},
        {"GET", "/v1/kv/ns?after=a&after_base64=YQ==", "", "after and after_base64 together"},
        {"GET", "/v1/kv/ns?after_base64=%3F", "", "after_base64 is not base64 of a key"},
        {"GET", "/v1/kv/ns/k?timeout=soon", "", "timeout is not a valid duration"},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char expected[200];
        struct reply r = ask(w, cases[i].method, cases[i].target, cases[i].headers, NULL);
        snprintf(expected, sizeof expected, "{\"error\":\"%s\",\"reason\":\"invalid\"}", cases[i].error);
        expect(r, 400, expected);
        expect_header(r, "Content-Type", "application/json; charset=utf-8");
    }
    static char target[6000];
    snprintf(target, sizeof target, "/v1/kv/ns/%05000d", 0);
    assert_int_equal(put(w, target, "", "x").status, 400);
    expect(post(w, "/v1/kv/ns/k", "x"), 405,
           "{\"error\":\"POST chooses the key itself: /v1/kv/{namespace}\",\"reason\":\"invalid\"}");
    assert_int_equal(w->replica.submitted, 0);
}

static struct reply patch(struct api_world *w, const char *target, const char *headers, const char *value)
{
    char all[200];

    snprintf(all, sizeof all, "Content-Type: application/merge-patch+json; charset=utf-8\r\n%s", headers);
    return ask(w, "PATCH", target, all, value);
}

API_TEST(a_merge_patch_changes_a_value)
{
    put(w, "/v1/kv/ns/a", "", "{\"b\":1,\"c\":2}");

    struct reply r = patch(w, "/v1/kv/ns/a", "If-Match: \"1\"\r\n", "{\"b\":null}");
    expect(r, 200, "{\"version\":2,\"index\":2}");
    expect_header(r, "ETag", "\"2\"");
    expect(get(w, "/v1/kv/ns/a"), 200, "{\"c\":2}");
    r = patch(w, "/v1/kv/ns/a", "If-Match: \"1\"\r\n", "{\"c\":3}");
    expect(r, 412,
           "{\"error\":\"the condition does not hold: the key has version "
           "2\",\"reason\":\"condition_failed\",\"number\":2,\"version\":2}");
    expect_header(r, "ETag", "\"2\"");
    expect(patch(w, "/v1/kv/ns/b", "If-Match: *\r\n", "{}"), 412,
           "{\"error\":\"the condition does not hold: there is no such "
           "key\",\"reason\":\"condition_failed\",\"version\":0}");
    expect(patch(w, "/v1/kv/ns/b", "If-Match: \"7\"\r\n", "{}"), 412,
           "{\"error\":\"the condition does not hold: there is no such "
           "key\",\"reason\":\"condition_failed\",\"version\":0}");
    assert_int_equal(patch(w, "/v1/kv/ns/b", "If-None-Match: *\r\n", "{}").status, 200);
    expect(patch(w, "/v1/kv/ns/b", "", ""), 400,
           "{\"error\":\"the patch is not JSON\",\"reason\":\"invalid\"}");
    expect(patch(w, "/v1/kv/ns/b", "", "\"\xff\""), 400,
           "{\"error\":\"the patch is not JSON: it is not UTF-8\",\"reason\":\"invalid\"}");
    put(w, "/v1/kv/ns/b", "", "text");
    expect(
        patch(w, "/v1/kv/ns/b", "", "{}"), 409,
        "{\"error\":\"the value of the key is not JSON, so it cannot be patched\",\"reason\":\"conflict\"}");
    r = ask(w, "PATCH", "/v1/kv/ns/b", "Content-Type: application/json\r\n", "{}");
    assert_int_equal(r.status, 415);
    expect_header(r, "Accept-Patch", "application/merge-patch+json");
}

API_TEST(a_value_without_a_key_gets_its_hash)
{
    static const char empty[] =
        "{\"key\":\"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855\","
        "\"version\":1,\"index\":";

    for (int i = 0; i < 2; i++) {
        struct reply r = post(w, "/v1/kv/ns", "");
        assert_int_equal(r.status, 200);
        assert_int_equal(strncmp(r.body, empty, sizeof empty - 1), 0);
    }
    assert_int_equal(post(w, "/v1/kv/n%20s", "").status, 400);
    assert_int_equal(ask(w, "POST", "/v1/kv/ns", "If-Match: *\r\n", "x").status, 400);
}

API_TEST(a_flag_that_says_false_is_off)
{
    const char *const off[] = {"false", "0", "no", "OFF"};

    put(w, "/v1/kv/ns/a", "", "x");
    expect(get(w, "/v1/kv/ns?count=true"), 200, "{\"count\":1}");
    expect(get(w, "/v1/kv/ns?count="), 200, "{\"count\":1}");
    for (size_t i = 0; i < sizeof off / sizeof off[0]; i++) {
        char path[64];
        snprintf(path, sizeof path, "/v1/kv/ns?count=%s", off[i]);
        expect(get(w, path), 200, "{\"keys\":[{\"key\":\"a\",\"version\":1}],\"more\":false}");
    }
    assert_int_equal(put(w, "/v1/kv/ns/a?dry_run=false", "", "y").status, 200);
    assert_int_equal(put(w, "/v1/kv/ns/a?dry-run", "", "z").status, 400); /* not for keys: nothing was done */
    expect(get(w, "/v1/kv/ns/a"), 200, "y");
}

API_TEST(a_key_says_when_it_expires)
{
    expect(put(w, "/v1/kv/ns/a?ttl=36500d", "", "x"), 200, "{\"version\":1,\"index\":1}");
    expect(put(w, "/v1/kv/ns/b?ttl=1s", "", "x"), 200, "{\"version\":1,\"index\":2}");

    struct reply r = get(w, "/v1/kv/ns/a");
    expect(r, 200, "x");
    expect_header(r, "X-Quorate-Expires", "4853600000000");
    expect(get(w, "/v1/kv/ns/b"), 404, "{\"error\":\"no such key\",\"reason\":\"not_found\"}");
    expect(get(w, "/v1/kv/ns"), 200,
           "{\"keys\":[{\"key\":\"a\",\"version\":1,\"expires\":4853600000000}],\"more\":false}");
    expect(get(w, "/v1/kv/ns?count"), 200, "{\"count\":1}");
    expect(put(w, "/v1/kv/ns/a?ttl=soon", "", "x"), 400,
           "{\"error\":\"\\\"soon\\\" is no duration with a unit: write 500ms, 30s, 5m, 2h or "
           "7d\",\"reason\":\"invalid\"}");
    expect(put(w, "/v1/kv/ns/a?ttl=0", "", "x"), 400,
           "{\"error\":\"ttl must be more than 0\",\"reason\":\"invalid\"}");
    assert_int_equal(put(w, "/v1/kv/ns/a?ttl=60", "", "x").status, 400); /* seconds? */
    expect(put(w, "/v1/kv/ns/a?ttl=1d", "If-None-Match: *\r\n", "x"), 412,
           "{\"error\":\"the condition does not hold: the key has version "
           "1\",\"reason\":\"condition_failed\",\"number\":1,\"version\":1}");
}

API_TEST(version_0_is_that_of_no_key)
{
    expect(put(w, "/v1/kv/ns/a", "If-Match: \"0\"\r\n", "x"), 200, "{\"version\":1,\"index\":1}");
    assert_int_equal(put(w, "/v1/kv/ns/a", "If-Match: \"0\"\r\n", "y").status, 412);
    assert_int_equal(ask(w, "GET", "/v1/kv/ns/a", "If-None-Match: 1\r\n", NULL).status, 304);
    assert_int_equal(ask(w, "GET", "/v1/kv/ns/a", "If-None-Match: 11\r\n", NULL).status, 200);
}

API_TEST(who_waits_for_a_key_or_a_list_hears_when_a_key_expires)
{
    struct env *env = &w->replica.env;
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now); /* the store's */
    w->replica.clock_goes_from_us = env_now_us(env) -
                                    ((uint64_t)now.tv_sec * 1000 - env_wall_ms(env)) * 1000 -
                                    (uint64_t)now.tv_nsec / 1000;
    expect(put(w, "/v1/kv/ns/a?ttl=300ms", "", "x"), 200, "{\"version\":1,\"index\":1}");
    expect(ask(w, "GET", "/v1/kv/ns/a?wait=60s", "If-None-Match: \"1\"\r\n", NULL), 404,
           "{\"error\":\"no such key\",\"reason\":\"not_found\"}");

    put(w, "/v1/kv/ns/a?ttl=300ms", "", "x");
    char tag[80];
    snprintf(tag, sizeof tag, "If-None-Match: %s\r\n", reply_header(get(w, "/v1/kv/ns"), "ETag"));
    expect(ask(w, "GET", "/v1/kv/ns?wait=60s", tag, NULL), 200, "{\"keys\":[],\"more\":false}");
}

API_TEST(what_the_first_release_does_not_know_is_refused_until_all_are_upgraded)
{
    w->replica.first_release = true;

    struct reply r = put(w, "/v1/kv/ns/a?ttl=1d", "", "x");
    expect_part(r, 503, "a member does not know this yet");
    assert_non_null(reply_header(r, "Retry-After"));
    assert_int_equal(patch(w, "/v1/kv/ns/a", "", "{}").status, 503);
    expect(put(w, "/v1/kv/ns/a", "", "x"), 200, "{\"version\":1,\"index\":3}");
}

API_TEST(listing_goes_on_from_where_it_stopped)
{
    put(w, "/v1/kv/ns/a1", "", "x");
    put(w, "/v1/kv/ns/a2", "", "yy");
    put(w, "/v1/kv/ns/a%ff", "", "");
    put(w, "/v1/kv/ns/b", "", "z");
    put(w, "/v1/kv/other/a1", "", "o");
    expect(get(w, "/v1/kv/ns"), 200,
           "{\"keys\":[{\"key\":\"a1\",\"version\":1},{\"key\":\"a2\",\"version\":1},"
           "{\"key_base64\":\"Yf8=\",\"version\":1},{\"key\":\"b\",\"version\":1}],\"more\":false}");
    expect(get(w, "/v1/kv/ns?prefix=a&limit=2&values"), 200,
           "{\"keys\":[{\"key\":\"a1\",\"version\":1,\"value\":\"eA==\"},"
           "{\"key\":\"a2\",\"version\":1,\"value\":\"eXk=\"}],\"more\":true,\"next\":\"a2\"}");
    expect(get(w, "/v1/kv/ns?limit=1&after=a2"), 200,
           "{\"keys\":[{\"key_base64\":\"Yf8=\",\"version\":1}],\"more\":true,\"next_base64\":\"Yf8=\"}");
    expect(get(w, "/v1/kv/ns?limit=1&after_base64=Yf8%3D"), 200,
           "{\"keys\":[{\"key\":\"b\",\"version\":1}],\"more\":false}");
    expect(get(w, "/v1/kv/ns?prefix=a%ff"), 200,
           "{\"keys\":[{\"key_base64\":\"Yf8=\",\"version\":1}],\"more\":false}");
    expect(get(w, "/v1/kv/empty"), 200, "{\"keys\":[],\"more\":false}");
    assert_int_equal(w->replica.formatted, 6);
}

API_TEST(keys_are_counted_without_being_sent)
{
    const char *const keys[] = {"a1", "a2", "a%ff", "a%ff%ff", "b", "%ff"};
    for (unsigned i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        char target[40];
        snprintf(target, sizeof target, "/v1/kv/ns/%s", keys[i]);
        assert_int_equal(put(w, target, "", "x").status, 200);
    }
    put(w, "/v1/kv/other/a1", "", "o");

    expect(get(w, "/v1/kv/ns?count"), 200, "{\"count\":6}");
    expect(get(w, "/v1/kv/ns?count&limit=2"), 200, "{\"count\":6}");
    expect(get(w, "/v1/kv/ns?count&prefix=a"), 200, "{\"count\":4}");
    expect(get(w, "/v1/kv/ns?count&prefix=a%ff"), 200, "{\"count\":2}");
    expect(get(w, "/v1/kv/ns?count&prefix=%ff"), 200, "{\"count\":1}");
    expect(get(w, "/v1/kv/ns?count&prefix=a&after=a1"), 200, "{\"count\":3}");
    expect(get(w, "/v1/kv/ns?count&level=strong"), 200, "{\"count\":6}");
    expect(get(w, "/v1/kv/empty?count"), 200, "{\"count\":0}");
    assert_int_equal(get(w, "/v1/kv/n%20s?count").status, 400);
    assert_int_equal(get(w, "/v1/kv/ns?count&after=a&after_base64=YQ==").status, 400);
}

API_TEST(a_client_that_knows_an_old_count_gets_the_new_one)
{
    char header[120];
    put(w, "/v1/kv/ns/a", "", "");
    struct reply r = get(w, "/v1/kv/ns?count");
    snprintf(header, sizeof header, "If-None-Match: %s\r\n", reply_header(r, "ETag"));

    assert_int_equal(ask(w, "GET", "/v1/kv/ns?count", header, NULL).status, 304);
    put(w, "/v1/kv/ns/b", "", "");
    expect(ask(w, "GET", "/v1/kv/ns?count", header, NULL), 200, "{\"count\":2}");
}

API_TEST(reads_are_linearizable_unless_asked_otherwise)
{
    get(w, "/v1/kv/ns/k");
    assert_int_equal(w->replica.seen.level, READ_LINEARIZABLE);
    assert_int_equal(w->replica.seen.index_timeout_ms, 10000);
    get(w, "/v1/kv/ns");
    assert_int_equal(w->replica.seen.level, READ_LINEARIZABLE);
    get(w, "/v1/kv/ns/k?level=none&freshness=1s");
    assert_int_equal(w->replica.seen.level, READ_NONE);
    assert_int_equal(w->replica.seen.freshness_us, 1000000);
    get(w, "/v1/kv/ns?level=weak");
    assert_int_equal(w->replica.seen.level, READ_WEAK);
    put(w, "/v1/kv/ns/k", "", "v");
    expect(get(w, "/v1/kv/ns/k?level=strong"), 200, "v");
    assert_int_equal(w->replica.seen.level, READ_STRONG);
}

API_TEST(errors_of_the_replica_are_json)
{
    static const struct {
        enum error_code code;
        int status;
        const char *body;
    } cases[] = {
        {Q_NO_LEADER, 503, "{\"error\":\"leader not found\",\"reason\":\"no_leader\"}"},
        {Q_BUSY, 503, "{\"error\":\"why\",\"reason\":\"busy\"}"},
        {Q_TIMEOUT, 503, "{\"error\":\"why\",\"reason\":\"timeout\"}"},
        {Q_TOO_BIG, 413, "{\"error\":\"why\",\"reason\":\"too_big\"}"},
        {Q_NO_SPACE, 507, "{\"error\":\"why\",\"reason\":\"no_space\"}"},
        {Q_CONFLICT, 503, "{\"error\":\"why\",\"reason\":\"conflict\"}"},
        {Q_NOT_LEADER, 503, "{\"error\":\"why\",\"reason\":\"not_leader\"}"},
        {Q_UNKNOWN, 503, "{\"error\":\"why\",\"reason\":\"unknown\",\"outcome\":\"unknown\"}"},
    };
    w->replica.status.leader = 0;
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        error_set(&w->replica.fail, cases[i].code, "why");
        struct reply r = put(w, "/v1/kv/ns/k", "", "v");
        expect(r, cases[i].status, cases[i].body);
        assert_true((reply_header(r, "Retry-After") != NULL) == (cases[i].code == Q_BUSY));
    }
    w->replica.status.leader = 2;
    error_set(&w->replica.fail, Q_NOT_LEADER, "why");
    struct reply r = put(w, "/v1/kv/ns/k%2F?redirect", "", "v");
    expect(r, 301, "");
    expect_header(r, "Location", "http://10.0.0.2:4001/v1/kv/ns/k%2F?redirect");
}
