#include "cli/bench/latencies.h"
#include "tests/unit/test.h"

TEST_CASE(quantiles_are_within_two_percent)
{
    static struct latencies l;

    for (uint64_t us = 1; us <= 100000; us++) {
        latencies_add(&l, us);
    }

    uint64_t p50 = latencies_quantile(&l, 0.5), p99 = latencies_quantile(&l, 0.99);
    assert_in_range(p50, 50001, 51000);
    assert_in_range(p99, 99001, 100980);
}

TEST_CASE(short_latencies_are_exact)
{
    for (uint64_t us = 0; us < 128; us++) {
        struct latencies l = {0};
        latencies_add(&l, us);
        assert_int_equal(latencies_quantile(&l, 0.5), us);
    }
}

TEST_CASE(a_latency_beyond_all_buckets_counts_as_the_longest)
{
    struct latencies l = {0};
    assert_int_equal(latencies_quantile(&l, 0.5), 0);

    latencies_add(&l, UINT64_MAX);

    assert_in_range(latencies_quantile(&l, 1), UINT64_C(1) << 39, UINT64_C(1) << 41);
}
