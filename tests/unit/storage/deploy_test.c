/* The store of jobs: times of the day, and the versions of procedures. */
#include <stdio.h>

#include "storage/command/batch.h"
#include "tests/unit/storage/kit.h"

#define NEXT     "SELECT datetime(next_at / 1000, 'unixepoch') FROM stored_job_times"
#define VERSIONS "SELECT version, parameters, body FROM stored_procedure_versions ORDER BY name, version"

static const uint64_t day_ms = UINT64_C(24) * 3600 * 1000;

/* With the procedure p, at the beginning of 2026-01-30. */
static void open_with_procedure(struct kit *k)
{
    kit_open_file(k);
    k->time_ms = UINT64_C(1769731200000);
    RUN(k, "CALL job.deploy('p', 'SELECT 1')");
}

KIT_TEST(a_job_has_an_interval_or_times_and_the_last_one_counts, open_with_procedure)
{
    RUN(k, "CALL job.set('p', at => '03:30')");
    expect_read(k, "CALL job.list", "... | 'p',NULL,NULL,NULL,'03:30',NULL,1769743800000");

    RUN(k, "CALL job.set('p', cron => '0 4 * * *')");
    expect_read(k, "CALL job.list", "... | 'p',NULL,NULL,NULL,NULL,'0 4 * * *',1769745600000");

    RUN(k, "CALL job.set('p', '1h')", "UPDATE stored_jobs SET ran_at = 7");
    expect_read(k, "CALL job.list", "... | 'p','1h',7,NULL,NULL,NULL,3600007");

    RUN(k, "CALL job.set('p', at => '03:30')", "CALL job.set('p', 0)");
    expect_read(k, "SELECT (SELECT count(*) FROM stored_jobs), count(*) FROM stored_job_times", "... | 0,0");
}

KIT_TEST(times_that_are_refused_change_nothing, open_with_procedure)
{
    RUN(k, "CALL job.set('p', at => '03:30')");

    expect_write(k, "CALL job.set('p', cron => '0 0 30 2 *')", "error invalid...never...");
    expect_write(k, "CALL job.set('p', at => '25:00')", "error invalid...hour...");
    expect_write(k, "CALL job.set('p', at => '0 3 * * *')", "error invalid...03:30...");
    expect_write(k, "CALL job.set('p', cron => '03:30')", "error invalid...five...");
    expect_write(k, "CALL job.set('p', '1h', '03:30')", "error invalid...only one...");
    expect_write(k, "CALL job.set('q', at => '03:30')", "error not_found...");
    expect_write(k, "CALL job.set('rule:r', at => '03:30')", "error invalid...interval...");
    expect_write(k, "UPDATE stored_job_times SET at = 'soon'", "error invalid...");
    expect_write(k, "INSERT INTO stored_job_times(name, next_at) VALUES ('q', 0)", "error invalid...");

    expect_read(k, NEXT, "... | '2026-01-30 03:30:00'");
}

static struct buf with_rights(const char *sql, uint32_t bits)
{
    struct buf command = REQUEST(sql);

    command_set_rights(&command, &(struct rights){.bits = bits});
    return command;
}

KIT_TEST(times_and_versions_are_changed_only_with_the_permission_procedure, open_with_procedure)
{
    static const char *const writes[] = {"UPDATE stored_job_times SET next_at = 0",
                                         "DELETE FROM stored_procedure_versions"};

    for (size_t i = 0; i < 2; i++) {
        expect_answer(k, with_rights(writes[i], RIGHT_EXECUTE), "error permission denied...");
        expect_answer(k, with_rights(writes[i], RIGHT_EXECUTE | RIGHT_PROCEDURE), "write ...");
    }
}

KIT_TEST(a_reader_that_calls_a_store_which_was_never_used_is_denied, kit_open_file)
{
    expect_answer(k, with_rights("CALL queue.put('q', 1)", RIGHT_QUERY), "error permission denied...");
}

KIT_TEST(a_time_is_due_until_the_job_has_done_its_work, open_with_procedure)
{
    RUN(k, "CALL job.set('p', at => '03:30')");
    k->time_ms += 3 * day_ms;

    RUN(k, "CALL job.set('p', at => '03:30')", "CALL job.ran('p', NULL, 1)");
    expect_read(k, NEXT, "... | '2026-01-30 03:30:00'");

    RUN(k, "CALL job.ran('p')");
    expect_read(k, NEXT, "... | '2026-02-02 03:30:00'");
}

