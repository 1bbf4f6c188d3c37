#include <jansson.h>
#include <sqlite3.h>

#include "tests/unit/cli/tool.h"

static const struct fake_step status = {
    .body = "{\"quorate\":{\"id\":1,\"state\":\"leader\",\"leader\":1,\"term\":1,\"commit\":1,\"applied\":1,"
            "\"digest\":\"00\",\"members\":[]},\"store\":{\"addr\":\"x\"}}"};
static const struct fake_step done = {.body = "{\"results\":[{\"rows_affected\":1}]}"};

/* Gives the answers that an import of stanzas wants: the status, the table, and then whatever comes. */
static struct fake_node *willing_node(void)
{
    return FAKE_NODE(status, done);
}

static const char *request_with(struct fake_node *node, const char *text)
{
    for (unsigned i = 0; i < fake_node_requests(node); i++) {
        if (strstr(fake_node_request(node, i), text) != NULL) {
            return fake_node_request(node, i);
        }
    }
    return NULL;
}

/* The statement and parameters of the first INSERT; to be freed by the caller. */
static json_t *inserted(struct fake_node *node)
{
    const char *request = request_with(node, "[[\"INSERT INTO \\\"");
    json_t *root;
    assert_non_null(request);
    root = json_loads(strstr(request, "\r\n\r\n") + 4, 0, NULL);
    assert_non_null(root);
    return root;
}

static const char *parameter(const json_t *root, unsigned i)
{
    return json_string_value(json_array_get(json_array_get(root, 0), i + 1));
}

NODE_TEST(a_stanza_becomes_a_row_and_an_entry)
{
    static const char input[] =
        "Package: a\nVersion: 1:2~x\nArchitecture: all\nInstalled-Size: 12\nHomepage: h\n"
        "Description: short\n long\n";
    struct fake_node *node = willing_node();
    const char *put;
    json_t *root;

    assert_int_equal(
        TOOL_WITH(input, "import", "--deb822", "-", "--table", "p", "--namespace", "n", "--json"), 0);
    assert_says(run.out, "{\"read\":1,\"sql_rows\":1,\"kv_entries\":1,\"acknowledged\":2,\"retried\":0,");
    assert_non_null(
        request_with(node, "CREATE TABLE IF NOT EXISTS \\\"p\\\" (key TEXT PRIMARY KEY, name TEXT"));
    root = inserted(node);
    assert_string_equal(parameter(root, 0), "a/1:2~x/all");
    assert_string_equal(parameter(root, 1), "a");
    assert_int_equal(json_integer_value(json_array_get(json_array_get(root, 0), 8)), 12);
    assert_string_equal(parameter(root, 8), "short\n long");
    assert_string_equal(parameter(root, 9), "{\"Homepage\":\"h\"}");
    assert_true(json_is_null(json_array_get(json_array_get(root, 0), 5)));
    json_decref(root);
    put = request_with(node, "PUT /v1/kv/n/a%2F1%3A2~x%2Fall HTTP/1.1");
    assert_non_null(put);
    assert_string_equal(strstr(put, "\r\n\r\n") + 4, input);
}

NODE_TEST(stanzas_of_one_name_get_keys_of_their_own)
{
    struct fake_node *node = willing_node();

    assert_int_equal(TOOL_WITH("Package: a\nX: 1\n\nPackage: a\nX: 2\n\nPackage: a\nX: 3\n", "import",
                               "--deb822", "-", "--namespace", "n"),
                     0);
    assert_says(request_with(node, "PUT /v1/kv/n/a%2F%2F HTTP/1.1"), "X: 1");
    assert_says(request_with(node, "PUT /v1/kv/n/a%2F%2F%232 HTTP/1.1"), "X: 2");
    assert_says(request_with(node, "PUT /v1/kv/n/a%2F%2F%233 HTTP/1.1"), "X: 3");
    assert_null(request_with(node, "CREATE TABLE"));
}

NODE_TEST(a_limit_ends_the_reading)
{
    struct fake_node *node = willing_node();

    TOOL_WITH("Package: a\n\nPackage: b\n\nPackage: c\n", "import", "--deb822", "-", "--namespace", "n",
              "--limit", "2", "--json");

    assert_says(run.out, "\"read\":2,");
    assert_null(request_with(node, "/c%2F"));
}

