#include "cli/import/importer.h"

#include <stdlib.h>
#include <unistd.h>

#include "cli/import/load_file.h"
#include "cli/import/tables/restore_table.h"
#include "tests/unit/cli/fake_node.h"

/* An account that may not read the status: the import then uses the client's endpoints. */
#define NO_STATUS  {.status = 403, .body = "{\"error\":\"denied\"}"}
#define ROWS(rows) {.body = "{\"results\":[{\"values\":[" rows "]}]}"}

static char path[64], heard[1000];
static struct client *client;
static struct importer x;
static struct error e;

static void on_note(struct reporter *, const char *text)
{
    snprintf(heard + strlen(heard), sizeof heard - strlen(heard), "%s\n", text);
}

static void on_step(struct reporter *, const struct reporter_step *)
{
}

static int on_difference(void *, const struct difference *d, struct error *)
{
    on_note(NULL, json_string_value(json_array_get(d->key, 0)));
    return 0;
}

static struct reporter reporter = {.note = on_note, .step = on_step};

static int tear_down(void **state)
{
    importer_close(&x, 0, &e);
    client_free(client);
    unlink(path);
    x = (struct importer){};
    client = NULL;
    heard[0] = 0;
    return fake_nodes_end(state);
}

#define IMPORT_TEST(name) TEST_CASE_WITH(name, NULL, tear_down)

/* Writes TEXT to the file, and makes a client of the fake nodes. */
static void prepare(const char *text, size_t n)
{
    struct endpoints nodes = {};

    snprintf(path, sizeof path, "importer_test_XXXXXX");
    int fd = mkstemp(path);
    assert_int_equal(write(fd, text, n), n);
    close(fd);
    assert_int_equal(endpoints_add(&nodes, fake_nodes_urls(), &e), 0);
    assert_int_equal(client_new(&nodes, 20000, &client, &e), 0);
}

static int run(const char *text, struct importer_options options)
{
    prepare(text, strlen(text));
    options.path = path;
    options.reading.csv.header = -1;
    options.connections = 1;
    options.reporter = &reporter;
    importer_init(&x, &options);
    TRY(importer_open(&x, &e));
    return importer_run(&x, client, &e);
}

IMPORT_TEST(rows_become_entries_and_are_counted)
{
    struct fake_node *node = FAKE_NODE(NO_STATUS, {.body = "{\"keys\":[]}"}, {.body = "{}"});

    assert_int_equal(run("id,name\na,x\nb,y\n", (struct importer_options){.ns = "app", .key = "id"}), 0);
    assert_int_equal(x.format, FORMAT_CSV);
    assert_int_equal(x.totals.read, 2);
    assert_int_equal(x.totals.written.rows, 2);
    assert_non_null(strstr(fake_node_request(node, 3), "PUT /v1/kv/app/b"));
    assert_non_null(strstr(fake_node_request(node, 3), "{\"id\":\"b\",\"name\":\"y\"}"));
}

IMPORT_TEST(a_malformed_row_fails_before_any_request)
{
    struct fake_node *node = FAKE_NODE(NO_STATUS);

    assert_int_equal(run("a,b\n1,2\n3,4\n5,6,7\n", (struct importer_options){.table = "t"}), Q_INVALID);
    assert_non_null(strstr(e.text, "line 4"));
    assert_false(x.totals.has_begun);
    assert_int_equal(fake_node_requests(node), 0);
}

IMPORT_TEST(a_skipped_row_is_told_to_the_reporter)
{
    const struct importer_options options = {.ns = "app", .key = "a", .reading.csv.skip_bad = true};

    FAKE_NODE(NO_STATUS, {.body = "{}"});
    assert_int_equal(run("a,b\n1,2\n3,4\n5,6,7\n", options), 0);
    assert_int_equal(x.totals.skipped, 1);
    assert_non_null(strstr(heard, "line 4"));
}

IMPORT_TEST(a_dry_run_of_tinydb_lists_the_differences_and_writes_nothing)
{
    struct fake_node *node = FAKE_NODE(NO_STATUS, {.body = "{}"}, ROWS("[\"01\",\"t/1\",null,null,null]"),
                                       ROWS("[\"02\",\"t/2\"]"));
    const struct importer_options options = {.ns = "app",
                                             .merge = {.is_dry_run = true, .list = on_difference}};

    assert_int_equal(run("{\"t\": {\"1\": {\"a\": 1}}}", options), 0);
    assert_true(x.merged.is_complete && x.merged.differs && !x.merged.is_written);
    assert_int_equal(x.merged.counts[0].rows[ONLY_IN_FILE], 1);
    assert_int_equal(x.merged.counts[0].rows[ONLY_IN_CLUSTER], 1);
    assert_string_equal(heard, "t/1\nt/2\n");
    assert_int_equal(fake_node_requests(node), 4);
}

IMPORT_TEST(refused_sql_names_its_statement_and_its_dialect)
{
    FAKE_NODE({.body = "{\"results\":[{},{\"error\":\"near \\\"x\\\": syntax error\"}]}"});
    assert_int_equal(run("CREATE TABLE t (a) ENGINE=InnoDB;", (struct importer_options){}), Q_SQL);
    assert_true(importer_is_script(&x));
    assert_non_null(strstr(e.text, "statement 2"));
    assert_non_null(strstr(e.text, "MySQL"));
}

IMPORT_TEST(a_load_deletes_tables_only_within_its_scope)
{
    static const char head[100] = "SQLite format 3";
    struct fake_node *node = FAKE_NODE(ROWS("[2]"), ROWS("[2]"), {.body = "{\"results\":[]}"}, ROWS("[5]"));
    struct load_file_totals totals;

    prepare(head, sizeof head);
    assert_int_equal(load_file(client, &(struct load_file_options){.path = path}, &totals, &e), Q_CONFLICT);
    assert_int_equal(fake_node_requests(node), 1);
    const struct load_file_options options = {.path = path, .scope = REPLACES_FILES};
    assert_int_equal(load_file(client, &options, &totals, &e), 0);
    assert_non_null(strstr(fake_node_request(node, 2), "POST /db/load?replace_files"));
    assert_int_equal(totals.tables_before, 2);
    assert_int_equal(totals.tables, 5);
}

IMPORT_TEST(a_table_is_restored_over_another_only_on_request)
{
    FAKE_NODE(ROWS("[\"table\",\"T\",\"T\",\"CREATE TABLE T(a)\"]"));
    prepare("", 0);
    struct restore_table r = {.client = client, .tables = (const char *[]){"t"}, .count = 1};

    assert_int_equal(restore_table_check(&r, &e), Q_CONFLICT);
    r.replace = true;
    assert_int_equal(restore_table_check(&r, &e), 0);
}
