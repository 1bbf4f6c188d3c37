/* The leader writes its refusals into the entry, and other nodes copy them. An entry that a test writes by
 * hand stands for a leader of a release with other checks or messages. */
#include "storage/command/refusals.h"

#include <sqlite3.h>

#include "storage/command/batch.h"
#include "storage/command/result.h"
#include "storage/command/rights.h"
#include "storage/stores/procedures.h"
#include "tests/lib/apply_entry.h"
#include "tests/unit/storage/kit.h"

struct scene {
    struct kit leader, follower;
    struct buf entry;
    struct refusals_writer by_hand;
};

static void set_up(struct scene *s)
{
    struct kit *both[] = {&s->leader, &s->follower};

    for (unsigned i = 0; i < 2; i++) {
        kit_open_file(both[i]);
        both[i]->config.foreign_keys = true;
        both[i]->config.result_max = UINT64_C(64) << 20;
        kit_reopen(both[i]);
        RUN(both[i], "CREATE TABLE t (id INTEGER PRIMARY KEY, a UNIQUE); INSERT INTO t VALUES (1, 'one')",
            "CREATE TABLE child (p REFERENCES t ON DELETE CASCADE); INSERT INTO child VALUES (1)",
            "CALL audit.configure('1h')");
    }
    buf_init(&s->entry, SIZE_MAX);
    buf_init(&s->by_hand.bytes, SIZE_MAX);
}

static void tear_down(struct scene *s)
{
    kit_end(&s->leader);
    kit_end(&s->follower);
    buf_close(&s->entry);
    buf_close(&s->by_hand.bytes);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), tear_down(s))

static struct speculative_outcome run_on_leader(struct scene *s)
{
    const struct speculative_limits limits = kit_wide_limits();

    buf_clear(&s->entry);
    return kit_run_speculatively(&s->leader, 0, &limits, &s->entry);
}

static void apply(struct scene *s, struct kit *k)
{
    struct error e;

    buf_clear(&k->results);
    must(apply_entry(k->s, kit_position(k).index + 1, k->term, s->entry.data, s->entry.len, &k->results, &e),
         &e);
}

/* Returns the result, which must be the same on both nodes, as must their content. */
static const char *replicate(struct scene *s, struct buf command)
{
    kit_add(&s->leader, command);
    assert_in_range(run_on_leader(s).end, SPECULATIVE_PENDING, SPECULATIVE_PASSED);
    apply(s, &s->leader);
    apply(s, &s->follower);
    assert_string_equal(kit_result(&s->follower, 0), kit_result(&s->leader, 0));
    assert_true(kit_equal(&s->leader, &s->follower));
    return s->follower.shown;
}

static void write_by_hand(struct scene *s, struct buf command)
{
    struct kit *k = &s->follower;

    kit_add(k, command);
    buf_clear(&s->entry);
    kit_build(k, kit_position(k).index + 1, &s->entry);
    kit_begin(k);
    buf_put_blob(&s->entry, s->by_hand.bytes.data, s->by_hand.bytes.len);
    buf_clear(&s->by_hand.bytes);
}

/* Applies COMMAND on the follower, with the records of BY_HAND. */
static const char *follow(struct scene *s, struct buf command)
{
    write_by_hand(s, command);
    apply(s, &s->follower);
    return kit_result(&s->follower, 0);
}

static void refuse_string(struct scene *s, uint32_t string, uint64_t steps, const char *text)
{
    refusals_put_string(
        &s->by_hand,
        &(struct refusal){
            .string = string, .steps = steps, .code = SQLITE_AUTH, .writes = true, .text = kit_cursor(text)});
}

static struct buf keyed(struct buf command)
{
    command_add_key(&command, "", "key", 3, false);
    return command;
}

static struct buf with_rights(struct buf command, uint32_t bits)
{
    command_set_rights(&command, &(struct rights){.bits = bits});
    return command;
}

static size_t bytes_of_refusals(const struct scene *s)
{
    struct batch batch;
    struct error e;

    must(batch_decode(s->entry.data, s->entry.len, &batch, &e), &e);
    assert_true(batch.has_refusals);
    return cursor_left(&batch.refusals);
}

/* ---- a leader with other checks ---- */

