/* What /v1/kv asks of the replica, and what it makes of its failures. The rest is in
 * tests/sessions/route_kv.session. */
#include "tests/unit/node/api_world.h"

static struct reply put(struct api_world *w, const char *target, const char *headers, const char *value)
{
    return ask(w, "PUT", target, headers, value);
}

API_TEST(reads_are_linearizable_unless_asked_otherwise)
{
    get(w, "/v1/kv/ns/k");
    assert_int_equal(w->replica.seen.level, READ_LINEARIZABLE);
    assert_int_equal(w->replica.seen.index_timeout_ms, 10000);
    unsigned formatted = w->replica.formatted;
    get(w, "/v1/kv/ns");
    assert_int_equal(w->replica.formatted, formatted + 1); /* a list becomes JSON on the reader */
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
