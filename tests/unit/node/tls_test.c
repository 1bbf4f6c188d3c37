#include "env/tls.h"

#include "env/tls_certificate.h"
#include "tests/unit/node/tls_kit.h"
#include "tests/unit/test.h"

enum { OUT_MAX = 4 * 1024 * 1024 };

/* One side of a connection. */
struct side {
    struct tls_config config;
    struct tls_session *session;
    struct buf out; /* for the other side */
    bool open;      /* the handshake is done */
    enum tls_result result;
    struct error e;
};

struct pair {
    struct side client, server;
};

static struct tls_context *context(const struct tls_config *config)
{
    struct tls_context *c = NULL;
    struct error e;

    if (tls_context_new(config, &c, &e) != 0) {
        fail_msg("%s", e.text);
    }
    return c;
}

static void end_side(struct side *side)
{
    tls_session_free(side->session);
    buf_close(&side->out);
    *side = (struct side){.config = side->config};
}

static void begin_side(struct side *side, enum tls_role role, const char *name)
{
    struct tls_context *c = context(&side->config);

    end_side(side);
    buf_init(&side->out, OUT_MAX);
    assert_int_equal(tls_session_new(c, role, name, &side->session, &side->e), 0);
    tls_context_release(c); /* the session keeps it */
}

static void show(struct side *side, const struct identity *identity)
{
    side->config.certificate = identity->certificate;
    side->config.key = identity->key;
}

/* A client that checks the server's certificate, and a server that asks for none. */
static void open_pair(struct pair *p)
{
    *p = (struct pair){.client.config = {.ca = kit_ca()->certificate, .verify = TLS_VERIFY_CA}};
    show(&p->server, kit_localhost());
}

static void close_pair(struct pair *p)
{
    end_side(&p->client);
    end_side(&p->server);
}

#define TLS_TEST(name) TEST_CASE_OPENED(name, struct pair, p, open_pair(p), close_pair(p))

/* Hands TO what FROM has for it, STEP bytes at a time, as far as the handshake or the end of the session. */
static void carry(struct side *from, struct side *to, size_t step)
{
    struct buf bytes = from->out;
    size_t at = 0;

    buf_init(&from->out, OUT_MAX);
    while (at < bytes.len && !to->open && to->result != TLS_FAILED) {
        size_t n = step < bytes.len - at ? step : bytes.len - at;
        struct cursor in = cursor_of(bytes.data + at, n);
        to->result = tls_handshake(to->session, &in, &to->out, &to->e);
        to->open = to->result == TLS_OK;
        at += n - cursor_left(&in);
    }
    buf_put_bytes(&from->out, bytes.data + at, bytes.len - at); /* what is behind the handshake */
    buf_close(&bytes);
}

/* A new connection of a client that wants the server NAME. */
static void shake(struct pair *p, const char *name, size_t step)
{
    struct cursor nothing = cursor_of(NULL, 0);

    begin_side(&p->client, TLS_CLIENT, name);
    begin_side(&p->server, TLS_SERVER, NULL);
    p->client.result = tls_handshake(p->client.session, &nothing, &p->client.out, &p->client.e);
    for (unsigned i = 0; i < 4; i++) {
        carry(&p->client, &p->server, step);
        carry(&p->server, &p->client, step);
    }
}

static void expect_open(struct pair *p, const char *name)
{
    shake(p, name, OUT_MAX);
    assert_true(p->client.open && p->server.open);
}

/* What TO reads of the bytes that FROM has for it. */
static struct buf receive(struct side *from, struct side *to, size_t step)
{
    struct buf plain;
    uint8_t room[1000];
    size_t n;

    buf_init(&plain, OUT_MAX);
    for (size_t at = 0; at < from->out.len; at += step) {
        struct cursor in =
            cursor_of(from->out.data + at, step < from->out.len - at ? step : from->out.len - at);
        while ((to->result = tls_read(to->session, &in, &to->out, room, sizeof room, &n, &to->e)) == TLS_OK) {
            buf_put_bytes(&plain, room, n);
        }
        if (to->result != TLS_WANTS_INPUT) {
            break;
        }
        assert_int_equal(cursor_left(&in), 0);
    }
    buf_clear(&from->out);
    return plain;
}