SCENE_TEST(a_statement_that_the_leader_has_allowed_is_not_checked_again)
{
    static const char *const refused_today[] = {
        "CREATE TABLE quorate_mine (a)",
        "CREATE VIRTUAL TABLE old USING fts4(a)",
        "DROP TABLE t; CREATE TABLE t (id INTEGER PRIMARY KEY, a)",
        "CREATE VIRTUAL TABLE f USING fts5(a); CREATE INDEX i ON f_config (v)",
        "SELECT $a(;)",
    };

    for (size_t i = 0; i < sizeof refused_today / sizeof refused_today[0]; i++) {
        assert_says(kit_execute(&s->leader, refused_today[i]), "error ");
        struct buf command = {.max = SIZE_MAX};
        command_put_sql(&command, COMMAND_SQL_EXECUTE, 0, 1);
        command_put_statement(&command, refused_today[i], strlen(refused_today[i]), 1);
        command_put_parameter(&command, "", 0, &(struct value){.type = VALUE_NULL});

        assert_null(strstr(follow(s, command), "error "));
    }
    expect_read(&s->follower, "SELECT count(*) AS n FROM t", "rows n | 0");
}

SCENE_TEST(the_permissions_of_a_call_that_the_leader_has_allowed_are_not_checked_again)
{
    expect_answer(&s->leader, with_rights(EXECUTE("CALL queue.put('q', 'x')"), 0),
                  "error permission denied...");

    follow(s, with_rights(EXECUTE("CALL queue.put('q', 'x')"), 0));

    expect_read(&s->follower, "SELECT count(*) AS n FROM queue_messages", "rows n | 1");
}

SCENE_TEST(a_statement_that_the_leader_has_refused_fails_with_its_message_also_in_the_audit_and_in_a_retry)
{
    static const char shown[] = "write 2/1; error an earlier wording; write 3/1";
    struct buf command = keyed(
        EXECUTE("INSERT INTO t (a) VALUES ('first')", "DELETE FROM t", "INSERT INTO t (a) VALUES ('last')"));
    struct buf retry = {.max = SIZE_MAX};

    buf_put_bytes(&retry, command.data, command.len);
    refuse_string(s, 1, 0, "an earlier wording");

    assert_string_equal(follow(s, command), shown);
    expect_read(&s->follower, "SELECT group_concat(a) AS a FROM t", "rows a | '...one...'");
    expect_read(&s->follower, "SELECT result FROM quorate_audit ORDER BY rowid DESC LIMIT 1",
                "rows result... | '...an earlier wording...'");
    assert_says(follow(s, retry), shown);
}

SCENE_TEST(a_failure_of_sqlite_has_the_message_of_the_leader)
{
    refuse_string(s, 0, 1, "that name is taken");

    assert_string_equal(follow(s, EXECUTE("INSERT INTO t (a) VALUES ('one')")), "error that name is taken");
}

SCENE_TEST(a_string_that_the_leader_has_refused_at_its_end_is_undone)
{
    refuse_string(s, 0, 100, "no longer a reason");

    assert_string_equal(follow(s, EXECUTE("DELETE FROM t")), "error no longer a reason");
    expect_read(&s->follower, "SELECT count(*) AS n FROM t", "rows n | 1");
}

SCENE_TEST(a_command_that_the_leader_has_refused_as_a_whole_does_not_run)
{
    struct buf result = {.max = SIZE_MAX};

    result_refuse(&result, Q_INVALID, "such keys were refused once");
    refusals_put_command(&s->by_hand, cursor_of(result.data, result.len));
    buf_close(&result);

    assert_says(follow(s, put_command("ns", "k", "v", KV_ALWAYS, 0)), "such keys were refused once");
    expect_read(&s->follower, "SELECT count(*) AS n FROM quorate_kv", "rows n | 0");
}

/* ---- a leader and a follower of one release ---- */

SCENE_TEST(the_statements_after_a_refused_one_see_the_same_random_numbers_and_counters_on_all_nodes)
{
    static const char *const failing[] = {
        "INSERT INTO t (a) VALUES (random()); ATTACH 'x' AS x",
        "INSERT INTO t (a) VALUES (random()), ('one')",
        "INSERT INTO t (a) VALUES (random()); CREATE VIRTUAL TABLE f USING fts5(a); CREATE INDEX i ON f_data "
        "(id)",
        "CALL queue.put(random(), 1, 2, 3, 4, 5, 6, 7, 8, 9)",
        "ANALYZE; DELETE FROM quorate_state",
        "PRAGMA foreign_keys = OFF; DELETE FROM quorate_state",
        "PRAGMA defer_foreign_keys = ON; INSERT INTO child VALUES (7), (8);  ",
        "INSERT INTO t (a) SELECT random() FROM t, pragma_cache_size",
    };

    for (size_t i = 0; i < sizeof failing / sizeof failing[0]; i++) {
        assert_says(replicate(s, REQUEST(failing[i],
                                         "SELECT random(), changes(), total_changes(), last_insert_rowid(), "
                                         "(SELECT * FROM pragma_foreign_keys)")),
                    "error ");
    }
}

