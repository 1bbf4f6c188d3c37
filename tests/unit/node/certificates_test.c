/* The certificates of the HTTP port. The clock is a simulated one, the files are real. */
#include "node/credentials/certificates.h"

#include "env/tls_certificate.h"
#include "tests/lib/sim.h"
#include "tests/unit/node/scratch.h"

enum { DAY = 24 * 3600 };

struct rig {
    struct sim *sim;
    struct sim_node *node;
    struct env *env;
    struct reload *reload;
    struct certificates *certificates;
    struct scratch scratch;
    char certificate[sizeof((struct scratch *)0)->path], key[sizeof((struct scratch *)0)->path];
    char ca[sizeof((struct scratch *)0)->path]; /* ""; a node's own certificate is its CA */
    const char *common_name;
    const char *name; /* the name in a node's certificate; NULL: those of the HTTP port */
    unsigned changes, expiries;
    char said[1000];
    struct error e;
};

static void on_log(void *ctx, const char *line)
{
    struct rig *r = ctx;

    r->expiries += strncmp(line, "certificate_", 12) == 0;
    snprintf(r->said, sizeof r->said, "%s", line);
}

static void on_changed(void *ctx, UNUSED bool is_node, struct tls_context *context)
{
    struct rig *r = ctx;

    r->changes++;
    assert_ptr_equal(r->certificates->context, context);
}

/* Puts a certificate for the time from BEGINS to EXPIRES, in days from now, into the files. */
static void write_files(struct rig *r, int begins, int expires)
{
    int64_t now = (int64_t)(env_wall_ms(r->env) / 1000);
    const struct tls_subject subject = {.common_name = r->common_name,
                                        .begins = now + begins * (int64_t)DAY,
                                        .expires = now + expires * (int64_t)DAY,
                                        .names = &r->name,
                                        .name_count = r->name != NULL};
    struct buf certificate = {0}, key = {0};

    assert_int_equal(tls_make_certificate(&subject, &certificate, &key, &r->e), 0);
    buf_put_u8(&certificate, 0);
    buf_put_u8(&key, 0);
    snprintf(r->certificate, sizeof r->certificate, "%s",
             scratch_text(&r->scratch, "certificate", (const char *)certificate.data));
    snprintf(r->key, sizeof r->key, "%s", scratch_text(&r->scratch, "key", (const char *)key.data));
    assert_int_equal(chmod(r->key, 0600), 0);
    buf_close(&certificate);
    buf_close(&key);
}

static int open_certificates(struct rig *r)
{
    const struct certificates_config config = {
        .env = r->env,
        .certificate = r->certificate,
        .key = r->key,
        .ca = r->ca[0] != '\0' || r->name == NULL ? r->ca : r->certificate,
        .is_node = r->name != NULL,
        .changed = on_changed,
        .log = on_log,
        .ctx = r,
    };
    int rv = certificates_new(&config, &r->certificates, &r->e);

    if (rv == 0) {
        certificates_watch(r->certificates, r->reload);
    }
    return rv;
}

static void open_rig(struct rig *r)
{
    *r = (struct rig){.sim = sim_new(1)};
    scratch_open(&r->scratch);
    r->node = sim_node_new(r->sim, "n");
    r->env = sim_node_boot(r->node);
    r->reload = reload_new(r->env, on_log, r);
    assert_non_null(r->reload);
}

static void pass(struct rig *r, uint64_t seconds)
{
    sim_run_until(r->sim, sim_now_us(r->sim) + seconds * 1000000);
}

static void close_rig(struct rig *r)
{
    reload_free(r->reload);
    pass(r, 1);
    certificates_free(r->certificates);
    sim_node_kill(r->node);
    sim_free(r->sim);
    scratch_close(&r->scratch);
}

#define RIG_TEST(name) TEST_CASE_OPENED(name, struct rig, r, open_rig(r), close_rig(r))

RIG_TEST(a_new_certificate_is_taken)
{
    write_files(r, -1, 100);
    assert_int_equal(open_certificates(r), 0);
    write_files(r, -1, 200);
    pass(r, 20);

    assert_int_equal(r->changes, 1);
    assert_int_equal(r->expiries, 0);
}

RIG_TEST(a_file_that_is_not_there_is_a_wrong_option)
{
    write_files(r, -1, 100);
    assert_int_equal(unlink(r->certificate), 0);

    assert_int_equal(open_certificates(r),
                     Q_INVALID); /* else a service manager starts the node again and again */
    assert_says(r->e.text, r->certificate);
}

RIG_TEST(a_certificate_that_an_editor_of_windows_wrote_is_read_or_named)
{
    char *text;

    write_files(r, -1, 100);
    assert_true(asprintf(&text, "\xef\xbb\xbf%s", scratch_read(&r->scratch, "certificate")) > 0);
    scratch_text(&r->scratch, "certificate", text);
    free(text);
    assert_int_equal(open_certificates(r), 0);

    scratch_file(&r->scratch, "certificate", "\xff\xfe-\0", 4, 0600);
    pass(r, 20);
    assert_says(r->said, "UTF-16");
}

