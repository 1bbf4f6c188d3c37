#include "storage/sql/function_list.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/object.h"
#include "base/shorten.h"
#include "storage/sqlite/sql_error.h"

/* Includes the functions of later releases of SQLite. */
static const char *const sqlites[] = {
    FUNCTIONS_OF_ALTER_TABLE,
    /* aggregate and window functions */
    "avg", "count", "cume_dist", "dense_rank", "first_value", "group_concat", "lag", "last_value", "lead",
    "max", "median", "min", "nth_value", "ntile", "percent_rank", "percentile", "percentile_cont",
    "percentile_disc", "rank", "row_number", "sum", "total",
    /* of time */
    "current_date", "current_time", "current_timestamp", "date", "datetime", "julianday", "strftime", "time",
    "timediff", "unixepoch",
    /* of JSON */
    "->", "->>", "json", "json_array", "json_array_insert", "json_array_length", "json_error_position",
    "json_extract", "json_group_array", "json_group_object", "json_insert", "json_object", "json_pretty",
    "json_quote", "json_remove", "json_replace", "json_set", "json_type", "json_valid", "jsonb",
    "jsonb_array", "jsonb_array_insert", "jsonb_extract", "jsonb_group_array", "jsonb_group_object",
    "jsonb_insert", "jsonb_object", "jsonb_remove", "jsonb_replace", "jsonb_set", "subtype",
    /* other scalar functions */
    "changes", "char", "coalesce", "format", "hex", "if", "ifnull", "iif", "last_insert_rowid", "length",
    "likelihood", "likely", "nullif", "printf", "quote", "round", "soundex", "sqlite_version", "substr",
    "substring", "typeof", "unicode", "unlikely", "zeroblob", NULL};
static const char *const newer[] = {"concat", "concat_ws", "octet_length", "string_agg",
                                    "unhex",  "unistr",    "unistr_quote", NULL};
static const char *const clients[] = {
    /* of time */
    "django_date_extract", "django_date_trunc", "django_datetime_cast_date", "django_datetime_cast_time",
    "django_datetime_extract", "django_datetime_trunc", "django_format_dtdelta", "django_time_diff",
    "django_time_extract", "django_time_trunc", "django_timestamp_diff", "next_time", "unix_ms",
    /* of text and numbers */
    "bitxor", "cot", "lpad", "md5", "rand", "regexp", "repeat", "reverse", "rpad", "sha1", "sha224", "sha256",
    "sha384", "sha512",
    /* aggregates */
    "any_value", "stddev_pop", "stddev_samp", "var_pop", "var_samp", NULL};
static const char *const later[] = {"bit_and", "bit_or", "bit_xor", "uuidv4", "uuidv7", NULL};
static const char *const stores[] = {
    /* of numbers */
    "abs", "acos", "acosh", "asin", "asinh", "atan", "atan2", "atanh", "ceil", "ceiling", "cos", "cosh",
    "degrees", "exp", "floor", "ln", "log", "log10", "log2", "mod", "pi", "pow", "power", "radians", "random",
    "randomblob", "sign", "sin", "sinh", "sqrt", "tan", "tanh", "trunc",
    /* of text */
    "glob", "instr", "json_patch", "jsonb_patch", "like", "lower", "ltrim", "replace", "rtrim", "trim",
    "upper",
    /* of procedures */
    "assert", "content_id", "ms", "next_id", "now_ms", "pseudonym", "total_changes", NULL};
static const char *const modules[] = {"bm25",       "highlight", "match",   "rtreecheck",
                                      "rtreedepth", "rtreenode", "snippet", NULL};
static const char *const local[] = {
    /* of full text tables */
    "fts3_tokenizer", "fts5", "fts5_get_locale", "fts5_insttoken", "fts5_locale", "fts5_source_id",
    "matchinfo", "offsets", "optimize",
    /* of the process */
    "load_extension", "sqlite_compileoption_get", "sqlite_compileoption_used", "sqlite_log", "sqlite_offset",
    "sqlite_source_id", NULL};

static const struct {
    const char *const *names;
    enum function_kind kind;
} lists[] = {{sqlites, FUNCTION_SQLITES}, {newer, FUNCTION_NEWER},     {stores, FUNCTION_STORES},
             {clients, FUNCTION_CLIENTS}, {modules, FUNCTION_MODULES}, {local, FUNCTION_LOCAL},
             {later, FUNCTION_LATER}};

void function_refuse(sqlite3_context *context, UNUSED int n, UNUSED sqlite3_value **arguments)
{
    sqlite3_result_error(context, sqlite3_user_data(context), -1);
}

struct buf function_result(sqlite3_context *context)
{
    return (struct buf){
        .max = (size_t)sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1)};
}

void function_answer(sqlite3_context *context, const struct buf *b, size_t from, int type)
{
    const char *p = b->len > from ? (const char *)b->data + from : "";

    if (b->failed == Q_TOO_BIG) {
        sqlite3_result_error_toobig(context);
    } else if (b->failed != Q_OK) {
        sqlite3_result_error_nomem(context);
    } else if (type == SQLITE_BLOB) {
        sqlite3_result_blob64(context, p, b->len - from, SQLITE_TRANSIENT);
    } else {
        sqlite3_result_text64(context, p, b->len - from, SQLITE_TRANSIENT, SQLITE_UTF8);
    }
}

bool function_fail(sqlite3_context *context, const char *format, ...)
{
    char text[300];
    va_list values;

    va_start(values, format);
    shorten_vprintf(text, sizeof text, format, values);
    va_end(values);
    sqlite3_result_error(context, text, -1);
    return false;
}

void function_error(sqlite3_context *context, const struct error *e)
{
    if (e->code == Q_NOMEM) {
        sqlite3_result_error_nomem(context);
    } else {
        sqlite3_result_error(context, e->text, -1);
    }
}

bool function_has_null(int n, sqlite3_value **arguments)
{
    while (n > 0 && sqlite3_value_type(arguments[n - 1]) != SQLITE_NULL) {
        n--;
    }
    return n > 0;
}

int function_list_add(sqlite3 *db, const struct sql_function *functions, size_t count, int flags,
                      struct error *e)
{
    int rc = SQLITE_OK;

    for (size_t i = 0; rc == SQLITE_OK && i < count; i++) {
        const struct sql_function *f = &functions[i];

        rc = sqlite3_create_function_v2(db, f->name, f->arguments, flags | f->flags, (void *)f->data, f->call,
                                        NULL, NULL, NULL);
    }
    return rc == SQLITE_OK ? 0 : sql_error(db, rc, "replacing functions", e);
}

enum function_kind function_list_find(const char *name)
{
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        for (const char *const *known = lists[i].names; *known != NULL; known++) {
            if ((**known | 0x20) == (*name | 0x20) && sqlite3_stricmp(*known, name) == 0) {
                return lists[i].kind;
            }
        }
    }
    return FUNCTION_FOREIGN;
}