/* The leader's compiled statement is older than the trigger, so SQLite compiles it again in its first step.
 */
SCENE_TEST(a_procedure_that_a_new_trigger_makes_unacceptable_runs_on_no_node)
{
    replicate(s, EXECUTE(PROCEDURES_TABLE_SQL, "INSERT INTO stored_procedures VALUES ('p', '', "
                                               "'INSERT OR ROLLBACK INTO t (a) VALUES (random()), (2)')"));
    assert_null(strstr(replicate(s, EXECUTE("CALL p")), "error"));
    replicate(s,
              EXECUTE("CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT * FROM pragma_table_info('t'); END"));

    for (unsigned starts = 0; starts < 2; starts++) {
        assert_says(replicate(s, REQUEST("CALL p", "INSERT INTO child VALUES (1) RETURNING random()")),
                    "is not allowed");
        kit_reopen(&s->follower); /* it then has no compiled statement */
    }
    expect_read(&s->follower, "SELECT count(*) AS n FROM child", "rows n | 3");
}

SCENE_TEST(a_call_is_described_alike_whether_or_not_a_node_has_compiled_it_before)
{
    struct buf command = REQUEST("CALL p");

    replicate(s, EXECUTE(PROCEDURES_TABLE_SQL,
                         "INSERT INTO stored_procedures VALUES ('p', '', 'DELETE FROM child')"));
    replicate(s, EXECUTE("CALL p"));
    replicate(s, EXECUTE("DROP TABLE child"));
    kit_reopen(&s->follower);
    command_add_stream(&command, &(struct command_stream){.flags = STREAM_DESCRIBES});

    assert_says(replicate(s, command), "no such table");
}

SCENE_TEST(a_refused_change_of_the_statistics_publishes_none)
{
    replicate(s, EXECUTE("ANALYZE"));

    assert_says(replicate(s, EXECUTE("DELETE FROM sqlite_stat1 WHERE load_extension('x')", "SELECT 1")),
                "error ");

    assert_string_equal(kit_query(&s->leader, "PRAGMA schema_version"),
                        kit_query(&s->follower, "PRAGMA schema_version"));
}

SCENE_TEST(a_stream_whose_rows_lack_their_parents_at_the_end_fails_on_all_nodes)
{
    struct buf command = EXECUTE("PRAGMA foreign_keys = OFF; INSERT INTO child VALUES (7)");

    command_add_stream(&command, &(struct command_stream){.flags = 0});

    assert_says(replicate(s, command), "FOREIGN KEY");
    expect_read(&s->follower, "SELECT count(*) AS n FROM child", "rows n | 1");
}

SCENE_TEST(a_command_that_fails_as_a_whole_fails_on_all_nodes)
{
    assert_says(replicate(s, EXECUTE("PRAGMA foreign_keys = OFF", "INSERT INTO child VALUES (7)")),
                "failed ");
    assert_says(replicate(s, step_command(LOAD_FINISH, 9, 1, NULL, 0)), "another load");

    expect_read(&s->follower, "SELECT count(*) AS n FROM child", "rows n | 1");
}

SCENE_TEST(a_command_in_parts_that_fails_as_a_whole_leaves_no_parts)
{
    struct buf whole = EXECUTE("PRAGMA foreign_keys = OFF", "INSERT INTO child VALUES (7)");

    replicate(s, step_command(LOAD_PART, 9, 1, whole.data, whole.len));
    buf_close(&whole);

    assert_says(replicate(s, step_command(LOAD_RUN, 9, 1, NULL, 0)), "FOREIGN KEY");
    assert_says(replicate(s, step_command(LOAD_RUN, 9, 1, NULL, 0)), "missing");
}

SCENE_TEST(a_command_that_fails_as_a_whole_needs_an_entry_of_its_own)
{
    kit_add(&s->leader, EXECUTE("INSERT INTO t (a) VALUES (2)"));
    kit_add(&s->leader, step_command(LOAD_FINISH, 9, 1, NULL, 0));

    const struct speculative_outcome ran = run_on_leader(s);

    assert_int_equal(ran.end, SPECULATIVE_NOT_ALONE);
    assert_int_equal(ran.position, 1);
}

SCENE_TEST(each_command_of_an_entry_gets_its_own_refusals)
{
    kit_add(&s->leader, EXECUTE("ATTACH 'x' AS x", "INSERT INTO t (a) VALUES (2)"));
    kit_add(&s->leader, EXECUTE("INSERT INTO t (a) VALUES (3)", "ATTACH 'x' AS x"));
    run_on_leader(s);

    apply(s, &s->follower);

    assert_string_equal(kit_result(&s->follower, 0), "error ATTACH is not allowed; write 2/1");
    assert_string_equal(kit_result(&s->follower, 1), "write 3/1; error ATTACH is not allowed");
}

