/* Requests of Hrana that fail as a whole. What runs on a node is in tests/sessions/hrana.session. */
#include "tests/unit/node/api_world.h"

static struct reply fail_with(struct api_world *w, enum error_code code)
{
    error_set(&w->replica.fail, code, "the cause");
    return post(w, "/v3/pipeline", "{\"requests\":[{\"type\":\"execute\",\"stmt\":{\"sql\":\"COMMIT\"}}]}");
}

API_TEST(only_an_unknown_outcome_is_called_unknown)
{
    expect(
        fail_with(w, Q_UNKNOWN), 503,
        "{\"message\":\"the cause\",\"code\":\"UNKNOWN\",\"error\":\"the cause\",\"outcome\":\"unknown\"}");
    expect(fail_with(w, Q_NO_LEADER), 503,
           "{\"message\":\"the cause\",\"code\":\"NO_LEADER\",\"error\":\"the cause\"}");
}

API_TEST(the_status_is_503_only_if_a_repeat_can_help)
{
    assert_int_equal(fail_with(w, Q_TIMEOUT).status, 503);
    expect_header(fail_with(w, Q_BUSY), "Retry-After", "1");
    assert_int_equal(fail_with(w, Q_CORRUPT).status, 503);
    assert_int_equal(fail_with(w, Q_CONFLICT).status, 409);
    assert_int_equal(fail_with(w, Q_TOO_BIG).status, 413);
    expect_part(get(w, "/metrics"), 200, "quorate_hrana_requests_failed_total 5\n");
}
