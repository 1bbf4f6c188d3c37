/* Runs small concurrent transactions in each interleaving. Those that commit must leave the rows of one of
 * their serial orders in plain SQLite. */
#include "storage/row_ids/given_ids.h"
#include "storage/row_ids/row_ids.h"
#include "storage/transactions/validator.h"
#include "tests/unit/storage/kit.h"

enum { CLIENTS = 3, LINES = 3, TEXT_MAX = 1024 };

#define FOREIGN_KEYS "PRAGMA foreign_keys = ON"

static const char schema[] =
    "CREATE TABLE a (id INTEGER PRIMARY KEY, v); CREATE TABLE b (id INTEGER PRIMARY KEY AUTOINCREMENT, v);"
    "CREATE TABLE cell (id INTEGER PRIMARY KEY, v); CREATE VIEW newest AS SELECT v FROM a ORDER BY id DESC;"
    "CREATE TABLE tag (id INTEGER PRIMARY KEY, v UNIQUE);"
    "CREATE TABLE child (id INTEGER PRIMARY KEY, v, parent REFERENCES b ON DELETE CASCADE);"
    "CREATE TABLE summed (id INTEGER PRIMARY KEY, v); CREATE TRIGGER sums AFTER INSERT ON summed BEGIN"
    " UPDATE summed SET v = v || ifnull((SELECT v FROM summed WHERE id < new.id ORDER BY id DESC), '')"
    " WHERE id = new.id; END;"
    "CREATE TABLE guarded (id INTEGER PRIMARY KEY, v); CREATE TRIGGER guards BEFORE INSERT ON guarded BEGIN"
    " SELECT raise(ABORT, 'no ids') WHERE new.id != -1; INSERT INTO b (v) VALUES (new.v); END;"
    "CREATE VIRTUAL TABLE notes USING fts5 (title, content); CREATE VIRTUAL TABLE boxes USING rtree (id, x, "
    "y)";

static const char reset[] =
    "DELETE FROM a; DELETE FROM child; DELETE FROM b; DELETE FROM cell; DELETE FROM tag; DELETE FROM summed;"
    "DELETE FROM guarded; DELETE FROM notes; DELETE FROM boxes; INSERT INTO a VALUES (1, 'first');"
    "INSERT INTO b VALUES (1, 'first'); INSERT INTO cell VALUES (1, 'x'), (2, 'y');"
    "INSERT INTO tag VALUES (1, 'old')";

/* All values in the order of their ids, but no id. */
#define LIST(rows) "(SELECT ifnull(group_concat(v, ' '), '') || '; ' FROM (SELECT " rows "))"
#define ALL_ROWS(order)                                                                                      \
    "SELECT " LIST("v FROM a ORDER BY " order) "||" LIST("v FROM b ORDER BY " order) "||" LIST(              \
        "v FROM cell ORDER BY id") "||" LIST("v FROM tag ORDER BY " order) "||" LIST("v || '<' || (SELECT "  \
                                                                                     "v FROM b WHERE id = "  \
                                                                                     "parent) AS v FROM "    \
                                                                                     "child ORDER "          \
                                                                                     "BY " order) "||" LIST("v FROM summed ORDER BY " order) "||" LIST("v FROM guarded ORDER BY " order) "||" LIST("rowid AS id, title AS v FROM notes ORDER BY " order) "||" LIST("x AS v FROM boxes ORDER BY " order)

struct play {
    bool is_independent; /* all must commit, and their ids may be in any order */
    /* A client whose first line begins with ! sends it as a single write. */
    const char *line[CLIENTS][LINES + 1];
};

struct client {
    struct open_transaction *transaction;
    struct stream stream;
    unsigned next; /* its line; the one after the last is the COMMIT */
    bool has_committed;
};

static void open_tables(struct kit *k)
{
    kit_open_file(k);
    RUN(k, schema);
    row_ids_watch(store_shared(k->s)->row_ids, true);
}

/* ---- plain SQLite ---- */

static const char *without_mark(const char *line)
{
    return line + (*line == '!');
}

static int show_value(void *text, UNUSED int columns, char **values, UNUSED char **names)
{
    snprintf(text, TEXT_MAX, "| '%s'", values[0]);
    return 0;
}

