/* Which reads an entry has something new for (storage/command/touched.h). */
#include "storage/command/touched.h"

#include "storage/engine/readers.h"
#include "tests/unit/storage/kit.h"

static void set_up(struct kit *k)
{
    kit_open_file(k);
    kit_execute(k, "CREATE TABLE t(a, b); CREATE TABLE u(a); CREATE TABLE log(a);"
                   "CREATE VIEW v AS SELECT a FROM t; CREATE VIRTUAL TABLE f USING fts5(a);"
                   "CREATE TRIGGER copies AFTER INSERT ON u BEGIN INSERT INTO log VALUES(new.a); END");
    kit_execute(k, "CALL log.append('l', 1)");
    RUN(k, "CREATE TABLE stored_procedures(name PRIMARY KEY, parameters, body)",
        "INSERT INTO stored_procedures(name, body) VALUES('self', 'CALL self'),"
        " ('outer', 'SELECT 1; CALL log.read((SELECT a FROM u)) INTO :at')");
}

static struct touched_tables tables_of(struct kit *k, const char *sql)
{
    struct touched_tables tables;
    struct buf b = QUERY(sql);
    struct command command = kit_decode(&b);

    readers_find_tables(store_readers(k->s), &command, &tables);
    buf_close(&b);
    return tables;
}

KIT_TEST(a_read_is_touched_by_changes_of_its_tables_alone, set_up)
{
    static const struct {
        const char *read, *write;
        bool touched;
    } cases[] = {
        {"SELECT * FROM t", "INSERT INTO t VALUES(1, 2)", true},
        {"SELECT * FROM t", "INSERT INTO u VALUES(1)", false},
        {"SELECT count(*) FROM t", "DELETE FROM t", true},
        {"SELECT count(*) FROM T", "INSERT INTO t VALUES(1, 2)", true},
        {"SELECT 1; SELECT * FROM u", "INSERT INTO u VALUES(1)", true},
        {"SELECT * FROM v", "INSERT INTO t VALUES(1, 2)", true},
        {"SELECT * FROM t WHERE a IN (SELECT a FROM u)", "INSERT INTO u VALUES(1)", true},
        {"SELECT b FROM t JOIN u USING (a)", "INSERT INTO u VALUES(1)", true},
        {"SELECT count(*) FROM v NATURAL JOIN log", "INSERT INTO u VALUES(1)", true},
        {"SELECT b FROM t JOIN u USING (a)", "INSERT INTO log VALUES(1)", false},
        {"SELECT name FROM sqlite_schema", "INSERT INTO u VALUES(1)", false},
        {"SELECT * FROM log", "INSERT INTO u VALUES(1)", true},
        {"SELECT * FROM f", "INSERT INTO f VALUES('a')", true},
        {"SELECT * FROM t", "UPDATE t SET a = a", false},
        {"SELECT * FROM none", "INSERT INTO u VALUES(1)", false},
        {"SELECT * FROM none", "CREATE TABLE none(a)", true},
        {"SELECT * FROM u", "ALTER TABLE u ADD COLUMN b", true},
        {"PRAGMA user_version", "PRAGMA user_version = 7", true},
        {"SELECT * FROM quorate_kv", "INSERT INTO t VALUES(1, 2)", false},
        {"CALL log.read('l')", "INSERT INTO t VALUES(1, 2)", false},
        {"CALL log.read((SELECT a FROM t))", "INSERT INTO t VALUES(1, 2)", true},
        {"CALL outer", "CALL log.append('l', 2)", true},
        {"CALL outer", "INSERT INTO u(a) VALUES(1)", true},
        {"CALL outer", "INSERT INTO t VALUES(1, 2)", false},
        {"CALL self", "INSERT INTO t VALUES(1, 2)", true},
        {"CALL log.read", "INSERT INTO t VALUES(1, 2)", false},
        {"CALL log.read", "CALL log.append('l', 2)", true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct touched_tables tables = tables_of(k, cases[i].read);
        uint64_t before = kit_position(k).index;

        RUN(k, cases[i].write);
        if (touched_since(&store_shared(k->s)->touched, &tables, before) != cases[i].touched) {
            fail_msg("%s, then %s", cases[i].write, cases[i].read);
        }
        assert_false(!tables.any && touched_since(&store_shared(k->s)->touched, &tables, before + 1));
    }
}

KIT_TEST(after_a_start_everything_may_be_new, set_up)
{
    kit_reopen(k);
    struct touched_tables tables = tables_of(k, "SELECT * FROM t");
    assert_true(touched_since(&store_shared(k->s)->touched, &tables, kit_position(k).index - 1));
    assert_false(touched_since(&store_shared(k->s)->touched, &tables, kit_position(k).index));
}