RIG_TEST(a_certificate_that_cannot_work_changes_nothing)
{
    static const int times[][2] = {{-2, -1}, {1, 2}};
    write_files(r, -1, 100);
    assert_int_equal(open_certificates(r), 0);
    for (unsigned i = 0; i < 2; i++) {
        write_files(r, times[i][0], times[i][1]);
        pass(r, 20);
        assert_says(r->said, "files_refused files=certificates");
        assert_says(r->said, i == 0 ? "has expired" : "not valid yet");
    }
    scratch_text(&r->scratch, "key", "nothing");
    pass(r, 20);

    assert_says(r->said, "no private key");
    assert_int_equal(r->changes, 0);
}

RIG_TEST(a_certificate_that_expires_soon_is_told_once_a_day)
{
    write_files(r, -1, 3);
    assert_int_equal(open_certificates(r), 0);
    assert_says(r->said, "certificate_expires ");
    assert_says(r->said, " days=3");
    for (unsigned i = 0; i < 2 * 24 + 1; i++) {
        certificates_tick(r->certificates);
        pass(r, 3600);
    }

    assert_int_equal(r->expiries, 3);
}

RIG_TEST(a_node_starts_with_an_expired_certificate_and_says_so)
{
    write_files(r, -2, -1);

    assert_int_equal(open_certificates(r), 0);
    assert_says(r->said, "certificate_expired ");
}

RIG_TEST(a_key_that_others_can_read_is_refused)
{
    write_files(r, -1, 100);
    assert_int_equal(chmod(r->key, 0644), 0);

    assert_int_equal(open_certificates(r), Q_DENIED);
    assert_says(r->e.text, "chmod 600");
}

RIG_TEST(a_node_keeps_its_certificate_when_the_new_one_is_for_another_node)
{
    r->name = "URI:quorate://a/1";
    write_files(r, -1, 100);
    assert_int_equal(open_certificates(r), 0);
    assert_string_equal(r->certificates->identity, "quorate://a/1");
    r->name = "URI:quorate://a/2";
    write_files(r, -1, 100);
    pass(r, 20);
    assert_says(r->said, "files_refused files=node-certificates");
    assert_says(r->said, "is for quorate://a/2, but this node is quorate://a/1");
    assert_int_equal(r->changes, 0);

    r->name = "URI:quorate://a/1";
    write_files(r, -1, 100);
    pass(r, 20);

    assert_int_equal(r->changes, 1);
}

/* Otherwise it is cut off at its next restart, and after a wrong renewal on all machines every node is. */
RIG_TEST(a_node_keeps_its_certificate_when_its_own_ca_does_not_accept_the_new_one)
{
    char *first, *both;

    r->name = "URI:quorate://a/1";
    write_files(r, -1, 100);
    first = strdup(scratch_read(&r->scratch, "certificate"));
    snprintf(r->ca, sizeof r->ca, "%s", scratch_text(&r->scratch, "ca", first));
    assert_int_equal(open_certificates(r), 0);
    r->common_name = "another CA";
    write_files(r, -1, 200);
    pass(r, 20);
    assert_says(r->said, "files_refused files=node-certificates");
    assert_says(r->said, "other nodes refuse ");
    assert_says(r->certificates->error, "other nodes refuse ");
    assert_int_equal(r->changes, 0);

    assert_true(asprintf(&both, "%s%s", first, scratch_read(&r->scratch, "certificate")) > 0);
    scratch_text(&r->scratch, "ca", both);
    pass(r, 20);
    assert_int_equal(r->changes, 1);
    assert_string_equal(r->certificates->error, "");
    scratch_text(&r->scratch, "ca", first);
    pass(r, 20);
    assert_says(r->said, "files_refused ");
    scratch_text(&r->scratch, "ca", both + strlen(first));
    pass(r, 20);
    assert_int_equal(r->changes, 2);
    free(first);
    free(both);
}

RIG_TEST(a_node_says_at_its_start_that_its_own_ca_does_not_accept_its_certificate)
{
    r->name = "URI:quorate://a/1";
    write_files(r, -1, 100);
    snprintf(r->ca, sizeof r->ca, "%s",
             scratch_text(&r->scratch, "ca", scratch_read(&r->scratch, "certificate")));
    write_files(r, -1, 100);

    assert_int_equal(open_certificates(r), 0);
    assert_says(r->said, "certificate_refused ");
    assert_says(r->certificates->error, "other nodes refuse ");
}

RIG_TEST(a_certificate_without_the_name_of_a_node_is_no_nodes)
{
    r->name = "DNS:db1";
    write_files(r, -1, 100);

    assert_int_equal(open_certificates(r), Q_INVALID);
    assert_says(r->e.text, "URI:quorate://");
}
