/* SQL for which SQLite reports a failure of the database or of the entry's COMMIT. Every node would get that
 * failure at the same entry, so only the command may fail. */
#include <sqlite3.h>

#include "tests/unit/storage/kit.h"

static void open_with_an_orphan(struct kit *k)
{
    kit_open_file(k);
    RUN(k, "CREATE TABLE parent (id INTEGER PRIMARY KEY)",
        "CREATE TABLE child (id REFERENCES parent DEFERRABLE INITIALLY DEFERRED)",
        "INSERT INTO child VALUES (9)", "PRAGMA cluster_foreign_keys = on");
}

KIT_TEST(a_broken_index_fails_only_its_command, kit_open_file)
{
    RUN(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, state)",
        "CREATE INDEX i ON t (id) WHERE state != \"old\"", "INSERT INTO t VALUES (1, 'old')",
        "ALTER TABLE t ADD old DEFAULT 0");

    kit_add(k, EXECUTE("INSERT INTO t (id) VALUES (2)"));
    kit_add(k, EXECUTE("DELETE FROM t WHERE id = 1"));
    kit_add(k, EXECUTE("INSERT INTO t (id) VALUES (3)"));

    expect_results(k, "write 2/1", "error ...malformed...", "write 3/1", NULL);
    expect_read(k, "SELECT id FROM t", "... | 1 | 2 | 3");
}

KIT_TEST(a_default_cannot_call_the_functions_of_alter_table, kit_open_file)
{
    RUN(k,
        "CREATE TABLE t (a, b DEFAULT (sqlite_fail('disk', 10)), c DEFAULT (sqlite_drop_column(0, 'x', 0)))");

    expect_write(k, "INSERT INTO t (b) VALUES (1)", "error ...");
    expect_write(k, "INSERT INTO t (c) VALUES (1)", "error ...");

    RUN(k, "ALTER TABLE t DROP b", "ALTER TABLE t DROP c", "ALTER TABLE t RENAME a TO d");
    expect_write(k, "INSERT INTO t (d) VALUES (1)", "write 1/1");
}

KIT_TEST(a_parent_that_also_resolves_an_old_orphan_commits, open_with_an_orphan)
{
    expect_answer(k, TOGETHER("INSERT INTO child VALUES (9)", "INSERT INTO parent VALUES (9)"),
                  "write 2/1; write 9/1");

    expect_read(k, "SELECT count(*) FROM child JOIN parent USING (id)", "... | 2");
}

KIT_TEST(a_resolved_orphan_hides_no_violation_of_the_next_command, open_with_an_orphan)
{
    kit_add(k, TOGETHER("INSERT INTO child VALUES (9)", "INSERT INTO parent VALUES (9)"));
    kit_add(k, EXECUTE("INSERT INTO child VALUES (7)"));

    expect_results(k, "write 2/1; write 9/1", "error FOREIGN KEY...", NULL);
}

KIT_TEST(a_violation_by_a_trigger_on_the_change_feed_fails_only_its_command, open_with_an_orphan)
{
    RUN(k, "CREATE TABLE t (id INTEGER PRIMARY KEY)", "CALL changes.enable('t')",
        "CALL changes.enable_keys('ns')",
        "CREATE TRIGGER spoil AFTER INSERT ON log_records BEGIN INSERT INTO child VALUES (7); END");

    kit_add(k, EXECUTE("INSERT INTO t VALUES (1)"));
    kit_add(k, put_command("ns", "key", "value", KV_ALWAYS, 0));
    kit_add(k, EXECUTE("INSERT INTO parent VALUES (1)"));

    expect_results(k, "failed ...FOREIGN KEY...", "failed ...FOREIGN KEY...", "write 1/1", NULL);
    expect_read(k, "SELECT count(*) FROM t", "... | 0");
}
