/* A program that knows only the quorate.h of release fc6d3a22. It uses each function and struct of that
 * header, and expects what the library of that release answers. */
#include <quorate.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EXPECT(condition) expect(condition, __LINE__)

static struct quorate_error e;
static struct quorate_result *result;
static struct quorate *node;

static void expect(int holds, int line)
{
    if (!holds) {
        fprintf(stderr, "released_program.c:%d: last error %d: %s\n", line, (int)e.code, e.text);
        exit(EXIT_FAILURE);
    }
}

static void on_log(void *ctx, const char *line)
{
    *(size_t *)ctx += strlen(line);
}

static void on_end(void *ctx, const struct quorate_error *reason)
{
    fprintf(stderr, "%s: %s\n", (const char *)ctx, reason->text);
    abort();
}

static void start(char *dir, size_t *log_bytes)
{
    const char *const options[][2] = {{"id", "1"},
                                      {"dir", dir},
                                      {"members", "1=127.0.0.1:1"},
                                      {"listen", "127.0.0.1:0"},
                                      {"http", ""},
                                      {"secret", "sixteen bytes or more"},
                                      {"ballast-bytes", "0"},
                                      {"segment-bytes", "1M"},
                                      {"request-max", "512K"},
                                      {"request-timeout", "60s"}};
    struct quorate_options *o = quorate_options_new();

    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        EXPECT(quorate_options_set(o, options[i][0], options[i][1], &e) == 0);
    }
    EXPECT(quorate_options_set(o, "nonsense", "1", &e) == QUORATE_INVALID);
    EXPECT(quorate_options_file(o, "/nowhere.ini", &e) == QUORATE_NOT_FOUND);
    quorate_options_on_log(o, on_log, log_bytes);
    quorate_options_on_end(o, on_end, dir);
    EXPECT(quorate_start(o, &node, &e) == 0);
    quorate_options_free(o);
    EXPECT(quorate_wait_ready(node, 60000, &e) == 0);
}

static void use_cluster(void)
{
    const struct quorate_member_change promote = {.verb = QUORATE_MEMBER_PROMOTE, .id = 9};
    struct quorate_status *status;

    EXPECT(quorate_get_status(node, &status, &e) == 0);
    EXPECT(status->leader == 1 && status->ready && !status->disputed && strcmp(status->state, "leader") == 0);
    EXPECT(status->count == 1 && status->members[0]->id == 1 && status->members[0]->leads);
    quorate_status_free(status);
    EXPECT(quorate_http_port(node) == 0 && quorate_version()[0] != '\0');
    EXPECT(quorate_transfer(node, 1, &e) == 0);
    EXPECT(quorate_member_change(node, &promote, 0, &e) == QUORATE_NOT_FOUND);
    EXPECT(quorate_wait_end(node, 0, &e) == QUORATE_TIMEOUT);
    EXPECT(quorate_vacuum(node, 60000, &result, &e) == 0 && quorate_result_rows(result) == 1);
    quorate_result_free(result);
}

static void use_sql(void)
{
    const struct quorate_value ada = {.type = QUORATE_TEXT, .bytes = "Ada", .len = 3};
    static const int cancel = 1;

    EXPECT(quorate_execute(node, "CREATE TABLE t (name UNIQUE)", NULL, 0, NULL, &e) == 0);
    for (int i = 0; i < 2; i++) {
        EXPECT(quorate_idempotency_key("once", &e) == 0);
        EXPECT(quorate_execute(node, "INSERT INTO t VALUES (?)", &ada, 1, &result, &e) == 0);
        EXPECT(quorate_result_last_insert_id(result) == 1 && quorate_result_rows_affected(result) == 1);
        quorate_result_free(result);
    }
    EXPECT(quorate_execute(node, "INSERT INTO t VALUES (?)", &ada, 1, &result, &e) == QUORATE_SQL);
    EXPECT(result == NULL && quorate_sqlite_code(&e) == 2067 && !quorate_may_retry(e.code));
    EXPECT(quorate_query(node, QUORATE_LINEARIZABLE, "SELECT name FROM t", NULL, 0, &result, &e) == 0);
    EXPECT(quorate_result_columns(result) == 1 && strcmp(quorate_result_name(result, 0), "name") == 0);
    EXPECT(strcmp(quorate_result_value(result, 0, 0).bytes, "Ada") == 0 && quorate_result_index(result) > 0);
    quorate_result_free(result);
    EXPECT(quorate_call(node, "queue.put", "{\"queue\":\"mail\",\"body\":\"hello\"}", NULL, &e) == 0);
    quorate_limit_calls(0, &cancel);
    EXPECT(quorate_execute(node, "DROP TABLE t", NULL, 0, NULL, &e) == QUORATE_TIMEOUT);
    quorate_limit_calls(0, NULL);
}

static void use_keys(void)
{
    uint64_t version;
    void *value;
    size_t len;

    EXPECT(quorate_kv_create(node, "ns", "k", 1, "a", 1, &version, &e) == 0 && version == 1);
    EXPECT(quorate_kv_put(node, "ns", "k", 1, "b", 1, 7, &version, &e) == QUORATE_CONFLICT && version == 1);
    EXPECT(quorate_kv_get(node, QUORATE_WEAK, "ns", "k", 1, &value, &len, &version, &e) == 0);
    EXPECT(len == 1 && strcmp(value, "a") == 0);
    quorate_free(value);
    EXPECT(quorate_kv_namespaces(node, QUORATE_STRONG, &result, &e) == 0 && quorate_result_rows(result) == 1);
    quorate_result_free(result);
    EXPECT(quorate_kv_delete(node, "ns", "k", 1, QUORATE_ANY_VERSION, &e) == 0);
    EXPECT(quorate_kv_get(node, QUORATE_NONE, "ns", "k", 1, &value, &len, NULL, &e) == QUORATE_NOT_FOUND);
    EXPECT(quorate_kv_list(node, QUORATE_NONE, "ns", "", 0, "", 0, 10, &result, &e) == 0);
    EXPECT(quorate_result_rows(result) == 0 && quorate_result_columns(result) == 3);
    quorate_result_free(result);
}

int main(int argc, char **argv)
{
    size_t log_bytes = 0;

    EXPECT(argc == 2);
    start(argv[1], &log_bytes);
    use_sql();
    use_keys();
    use_cluster();
    quorate_stop(node);
    EXPECT(log_bytes > 0);
    return 0;
}
