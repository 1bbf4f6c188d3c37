#include "base/time_text.h"

#include "tests/unit/test.h"

/* From `date -u -d 2026-03-05 +%s`. */
constexpr int64_t DAY = 1772668800;

TEST_CASE(each_form_of_a_time_gives_its_second_and_says_what_it_had)
{
    static const struct {
        const char *text;
        int64_t seconds;
        bool has_clock, has_zone;
    } cases[] = {
        {"2026-03-05", DAY, false, false},
        {"2026-3-5", DAY, false, false},
        {"2026-03-05 UTC", DAY, false, true},
        {"2026-03-05 01:02", DAY + 3720, true, false},
        {"2026-3-5T1:2:3Z", DAY + 3723, true, true},
        {"2026-03-05t01:02:03.9z", DAY + 3723, true, true},
        {"2026-03-05 01:00:00 +01", DAY, true, true},
        {"2026-03-04T18:30-05:30", DAY, true, true},
        {"0001-01-01T00:00:00Z", -62135596800, true, true},
    };
    struct time_text_value t;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_true(time_text_read(cases[i].text, &t));
        assert_true(t.seconds == cases[i].seconds);
        assert_int_equal(t.has_clock, cases[i].has_clock);
        assert_int_equal(t.has_zone, cases[i].has_zone);
    }
}

TEST_CASE(a_text_that_could_mean_another_time_is_refused)
{
    static const char *const texts[] = {
        "",
        "05-03-26",
        "2026-02-29",
        "2026-13-01",
        "2026-03-45",
        "2026-03-05T",
        "2026-03-05 24:00",
        "2026-03-05 10:60",
        "2026-03-05 10:00.5",
        "2026-03-05 10:00+1",
        "2026-03-05 10",
        "2026-03-05 10:00 CET",
        "2026-03-05 10:00+24:00",
        "2026-03-05 10:00Zx",
    };
    struct time_text_value t;

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        if (time_text_read(texts[i], &t)) {
            fail_msg("\"%s\" is accepted", texts[i]);
        }
    }
}
