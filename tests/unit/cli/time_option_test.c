/* Times as operators type them. */
#include "cli/backup/time_option.h"

#include "tests/unit/test.h"

/* 2026-03-05T14:03:10.250Z, and the beginning of that day. */
static const uint64_t now_ms = UINT64_C(1772719390250), day_ms = UINT64_C(1772668800000);
static const uint64_t hour_ms = UINT64_C(3600000);

static uint64_t ms_of(const char *text, bool has_zone)
{
    struct error e;
    uint64_t ms = 0;
    bool found_zone = !has_zone;

    if (time_option_read(text, now_ms, &ms, &found_zone, &e) != 0) {
        fail_msg("%s", e.text);
    }
    assert_int_equal(found_zone, has_zone);
    return ms;
}

TEST_CASE(a_time_without_a_zone_is_utc)
{
    assert_int_equal(ms_of("2026-03-05 14:03:10.25", false), now_ms);
    assert_int_equal(ms_of("2026-03-05T14:03:10", false), now_ms - 250);
    assert_int_equal(ms_of("2026-03-05 14:00", false), day_ms + 14 * hour_ms);
    assert_int_equal(ms_of("2026-03-05", false), day_ms);
}

TEST_CASE(a_zone_counts)
{
    assert_int_equal(ms_of("2026-03-05T14:03:10.250999999Z", true), now_ms);
    assert_int_equal(ms_of("2026-03-05 14:03:10,250 UTC", true), now_ms);
    assert_int_equal(ms_of("2026-03-05T15:03:10.25+01:00", true), now_ms);
    assert_int_equal(ms_of("2026-03-05 08:33:10.25 -0530", true), now_ms);
    assert_int_equal(ms_of("2026-03-05 +01", true), day_ms - hour_ms);
}

TEST_CASE(relative_times_count_from_now)
{
    assert_int_equal(ms_of("now", true), now_ms);
    assert_int_equal(ms_of("2h ago", true), now_ms - 2 * hour_ms);
    assert_int_equal(ms_of("1 hour 30 Minutes ago", true), now_ms - hour_ms - hour_ms / 2);
    assert_int_equal(ms_of("1.5s ago", true), now_ms - 1500);
    assert_int_equal(ms_of("today", false), day_ms);
    assert_int_equal(ms_of("yesterday", false), day_ms - 24 * hour_ms);
    assert_int_equal(ms_of("Yesterday 18:00 +01:00", true), day_ms - 7 * hour_ms);
}

TEST_CASE(today_is_the_day_in_the_named_zone)
{
    assert_int_equal(ms_of("today 01:00 +12:00", true), day_ms + 13 * hour_ms);
    assert_int_equal(ms_of("yesterday 18:00 +1030", true), day_ms + 7 * hour_ms + hour_ms / 2);
    assert_int_equal(ms_of("today 01:00 -05", true), day_ms + 6 * hour_ms);
}

TEST_CASE(each_printed_millisecond_is_read_back_as_itself)
{
    char unix_time[32];

    assert_string_equal(time_text(now_ms).text, "2026-03-05T14:03:10.250Z");
    for (unsigned ms = 0; ms < 1000; ms++) {
        snprintf(unix_time, sizeof unix_time, "@1772668800.%03u", ms);
        assert_int_equal(ms_of(time_text(day_ms + ms).text, true), day_ms + ms);
        assert_int_equal(ms_of(unix_time, true), day_ms + ms);
    }
}

TEST_CASE(what_is_ambiguous_or_no_time_is_refused)
{
    static const char *const texts[] = {
        "",       "14:03:10", "14106", "03/05/2026",       "2026-02-30",    "2026-03-05 25:00",
        "2h",     "2 ago",    "ago",   "1 month ago",      "9999 w ago",    "1e3s ago",
        "@",      "@1x",      "@0",    "@999999999999999", "1969-12-31",    "2026-03-05 14:03 CET",
        "UTC",    "todays",   "\xff",  "2026-03-0514:03",  "yesterday 6pm", "2026-03-05T",
        "6M ago",
    };
    struct error e;
    uint64_t ms;
    bool has_zone;

    for (unsigned i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        if (time_option_read(texts[i], now_ms, &ms, &has_zone, &e) != Q_INVALID) {
            fail_msg("\"%s\" is taken", texts[i]);
        }
    }
}
