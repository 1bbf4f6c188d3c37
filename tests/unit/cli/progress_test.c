#include "cli/terminal/progress.h"
#include "tests/unit/test.h"

TEST_CASE(a_bar_and_a_line_show_share_rate_and_what_is_left)
{
    static const struct {
        const char *name;
        struct progress_facts facts;
        const char *bar, *line;
    } rows[] = {
        {"a line says the same as a bar in words",
         {.rows = 27003, .bytes = 21300000, .bytes_total = 42600000, .elapsed_us = 4000000, .retried = 3},
         "[###############...............] 50 %  27003 rows  6750 rows/s  21.3 MB  ETA 4 s  3 retried",
         "50 %, 27003 rows acknowledged, 6750 rows/s, 21.3 MB, ETA 4 s, 3 retried"},
        {"what an earlier run has finished counts as done but not as speed",
         {.rows = 27003,
          .bytes = 21300000,
          .bytes_total = 42600000,
          .elapsed_us = 4000000,
          .bytes_before = 10650000},
         "[######################........] 75 %  27003 rows  6750 rows/s  21.3 MB  ETA 2 s",
         "75 %, 27003 rows acknowledged, 6750 rows/s, 21.3 MB, ETA 2 s"},
        {"an input of unknown size has neither share nor end",
         {.rows = 27003, .bytes = 21300000, .elapsed_us = 4000000},
         "27003 rows  6750 rows/s  21.3 MB",
         "27003 rows acknowledged, 6750 rows/s, 21.3 MB"},
        {"the very beginning divides by nothing",
         {.bytes_total = 1000},
         "[..............................] 0 %  0 rows  0 rows/s  0.0 MB",
         "0 %, 0 rows acknowledged, 0 rows/s, 0.0 MB"},
        {"more than everything is everything",
         {.rows = 1, .bytes = 2000, .bytes_total = 1000, .elapsed_us = 1000000},
         "[##############################] 100 %  1 rows  1 rows/s  0.0 MB  ETA 0 s",
         "100 %, 1 rows acknowledged, 1 rows/s, 0.0 MB, ETA 0 s"},
        {"a long wait is told in minutes",
         {.rows = 1, .bytes = 1, .bytes_total = 126, .elapsed_us = 1000000},
         "[..............................] 0 %  1 rows  1 rows/s  0.0 MB  ETA 2:05 min",
         "0 %, 1 rows acknowledged, 1 rows/s, 0.0 MB, ETA 2:05 min"},
        {"what is counted may be something else",
         {.rows = 4,
          .bytes = 1000000,
          .bytes_total = 2000000,
          .elapsed_us = 1000000,
          .unit = "chunks",
          .done = "copied"},
         "[###############...............] 50 %  4 chunks  4 chunks/s  1.0 MB  ETA 1 s",
         "50 %, 4 chunks copied, 4 chunks/s, 1.0 MB, ETA 1 s"},
        {"a stage counts the rate from its first sight",
         {.stage = "loading",
          .bytes_before = 3000000,
          .bytes = 2000000,
          .bytes_total = 10000000,
          .elapsed_us = 2000000},
         "loading: 50 %  5.0 MB  1.0 MB/s  ETA 5 s",
         "loading: 50 %, 5.0 MB, 1.0 MB/s, ETA 5 s"},
        {"a stage beyond its estimate promises no end",
         {.stage = "loading", .bytes = 2000000, .bytes_total = 1000000, .elapsed_us = 2000000},
         "loading: 2.0 MB  1.0 MB/s",
         "loading: 2.0 MB, 1.0 MB/s"},
    };
    char bar[PROGRESS_LINE_MAX], line[PROGRESS_LINE_MAX];

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        progress_format(&rows[i].facts, true, bar);
        progress_format(&rows[i].facts, false, line);
        if (strcmp(bar, rows[i].bar) != 0 || strcmp(line, rows[i].line) != 0) {
            fail_msg("%s: %s; %s", rows[i].name, bar, line);
        }
    }
}

TEST_CASE(lines_come_no_more_often_than_asked)
{
    static const struct progress_facts half = {.rows = 27003, .bytes = 21300000, .bytes_total = 42600000};
    struct progress p;
    char *text;
    size_t n;
    FILE *to = open_memstream(&text, &n);
    progress_init(&p, to, false, 3000, 1000000);
    p.facts = half;

    progress_show(&p, 1000000 + 2999999);
    progress_show(&p, 1000000 + 3000000);
    progress_show(&p, 1000000 + 3000001);
    progress_end(&p);

    fclose(to);
    assert_string_equal(text, "50 %, 27003 rows acknowledged, 9001 rows/s, 21.3 MB, ETA 3 s\n");
    free(text);
}
