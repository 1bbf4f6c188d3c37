/* Rules for how long rows stay: adding one again, its figures and its state (storage/stores/job.sql). */
#include <stdio.h>
#include <string.h>

#include "storage/command/batch.h"
#include "storage/command/rights.h"
#include "tests/unit/storage/kit.h"

#define RULE       "CALL rule.add('r', 't', 'at', 's', '1d'"
#define VERSION    "(SELECT content_id(body) FROM stored_procedures WHERE name = 'rule:r')"
#define STEP(rows) "CALL rule.ran('r', " VERSION ", " #rows ", 10, NULL, 1)"
#define END_OF_RUN "CALL rule.ran('r', " VERSION ", 0, 5)"
#define JOBS       "SELECT name, every, ran_at IS NOT NULL FROM stored_jobs"
#define MINUTE_MS  UINT64_C(60000)

static void open_with(struct kit *k, uint8_t command_version)
{
    kit_open_file(k);
    k->command_version = command_version;
    k->time_ms = 1800000000000;
    k->tick_ms = 0;
    RUN(k, "CREATE TABLE t(at, other, who)", "CREATE TABLE u(at, other, who)");
}

static void set_up(struct kit *k)
{
    open_with(k, COMMAND_VERSION_MAX);
}

static void set_up_older(struct kit *k)
{
    open_with(k, COMMAND_VERSION_1);
}

KIT_TEST(a_rule_that_is_added_again_keeps_its_confirmation_interval_and_figures, set_up)
{
    expect_write(k, RULE ", 'who', '[[\"remove\",\"who\"]]')", "... | 'r','added',0,'1h','...off...'");
    RUN(k, "CALL rule.confirm('r')", "CALL job.set('rule:r', '5m')", STEP(7), END_OF_RUN);

    expect_write(k, "CALL rule.add('r', 't', 'at', 's', '24h', 'who', '[ [\"remove\", \"who\"] ]')",
                 "... | 'r','unchanged',1,'5m',NULL");

    expect_write(k, "CALL rule.list", "... | 'r',...'1d',...,1,1800000000000,NULL,'5m','ok',1,15,0,7,0,7");
}

KIT_TEST(a_rule_that_differs_in_anything_is_off_and_says_so, set_up)
{
    static const char *const others[] = {
        "CALL rule.add('r', 'u', 'at', 's', '1d')",
        "CALL rule.add('r', 't', 'other', 's', '1d')",
        "CALL rule.add('r', 't', 'at', 'ms', '1d')",
        "CALL rule.add('r', 't', 'at', 's', '2d')",
        RULE ", 'who')",
        RULE ", NULL, '[[\"remove\",\"who\"]]')",
    };

    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        RUN(k, RULE ", confirm => 1, every => '5m')");
        expect_write(k, others[i], "... | 'r','changed',0,'5m','...has changed...'");
        expect_write(k, others[i], "... | 'r','unchanged',0,'5m','...has changed...'");
        expect_read(k, "SELECT count(*) FROM stored_jobs", "... | 0");
    }
    RUN(k, "CALL rule.confirm('r')");
    expect_read(k, JOBS, "... | 'rule:r','5m',0");
}

KIT_TEST(one_call_sets_a_rule_and_its_interval, set_up)
{
    expect_write(k, RULE ", every => 2000)", "... | 'r','added',0,'2000ms',...");
    expect_write(k, RULE ", confirm => 1)", "... | 'r','confirmed',1,'2000ms',NULL");
    RUN(k, END_OF_RUN);
    expect_write(k, RULE ", confirm => 1, every => '2s')", "... | 'r','unchanged',1,'2000ms',NULL");
    expect_write(k, RULE ", every => '1d')", "... | 'r','rescheduled',1,'1d',NULL");
    expect_read(k, JOBS, "... | 'rule:r','1d',1");

    expect_write(k, RULE ", 'who', confirm => 1)", "... | 'r','changed',1,'1d',NULL");

    expect_read(k, JOBS, "... | 'rule:r','1d',0");
}

KIT_TEST(a_refused_rule_leaves_the_confirmed_one, set_up)
{
    expect_write(k, RULE ", every => 0)", "error invalid: every...");
    RUN(k, RULE ", confirm => 1)");

    expect_write(k, RULE ", every => '999ms')", "error invalid: every...");
    expect_write(k, RULE ", every => 'often')", "error ...often...");
    expect_write(k, RULE ", confirm => 2)", "error invalid: confirm...");
    expect_write(k, RULE ", 'nobody', confirm => 1)", "error ...nobody...");

    expect_write(k, RULE ")", "... | 'r','unchanged',1,'1h',NULL");
}