static void expect_exchange(struct side *from, struct side *to, size_t size, size_t step)
{
    uint8_t *sent = malloc(size);
    struct buf received;

    assert_non_null(sent);
    for (size_t i = 0; i < size; i++) {
        sent[i] = (uint8_t)(i * 7 + i / 256);
    }
    assert_int_equal(tls_write(from->session, sent, size, &from->out, &from->e), 0);

    received = receive(from, to, step);

    assert_int_equal(received.len, size);
    assert_memory_equal(received.data, sent, size);
    buf_close(&received);
    free(sent);
}

TLS_TEST(bytes_arrive_whole_however_they_are_cut)
{
    static const size_t steps[] = {1, 2, 5, 1000, OUT_MAX};

    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        shake(p, "localhost", steps[i]);

        assert_true(p->client.open && p->server.open);
        assert_string_equal(tls_version(p->client.session), "TLSv1.3");
        expect_exchange(&p->client, &p->server, 1, steps[i]);
        expect_exchange(&p->server, &p->client, 3 * TLS_RECORD_MAX + 1, steps[i]);
    }
}

TLS_TEST(the_overhead_of_records_is_bounded)
{
    static const uint8_t bytes[3 * TLS_RECORD_MAX];

    expect_open(p, "127.0.0.1");
    buf_clear(&p->server.out);
    assert_int_equal(tls_write(p->server.session, bytes, sizeof bytes, &p->server.out, NULL), 0);

    assert_in_range(p->server.out.len, sizeof bytes, sizeof bytes + 3UL * TLS_OVERHEAD_MAX);
}

/* The client's and the server's view of a handshake that fails. */
static void expect_refusal(struct pair *p, const char *name, const char *client_word, const char *server_word)
{
    shake(p, name, OUT_MAX);
    if (p->client.open && p->server.result == TLS_FAILED) {
        /* The client hears of it with its first read. */
        struct buf nothing = receive(&p->server, &p->client, OUT_MAX);
        buf_close(&nothing);
    }

    assert_int_equal(p->client.result, TLS_FAILED);
    assert_int_equal(p->server.result, TLS_FAILED);
    assert_int_equal(p->client.e.code, Q_DENIED);
    assert_int_equal(p->server.e.code, Q_DENIED);
    if (strstr(p->client.e.text, client_word) == NULL || strstr(p->server.e.text, server_word) == NULL) {
        fail_msg("client: %s; server: %s", p->client.e.text, p->server.e.text);
    }
}

TLS_TEST(the_issuing_ca_alone_is_enough_to_trust_a_certificate)
{
    static const char *const names[] = {"DNS:localhost", NULL};
    struct identity issuing, issued;
    kit_make_ca(kit_ca(), "issuing CA", &issuing);
    kit_make(&issuing, -1, 1, names, &issued);
    p->client.config.ca = p->server.config.ca = issuing.certificate;
    p->server.config.verify = TLS_VERIFY_CA;
    show(&p->client, &issued);
    show(&p->server, &issued);
    struct tls_context *own = context(&p->server.config);

    expect_open(p, "localhost");
    assert_int_equal(tls_context_check(own, tls_context_begins(own) + 1, NULL), 0);
    tls_context_release(own);

    show(&p->server, kit_localhost()); /* of the root, which the client does not know */
    expect_refusal(p, "localhost", "unknown CA", "does not know the CA");
}

TLS_TEST(a_key_is_replaced_when_it_has_encrypted_enough)
{
    enum { MESSAGES = 9, EACH = 3 };
    size_t first = 0;
    p->client.config = (struct tls_config){.key_records = EACH, .keep_buffers = true};
    shake(p, NULL, 1000);

    for (unsigned i = 1; i <= MESSAGES; i++) {
        assert_int_equal(tls_write(p->client.session, "message", 7, &p->client.out, NULL), 0);
        size_t n = p->client.out.len;
        first = i == 1 ? n : first;
        assert_int_equal(n > first, i % EACH == 0); /* it says so to the other side */
        struct buf received = receive(&p->client, &p->server, n);
        assert_int_equal(received.len, 7);
        buf_close(&received);
    }
    expect_exchange(&p->server, &p->client, 1000, 1000);
}

static const char *const localhost[] = {"DNS:localhost", NULL};

TLS_TEST(a_certificate_of_a_foreign_ca_is_refused)
{
    struct identity foreign;

    kit_make(NULL, -1, 1, localhost, &foreign);
    show(&p->server, &foreign);

    expect_refusal(p, "localhost", "unknown CA (a test)", "does not know the CA");
}