/* True if the clients in the set LEFT give ROWS in some order. DB is left as it was. */
static bool has_serial_order(sqlite3 *db, const struct play *p, unsigned left, const char *query,
                             const char *rows)
{
    char plain[TEXT_MAX];
    bool has = false;

    if (left == 0) {
        assert_int_equal(sqlite3_exec(db, query, show_value, plain, NULL), SQLITE_OK);
        return strstr(rows, plain) != NULL;
    }
    for (unsigned i = 0; !has && i < CLIENTS; i++) {
        if ((left & 1U << i) != 0) {
            sqlite3_exec(db, "SAVEPOINT client", NULL, NULL, NULL);
            for (const char *const *line = p->line[i]; *line != NULL; line++) {
                sqlite3_exec(db, without_mark(*line), NULL, NULL, NULL);
            }
            has = has_serial_order(db, p, left & ~(1U << i), query, rows);
            sqlite3_exec(db, "ROLLBACK TO client; RELEASE client", NULL, NULL, NULL);
        }
    }
    return has;
}

/* ---- the leader ---- */

static enum open_transaction_end send_line(struct client *c, const char *sql)
{
    struct steps steps = {.bytes.max = SIZE_MAX};
    struct stream_run run;

    steps_add_script(&steps, 0, kit_cursor(sql));
    stream_run_init(&run, &c->stream, cursor_of(steps.bytes.data, steps.bytes.len), NULL, KEYS_OFF, 65536);
    enum open_transaction_end end = open_transaction_run(c->transaction, &run, 0, UINT64_MAX);
    c->stream = run.stream;
    stream_run_close(&run);
    buf_close(&steps.bytes);
    return end;
}

/* A parameter is -1 here, and NULL in plain SQLite. */
static struct buf single_write(const char *sql)
{
    struct buf command = {.max = SIZE_MAX};
    bool has_parameter = strchr(sql, '?') != NULL;

    command_put_sql(&command, COMMAND_SQL_EXECUTE, 0, 1);
    command_put_statement(&command, sql, strlen(sql), has_parameter);
    if (has_parameter) {
        command_put_parameter(&command, "", 0, &(struct value){.type = VALUE_INTEGER, .integer = -1});
    }
    return command;
}

static void write_alone(struct kit *k, const char *sql)
{
    struct buf sent = single_write(sql), proposed = {.max = SIZE_MAX};
    const struct command command = kit_decode(&sent);
    struct cursor bytes;
    struct row_ids_write *write = row_ids_begin_write(store_shared(k->s)->row_ids, &command,
                                                      cursor_of(sent.data, sent.len), 65536, &bytes);

    buf_put_bytes(&proposed, bytes.p, cursor_left(&bytes));
    assert_says(kit_answer(k, proposed), "write");
    row_ids_end_write(store_shared(k->s)->row_ids, write);
    buf_close(&sent);
}

static bool commit(struct kit *k, struct client *c)
{
    struct buf command = {.max = SIZE_MAX};
    enum open_transaction_end end = send_line(c, "COMMIT");
    enum validation_result check = VALIDATION_PASSED;

    if (end != OPEN_COMMITS) {
        return end == OPEN_IS_DONE;
    }
    if (!open_transaction_is_current(c->transaction, kit_position(k).index)) {
        struct validator *validator = validator_new(store_transactions(k->s));

        assert_true(validator_enter(validator, true));
        check = validator_run(validator, c->transaction, NULL);
        validator_leave(validator);
        validator_free(validator);
    }
    if (check == VALIDATION_PASSED) {
        open_transaction_put_commit(c->transaction, kit_cursor(""), &command);
        assert_says(kit_answer(k, command), "write");
    }
    assert_true(check == VALIDATION_PASSED || check == VALIDATION_CONFLICT);
    return check == VALIDATION_PASSED;
}

