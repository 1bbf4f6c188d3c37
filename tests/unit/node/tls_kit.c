#include "tests/unit/node/tls_kit.h"

#include <time.h>

#include "env/tls_certificate.h"
#include "tests/unit/test.h"

static const int64_t DAY_S = 24 * 3600L;

static int64_t now_s(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec;
}

static void make(const struct tls_subject *subject, struct identity *ret_identity)
{
    struct buf certificate = {0}, key = {0};
    struct error e;

    if (tls_make_certificate(subject, &certificate, &key, &e) != 0) {
        fail_msg("%s", e.text);
    }
    assert_true(certificate.len < sizeof ret_identity->certificate && key.len < sizeof ret_identity->key);
    *ret_identity = (struct identity){0};
    memcpy(ret_identity->certificate, certificate.data, certificate.len);
    memcpy(ret_identity->key, key.data, key.len);
    buf_close(&certificate);
    buf_close(&key);
}

void kit_make(const struct identity *ca, int begins, int expires, const char *const *names,
              struct identity *ret_identity)
{
    struct tls_subject subject = {.common_name = "a test", .names = names};

    while (names[subject.name_count] != NULL) {
        subject.name_count++;
    }
    subject.begins = now_s() + begins * DAY_S;
    subject.expires = now_s() + expires * DAY_S;
    subject.ca = ca != NULL ? ca->certificate : NULL;
    subject.ca_key = ca != NULL ? ca->key : NULL;
    make(&subject, ret_identity);
}

void kit_make_ca(const struct identity *ca, const char *name, struct identity *ret_identity)
{
    make(&(struct tls_subject){.common_name = name,
                               .is_ca = true,
                               .begins = now_s() - DAY_S,
                               .expires = now_s() + DAY_S,
                               .ca = ca != NULL ? ca->certificate : NULL,
                               .ca_key = ca != NULL ? ca->key : NULL},
         ret_identity);
}

const struct identity *kit_ca(void)
{
    static struct identity ca;

    if (ca.key[0] == '\0') {
        kit_make_ca(NULL, "CA of a test", &ca);
    }
    return &ca;
}

const struct identity *kit_localhost(void)
{
    static struct identity localhost;
    static const char *const names[] = {"DNS:localhost", "IP:127.0.0.1", NULL};

    if (localhost.key[0] == '\0') {
        kit_make(kit_ca(), -1, 1, names, &localhost);
    }
    return &localhost;
}
