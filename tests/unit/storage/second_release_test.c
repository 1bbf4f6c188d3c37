/* Entries of rules 1 still give the content and the answers that they gave in the release with these rules:
 * nodes of both apply them during an upgrade. The sums are those of that release itself. */
#include <inttypes.h>
#include <sqlite3.h>

#include "base/crc32c.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/systems_sqlite.h"

/* One entry each. Later rules do each of them differently, or its neighbour. */
static const char *const requests[] = {
    "CREATE TABLE t(id INTEGER PRIMARY KEY, at, v); INSERT INTO t VALUES (4, 1700000000, 'a'), (5, "
    "1700000000, 'b')",
    "INSERT INTO t(at) VALUES (1700000000); CALL queue.put('q', last_insert_rowid()); CALL queue.put('q', "
    "last_insert_rowid())",
    "DELETE FROM t WHERE 0; CALL queue.put('q', 'x', NULL, '1h'); INSERT INTO t(v) VALUES (changes())",
    "CALL queue.put('q', 'x', NULL, NULL)",
    "CALL queue.put(queue => 'q', body => 'x')",
    "CALL queue.ack((SELECT min(id) FROM queue_messages), 1)",
    "CALL queue.retry(1, 1)",
    "CALL queue.extend(1, 1, '1s')",
    "CALL queue.stats('q')",
    "CALL log.configure('l', '1h'); CALL log.configure('l', NULL, 1)",
    "CALL log.append('l', 'a'); CALL log.append('l', 'b'); CALL log.append('l', 'c')",
    "CALL log.configure('l', NULL, -1)",
    "CALL log.read('l', 900)",
    "CALL log.read.ready('l', 900)",
    "CALL log.commit('l', 'g', 900)",
    "CALL changes.enable('t'); CALL changes.read.ready('t', 900)",
    "CALL changes.commit('t', 'g', 900)",
    "CALL task.claim('t', 'a')",
    "CALL usage.record('a', 'x', '{\"n\":5000000000001}'); CALL usage.total()",
    "CALL usage.record('b', 'x', '{\"n\":5000000000001}'); CALL usage.total()",
    "CALL kv.put('n', 'k', '{\"caf\\u00e9\":1}'); CALL kv.patch('n', 'k', '{\"café\":2}')",
    "CALL kv.touch('n', 'k', '1h')",
    "CALL kv.touc('n', 'k', '1h')",
    "CALL rule.add('r', 't', 'at', 'ms', '1d')",
    "INSERT INTO stored_procedures VALUES ('a', NULL, 'CALL kv.sweep()'), ('b', 'x', 'SELECT :y'), "
    "('kv.touch', NULL, 'SELECT 1')",
    "CALL a",
    "EXPLAIN CALL b",
    "CALL kv.touch",
    "INSERT INTO t(v) VALUES (unistr('a'))",
    "INSERT INTO t(v) VALUES (concat('a', 'b'))",
    "INSERT INTO t(v) SELECT string_agg(v, ',') FROM t",
    "PRAGMA legacy_alter_table = ON; ALTER TABLE t RENAME TO u",
    "PRAGMA recursive_triggers = ON; DELETE FROM t",
    "PRAGMA legacy_alter_table = OFF; DELETE FROM t WHERE id = 4",
};

KIT_TEST(entries_of_rules_1_give_the_same_content_and_answers, kit_open_file)
{
    uint32_t answers = 0;
    char sums[40];

    if (strcmp(build_sqlite(systems_sqlite()), "3.40.1") != 0) {
        skip(); /* the sums were taken with this one; later ones have some of the functions */
    }
    k->command_version = COMMAND_VERSION_1;
    k->time_ms = 1800000000000;
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        const char *answer = kit_answer(k, REQUEST(requests[i]));

        answers = crc32c(answers, answer, strlen(answer));
    }
    snprintf(sums, sizeof sums, "%016" PRIx64 " %08" PRIx32, get_le64(kit_position(k).digest), answers);
    assert_string_equal(sums, "7628cfddffe82e9e dd5d7c4c");
}

KIT_TEST(stores_of_rules_1_go_on_with_the_newest_procedures, kit_open_file)
{
    k->command_version = COMMAND_VERSION_1;
    RUN(k, "CALL log.append('l', 'a')", "CALL log.read('l', 900)", "CALL kv.put('n', 'k', 'v')");
    k->command_version = COMMAND_VERSION_MAX;
    expect_write(k, "CALL log.read('l', 900)", "error gone: ...");
    expect_write(k, "CALL log.append('l', 'b')", "... | 2");
    expect_write(k, "CALL kv.touch('n', 'k', '1h')", "rows until...");
}

/* Unlike a change to the built-in SQLite, this upgrade keeps the connection and its compiled procedures. */
KIT_TEST(a_procedure_that_was_called_under_rules_1_is_replaced_under_rules_3, kit_open_file)
{
    k->command_version = COMMAND_VERSION_1;
    RUN(k, "CALL log.append('l', 'a')", "CALL log.read('l', 900)");
    k->command_version = COMMAND_VERSION_3;
    expect_write(k, "CALL log.read('l', 900)", "error gone: ...");
}

KIT_TEST(versions_times_and_limits_wait_for_the_newest_rules, kit_open_file)
{
    static const struct {
        const char *sql, *before, *after;
    } rows[] = {
        {"CALL task.put('t', 7, 'x')", "error not_found: ...", "... | 7"},
        {"CALL task.versions('t')", "error not_found: ...", "... | 7,NULL,..."},
        {"CALL task.forget('t')", "error not_found: ...", "... | 1"},
        {"CALL usage.record('r', 'a', '{}', NULL, NULL, '1970-01-02')", "...must be a number", "... | 'r',1"},
        {"CALL usage.query('a', '1970-01-02')", "...must be a number", "...,86400000,..."},
        {"CALL usage.summary('a')", "error not_found: ...", "... | NULL,0,0,0,0,1"},
        {"CALL audit.list('2026-01-01')", "...no duration...", "rows ..."},
        {"CALL log.read('l', 1, 1, 1, 1)", "...takes 4 parameters...", "rows ..."},
        {"CALL queue.configure('p', 2); CALL queue.put('p', 'y'); CALL queue.configure('p', 1)", "rows ...",
         "rows ..."},
        {"SELECT attempts_max FROM queue_messages ORDER BY id DESC LIMIT 1", "... | 2", "... | 1"},
        {"SELECT unix_ms('1970-01-02')", "...no such function...", "... | 86400000"},
        {"REINDEX", "...is reserved...", "write ..."},
    };

    k->command_version = COMMAND_VERSION_1;
    RUN(k, "CALL kv.put('n', 'k', 'v', NULL, '1h')", "CALL audit.configure()", "CREATE TABLE t(a)");
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        expect_answer(k, REQUEST(rows[i].sql), rows[i].before);
    }
    k->command_version = COMMAND_VERSION_MAX;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        expect_answer(k, REQUEST(rows[i].sql), rows[i].after);
    }
}
