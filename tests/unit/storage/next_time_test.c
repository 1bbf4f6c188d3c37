/* next_time(): when a time of the day, or a line of a crontab, comes next. */
#include <stdio.h>

#include "storage/command/batch.h"
#include "tests/unit/storage/kit.h"

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

KIT_TEST(the_next_time_is_the_first_one_behind_the_given_time, kit_open_file)
{
    /* 2026-01-30 is a Friday. */
    static const char *const cases[][3] = {
        {"03:30", "2026-01-30T03:29:59.999", "2026-01-30 03:30"},
        {"3:30 UTC", "2026-01-30T03:30", "2026-01-31 03:30"},
        {"00:00Z", "2026-12-31T23:59", "2027-01-01 00:00"},
        {"03:30+01:00", "2026-01-30T02:00", "2026-01-30 02:30"},
        {"22:00 -05:30", "2026-01-30T03:00", "2026-01-30 03:30"},
        {"12:00-14:00", "1970-01-01T00:00", "1970-01-01 02:00"},
        {"* * * * *", "2026-01-30T10:00:30", "2026-01-30 10:01"},
        {"*/5 * * * 1-5", "2026-01-30T23:50", "2026-01-30 23:55"},
        {"*/5 * * * 1-5", "2026-01-30T23:55", "2026-02-02 00:00"},
        {"0 1 * * mon +02:00", "2026-01-30T00:00", "2026-02-01 23:00"},
        {" 10,20-40/15\t8-9 * * * ", "2026-01-30T09:20", "2026-01-30 09:35"},
        {"50/5 0 * * *", "2026-01-30T00:50", "2026-01-30 00:55"},
        {"0 0 * * 7", "2026-01-30T00:00", "2026-02-01 00:00"},
        {"0 0 * * 0", "2026-01-30T00:00", "2026-02-01 00:00"},
        {"0 0 * * Sat-SUN", "2026-01-31T00:00", "2026-02-01 00:00"},
        {"0 0 31 * *", "2026-01-31T00:00", "2026-03-31 00:00"},
        {"0 0 1 dec *", "2026-12-01T00:00", "2027-12-01 00:00"},
        {"0 0 29 2 *", "2096-03-01T00:00", "2104-02-29 00:00"},
        /* Either day fits, unless one begins with a star. */
        {"0 0 13 * fri", "2026-01-30T00:00", "2026-02-06 00:00"},
        {"0 0 3 * fri", "2026-01-30T00:00", "2026-02-03 00:00"},
        {"0 0 */2 * fri", "2026-01-30T00:00", "2026-02-13 00:00"},
        {"0 0 29 2 */7", "2088-03-01T00:00", "2128-02-29 00:00"},
        {"@hourly", "2026-01-30T10:10", "2026-01-30 11:00"},
        {"@daily -01:00", "2026-01-30T10:10", "2026-01-31 01:00"},
        {"@weekly", "2026-01-20T10:10", "2026-01-25 00:00"},
        {"@monthly", "2026-01-20T10:10", "2026-02-01 00:00"},
        {"@yearly", "2026-01-20T10:10", "2027-01-01 00:00"},
        {"@annually", "2026-01-20T10:10", "2027-01-01 00:00"},
        {"@midnight +01:00", "2026-01-20T10:10", "2026-01-20 23:00"},
        {"0 */24 * * *", "2026-01-20T10:10", "2026-01-21 00:00"},
        {"*/60 * * * *", "2026-01-20T10:10", "2026-01-20 11:00"},
    };
    char sql[200], shown[100];

    for (size_t i = 0; i < COUNT(cases); i++) {
        snprintf(sql, sizeof sql, "SELECT datetime(next_time('%s', unix_ms('%s')) / 1000, 'unixepoch')",
                 cases[i][0], cases[i][1]);
        snprintf(shown, sizeof shown, "... | '%s:00'", cases[i][2]);
        expect_read(k, sql, shown);
    }
    expect_read(k, "SELECT next_time(NULL, 0), next_time('03:30', NULL)", "... | NULL,NULL");
}

KIT_TEST(a_schedule_that_is_wrong_or_never_comes_is_refused_with_its_cause, kit_open_file)
{
    static const char *const cases[][2] = {
        {"''", "five fields"},
        {"'* * * *'", "five fields"},
        {"'0 0 0 * * *'", "seconds"},
        {"'0 0 12 ? * MON-FRI 2030'", "seconds"},
        {"'0 3 * * * Europe/Berlin'", "may follow"},
        {"'0 */25 * * *'", "step"},
        {"'60 * * * *'", "minute must be 0 to 59"},
        {"'1, * * * *'", "minute"},
        {"'99999999999999999999 * * * *'", "minute"},
        {"'* 24 * * *'", "hour must be 0 to 23"},
        {"'* * 0 * *'", "day of the month"},
        {"'* * * 13 *'", "month must be 1 to 12"},
        {"'* * * * 8'", "day of the week"},
        {"'* * * * monday'", "day of the week"},
        {"'*/0 * * * *'", "step"},
        {"'*/90 * * * *'", "step"},
        {"'* 22-2 * * *'", "22-2"},
        {"'0 0 30 2 *'", "never"},
        {"'0 0 31 apr,jun *'", "never"},
        {"'@reboot'", "@daily"},
        {"'24:00'", "hour"},
        {"'03:3'", "03:30"},
        {"'03:30:00'", "seconds"},
        {"'03:30+15:00'", "offset"},
        {"'03:30+1'", "offset"},
        {"'03:30 Europe/Berlin'", "offset"},
        {"'03:30' || char(0)", "text"},
        {"printf('%.501c', ' ')", "500 bytes"},
    };
    char sql[200], shown[100];

    for (size_t i = 0; i < COUNT(cases); i++) {
        snprintf(sql, sizeof sql, "SELECT next_time(%s, 0)", cases[i][0]);
        snprintf(shown, sizeof shown, "error invalid: ...%s...", cases[i][1]);
        expect_read(k, sql, shown);
    }
    expect_read(k, "SELECT next_time('03:30', -1)", "error invalid: ...1970...");
    expect_read(k, "SELECT next_time('03:30', 9223372036854775807)", "error invalid: ...9999...");
    expect_read(k, "SELECT next_time('03:30', 'today')", "error invalid: ...number...");
}

KIT_TEST(a_write_by_older_rules_has_no_next_time, kit_open_file)
{
    k->command_version = COMMAND_VERSION_1;
    expect_write(k, "CREATE TABLE t AS SELECT next_time('03:30', 0) AS x", "error no such function...");

    k->command_version = COMMAND_VERSION_2;
    RUN(k, "CREATE TABLE t AS SELECT next_time('03:30', 0) AS x");
    expect_read(k, "SELECT x FROM t", "... | 12600000");
    expect_write(k, "INSERT INTO t VALUES (next_time('@midnight', 0))", "error invalid...");
    expect_write(k, "INSERT INTO t VALUES (next_time('0 */24 * * *', 0))", "error invalid...");

    k->command_version = COMMAND_VERSION_3;
    RUN(k, "INSERT INTO t VALUES (next_time('@midnight', 0))");
}
