/* accounts: the file of accounts (http/access/accounts.h). Any bytes are refused with their line, are
 * UTF-16, or make accounts that can be found. */
#include <string.h>

#include "http/access/accounts.h"
#include "tests/fuzz/target.h"

static void check_account(struct accounts *a, const char *name)
{
    struct account *one = accounts_find(a, name, strlen(name));

    if (one != NULL && one->certificate != NULL) {
        FUZZ_CHECK(accounts_find_certificate(a, one->certificate) == one, "a certificate has one account");
        FUZZ_CHECK(strncmp(one->certificate, ACCOUNTS_NODE, strlen(ACCOUNTS_NODE)) != 0,
                   "a node is no account");
    }
}

static void run(const uint8_t *p, size_t n)
{
    struct accounts *a, *again;
    struct error e;

    if (accounts_parse((const char *)p, n, "FILE", &a, &e) != 0) {
        FUZZ_CHECK(e.code == Q_INVALID && (strncmp(e.text, "FILE, line ", 11) == 0 ||
                                           strncmp(e.text, "FILE is text in UTF-16", 22) == 0),
                   "an error has its line, or names the encoding");
        return;
    }
    FUZZ_CHECK(accounts_parse((const char *)p, n, "FILE", &again, &e) == 0, "it is read again");
    FUZZ_CHECK(memcmp(a->digest, again->digest, ACCOUNTS_DIGEST_BYTES) == 0,
               "equal files have equal digests");
    accounts_release(again);
    check_account(a, "app");
    check_account(a, "a");
    FUZZ_CHECK(a->everybody != NULL, "everybody may do something or nothing");
    accounts_release(a);
}

static void seeds(struct seeds *s, struct buf *b)
{
    static const char *const texts[] = {
        "[]",
        "[{\"username\":\"*\",\"perms\":[\"ready\"]},{\"username\":\"a\",\"password\":\"p\",\"perms\":["
        "\"all\"]}]",
        "[\n {\"username\": \"app\", \"certificate\": \"email:app@example.com\", \"expires\": "
        "\"2027-01-31\",\n"
        "  \"perms\": [\"query\", \"call:queue.*\"]}\n]\n",
        "[{\"username\":\"a\",\"token_sha256\":"
        "\"ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad\"},"
        "{\"username\":\"app\",\"certificate\":\"URI:app\",\"expires\":\"2027-01-31T12:00:00Z\"}]",
        "[{\"username\":\"a\",\"password\":\"$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHRzYWx0c2FsdA$"
        "aGFzaGhhc2hoYXNoaGFzaGhhc2hoYXNoaGFzaGhhc2g\"}]",
    };

    seeds_add_texts(s, texts, sizeof texts / sizeof texts[0]);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 4};
