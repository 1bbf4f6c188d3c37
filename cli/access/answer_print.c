#include "cli/access/answer_print.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "cli/common/clock.h"
#include "cli/common/json_text.h"
#include "cli/terminal/table.h"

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