static void take_step(struct kit *k, struct client *c, const char *const *lines)
{
    static uint8_t number;
    const struct open_transaction_config config = {
        .kind = TXN_CONCURRENT,
        .command_version = COMMAND_VERSION_MAX,
        .seed = {++number, (uint8_t)kit_position(k).index, (uint8_t)(kit_position(k).index >> 8)},
        .bytes_max = 65536,
        .entry_bytes = 65536,
        .memory_max = 1 << 30};
    const char *line = lines[c->next++];
    struct error e;

    if (line != NULL && *line == '!') {
        write_alone(k, without_mark(line));
        c->has_committed = true;
        return;
    }
    if (c->transaction == NULL) {
        assert_int_equal(open_transaction_new(store_transactions(k->s), &config, &c->transaction, &e), 0);
        c->stream = (struct stream){.phase = STREAM_OPEN, .settings.flags = STREAM_FOREIGN_KEYS_ON};
    }
    if (line != NULL) {
        assert_int_equal(send_line(c, line), OPEN_CONTINUES);
        return;
    }
    c->has_committed = commit(k, c);
    open_transaction_free(c->transaction);
}

/* ---- interleavings ---- */

struct search {
    struct kit *k;
    sqlite3 *plain;
    const struct play *play;
    unsigned left[CLIENTS];                /* steps of each client */
    char order[CLIENTS * (LINES + 1) + 1]; /* the clients of the steps so far, as letters */
};

static void check_outcome(const struct search *s)
{
    const char *query = s->play->is_independent ? ALL_ROWS("v") : ALL_ROWS("id");
    struct client client[CLIENTS] = {{.next = 0}};
    unsigned committed = 0, all = 0;

    RUN(s->k, reset);
    for (const char *step = s->order; *step != '\0'; step++) {
        unsigned i = (unsigned)(*step - 'A');

        take_step(s->k, &client[i], s->play->line[i]);
        committed |= (unsigned)client[i].has_committed << i;
        all |= 1U << i;
    }
    const char *rows = kit_query(s->k, query);
    if (committed == 0 || (s->play->is_independent && committed != all) ||
        !has_serial_order(s->plain, s->play, committed, query, rows)) {
        fail_msg("A begins with %s; steps %s; commits 0x%x; rows %s", s->play->line[0][0], s->order,
                 committed, strrchr(rows, '|'));
    }
}

static void try_each_step(struct search *s, unsigned steps)
{
    bool is_whole = true;

    for (unsigned i = 0; i < CLIENTS; i++) {
        if (s->left[i] > 0) {
            s->left[i]--;
            s->order[steps] = (char)('A' + i);
            try_each_step(s, steps + 1);
            s->left[i]++;
            is_whole = false;
        }
    }
    if (is_whole) {
        check_outcome(s);
    }
}

static void play_each_order(struct kit *k, const struct play *plays, size_t count)
{
    sqlite3 *plain = NULL;

    assert_int_equal(sqlite3_open(":memory:", &plain), SQLITE_OK);
    for (const char *const *sql = (const char *const[]){FOREIGN_KEYS, schema, reset, NULL}; *sql != NULL;
         sql++) {
        assert_int_equal(sqlite3_exec(plain, *sql, NULL, NULL, NULL), SQLITE_OK);
    }
    for (const struct play *p = plays; p < plays + count; p++) {
        struct search s = {.k = k, .plain = plain, .play = p};

        for (unsigned i = 0; i < CLIENTS; i++) {
            while (p->line[i][s.left[i]] != NULL) {
                s.left[i]++;
            }
            s.left[i] += s.left[i] > 0 && *p->line[i][0] != '!';
        }
        try_each_step(&s, 0);
    }
    sqlite3_close(plain);
}

#define PLAY(k, ...)                                                                                         \
    play_each_order(k, (const struct play[]){__VA_ARGS__},                                                   \
                    sizeof((const struct play[]){__VA_ARGS__}) / sizeof(struct play))
#define ADD(table, value) "INSERT INTO " table " (v) VALUES (" value ")"
#define SET(id, value)    "UPDATE cell SET v = " value " WHERE id = " #id
#define CELL(id)          "(SELECT v FROM cell WHERE id = " #id ")"
#define CHILD(value, of)  "INSERT INTO child (v, parent) VALUES (" value ", " of ")"

