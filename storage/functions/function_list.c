#include "storage/functions/functions.h"

#include "base/object.h"
#include "storage/sqlite/sql_error.h"

/* Those of later releases of SQLite are here, too. */
static const char *const sqlites[] = {
    /* of the schema: ALTER TABLE calls them; clients cannot */
    "sqlite_add_constraint", "sqlite_drop_column", "sqlite_drop_constraint", "sqlite_fail",
    "sqlite_find_constraint", "sqlite_rename_column", "sqlite_rename_quotefix", "sqlite_rename_table",
    "sqlite_rename_test",
    /* of many rows */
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
    "jsonb_insert", "jsonb_object", "jsonb_patch", "jsonb_remove", "jsonb_replace", "jsonb_set", "subtype",
    /* of one value */
    "changes", "char", "coalesce", "format", "hex", "if", "ifnull", "iif", "last_insert_rowid", "length",
    "likelihood", "likely", "nullif", "printf", "quote", "round", "soundex", "sqlite_version", "substr",
    "substring", "typeof", "unicode", "unlikely", "zeroblob", NULL};
static const char *const newer[] = {"concat", "concat_ws", "octet_length", "string_agg",
                                    "unhex",  "unistr",    "unistr_quote", NULL};
static const char *const stores[] = {
    /* of numbers */
    "abs", "acos", "acosh", "asin", "asinh", "atan", "atan2", "atanh", "ceil", "ceiling", "cos", "cosh",
    "degrees", "exp", "floor", "ln", "log", "log10", "log2", "mod", "pi", "pow", "power", "radians", "random",
    "randomblob", "sign", "sin", "sinh", "sqrt", "tan", "tanh", "trunc",
    /* of text */
    "glob", "instr", "json_patch", "like", "lower", "ltrim", "replace", "rtrim", "trim", "upper",
    /* of procedures */
    "assert", "content_id", "ms", "next_id", "now_ms", "pseudonym", "total_changes", NULL};
static const char *const modules[] = {"bm25",       "highlight", "match",   "rtreecheck",
                                      "rtreedepth", "rtreenode", "snippet", NULL};
static const char *const local[] = {
    /* of full text tables */
    "fts3_tokenizer", "fts5", "fts5_source_id", "matchinfo", "offsets", "optimize",
    /* of the process */
    "load_extension", "sqlite_compileoption_get", "sqlite_compileoption_used", "sqlite_log", "sqlite_offset",
    "sqlite_source_id", NULL};

static const struct {
    const char *const *names;
    enum function_kind kind;
} lists[] = {{sqlites, FUNCTION_SQLITES},
             {newer, FUNCTION_NEWER},
             {stores, FUNCTION_STORES},
             {modules, FUNCTION_MODULES},
             {local, FUNCTION_LOCAL}};

void function_refuse(sqlite3_context *context, UNUSED int n, UNUSED sqlite3_value **arguments)
{
    sqlite3_result_error(context, sqlite3_user_data(context), -1);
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