NODE_TEST(rubbish_is_refused_with_its_line)
{
    static const struct {
        const char *form, *key, *input, *text;
    } rows[] = {
        {"--deb822", NULL, "Package: a\n\nrubbish\n", "line 3 is neither"},
        {"--deb822", NULL, "Package: a\n\nVersion: 1\n", "the stanza that begins in line 3 has no Package"},
        {"--jsonl", "a", "{\"a\":1}\n{\"a\":}\n", "line 2 is not a JSON object"},
        {"--jsonl", "a", "[1]\n", "line 1 is not a JSON object"},
        {"--jsonl", "a", "{\"a\":[1]}\n", "line 1: the field a is neither text nor a number"},
    };

    for (unsigned i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct fake_node *node = willing_node();
        assert_int_equal(TOOL_WITH(rows[i].input, "import", rows[i].form, "-", "--namespace", "n",
                                   rows[i].key != NULL ? "--key" : NULL, rows[i].key),
                         1);
        assert_says(run.err, rows[i].text);
        fake_node_free(node);
    }
}

NODE_TEST(objects_become_rows_and_their_keys_columns)
{
    const struct fake_step steps[] = {status, {.body = "{\"results\":[{\"values\":[[0,\"id\"]]}]}"}, done};
    struct fake_node *node = fake_node_new(steps, 3);
    json_t *root;

    assert_int_equal(
        TOOL_WITH("{\"id\":\"k\",\"n\":1.5,\"t\":true,\"o\":{\"x\":[1]}}\n\n{\"ID\":7,\"n\":null}", "import",
                  "--jsonl", "-", "--table", "t", "--key", "id"),
        1); /* "ID" is the column id, but not the field id */
    assert_says(run.err, "line 3 has no field id");
    assert_non_null(request_with(node, "ALTER TABLE \\\"t\\\" ADD COLUMN \\\"n\\\""));
    assert_null(request_with(node, "ADD COLUMN \\\"id\\\""));

    fake_node_free(node);
    node = fake_node_new(steps, 3);
    assert_int_equal(
        TOOL_WITH("{\"id\":\"k\",\"n\":1.5,\"t\":true,\"o\":{\"x\":[1]}}\n{\"id\":\"l\",\"n\":null}\n",
                  "import", "--jsonl", "-", "--table", "t", "--key", "id"),
        0);
    root = inserted(node);
    assert_string_equal(json_string_value(json_array_get(json_array_get(root, 0), 0)),
                        "INSERT INTO \"t\"(\"id\",\"n\",\"t\",\"o\") VALUES (?,?,?,?),(?,?,?,?) "
                        "ON CONFLICT(\"id\") DO UPDATE SET \"n\"=\"excluded\".\"n\",\"t\"=\"excluded\".\"t\","
                        "\"o\"=\"excluded\".\"o\"");
    assert_string_equal(parameter(root, 0), "k");
    assert_int_equal(json_integer_value(json_array_get(json_array_get(root, 0), 3)), 1);
    assert_string_equal(parameter(root, 3), "{\"x\":[1]}");
    assert_true(json_is_null(json_array_get(json_array_get(root, 0), 8)));
    json_decref(root);
}

NODE_TEST(the_last_line_of_a_key_is_written_last)
{
    struct fake_node *node =
        FAKE_NODE(status, {.body = "{\"keys\":[]}"}, {.status = 503, .body = "leader not found"}, done);

    assert_int_equal(TOOL_WITH("{\"k\":1,\"v\":\"old\"}\n{\"k\":1,\"v\":\"new\"}\n", "import", "--jsonl", "-",
                               "--namespace", "n", "--key", "k"),
                     0);
    assert_int_equal(fake_node_requests(node), 5);
    expect_request(node, 2, "old");
    expect_request(node, 3, "old");
    expect_request(node, 4, "new");
}

NODE_TEST(a_refused_write_ends_the_import)
{
    FAKE_NODE(status, done, {.body = "{\"results\":[{\"error\":\"table p has no column named rest\"}]}"});

    TOOL_WITH("Package: a\n", "import", "--deb822", "-", "--table", "p");

    expect_failed("table p has no column named rest");
    assert_string_equal(run.out, "");
}

