/* Later releases of SQLite find JSON values by paths for which 3.40 answers NULL. These functions take over
 * after such a NULL, and ask again with a path that 3.40 understands:
 *
 *     doc ->> -1          $[#-1]
 *     doc ->> 'a.b'       $."a.b"
 *     doc ->> '$.é'       $.\u00e9, as Python and PHP write the keys of a document */
#include "storage/functions/functions.h"

#include <inttypes.h>
#include <string.h>

#include "storage/functions/builtin.h"
#include "storage/functions/text_pattern.h"

static const char *const names[] = {"->", "->>", "json_extract", "json_type"};
static _Atomic(const struct known_function *) extract, type; /* the same for all connections */

static void put_escaped(struct buf *out, const uint8_t *text)
{
    for (uint32_t c = text_next(&text); c != 0; c = text_next(&text)) {
        if (c < 0x80) {
            buf_put_u8(out, (uint8_t)c);
        } else if (c < 0x10000) {
            buf_printf(out, "\\u%04x", c);
        } else {
            buf_printf(out, "\\u%04x\\u%04x", 0xd7c0 + (c >> 10), 0xdc00 + (c & 0x3ff));
        }
    }
}

static bool is_ascii(const char *text)
{
    while (*text != '\0' && (uint8_t)*text < 0x80) {
        text++;
    }
    return *text == '\0';
}

/* False: PATH has no other spelling. Only the operators take a path that does not begin with $. */
static bool put_other_path(struct buf *out, sqlite3_value *path, bool escapes)
{
    if (sqlite3_value_type(path) == SQLITE_INTEGER && sqlite3_value_int64(path) < 0) {
        buf_printf(out, "$[#%" PRId64 "]", (int64_t)sqlite3_value_int64(path));
        return !escapes;
    }
    const char *text =
        sqlite3_value_type(path) == SQLITE_TEXT ? (const char *)sqlite3_value_text(path) : NULL;
    if (text == NULL) {
        return false;
    }
    bool is_label = text[0] != '$' && text[0] != '[' && strchr(text, '"') == NULL;
    if (escapes ? is_ascii(text)
                : !is_label || (strpbrk(text, ".[") == NULL && (text[0] < '0' || text[0] > '9'))) {
        return false;
    }
    buf_put_text(out, is_label ? "$.\"" : "");
    if (escapes) {
        put_escaped(out, (const uint8_t *)text);
    } else {
        buf_put_text(out, text);
    }
    buf_put_text(out, is_label ? "\"" : "");
    return true;
}

static bool is_null(sqlite3_value *result)
{
    return result != NULL && sqlite3_value_type(result) == SQLITE_NULL;
}

/* Returns whether the result is still NULL. */
static bool ask_again(const struct known_function *f, sqlite3_context *context, sqlite3_value **arguments,
                      bool escapes)
{
    struct buf path = function_result(context);
    bool stays_null = !put_other_path(&path, arguments[1], escapes);

    if (!stays_null) {
        buf_put_u8(&path, 0);
        sqlite3_value *other[] = {arguments[0], NULL};
        if (path.failed != Q_OK) {
            function_answer(context, &path, 0, SQLITE_TEXT);
        } else if ((other[1] = builtin_new_text(context, (const char *)path.data)) != NULL) {
            stays_null = is_null(builtin_call(f, context, 2, other));
            sqlite3_value_free(other[1]);
        }
    }
    buf_close(&path);
    return stays_null;
}

static void find(const struct known_function *f, sqlite3_context *context, int n, sqlite3_value **arguments)
{
    if (is_null(builtin_call(f, context, n, arguments)) && !builtin_is_in_definition(context) &&
        ask_again(f, context, arguments, false)) {
        ask_again(f, context, arguments, true);
    }
}

static void sql_extract(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    find(extract, context, n, arguments);
}

static void sql_type(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    find(type, context, n, arguments);
}

/* SQLite has one function for the first three names, which tells them apart by their data. */
int newer_paths_attach(sqlite3 *db, struct error *e)
{
    int rv = 0;

    for (size_t i = 0; rv == 0 && i < sizeof names / sizeof names[0]; i++) {
        const struct known_function *f = builtin_find(db, names[i], 2);
        bool is_type = strcmp(names[i], "json_type") == 0;

        if (f != NULL) {
            *(is_type ? &type : &extract) = f;
            rv = function_list_add(
                db, &(struct sql_function){names[i], 2, is_type ? sql_type : sql_extract, f->data, 0}, 1,
                FUNCTION_PURE, e);
        }
    }
    return rv;
}