SCENE_TEST(an_entry_of_command_version_6_is_what_the_previous_release_writes)
{
    struct kit k = {.s = NULL};
    struct buf entry = {.max = SIZE_MAX}, unrun = {.max = SIZE_MAX};
    const struct speculative_limits limits = kit_wide_limits();

    kit_open_file(&k);
    k.command_version = COMMAND_VERSION_6;
    RUN(&k, "CREATE TABLE t (a)");
    kit_add(&k, EXECUTE("ATTACH 'x' AS x"));
    kit_build(&k, kit_position(&k).index + 1, &unrun);

    kit_run_speculatively(&k, 0, &limits, &entry);

    assert_int_equal(entry.len, unrun.len);
    buf_close(&entry);
    buf_close(&unrun);
    kit_end(&k);
}

/* ---- sizes ---- */

static struct buf repeated(const char *sql, uint32_t count)
{
    struct buf command = {.max = SIZE_MAX};

    command_put_sql(&command, COMMAND_SQL_EXECUTE, 0, count);
    for (uint32_t i = 0; i < count; i++) {
        command_put_statement(&command, sql, strlen(sql), 0);
    }
    return command;
}

SCENE_TEST(a_statement_that_fails_like_the_previous_one_adds_five_bytes_to_the_entry)
{
    replicate(s, repeated("INSERT INTO t (a) VALUES ('one')", 1));
    size_t one = bytes_of_refusals(s);

    replicate(s, repeated("INSERT INTO t (a) VALUES ('one')", 101));

    assert_int_equal(bytes_of_refusals(s), one + 500);
}

SCENE_TEST(a_request_whose_messages_do_not_fit_into_an_entry_is_refused_alone)
{
    static const char sql[] = "SELECT assert(0, 'invalid', hex(randomblob(600000)))";

    kit_add(&s->leader, EXECUTE("INSERT INTO t (a) VALUES (2)"));
    kit_add(&s->leader, repeated(sql, 8));
    assert_int_equal(run_on_leader(s).end, SPECULATIVE_NOT_ALONE);

    kit_add(&s->leader, repeated(sql, 8));
    const struct speculative_outcome ran = run_on_leader(s);

    assert_int_equal(ran.end, SPECULATIVE_REFUSED);
    assert_int_equal(ran.cost.why.code, Q_TOO_BIG);
    assert_says(ran.cost.why.text, "8 MiB");
    assert_string_equal(replicate(s, EXECUTE("INSERT INTO t (a) VALUES (2)")), "write 2/1");
}

static void expect_corrupt(struct scene *s)
{
    struct batch batch;

    write_by_hand(s, EXECUTE("SELECT 1", "SELECT 2"));
    assert_int_equal(batch_decode(s->entry.data, s->entry.len, &batch, NULL), Q_CORRUPT);
}

SCENE_TEST(refusals_that_do_not_follow_the_format_are_corrupt)
{
    refuse_string(s, 1, 0, "out of order");
    refuse_string(s, 0, 0, "out of order");
    expect_corrupt(s);

    refusals_put_string(&s->by_hand, &(struct refusal){.command = 1, .text = kit_cursor("no such command")});
    expect_corrupt(s);

    refuse_string(s, 0, 0, "cut off");
    s->by_hand.bytes.len--;
    expect_corrupt(s);

    buf_put_bytes(&s->by_hand.bytes, "\3\0\0\0\0", 5); /* like the previous one, but there is none */
    expect_corrupt(s);

    refusals_put_command(&s->by_hand, kit_cursor("the entry has another command"));
    kit_add(&s->follower, EXECUTE("SELECT 0"));
    expect_corrupt(s);
}

#define TEN "abcdefghij"

/* The audit stores such messages, so a replay must repeat them. */
KIT_TEST(a_cut_has_a_mark_except_in_older_entries, kit_open_file)
{
    static const char call[] = "SELECT ms('" TEN TEN TEN TEN TEN "')";
    char create[600] = "CREATE TABLE quorate_";

    memset(create + strlen(create), 'x', 500);
    strncat(create, " (a)", 5);

    k->command_version = COMMAND_VERSION_6;
    assert_non_null(strstr(kit_execute(k, call), "\"" TEN TEN TEN TEN "\" is no duration"));
    assert_null(strstr(kit_execute(k, create), "..."));

    k->command_version = COMMAND_VERSION_7;
    assert_non_null(strstr(kit_execute(k, call), "\"" TEN TEN TEN TEN "...\" is no duration"));
    assert_non_null(strstr(kit_execute(k, create), "x...x"));
}
