/* The file of accounts: what it may say. Its mistakes are in tests/sessions/settings.session. */
#include "http/access/accounts.h"

#include <sodium.h>

#include "tests/unit/test.h"

/* Those of a test, which are released at its end. */
static struct accounts *parsed[32];
static unsigned parsed_count;

static int tear_down(void **state)
{
    while (parsed_count > 0) {
        accounts_release(parsed[--parsed_count]);
    }
    return 0;
}

#define ACCOUNTS_TEST(name) TEST_CASE_WITH(name, NULL, tear_down)

static struct accounts *parse(const char *text)
{
    struct accounts *a;
    struct error e;

    if (accounts_parse(text, strlen(text), "FILE", &a, &e) != 0) {
        fail_msg("%s", e.text);
    }
    parsed[parsed_count++] = a;
    return a;
}

static struct account *find(struct accounts *a, const char *name)
{
    struct account *one = accounts_find(a, name, strlen(name));

    assert_non_null(one);
    return one;
}

static bool fits(const struct account *a, const char *password)
{
    return a->password != NULL && accounts_check_password(a->password, a->hashed, password) == 0;
}

ACCOUNTS_TEST(a_file_of_rqlite_works_unchanged)
{
    struct accounts *a = parse("[\n"
                               "  {\"username\": \"bob\", \"password\": \"secret1\", \"perms\": [\"all\"]},\n"
                               "  {\"username\": \"mary\", \"password\": \"secret2\", \"perms\": [\"query\", "
                               "\"backup\", \"join\", \"join-read-only\", \"leader-ops\", "
                               "\"join-read-replica\", \"join_as\", \"cdc-hwm-update\"]},\n"
                               "  {\"username\": \"*\", \"perms\": [\"status\", \"ready\"]}\n"
                               "]\n");

    assert_true(fits(find(a, "bob"), "secret1"));
    assert_false(fits(find(a, "bob"), "secret2"));
    assert_true(rights_have(&find(a, "bob")->rights, RIGHT_LOAD | RIGHT_PRIVACY));
    assert_int_equal(find(a, "mary")->rights.bits, RIGHT_QUERY | RIGHT_BACKUP | RIGHT_JOIN |
                                                       RIGHT_JOIN_READ_ONLY | RIGHT_LEADER_OPS |
                                                       RIGHT_STATUS | RIGHT_READY);
    assert_int_equal(a->everybody->rights.bits, RIGHT_STATUS | RIGHT_READY);
}

#define TOKEN "\"0000000000000000000000000000000000000000000000000000000000000001\""

TEST_CASE(a_login_that_would_not_protect_its_account_is_refused)
{
    static const char *const cases[][2] = {
        {"[{\"username\":\"*\",\"password\":\"p\"}]", "every client"},
        {"[{\"token_sha256\":" TOKEN ",\"username\":\"*\"}]", "every client"},
        {"[{\"username\":\"*\",\"certificate\":\"DNS:app\"}]", "every client"},
        {"[{\"username\":\"a\",\"password\":\"$6$salt$hash\"}]", "quorate account hash"},
        {"[{\"username\":\"a\",\"token_sha256\":" TOKEN "},{\"username\":\"b\",\"token_sha256\":" TOKEN "}]",
         "same token"},
    };
    struct accounts *a;
    struct error e;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(accounts_parse(cases[i][0], strlen(cases[i][0]), "FILE", &a, &e), Q_INVALID);
        assert_says(e.text, cases[i][1]);
    }
}

ACCOUNTS_TEST(an_account_may_repeat_its_token_as_the_new_one)
{
    parse("[{\"username\":\"a\",\"token_sha256\":" TOKEN ",\"new_token_sha256\":" TOKEN "}]");
}

ACCOUNTS_TEST(an_account_may_do_what_everybody_may)
{
    struct accounts *a = parse("[{\"username\":\"x\",\"perms\":[\"query\",\"call:a\"]},"
                               "{\"username\":\"*\",\"perms\":[\"ready\",\"call:b.*\"]}]");
    const struct rights *rights = &find(a, "x")->rights;

    assert_int_equal(rights->bits, RIGHT_QUERY | RIGHT_READY);
    assert_true(rights_name_call(rights, "a", 1));
    assert_true(rights_name_call(rights, "b.push", 6));
    assert_false(rights_name_call(rights, "ab", 2));
    assert_false(rights_name_call(rights, "b", 1));
}

ACCOUNTS_TEST(an_entry_without_a_password_has_none_and_not_that_of_another_one)
{
    struct accounts *a = parse("[{\"username\":\"a\",\"password\":\"p\"},{\"username\":\"b\"}]");

    assert_null(find(a, "b")->password);
    assert_int_equal(find(a, "b")->rights.bits, 0);
}