KIT_TEST(a_clock_that_is_behind_does_not_bring_a_time_back, open_with_procedure)
{
    RUN(k, "CALL job.set('p', at => '00:01')");
    k->time_ms += 60000;
    RUN(k, "CALL job.ran('p')");

    k->time_ms -= 30000;
    RUN(k, "CALL job.ran('p')");

    expect_read(k, NEXT, "... | '2026-01-31 00:01:00'");
}

KIT_TEST(the_times_of_a_deleted_procedure_do_not_return_with_its_name, open_with_procedure)
{
    RUN(k, "CALL job.set('p', at => '03:30')", "DELETE FROM stored_procedures");
    k->time_ms += day_ms;

    RUN(k, "CALL job.deploy('p', 'SELECT 1')", "CALL job.set('p', at => '03:30')");

    expect_read(k, NEXT, "... | '2026-01-31 03:30:00'");
}

KIT_TEST(each_change_is_a_version_and_the_newest_twenty_stay, open_with_procedure)
{
    char sql[100];

    RUN(k, "CALL job.deploy('p', 'SELECT 1')", "CALL job.deploy('p', 'SELECT 1', 'a')",
        "UPDATE stored_procedures SET body = 'SELECT 3'", "CALL job.deploy('p', 'SELECT 1')");
    expect_read(k, VERSIONS,
                "... | 1,NULL,'SELECT 1' | 2,'a','SELECT 1' | 3,'a','SELECT 3' | 4,'a','SELECT 1'");

    for (unsigned i = 5; i <= 25; i++) {
        snprintf(sql, sizeof sql, "CALL job.deploy('p', 'SELECT %u')", i);
        RUN(k, sql);
    }
    expect_read(k, "SELECT min(version), max(version), count(*) FROM stored_procedure_versions",
                "... | 6,25,20");
}

KIT_TEST(of_deleted_procedures_the_newest_hundred_versions_stay, open_with_procedure)
{
    RUN(k,
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 103)"
        " INSERT INTO stored_procedure_versions(name, version, body) SELECT 'gone' || i, 1, i FROM n",
        "CALL job.prune");

    expect_read(k, "SELECT count(*), min(body), sum(name = 'p') FROM stored_procedure_versions",
                "... | 101,4,1");
}

KIT_TEST(a_list_and_a_schedule_stay_unless_they_came_from_the_file, open_with_procedure)
{
    static const char state[] = "SELECT parameters, (SELECT every FROM stored_jobs) FROM stored_procedures";

    RUN(k, "CALL job.deploy('p', 'SELECT 2', 'a=1', 0, 0, 1)", "CALL job.set('p', '1h')",
        "CALL job.deploy('p', 'SELECT 3')");
    expect_read(k, state, "... | 'a=1','1h'");

    RUN(k, "CALL job.deploy('p', 'SELECT 4', 'a=2', 1, 1, 1)");
    expect_read(k, state, "... | 'a=2','1h'");

    RUN(k, "CALL job.deploy('p', 'SELECT 5')");
    expect_read(k, state, "... | NULL,NULL");
}

KIT_TEST(a_store_of_older_rules_keeps_its_answers_and_then_gets_times_and_versions, kit_open_file)
{
    k->command_version = COMMAND_VERSION_1;
    RUN(k, "CALL job.set('none')", "INSERT INTO stored_procedures VALUES ('p', NULL, 'SELECT 1')",
        "CALL job.set('p', '1h')", "CALL job.ran('p', 'why', 1)");
    expect_write(k, "CALL job.list", "... | 'p','1h',NULL,'why'");
    expect_write(k, "CALL job.set('p', NULL, '03:30')", "error invalid...2 parameters...");
    expect_write(k, "CALL job.deploy('p', 'SELECT 2')", "error not_found...");

    k->command_version = COMMAND_VERSION_2;
    RUN(k, "CREATE TABLE t(x)");
    expect_read(k, "CALL job.list", "... | 'p','1h',NULL,'why',NULL,NULL,NULL");
    RUN(k, "CALL job.deploy('p', 'SELECT 2')", "CALL job.set('p', NULL, '03:30')");

    expect_read(k, VERSIONS, "... | 1,NULL,'SELECT 1' | 2,NULL,'SELECT 2'");
    expect_read(k, "CALL job.list", "... | 'p',NULL,NULL,'why','03:30',NULL,...");
}
