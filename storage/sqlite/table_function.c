#include "storage/sqlite/table_function.h"

#include <string.h>

static bool begins(const char *at, const char *end, const char *text)
{
    return (size_t)(end - at) >= strlen(text) && memcmp(at, text, strlen(text)) == 0;
}

static bool is_call(const char *at, const char *end)
{
    if (!begins(at, end, "pragma_")) {
        return begins(at, end, "json_each(") || begins(at, end, "json_tree(");
    }
    while (at < end && ((*at >= 'a' && *at <= 'z') || *at == '_')) {
        at++;
    }
    return begins(at, end, "(");
}

void table_function_qualify(const char *sql, size_t n, struct buf *out)
{
    const char *end = sql + n, *copied = sql;

    for (const char *at = sql; at < end; at++) {
        if (*at == ' ' && is_call(at + 1, end)) {
            buf_put_bytes(out, copied, (size_t)(at + 1 - copied));
            buf_put_bytes(out, "temp.", strlen("temp."));
            copied = at + 1;
        }
    }
    buf_put_bytes(out, copied, (size_t)(end - copied));
}