KIT_TEST(a_row_that_follows_the_newest_has_a_higher_id, open_tables)
{
#define AFTER(table, name)                                                                                   \
    "INSERT INTO " table " (v) VALUES ((SELECT v || '" name "' FROM " table " ORDER BY id DESC LIMIT 1))"
    PLAY(k, {false, {{AFTER("a", "A")}, {AFTER("a", "B")}}}, {false, {{AFTER("b", "A")}, {AFTER("b", "B")}}},
         {false, {{AFTER("a", "A")}, {"!" AFTER("a", "B")}}},
         {false, {{ADD("a", "'A'")}, {"!" ADD("a", "(SELECT v || 'B' FROM newest)")}}},
         {false,
          {{ADD("a", "'A'")}, {ADD("a", "(SELECT count(*) FROM cell JOIN main.\"A\" USING (id), a x)")}}},
         {false, {{ADD("summed", "'A'")}, {ADD("summed", "'B'")}}},
         {false, {{ADD("summed", "'A'")}, {"!" ADD("summed", "'B'")}}},
         {false, {{ADD("b", "'A'"), CHILD("'A'", "(SELECT max(id) FROM b)")}, {ADD("b", "'B'")}}},
         {false,
          {{ADD("b", "'A'"), CHILD("'A'", "(SELECT seq FROM sqlite_sequence WHERE name = 'b')")},
           {"!" ADD("b", "'B'")}}},
         {false,
          {{"INSERT INTO notes VALUES ('A', 'tea')"},
           {"INSERT INTO notes VALUES ((SELECT count(*) FROM notes ('tea')), '')"}}});
}

KIT_TEST(transactions_that_depend_on_each_other_have_their_ids_in_that_order, open_tables)
{
    PLAY(
        k, {false, {{SET(1, "'A'"), ADD("a", "'A'")}, {SET(1, "'B'"), ADD("a", "'B'")}}},
        {false, {{ADD("b", "'A'"), SET(1, "'A'")}, {ADD("b", "'B'"), SET(1, "'x'")}}},
        {false, {{ADD("a", "'A'"), SET(1, "'A'")}, {"!" ADD("a", CELL(1))}}},
        {false,
         {{ADD("a", "'A'"), SET(1, "'A'")}, {ADD("a", "(SELECT min(v) FROM cell WHERE id = 2 AND 0 OR 1)")}}},
        {false, {{ADD("a", CELL(1))}, {"!" SET(1, "'B'") ";" ADD("b", "'B'")}, {"!" ADD("a", "'C'")}}},
        {false,
         {{ADD("a", "'A'"), "DELETE FROM tag WHERE id = 1"},
          {ADD("a", "'B'"), "INSERT OR IGNORE INTO tag (v) VALUES ('old')"}}},
        {false, {{ADD("a", "'A'"), "DELETE FROM b WHERE id = 1"}, {ADD("a", "'B'"), CHILD("'B'", "1")}}},
        {false, {{ADD("guarded", "'A'"), ADD("b", "'A too'")}, {"!" ADD("b", "'B'"), NULL}}});
}

KIT_TEST(a_third_transaction_can_put_two_others_into_an_order, open_tables)
{
    PLAY(k, {false, {{ADD("a", CELL(2))}, {ADD("a", "'B'"), SET(1, "'B'")}, {"!" SET(2, CELL(1))}}},
         {false, {{ADD("a", CELL(2))}, {"!" ADD("a", "'B'")}, {SET(2, "(SELECT v FROM newest)")}}},
         {false,
          {{ADD("a", "'A'")}, {"!" ADD("a", "'B'")}, {"!" SET(2, "(SELECT count(*) || v FROM newest)")}}});
}

KIT_TEST(the_value_of_a_parameter_hides_no_table, open_tables)
{
#define THIRD(value)                                                                                         \
    {                                                                                                        \
        false,                                                                                               \
        {                                                                                                    \
            {ADD("a", "'A'")}, {"!" ADD("a", "'B'")},                                                        \
            {                                                                                                \
                "!" SET(2, value)                                                                            \
            }                                                                                                \
        }                                                                                                    \
    }
    PLAY(k, THIRD("ifnull(0-?, 1) || (SELECT count(*) || v FROM newest)"),
         THIRD("(SELECT v FROM (SELECT count(*) || v AS v, ?FROM newest))"),
         THIRD("(SELECT v FROM (SELECT count(*) || v AS v, ?1FROM newest))"));
}