NODE_TEST(what_is_read_in_another_way_than_it_looks_is_named)
{
    static const struct {
        const char *input, *text;
    } rows[] = {
        {"id,n\n1,2\n2,3\n3,n/a\n4,5\n", "column n is text, since line 4 has \"n/a\": --null \"n/a\""},
        {"id,n\n1,2\n2,3\n3,x\n4,5\n5,6\n6,y\n", "column n is text, since line 4 has \"x\": --type n=any"},
        {"id,n\n1,$2\n2,3 kg\n", "column n is text, since line 2 has \"$2\""},
        {"id;n\n1;2\n2;3,5\n", "column n is text, since line 3 has \"3,5\": --decimal ,"},
        {"id;n\n1;2\n2;1,234.5\n", "line 3 has \"1,234.5\": --decimal ."},
    };

    for (unsigned i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct fake_node *node = willing_node();
        TOOL_WITH(rows[i].input, "import", "-", "--table", "t");
        assert_says(run.err, rows[i].text);
        fake_node_free(node);
    }
}

static void bind(sqlite3_stmt *s, int at, const json_t *value)
{
    if (json_is_integer(value)) {
        sqlite3_bind_int64(s, at, json_integer_value(value));
    } else if (json_is_string(value)) {
        sqlite3_bind_text(s, at, json_string_value(value), -1, SQLITE_TRANSIENT);
    }
}

/* Runs the statements of a request as one transaction. Returns SQLite's code. */
static int run_body(sqlite3 *db, const json_t *body)
{
    int rc = sqlite3_exec(db, "BEGIN", NULL, NULL, NULL);

    for (size_t i = 0; rc == SQLITE_OK && i < json_array_size(body); i++) {
        const json_t *statement = json_array_get(body, i);
        const json_t *sql = json_is_array(statement) ? json_array_get(statement, 0) : statement;
        sqlite3_stmt *s;
        assert_int_equal(sqlite3_prepare_v2(db, json_string_value(sql), -1, &s, NULL), SQLITE_OK);
        for (size_t k = 1; k < json_array_size(statement); k++) {
            bind(s, (int)k, json_array_get(statement, k));
        }
        while (sqlite3_step(s) == SQLITE_ROW) {
        }
        rc = sqlite3_finalize(s);
    }
    assert_int_equal(sqlite3_exec(db, rc == SQLITE_OK ? "COMMIT" : "ROLLBACK", NULL, NULL, NULL), SQLITE_OK);
    return rc;
}

NODE_TEST(a_request_that_is_sent_again_adds_its_rows_once)
{
    struct fake_node *node =
        FAKE_NODE(status, {.body = "{\"results\":[{\"values\":[[0,\"a\",\"\"],[1,\"b\",\"TEXT\"]]}]}"}, done,
                  done, done, done, {.body = "{\"results\":[{\"error\":\"no\"}]}"});
    const char *request;
    sqlite3_stmt *s;
    sqlite3 *db;
    json_t *body;

    TOOL_WITH("b,a\n1.50,2\n", "import", "-", "--table", "it's");
    assert_says(run.err, "line 2: no");
    request = request_with(node, "INSERT INTO \\\"it's");
    assert_non_null(request);
    body = json_loads(strstr(request, "\r\n\r\n") + 4, 0, NULL);
    assert_int_equal(sqlite3_open(":memory:", &db), SQLITE_OK);
    assert_int_equal(
        sqlite3_exec(
            db,
            "CREATE TABLE \"it's\" (a, b TEXT); CREATE TABLE _imports (tbl, n, records, "
            "digest, time, PRIMARY KEY (tbl, n)) WITHOUT ROWID; CREATE TABLE _import_files (a, b, c, d, "
            "e, f, g, h, i, j, k, l, m)",
            NULL, NULL, NULL),
        SQLITE_OK);

    assert_int_equal(run_body(db, body), SQLITE_OK);
    assert_int_equal(run_body(db, body), SQLITE_CONSTRAINT);

    assert_int_equal(sqlite3_prepare_v2(db, "SELECT count(*), max(a), max(b) FROM \"it's\"", -1, &s, NULL),
                     SQLITE_OK);
    assert_int_equal(sqlite3_step(s), SQLITE_ROW);
    assert_int_equal(sqlite3_column_int(s, 0), 1);
    assert_int_equal(sqlite3_column_int(s, 1), 2);
    assert_string_equal((const char *)sqlite3_column_text(s, 2), "1.50");
    sqlite3_finalize(s);
    sqlite3_close(db);
    json_decref(body);
}
