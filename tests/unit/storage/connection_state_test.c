/* What an earlier statement has left in the writer's connection does not change the effect of an entry.
 * store_random_test.c tries random combinations. */
#include "storage/sql/build.h"
#include "storage/stores/procedures.h"
#include "tests/unit/storage/kit.h"

#define DEFER "PRAGMA defer_foreign_keys = ON"

static void open_by_version(struct kit *k, uint8_t command_version)
{
    kit_open_file(k);
    k->command_version = command_version;
    k->budget = BATCH_BUDGET_LEAST + 1;
    RUN(k, "CREATE TABLE parent (id INTEGER PRIMARY KEY)", "CREATE TABLE child (parent REFERENCES parent)",
        "PRAGMA cluster_foreign_keys = on", PROCEDURES_TABLE_SQL,
        "INSERT INTO stored_procedures VALUES ('adopt', 'id', 'INSERT INTO child VALUES (:id)')");
}

static void open_family(struct kit *k)
{
    open_by_version(k, COMMAND_VERSION_MAX);
}

static void open_older_family(struct kit *k)
{
    open_by_version(k, COMMAND_VERSION_3);
}

/* Applies two entries as a node does that has received both. */
static void apply_both(struct kit *k, struct buf first, struct buf second)
{
    struct buf commands[] = {first, second}, bytes[] = {{.max = SIZE_MAX}, {.max = SIZE_MAX}};
    struct store_entry entries[2];
    struct error e;

    for (unsigned i = 0; i < 2; i++) {
        uint64_t index = kit_position(k).index + 1 + i;

        kit_add(k, commands[i]);
        kit_build(k, index, &bytes[i]);
        kit_begin(k);
        entries[i] =
            (struct store_entry){.index = index, .term = k->term, .p = bytes[i].data, .n = bytes[i].len};
    }
    for (unsigned at = 0, applied = 0; at < 2; at += applied) {
        must(store_apply_some(k->s, &entries[at], 2 - at, &k->results, &applied, &e), &e);
    }
    buf_close(&bytes[0]);
    buf_close(&bytes[1]);
}

KIT_TEST(deferred_keys_reach_a_procedure_that_has_run_before, open_family)
{
    RUN(k, "CALL adopt(NULL)", "CALL adopt(NULL)");

    kit_answer(k, TOGETHER(DEFER, "CALL adopt(2)", "INSERT INTO parent VALUES (2)"));

    expect_write(k, "CALL adopt(3)", "error FOREIGN KEY...");
    expect_read(k, "SELECT parent FROM child WHERE parent", "rows parent | 2");
}

KIT_TEST(an_older_entry_runs_a_procedure_as_it_was_compiled, open_older_family)
{
    expect_answer(k, TOGETHER("CALL adopt(NULL)", DEFER, "CALL adopt(2)", "INSERT INTO parent VALUES (2)"),
                  "...error FOREIGN KEY...");
}

KIT_TEST(a_pragma_with_a_syntax_error_defers_nothing, open_family)
{
    expect_answer(k, EXECUTE(DEFER " DELETE", "INSERT INTO child VALUES (1); INSERT INTO parent VALUES (1)"),
                  "error ...syntax error; error FOREIGN KEY...");
}

KIT_TEST(such_a_pragma_of_an_older_entry_does_not_reach_the_next_entry, open_older_family)
{
    apply_both(k, EXECUTE(DEFER " DELETE"),
               TOGETHER("INSERT INTO child VALUES (1)", "INSERT INTO parent VALUES (1)"));

    expect_read(k, "SELECT parent FROM child", "rows parent");
}

KIT_TEST(a_pragma_that_is_only_described_defers_nothing, open_family)
{
    struct buf describe = REQUEST(DEFER);

    command_add_stream(&describe, &(struct command_stream){.flags = STREAM_DESCRIBES});
    kit_add(k, describe);
    kit_add(k, EXECUTE("INSERT INTO child VALUES (1); INSERT INTO parent VALUES (1)"));

    expect_results(k, "rows...", "error FOREIGN KEY...", NULL);
}

static void add_orphans(struct kit *k)
{
    RUN(k, "PRAGMA cluster_foreign_keys = off",
        "CREATE TABLE late (parent REFERENCES parent DEFERRABLE INITIALLY DEFERRED)",
        "INSERT INTO late VALUES (1)", "INSERT INTO child VALUES (2)", "PRAGMA cluster_foreign_keys = on");
}

KIT_TEST(a_resolved_orphan_hides_no_new_one_later_in_a_list, open_family)
{
    add_orphans(k);

    expect_answer(k,
                  EXECUTE(DEFER, "INSERT INTO child VALUES (2); INSERT INTO parent VALUES (2)",
                          "INSERT INTO child VALUES (99)",
                          "INSERT INTO child VALUES (3); INSERT INTO parent VALUES (3)"),
                  "write 0/0; write 2/1; error FOREIGN KEY constraint failed; write 3/1");
    expect_answer(
        k,
        EXECUTE("INSERT INTO late VALUES (1); INSERT INTO parent VALUES (1)", "INSERT INTO late VALUES (99)"),
        "write 1/1; error FOREIGN KEY...");
}

KIT_TEST(a_resolved_orphan_hides_none_in_the_next_entry_on_the_systems_sqlite, open_older_family)
{
    add_orphans(k);

    apply_both(k, EXECUTE("INSERT INTO late VALUES (1); INSERT INTO parent VALUES (1)"),
               EXECUTE("INSERT INTO late VALUES (99)"));

    expect_read(k, "SELECT parent FROM late", "rows parent | 1 | 1");
}

KIT_TEST(a_rebuilt_full_text_index_is_the_same_after_a_restart, open_family)
{
    static const char *const commands[] = {"INSERT INTO f (f) VALUES ('rebuild')",
                                           "INSERT INTO f (f) VALUES ('delete-all')"};
    RUN(k, "CREATE VIRTUAL TABLE f USING FTS5(parent, content = child)",
        "INSERT INTO f (f, rank) VALUES ('automerge', 2)");

    for (unsigned i = 0; i < 4; i++) {
        RUN(k, "INSERT INTO f (rowid, parent) VALUES (1, 'tea')");
        if (i >= 2) {
            kit_reopen(k);
        }
        RUN(k, commands[i % 2]);
        expect_read(k, "SELECT hex(substr(block, 1, 4)) AS cookie FROM f_data WHERE id = 10",
                    "rows cookie | '00000001'");
    }
}

KIT_TEST(a_large_number_of_changes_outlives_a_trigger, open_family)
{
    struct buf update = EXECUTE("UPDATE counted SET n = changes()");
    RUN(k, "CREATE TABLE counted (n)", "INSERT INTO counted VALUES (0), (0)", "CREATE TABLE log (n)",
        "CREATE TRIGGER g AFTER UPDATE ON counted BEGIN INSERT INTO log VALUES (changes());"
        " INSERT INTO log VALUES (changes()); END");

    command_add_stream(&update, &(struct command_stream){.counters.changes = 5000000000});
    kit_answer(k, update);

    expect_read(k, "SELECT n FROM counted", "rows n | 5000000000 | 5000000000");
    expect_read(k, "SELECT n FROM log", "rows n | 5000000000 | 1 | 5000000000 | 1");
}

KIT_TEST(a_large_number_of_changes_outlives_a_call_in_an_older_entry, open_older_family)
{
    expect_answer(k,
                  REQUEST("WITH n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 1001)"
                          " INSERT INTO parent SELECT i FROM n",
                          "CALL adopt(1)", "SELECT changes()"),
                  "... | 1001");
}