KIT_TEST(the_steps_of_a_run_add_up_and_go_with_the_rule, set_up)
{
    RUN(k, RULE ", confirm => 1)", STEP(1000), STEP(3), END_OF_RUN);
    expect_write(k, "CALL rule.list", "...'ok',1,25,1003,0,1003,0");

    RUN(k, RULE ", NULL, '[[\"remove\",\"who\"]]', 1)", STEP(4));
    expect_write(k, "CALL rule.list", "...,1800000000000,NULL,'1h','ok',1,25,1003,0,1003,4");
    RUN(k, END_OF_RUN, END_OF_RUN);
    expect_write(k, "CALL rule.list", "...'ok',3,5,0,0,1003,4");

    RUN(k, "CALL rule.delete('r')", RULE ")");
    expect_write(k, "CALL rule.list", "...'unconfirmed',0,NULL,NULL,NULL,0,0");
}

KIT_TEST(a_step_for_another_version_or_an_unconfirmed_rule_is_refused, set_up)
{
    RUN(k, RULE ")");
    expect_write(k, STEP(1), "error conflict: ...");
    RUN(k, "CALL rule.confirm('r')");
    expect_write(k, "CALL rule.ran('r', 'another', 1)", "error conflict: ...");
}

KIT_TEST(a_rule_is_overdue_ten_minutes_after_its_interval, set_up)
{
    RUN(k, RULE ")");
    k->time_ms += 600 * MINUTE_MS;
    RUN(k, "CALL rule.confirm('r')");
    k->time_ms += 70 * MINUTE_MS;
    expect_write(k, "CALL rule.list", "...'ok'...");
    k->time_ms++;
    RUN(k, RULE ", confirm => 1)", "CALL rule.confirm('r')");
    expect_write(k, "CALL rule.list", "...'overdue'...");

    RUN(k, STEP(1));
    expect_write(k, "CALL rule.list", "...'ok'...");
    RUN(k, "CALL rule.ran('r', " VERSION ", error => 'broken')");
    expect_write(k, "CALL rule.list", "...'broken','1h','failed',1,10,1,0,1,0");
}

KIT_TEST(a_rule_of_older_entries_is_listed_and_gets_figures_with_the_newest, set_up_older)
{
    RUN(k, RULE ")", "CALL rule.confirm('r')");
    expect_write(k, RULE ", NULL, NULL, 1)", "error invalid: ...takes 7 parameters...");
    expect_write(k, END_OF_RUN, "error not_found: ...");
    expect_read(k, "CALL rule.list", "... | 'r',...,1,NULL,NULL,'1h','ok',0,NULL,NULL,NULL,0,0");
    expect_read(k, "SELECT count(*) FROM sqlite_schema WHERE name = 'stored_rule_status'", "... | 0");

    k->command_version = COMMAND_VERSION_MAX;
    expect_write(k, RULE ", 'nobody')", "error ..."); /* makes the table, and takes that back */
    expect_write(k, RULE ")", "... | 'r','unchanged',1,'1h',NULL");
    RUN(k, STEP(2), END_OF_RUN);

    expect_read(k, "CALL rule.list", "...,1,15,2,0,2,0");
}

static struct buf with_rights(const char *sql, uint32_t bits)
{
    const struct rights rights = {.bits = RIGHT_QUERY | RIGHT_EXECUTE | bits};
    struct buf command = REQUEST(sql);

    command_set_rights(&command, &rights);
    return command;
}

KIT_TEST(figures_are_changed_only_with_the_permission_privacy, set_up_older)
{
    expect_answer(k, with_rights("CREATE TABLE stored_rule_status(a); DROP TABLE stored_rule_status", 0),
                  "write ...");

    k->command_version = COMMAND_VERSION_MAX;
    expect_answer(k, with_rights(RULE ")", RIGHT_PRIVACY), "...'added'...");
    expect_answer(k, with_rights("UPDATE stored_rule_status SET runs = 9", 0), "error permission denied...");
    expect_answer(k, with_rights("UPDATE stored_rule_status SET runs = 9", RIGHT_PRIVACY), "write ...");
}