TLS_TEST(an_expired_certificate_is_refused)
{
    struct identity old, early;

    kit_make(kit_ca(), -2, -1, localhost, &old);
    show(&p->server, &old);
    expect_refusal(p, "localhost", "expired on 20", "has expired");

    kit_make(kit_ca(), 1, 2, localhost, &early);
    show(&p->server, &early);
    expect_refusal(p, "localhost", "not valid before 20", "refused this side's certificate");
}

TLS_TEST(a_certificate_for_another_name_is_refused)
{
    expect_refusal(p, "db1.example", "is for DNS:localhost, IP:127.0.0.1, not for db1.example",
                   "refused this side's certificate");
    expect_refusal(p, "127.0.0.2", "not for 127.0.0.2", "refused this side's certificate");
}

/* From now on the server looks at the certificates of its clients. */
static void check_clients(struct pair *p, enum tls_verify verify)
{
    p->server.config.ca = kit_ca()->certificate;
    p->server.config.verify = verify;
}

TLS_TEST(a_server_that_wants_certificates_gets_them)
{
    static const char *const names[] = {"DNS:alice", NULL};
    struct identity foreign;
    struct tls_name name;

    check_clients(p, TLS_VERIFY_CA);
    expect_refusal(p, "localhost", "demands a certificate", "has shown no certificate");
    kit_make(NULL, -1, 1, names, &foreign);
    show(&p->client, &foreign);
    expect_refusal(p, "localhost", "does not know the CA", "unknown CA");

    show(&p->client, kit_localhost());
    expect_open(p, "localhost");
    assert_true(tls_peer_find(p->server.session, "IP:127.0.0.1", &name));
}

TLS_TEST(a_client_may_do_without_a_certificate_where_one_is_only_checked)
{
    struct tls_name name;

    check_clients(p, TLS_VERIFY_SHOWN);
    expect_open(p, "localhost");
    assert_false(tls_peer_name(p->server.session, 0, &name));
}

TLS_TEST(only_clients_without_certificates_may_resume)
{
    p->server.config.resume = true;
    expect_open(p, "localhost");
    assert_true(p->server.out.len > 0); /* a ticket */

    check_clients(p, TLS_VERIFY_SHOWN);
    expect_open(p, "localhost");
    assert_int_equal(p->server.out.len, 0);
}

TLS_TEST(self_made_certificates_show_their_names)
{
    static const char *const names[] = {"URI:quorate://abc/1", "IP:::1", NULL}, *const none[] = {NULL};
    struct identity a, b;
    uint8_t key_a[32], key_b[32];
    struct tls_name name;
    kit_make(NULL, -1, 1, names, &a);
    kit_make(NULL, -1, 1, none, &b);
    p->client.config = p->server.config = (struct tls_config){.verify = TLS_VERIFY_NOTED, .only_13 = true};
    show(&p->client, &a);
    show(&p->server, &b);

    expect_open(p, NULL);
    assert_true(tls_peer_find(p->server.session, "URI:quorate://abc/1", &name));
    assert_false(tls_peer_find(p->server.session, "URI:quorate://abc/11", &name));
    assert_true(tls_peer_name(p->server.session, 1, &name));
    assert_string_equal(name.text, "IP:::1");
    assert_false(tls_peer_name(p->server.session, 2, &name));
    assert_false(tls_peer_name(p->client.session, 0, &name));
    assert_int_equal(tls_export(p->client.session, "EXPORTER-test", key_a, sizeof key_a, NULL), 0);
    assert_int_equal(tls_export(p->server.session, "EXPORTER-test", key_b, sizeof key_b, NULL), 0);
    assert_memory_equal(key_a, key_b, sizeof key_a);
}

TLS_TEST(what_is_not_tls_is_named)
{
    static const struct {
        const char *bytes, *word;
    } cases[] = {{"GET / HTTP/1.1\r\nHost: a\r\n\r\n", "plain HTTP"},
                 {"hello, is there anybody?", "does not use TLS"},
                 {"\x16\x03\x01\x00\x05\x01\xff\xff\xff\xff", "TLS"}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct cursor in = cursor_of(cases[i].bytes, i < 2 ? strlen(cases[i].bytes) : 10);

        begin_side(&p->server, TLS_SERVER, NULL);
        assert_int_equal(tls_handshake(p->server.session, &in, &p->server.out, &p->server.e), TLS_FAILED);
        assert_says(p->server.e.text, cases[i].word);
    }
}

/* What the server reads of TEXT after the last byte of its record was changed or cut off, or after the end.
 */
