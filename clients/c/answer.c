#include "clients/c/answer.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "cli/common/clock.h"
#include "cli/common/json_text.h"
#include "cli/terminal/table.h"

enum { TARGET_MAX = 64 * 1024 };

json_t *answer_read(const struct client_response *response)
{
    return json_loadb((const char *)response->body.data, response->body.len, JSON_ALLOW_NUL, NULL);
}

int answer_fetch(struct client *client, const struct client_request *request, json_t **ret_root,
                 struct error *e)
{
    json_t *unread = NULL, **root = ret_root != NULL ? ret_root : &unread;
    struct client_response response;
    int rv = client_ask(client, request, &response, e);

    if (rv == 0) {
        *root = answer_read(&response);
        rv = *root != NULL ? 0 : error_set(e, Q_CORRUPT, "%s: the answer is not JSON", response.endpoint);
        client_response_close(&response);
        json_decref(unread);
    }
    return rv;
}

int answer_probe(struct client *client, const char *url, const char *method, const char *target,
                 uint64_t timeout_ms, json_t **ret_root, struct error *e)
{
    const struct client_request request = {.method = method,
                                           .target = target,
                                           .policy = CLIENT_PROBE,
                                           .endpoint = url,
                                           .timeout_ms = timeout_ms};
    return answer_fetch(client, &request, ret_root, e);
}

int answer_manage(struct client *client, const char *method, const char *path, const char *name, json_t *body,
                  json_t **ret_root, struct error *e)
{
    struct buf target;

    buf_init(&target, TARGET_MAX);
    percent_add(&target, path, name != NULL ? name : "");
    const struct client_request request = {
        .method = method, .path = &target, .named = "the name", .json = body, .policy = CLIENT_REPEATABLE};
    return answer_fetch(client, &request, ret_root, e);
}

void answer_copy(const json_t *object, const char *key, char *to, size_t max)
{
    snprintf(to, max, "%s", answer_text(object, key));
}

const json_t *answer_find_member(const json_t *object, uint64_t id)
{
    const json_t *members = json_object_get(object, "members");

    for (size_t i = 0; i < json_array_size(members); i++) {
        if (answer_number(json_array_get(members, i), "id") == id) {
            return json_array_get(members, i);
        }
    }
    return NULL;
}

int answer_print(json_t *root)
{
    char *text = json_text(root);

    puts(text);
    free(text);
    json_decref(root);
    return 0;
}

int answer_tell(const struct args *a, json_t *root, const char *format, ...)
{
    va_list args;

    if (args_flag(a, "json")) {
        return answer_print(root);
    }
    json_decref(root);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
    return 0;
}

int answer_tell_table(const struct args *a, json_t *root, struct table *t, struct error *e)
{
    if (args_flag(a, "json")) {
        table_close(t);
        return answer_print(root);
    }
    json_decref(root);
    return table_end(t, e);
}

/* ---- rows ---- */

static void add_cell(struct table *t, const json_t *v, const char *null_text)
{
    if (json_is_string(v)) {
        table_add_bytes(t, json_string_value(v), json_string_length(v));
    } else if (json_is_null(v) || v == NULL) {
        table_add(t, null_text);
    } else {
        char *text = json_text(v);
        table_add(t, text);
        free(text);
    }
}

int answer_print_rows(const json_t *rows, const char *time, const char *null_text, struct error *e)
{
    json_t *first = json_array_get(rows, 0), *row, *value;
    char date[CLOCK_DATE_MAX];
    const char *key;
    struct table t;
    size_t i;

    if (json_object_size(first) == 0 || json_object_size(first) > TABLE_COLUMNS_MAX) {
        return 0;
    }
    table_init(&t, (unsigned)json_object_size(first));
    json_object_foreach(first, key, value)
    {
        table_add(&t, key);
    }
    json_array_foreach(rows, i, row)
    {
        json_object_foreach(first, key, value)
        {
            if (time != NULL && strcmp(key, time) == 0) {
                clock_date(answer_number(row, key), date);
                table_add(&t, date);
            } else {
                add_cell(&t, json_object_get(row, key), null_text);
            }
        }
    }
    return table_end(&t, e);
}

int answer_print_member(const struct args *a, json_t *root, const char *member, const char *time,
                        const char *null_text, struct error *e)
{
    if (args_flag(a, "json")) {
        return answer_print(root);
    }
    int rv = answer_print_rows(json_object_get(root, member), time, null_text, e);
    json_decref(root);
    return rv;
}