KIT_TEST(independent_inserts_commit_in_any_order_of_their_ids, open_tables)
{
#define FAMILY(name) {ADD("b", name), CHILD(name, "last_insert_rowid()")}
#define UPSERT(name) "INSERT INTO tag (v) VALUES (" name ") ON CONFLICT (v) DO UPDATE SET v = 0"
    PLAY(k, {true, {{ADD("a", "'A'"), ADD("a", "'C'")}, {ADD("a", "'B'"), ADD("a", "'D'")}}},
         {true, {{ADD("a", "'A'")}, {"!" ADD("a", "'B'")}, {"!UPDATE cell SET v = v || 'C'"}}},
         {true, {{SET(1, CELL(1) " || 'A'"), ADD("a", "'A'")}, {SET(2, "'B'"), ADD("a", CELL(2))}}},
         {true, {FAMILY("'A'"), FAMILY("'B'")}}, {true, {{UPSERT("'A'")}, {UPSERT("'B'")}}},
         {true, {{ADD("tag", "'A'"), ADD("tag", "'old'")}, {"!" ADD("tag", "'B'")}}});
}

KIT_TEST(inserts_with_a_before_trigger_and_into_virtual_tables_get_reserved_ids, open_tables)
{
    PLAY(k, {true, {{ADD("guarded", "'A'")}, {ADD("guarded", "'B'")}, {"!" ADD("guarded", "'C'")}}},
         {true, {{"INSERT INTO notes VALUES ('A', '')"}, {"INSERT INTO notes (title) VALUES ('B')"}}},
         {true, {{"INSERT INTO notes VALUES ('A', '')"}, {"!INSERT INTO notes VALUES ('B', '')"}}},
         {true, {{"INSERT INTO boxes (x, y) VALUES (1, 1)"}, {"INSERT INTO boxes VALUES (NULL, 2, 2)"}}},
         {true, {{"INSERT INTO boxes (x, y) VALUES (1, 1)"}, {"!INSERT INTO boxes (x, y) VALUES (2, 2)"}}});
}

KIT_TEST(reserved_ids_change_neither_the_values_of_a_select_nor_what_a_trigger_sees, open_tables)
{
#define MIXED "INSERT INTO a (v) SELECT CAST(2 AS REAL) UNION ALL SELECT count(*) FROM cell"
    PLAY(k, {true, {{MIXED}}}, {false, {{ADD("a", "'A'")}, {"!" MIXED}}},
         {false, {{"INSERT INTO a (v) SELECT v FROM cell ORDER BY v DESC"}}},
         {false, {{ADD("guarded", "'A'")}, {"!INSERT INTO guarded (v) VALUES ('B'), ('C')"}}},
         {true, {{ADD("guarded", "'A'"), "INSERT INTO guarded (v) SELECT max(id) FROM guarded"}}});
}

KIT_TEST(a_single_write_takes_no_reserved_id_that_its_later_row_gives, kit_open_file)
{
    struct buf command = {.max = SIZE_MAX};
    static const char insert[] = "INSERT OR IGNORE INTO t VALUES (max(1, 2), NULL), (3, 5)";

    RUN(k, "CREATE TABLE t (v, id INTEGER PRIMARY KEY)");
    command_put_sql(&command, COMMAND_SQL_EXECUTE, 0, 1);
    command_put_statement(&command, insert, sizeof insert - 1, 1);
    command_put_parameter(&command, GIVEN_IDS_AT_LEAST, strlen(GIVEN_IDS_AT_LEAST),
                          &(struct value){.type = VALUE_INTEGER, .integer = 5});

    expect_answer(k, command, "write 5/2");
}

/* The log of an earlier release can contain such an entry. */
KIT_TEST(a_before_trigger_takes_a_given_id_in_the_command_version_that_began_them, kit_open_file)
{
    struct buf command = {.max = SIZE_MAX};
    static const char insert[] = ADD("t", "0");

    k->command_version = COMMAND_VERSION_3;
    RUN(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, v); CREATE TRIGGER r BEFORE INSERT ON t BEGIN SELECT 1; "
           "END");
    command_put_sql(&command, COMMAND_SQL_EXECUTE, 0, 1);
    command_put_statement(&command, insert, sizeof insert - 1, 1);
    command_put_parameter(&command, GIVEN_IDS_AT_LEAST, strlen(GIVEN_IDS_AT_LEAST),
                          &(struct value){.type = VALUE_INTEGER, .integer = 5});

    expect_answer(k, command, "write 6/1");
}