enum last { LAST_CHANGED, LAST_MISSING, LAST_BEFORE_THE_END };

static size_t read_of(struct pair *p, const char *text, enum last last)
{
    struct buf *out = &p->client.out;

    expect_open(p, "localhost");
    buf_clear(out);
    assert_int_equal(tls_write(p->client.session, text, strlen(text), out, NULL), 0);
    if (last == LAST_CHANGED) {
        out->data[out->len - 1] ^= 1;
    } else if (last == LAST_MISSING) {
        out->len--;
    } else {
        tls_end(p->client.session, out);
    }
    struct buf plain = receive(&p->client, &p->server, OUT_MAX);
    size_t n = plain.len;
    buf_close(&plain);
    return n;
}

TLS_TEST(a_changed_byte_ends_the_session)
{
    assert_int_equal(read_of(p, "secret", LAST_CHANGED), 0);
    assert_int_equal(p->server.result, TLS_FAILED);
}

TLS_TEST(the_end_is_told_and_half_a_message_is_not_one)
{
    assert_int_equal(read_of(p, "all", LAST_MISSING), 0);
    assert_int_equal(p->server.result, TLS_WANTS_INPUT);

    assert_int_equal(read_of(p, "all", LAST_BEFORE_THE_END), 3);
    assert_int_equal(p->server.result, TLS_ENDED);
    expect_exchange(&p->server, &p->client, 100, OUT_MAX); /* the other direction is still open */
}

TEST_CASE(certificates_and_keys_that_cannot_work_are_refused_at_once)
{
    struct identity other;
    struct tls_context *c;
    struct error e;
    kit_make(NULL, -1, 1, localhost, &other);

    const struct {
        const char *certificate, *key, *ca, *word;
    } cases[] = {
        {other.certificate, kit_localhost()->key, NULL, "does not belong"},
        {"nothing", other.key, NULL, "no certificate"},
        {other.certificate, "nothing", NULL, "no private key"},
        {other.certificate, NULL, NULL, "no private key"},
        {other.certificate,
         "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n", NULL,
         "passphrase"},
        {other.certificate, other.key, "", "CA certificate has no certificate"},
        {"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", other.key, NULL, "certificate"},
        {"-----BEGIN CERTIFICATE-----\nAAAA\n", other.key, NULL, "-----END CERTIFICATE----- is missing"},
        {"  -----BEGIN CERTIFICATE-----\n  AAAA\n  -----END CERTIFICATE-----\n", other.key, NULL, "blanks"},
        {"-----BEGIN CERTIFICATE REQUEST-----\nAAAA\n-----END CERTIFICATE REQUEST-----\n", other.key, NULL,
         "(-----BEGIN CERTIFICATE-----)"},
        {other.certificate, "-----BEGIN PRIVATE KEY-----\nAAAA\n", NULL,
         "-----END PRIVATE KEY----- is missing"},
        {other.certificate, "\xef\xbb\xbf-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n",
         NULL, "byte order mark"},
        {other.certificate, other.key, "-----BEGIN CERTIFICATE-----\n", "is missing"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct tls_config config = {
            .certificate = cases[i].certificate, .key = cases[i].key, .ca = cases[i].ca};
        assert_int_equal(tls_context_new(&config, &c, &e), Q_INVALID);
        if (strstr(e.text, cases[i].word) == NULL) {
            fail_msg("case %zu: %s", i, e.text);
        }
    }
}

TEST_CASE(contexts_tell_when_their_certificate_expires)
{
    struct identity a;
    struct tls_context *c;
    kit_make(NULL, -1, 7, localhost, &a);

    c = context(&(struct tls_config){.certificate = a.certificate, .key = a.key});

    assert_int_equal(tls_context_expires(c) - tls_context_begins(c), 8L * 24 * 3600);
    tls_context_release(c);
}

TEST_CASE(names_that_no_certificate_has_are_refused)
{
    static const char *const wrong[] = {"db1.example", "DNS:", "IP:300.1.1.1", "IP:db1", "mail:a@b"};
    struct buf certificate = {0}, key = {0};
    struct error e;

    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct tls_subject subject = {.names = &wrong[i], .name_count = 1, .expires = 1};
        assert_int_equal(tls_make_certificate(&subject, &certificate, &key, &e), Q_INVALID);
        assert_says(e.text, wrong[i]);
    }
    buf_close(&certificate);
    buf_close(&key);
}