ACCOUNTS_TEST(a_hash_is_compared_and_is_no_password_itself)
{
    char hash[crypto_pwhash_STRBYTES], text[300];
    struct accounts *a;

    assert_true(sodium_init() >= 0);
    assert_int_equal(crypto_pwhash_str(hash, "p", 1, crypto_pwhash_OPSLIMIT_MIN, crypto_pwhash_MEMLIMIT_MIN),
                     0);
    snprintf(text, sizeof text, "[{\"username\":\"a\",\"password\":\"%s\"}]", hash);
    a = parse(text);

    assert_true(fits(find(a, "a"), "p"));
    assert_false(fits(find(a, "a"), "q"));
    assert_false(fits(find(a, "a"), hash));
}

ACCOUNTS_TEST(a_bcrypt_hash_of_rqlite_is_compared_and_is_no_password_itself)
{
    static const struct {
        const char *password, *hash;
    } hashes[] = {
        {"U*U", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"},
        {"p", "$2b$04$abcdefghijklmnopqrstuudMegMbPN37MbpdEfAtP66w1z0RBCtLG"},
        {"\xff\xff\xa3", "$2y$05$/OK.fbVrR/bpIqNJ5ianF.CE5elHaaO4EbggVDjb8P19RukzXSM3e"},
        {"\xff\xff\xa3", "$2a$05$/OK.fbVrR/bpIqNJ5ianF.CE5elHaaO4EbggVDjb8P19RukzXSM3e"},
    };

    for (size_t i = 0; i < sizeof hashes / sizeof hashes[0]; i++) {
        char text[200];
        snprintf(text, sizeof text, "[{\"username\":\"a\",\"password\":\"%s\"}]", hashes[i].hash);
        struct account *a = find(parse(text), "a");

        assert_true(fits(a, hashes[i].password));
        assert_false(fits(a, "q"));
        assert_false(fits(a, hashes[i].hash));
    }
}

ACCOUNTS_TEST(a_certificate_finds_its_account_by_a_whole_name)
{
    struct accounts *a = parse("[{\"username\":\"a\"},{\"username\":\"b\",\"certificate\":\"email:b@x.org\"},"
                               "{\"username\":\"c\",\"certificate\":\"DNS:c.x.org\"}]");
    struct accounts *other =
        parse("[{\"username\":\"b\"},{\"username\":\"c\",\"certificate\":\"DNS:c.x.org\"}]");
    struct account *b = find(a, "b"), *c = find(a, "c");

    assert_ptr_equal(accounts_find_certificate(a, "email:b@x.org"), b);
    assert_ptr_equal(accounts_find_certificate(a, "DNS:c.x.org"), c);
    assert_null(accounts_find_certificate(a, "DNS:d.c.x.org"));
    assert_null(accounts_find_certificate(a, "URI:c.x.org"));
    assert_null(accounts_find_certificate(a, ""));

    accounts_replace(a, other);
    assert_null(account_now(b, 1));
    assert_ptr_equal(account_now(c, 1), find(other, "c"));
}

static bool are_equal(const char *one, const char *other)
{
    struct accounts *a = parse(one), *b = parse(other);

    return memcmp(a->digest, b->digest, ACCOUNTS_DIGEST_BYTES) == 0;
}

ACCOUNTS_TEST(a_digest_tells_what_differs_but_no_password_and_no_token)
{
    static const char one[] =
        "[{\"username\":\"a\",\"password\":\"p\",\"perms\":[\"query\"]},{\"username\":\"b\"}]";
    static const char *const equal[] = {
        "[{\"username\":\"b\"}, {\"perms\":[\"query\"],\"username\":\"a\",\"password\":\"p\"}]",
        "[{\"username\":\"a\",\"password\":\"other\",\"perms\":[\"query\"]},{\"username\":\"b\"}]",
    };
    static const char *const different[] = {
        "[{\"username\":\"a\",\"password\":\"p\",\"perms\":[\"query\"]}]",
        "[{\"username\":\"a\",\"perms\":[\"query\"]},{\"username\":\"b\"}]",
        "[{\"username\":\"a\",\"password\":\"p\",\"perms\":[\"all\"]},{\"username\":\"b\"}]",
        "[{\"username\":\"a\",\"password\":\"p\",\"perms\":[\"query\",\"call:x\"]},{\"username\":\"b\"}]",
        "[{\"username\":\"a\",\"password\":\"p\",\"perms\":[\"query\"]},{\"username\":\"b\",\"expires\":"
        "\"2027-01-01\"}]",
        "[{\"username\":\"a\",\"password\":\"p\",\"perms\":[\"query\"]},{\"username\":\"b\",\"certificate\":"
        "\"DNS:b\"}]",
        "[{\"username\":\"a\",\"password\":\"p\",\"perms\":[\"query\"]},{\"username\":\"*\",\"perms\":["
        "\"ready\"]}]",
    };

    for (size_t i = 0; i < sizeof equal / sizeof equal[0]; i++) {
        assert_true(are_equal(one, equal[i]));
    }
    for (size_t i = 0; i < sizeof different / sizeof different[0]; i++) {
        assert_false(are_equal(one, different[i]));
    }
}

ACCOUNTS_TEST(who_logged_in_stays_logged_in_unless_the_password_changed)
{
    struct accounts *a =
        parse("[{\"username\":\"a\",\"password\":\"p\",\"perms\":[\"query\"]},"
              "{\"username\":\"b\",\"password\":\"p\"},{\"username\":\"c\",\"password\":\"p\"}]");
    struct accounts *other = parse("[{\"username\":\"b\",\"password\":\"q\"},"
                                   "{\"username\":\"a\",\"password\":\"p\",\"perms\":[\"execute\"]}]");
    struct account *one = find(a, "a"), *two = find(a, "b"), *three = find(a, "c");

    assert_ptr_equal(account_now(one, 1), one);
    accounts_replace(a, other);

    assert_ptr_equal(account_now(one, 1), find(other, "a"));
    assert_null(account_now(two, 1));
    assert_null(account_now(three, 1));
}

/* The SHA-256 of "a" and of "b". */
#define HASH_A "\"ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb\""
#define HASH_B "\"3e23e8160039594a33894f6564e1b1348bbd7a0088d42c4acb73eeaed59c009d\""

static bool are_fully_equal(const char *one, const char *other)
{
    return memcmp(parse(one)->full_digest, parse(other)->full_digest, ACCOUNTS_DIGEST_BYTES) == 0;
}

#define WITH_TOKENS(first, second) "[{\"username\":\"u\",\"token_sha256\":" first second "}]"
#define NEW_TOKEN(hash)            ",\"new_token_sha256\":" hash

ACCOUNTS_TEST(only_the_full_digest_shows_another_token)
{
    assert_true(are_equal(WITH_TOKENS(HASH_A, ""), WITH_TOKENS(HASH_B, "")));
    assert_false(are_fully_equal(WITH_TOKENS(HASH_A, ""), WITH_TOKENS(HASH_B, "")));
    assert_true(
        are_fully_equal(WITH_TOKENS(HASH_A, NEW_TOKEN(HASH_B)), WITH_TOKENS(HASH_B, NEW_TOKEN(HASH_A))));
}

#define WITH_PASSWORD(password, more) "[{\"username\":\"u\",\"password\":\"" password "\"}" more "]"
#define SALTED                                                                                               \
    ",{\"username\":\"v\",\"password\":\"$2b$04$abcdefghijklmnopqrstuuabcdefghijklmnopqrstuvwxyz01234\"}"

ACCOUNTS_TEST(the_full_digest_covers_a_plain_password_only_beside_a_salt_that_prevents_guessing)
{
    assert_true(are_fully_equal(WITH_PASSWORD("p", ""), WITH_PASSWORD("q", "")));
    assert_false(are_fully_equal(WITH_PASSWORD("p", SALTED), WITH_PASSWORD("q", SALTED)));
}

ACCOUNTS_TEST(a_client_stays_logged_in_as_long_as_its_own_token_is_valid)
{
    struct accounts *before = parse("[{\"username\":\"u\",\"token_sha256\":" HASH_A "}]");
    struct accounts *both =
        parse("[{\"new_token_sha256\":" HASH_B ",\"username\":\"u\",\"token_sha256\":" HASH_A "}]");
    struct accounts *after = parse("[{\"username\":\"u\",\"token_sha256\":" HASH_B "}]");
    struct account *with_old = accounts_find_token(before, "a", 1),
                   *with_new = accounts_find_token(both, "b", 1);

    accounts_replace(before, both);
    assert_string_equal(with_new->name, "u");
    assert_non_null(account_now(with_old, 1));
    assert_memory_not_equal(before->digest, both->digest, ACCOUNTS_DIGEST_BYTES);

    accounts_replace(both, after);
    assert_null(account_now(with_old, 1));
    assert_ptr_equal(account_now(with_new, 1), find(after, "u"));
}

ACCOUNTS_TEST(an_account_ends_when_it_expires)
{
    struct accounts *a = parse("[{\"username\":\"a\",\"expires\":\"2027-01-31\"},"
                               "{\"username\":\"b\",\"expires\":\"2027-01-31T00:00:01Z\"}]");
    uint64_t day = UINT64_C(1801353600000);

    assert_non_null(account_now(find(a, "a"), day - 1));
    assert_null(account_now(find(a, "a"), day));
    assert_non_null(account_now(find(a, "b"), day));
    assert_null(account_now(find(a, "b"), day + 1000));
}
