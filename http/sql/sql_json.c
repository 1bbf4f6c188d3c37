#include "http/sql/sql_json.h"

#include <ctype.h>
#include <jansson.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "base/json.h"
#include "storage/statement/sql_values.h"
#include "stores/json_input.h"
#include "stores/json_tree.h"

/* ---- rewriting JSON that jansson refuses: integers beyond int64 to reals, lone surrogates to U+FFFD ---- */

static size_t skip_space(const uint8_t *p, size_t n, size_t i)
{
    while (i < n && p[i] != 0 && strchr(" \t\r\n", p[i]) != NULL) {
        i++;
    }
    return i;
}

/* Returns the offset after the string that begins at I. */
static size_t skip_string(const uint8_t *p, size_t n, size_t i)
{
    for (i++; i < n && p[i] != '"'; i++) {
        i += p[i] == '\\';
    }
    return i < n ? i + 1 : n;
}

/* Returns the code unit of the escape \uXXXX at I, or -1 if there is none. */
static long code_unit(const uint8_t *p, size_t n, size_t i)
{
    char digits[5] = "";

    if (i + 6 > n || p[i] != '\\' || p[i + 1] != 'u') {
        return -1;
    }
    memcpy(digits, p + i + 2, 4);
    return strspn(digits, "0123456789abcdefABCDEF") == 4 ? strtol(digits, NULL, 16) : -1;
}

/* Replaces each unpaired surrogate in the string from I to END with U+FFFD. Appends the input from *COPIED
 * through the last replacement to REPAIRED, and advances *COPIED. Copies nothing if there is no such
 * surrogate. */
static void repair_string(const uint8_t *p, size_t i, size_t end, struct buf *repaired, size_t *copied)
{
    const uint8_t *escape;

    while (i < end && (escape = memchr(p + i, '\\', end - i)) != NULL) {
        i = (size_t)(escape - p);
        long unit = code_unit(p, end, i), next = code_unit(p, end, i + 6);

        if (unit >= 0xd800 && unit < 0xdc00 && next >= 0xdc00 && next < 0xe000) {
            i += 12;
        } else if (unit >= 0xd800 && unit < 0xe000) {
            buf_put_bytes(repaired, p + *copied, i - *copied);
            buf_put_bytes(repaired, "\\ufffd", 6);
            *copied = i += 6;
        } else {
            i += 2;
        }
    }
}

/* Returns the offset after the number at I. RET_BEYOND is true for an integer outside of int64. */
static size_t skip_number(const uint8_t *p, size_t n, size_t i, bool *ret_beyond)
{
    bool negative = p[i] == '-';
    size_t first = i + negative, end = first;
    const char *limit = negative ? "9223372036854775808" : "9223372036854775807";

    while (end < n && isdigit(p[end])) {
        end++;
    }
    *ret_beyond = end - first > 19 || (end - first == 19 && memcmp(p + first, limit, 19) > 0);
    if (end < n && (p[end] == '.' || p[end] == 'e' || p[end] == 'E')) {
        *ret_beyond = false;
        while (end < n && (isdigit(p[end]) || strchr(".eE+-", p[end]) != NULL)) {
            end++;
        }
    }
    return end > i ? end : i + 1;
}

/* Advances *AT past one value, to the next comma or closing bracket, or to the end. If the value has input
 * that jansson refuses, writes a corrected copy to WIDENED; otherwise leaves WIDENED empty. */
static int widen(const uint8_t *p, size_t n, size_t *at, struct buf *widened, struct error *e)
{
    size_t i = *at, copied = i, values = 0, depth = 0;

    while (i < n && (depth > 0 || (p[i] != ',' && p[i] != ']'))) {
        bool beyond = false;
        if (p[i] == '"') {
            size_t end = skip_string(p, n, i);
            repair_string(p, i, end, widened, &copied);
            i = end;
        } else if (p[i] == '-' || isdigit(p[i])) {
            i = skip_number(p, n, i, &beyond);
        } else {
            values += p[i] == ',' || p[i] == '[' || p[i] == '{';
            depth += p[i] == '[' || p[i] == '{';
            depth -= depth > 0 && (p[i] == ']' || p[i] == '}');
            i++;
        }
        if (values > JSON_INPUT_VALUES_MAX) {
            return error_set(e, Q_TOO_BIG, "the body holds more than %d values", JSON_INPUT_VALUES_MAX);
        }
        if (beyond) {
            buf_put_bytes(widened, p + copied, i - copied);
            buf_put_bytes(widened, ".0", 2);
            copied = i;
        }
    }
    if (widened->len > 0) {
        buf_put_bytes(widened, p + copied, i - copied);
    }
    *at = i;
    return buf_check(widened, "the request body", e);
}

/* ---- converting JSON values to SQL parameters ---- */

/* Returns the error for a parameter that is nested too deeply. Valid objects and arrays never get here: they
 * are arrays of bytes, or were turned into strings before parsing. */
static int too_deep(struct error *e)
{
    return error_set(e, Q_INVALID, "a parameter is nested too deeply");
}

/* True if the text is X'...' with an even number of hexadecimal digits. Appends their bytes to BLOB. */
static bool is_hex_blob(const char *p, size_t n, struct buf *blob)
{
    while (n > 0 && strchr(" \t\r\n\v\f", p[0]) != NULL && p[0] != '\0') {
        p++;
        n--;
    }
    while (n > 0 && strchr(" \t\r\n\v\f", p[n - 1]) != NULL && p[n - 1] != '\0') {
        n--;
    }
    if (n < 3 || (p[0] != 'x' && p[0] != 'X') || p[1] != '\'' || p[n - 1] != '\'' || n % 2 == 0) {
        return false;
    }
    uint8_t *to = buf_reserve(blob, n / 2);
    size_t bytes = 0;
    if (to != NULL && sodium_hex2bin(to, n / 2, p + 2, n - 3, NULL, &bytes, NULL) != 0) {
        return false;
    }
    blob->len += bytes;
    return true; /* a failed allocation is recorded in the buffer BLOB */
}

static int read_bytes(const json_t *array, struct buf *blob, struct error *e)
{
    size_t i;
    json_t *item;
    json_array_foreach(array, i, item)
    {
        if (!json_is_integer(item) || json_integer_value(item) < 0 || json_integer_value(item) > 255) {
            return too_deep(e);
        }
        buf_put_u8(blob, (uint8_t)json_integer_value(item));
    }
    return 0;
}

static int put_parameter(struct buf *command, const char *name, size_t name_len, const json_t *v,
                         struct error *e)
{
    struct value value = {.type = VALUE_NULL};
    struct buf blob;
    int rv = 0;

    buf_init(&blob, command->max);
    if (json_is_array(v)) {
        rv = read_bytes(v, &blob, e);
    } else if (!json_input_scalar(v, &value)) {
        rv = too_deep(e);
    }
    if (json_is_array(v) ||
        (json_is_string(v) && is_hex_blob(json_string_value(v), json_string_length(v), &blob))) {
        value.type = VALUE_BLOB;
        value.bytes = cursor_of(blob.data, blob.len);
    }
    if (rv == 0) {
        rv = buf_check(&blob, "a parameter", e);
    }
    if (rv == 0) {
        command_put_parameter(command, name, name_len, &value);
    }
    buf_close(&blob);
    return rv;
}

static size_t count_parameters(const json_t *statement)
{
    size_t count = 0, i;
    json_t *v;
    json_array_foreach(statement, i, v)
    {
        count += json_is_object(v) ? json_object_size(v) : 1;
    }
    return count - 1; /* the first element is the SQL, not a parameter */
}

/* Appends a named parameter, without the sigil (:, @ or $) that NAME may have. An empty name becomes "?",
 * which matches no parameter. */
static int put_named(struct buf *command, const char *name, size_t n, const json_t *v, struct error *e)
{
    bool sigil = n > 1 && strchr(":@$", name[0]) != NULL;

    return n > 0 ? put_parameter(command, name + sigil, n - sigil, v, e)
                 : put_parameter(command, "?", 1, v, e);
}

/* Appends the first COUNT parameters of STATEMENT. */
static int put_parameters(struct buf *command, json_t *statement, size_t count, struct error *e)
{
    for (size_t i = 1; i < json_array_size(statement) && count > 0; i++) {
        json_t *v = json_array_get(statement, i);
        int rv = 0;
        if (json_is_object(v)) {
            for (void *at = json_object_iter(v); at != NULL && rv == 0 && count > 0;
                 at = json_object_iter_next(v, at), count--) {
                rv = put_named(command, json_object_iter_key(at), json_object_iter_key_len(at),
                               json_object_iter_value(at), e);
            }
        } else {
            rv = put_parameter(command, "", 0, v, e);
            count--;
        }
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* ---- parsing one SQL statement from JSON ---- */

/* Returns the SQL string of STATEMENT, or NULL if STATEMENT has the wrong form. */
static const json_t *sql_of(const json_t *statement)
{
    const json_t *sql = json_is_array(statement) ? json_array_get(statement, 0) : statement;
    return json_is_string(sql) ? sql : NULL;
}

static int put_statement(struct buf *command, json_t *statement, struct error *e)
{
    const json_t *sql = sql_of(statement);
    size_t parameters = json_is_array(statement) ? count_parameters(statement) : 0;

    /* Drop parameters beyond COMMAND_PARAMETERS_MAX: SQLite itself refuses a statement that takes so many. */
    parameters = parameters < COMMAND_PARAMETERS_MAX ? parameters : COMMAND_PARAMETERS_MAX;
    command_put_statement(command, json_string_value(sql), json_string_length(sql), (uint32_t)parameters);
    return put_parameters(command, statement, parameters, e);
}

/* Parses the JSON value at *AT, and advances *AT past it. */
static int read_value(const uint8_t *p, size_t n, size_t *at, size_t flags, json_t **ret_value,
                      struct error *e)
{
    size_t first = *at;
    struct buf widened;
    json_error_t why;

    buf_init(&widened, SIZE_MAX);
    int rv = widen(p, n, at, &widened, e);
    if (rv == 0) {
        bool same = widened.len == 0;
        *ret_value = json_tree_parse(same ? p + first : widened.data, same ? *at - first : widened.len,
                                     JSON_REJECT_DUPLICATES | JSON_DECODE_ANY | JSON_ALLOW_NUL | flags, &why);
        if (*ret_value == NULL) {
            rv = json_error_code(&why) == json_error_out_of_memory
                     ? error_set(e, Q_NOMEM, "out of memory for the request body")
                     : error_set(e, Q_INVALID, "invalid JSON body");
        }
    }
    buf_close(&widened);
    return rv;
}

/* ---- quoting object and array parameters before parsing, so that their numbers keep all digits ---- */

/* Skips the JSON value at offset I of the N bytes at P. Returns the offset of the following comma or closing
 * bracket, or N if there is none. */
static size_t skip_value(const uint8_t *p, size_t n, size_t i)
{
    for (size_t depth = 0; i < n && (depth > 0 || (p[i] != ',' && p[i] != ']' && p[i] != '}'));) {
        depth += p[i] == '[' || p[i] == '{';
        depth -= p[i] == ']' || p[i] == '}';
        i = p[i] == '"' ? skip_string(p, n, i) : i + 1;
    }
    return i;
}

/* True if the array at I has only integers from 0 to 255. */
static bool is_bytes(const uint8_t *p, size_t n, size_t i)
{
    do {
        unsigned value = 0, max = UINT8_MAX;

        i = skip_space(p, n, i + 1);
        if (i < n && p[i] == '-') {
            max = 0;
            i++;
        }
        for (; i < n && isdigit(p[i]) && value <= max; i++) {
            value = value * 10 + (unsigned)(p[i] - '0');
        }
        if (value > max) {
            return false;
        }
        i = skip_space(p, n, i);
    } while (i < n && p[i] == ',');
    return i < n && p[i] == ']';
}

/* Appends TEXT to B as a quoted, escaped JSON string. TEXT must contain no control characters. */
static void put_string(struct buf *b, const struct buf *text)
{
    size_t from = 0;

    buf_put_u8(b, '"');
    for (size_t i = 0; i < text->len; i++) {
        if (text->data[i] == '"' || text->data[i] == '\\') {
            buf_put_bytes(b, text->data + from, i - from);
            buf_put_u8(b, '\\');
            from = i;
        }
    }
    buf_put_bytes(b, text->data + from, text->len - from);
    buf_put_u8(b, '"');
}

/* The state for rewriting one JSON statement, the N bytes at `p`, so that its object and array parameters
 * become strings. `quoted` has the output for the first `copied` bytes; it stays empty until something
 * changes. */
struct quoting {
    const uint8_t *p;
    size_t n, copied;
    struct buf quoted;
};

/* Turns the value at I into a string if it is an object, or an array that is not an array of bytes. Leaves
 * invalid JSON unchanged. */
static void quote_value(struct quoting *q, size_t i)
{
    if (i == q->n || (q->p[i] != '{' && (q->p[i] != '[' || is_bytes(q->p, q->n, i)))) {
        return;
    }
    struct buf text = {.max = SIZE_MAX};
    size_t taken = js_copy(&text, q->p + i, q->n - i);
    if (text.failed != Q_OK) {
        q->quoted.failed = text.failed;
    } else if (taken > 0) {
        buf_put_bytes(&q->quoted, q->p + q->copied, i - q->copied);
        put_string(&q->quoted, &text);
        q->copied = i + taken;
    }
    buf_close(&text);
}

/* Calls quote_value() for each member of the object at I. */
static void quote_members(struct quoting *q, size_t i)
{
    do {
        i = skip_space(q->p, q->n, i + 1);
        if (i < q->n && q->p[i] == '"') {
            i = skip_space(q->p, q->n, skip_string(q->p, q->n, i));
            if (i < q->n && q->p[i] == ':') {
                quote_value(q, skip_space(q->p, q->n, i + 1));
            }
        }
        i = skip_value(q->p, q->n, i);
    } while (i < q->n && q->p[i] == ',');
}

static bool has_named_parameter(const char *sql, size_t n)
{
    struct cursor rest = cursor_of(sql, n);
    bool found = false;

    for (struct sql_parameter next; !found && sql_values_next_parameter(&rest, &next);) {
        found = *next.name.p != '?';
    }
    return found;
}

/* True if the JSON object at offset I begins with the key "[]", whose value has the parameters for many runs
 * of one statement. */
static bool has_rows(const uint8_t *p, size_t n, size_t i)
{
    static const char key[] = "\"" COMMAND_ROWS_PARAMETER "\"";

    i = skip_space(p, n, i + 1);
    return n - i >= sizeof key - 1 && memcmp(p + i, key, sizeof key - 1) == 0;
}

/* Sets RET_TAKES if the JSON objects after the SQL string at offset I are values of positional parameters.
 * They are if the SQL has no named parameter, and would have too few values without them. */
static int takes_objects(const uint8_t *p, size_t n, size_t i, bool *ret_takes, struct error *e)
{
    size_t end = skip_value(p, n, i), values = 0, objects = 0;
    json_t *sql;

    *ret_takes = false;
    for (size_t at = end; at < n && p[at] == ','; at = skip_value(p, n, at)) {
        at = skip_space(p, n, at + 1);
        bool is_object = at < n && p[at] == '{';
        objects += is_object && !has_rows(p, n, at);
        values += !is_object;
    }
    if (objects == 0 ||
        (memchr(p + i, '?', end - i) == NULL && memmem(p + i, end - i, "\\u003", 5) == NULL)) {
        return 0;
    }
    TRY(read_value(p, end, &i, 0, &sql, e));
    *ret_takes = sql_values_count(json_string_value(sql), json_string_length(sql)) > values &&
                 !has_named_parameter(json_string_value(sql), json_string_length(sql));
    json_decref(sql);
    return 0;
}

/* Turns the statement's parameter values that are JSON objects or arrays into strings. I is the offset of the
 * SQL string, which the parameters follow. */
static int quote_parameters(struct quoting *q, size_t i, struct error *e)
{
    bool takes;

    TRY(takes_objects(q->p, q->n, i, &takes, e));
    while ((i = skip_value(q->p, q->n, i)) < q->n && q->p[i] == ',') {
        i = skip_space(q->p, q->n, i + 1);
        if (i < q->n && q->p[i] == '{' && !takes) {
            quote_members(q, i);
        } else {
            quote_value(q, i);
        }
    }
    return 0;
}

/* Like read_value(), but turns object and array parameters into strings first. */
static int read_statement(const uint8_t *p, size_t n, size_t *at, json_t **ret_statement, struct error *e)
{
    size_t first = skip_space(p, n, *at), end = skip_value(p, n, first), from = 0;
    size_t sql = first < end && p[first] == '[' ? skip_space(p, end, first + 1) : end;
    struct quoting q = {.p = p, .n = end, .copied = first, .quoted = {.max = SIZE_MAX}};
    bool may_nest = sql < end && p[sql] == '"' && (end == n || p[end] != '}') &&
                    (memchr(p + sql, '[', end - sql) != NULL || memchr(p + sql, '{', end - sql) != NULL);
    int rv = may_nest ? quote_parameters(&q, sql, e) : 0;

    if (q.quoted.len > 0) {
        buf_put_bytes(&q.quoted, p + q.copied, end - q.copied);
        *at = end;
    }
    if (rv == 0) {
        rv = buf_check(&q.quoted, "the request body", e);
    }
    if (rv == 0) {
        rv = q.quoted.len > 0 ? read_value(q.quoted.data, q.quoted.len, &from, 0, ret_statement, e)
                              : read_value(p, n, at, 0, ret_statement, e);
    }
    buf_close(&q.quoted);
    return rv;
}

/* ---- parsing the whole request body ---- */

/* Returns the error for a body that is not an array. */
static int sql_json_refuse(const uint8_t *p, size_t n, struct error *e)
{
    size_t at = 0;
    json_t *root;
    int rv = read_value(p, n, &at, JSON_DISABLE_EOF_CHECK, &root, e);

    if (rv == 0) { /* Go clients encode an empty list of statements as null. */
        rv = json_is_null(root) ? error_set(e, Q_NOT_FOUND, "no statements")
                                : error_set(e, Q_INVALID, "invalid request");
        json_decref(root);
    }
    return rv;
}

/* Appends to COMMAND the SQL statements of a JSON array, from byte offset AT on. Parses one element at a
 * time, so that the JSON tree stays small. Invalid JSON takes precedence over an error in a statement. */
static int put_statements(struct buf *command, const uint8_t *p, size_t n, size_t at,
                          uint32_t *ret_statements, struct error *e)
{
    int rv = 0;

    for (bool more = true; more; at++) {
        json_t *statement;
        int bad = read_statement(p, n, &at, &statement, e);

        if (bad != 0) {
            return bad;
        }
        if (sql_of(statement) == NULL) {
            rv = error_set(e, Q_INVALID, "invalid request");
        } else if (rv == 0 && json_string_length(sql_of(statement)) > 0) {
            rv = ++*ret_statements <= COMMAND_STATEMENTS_MAX
                     ? put_statement(command, statement, e)
                     : error_set(e, Q_TOO_BIG, "the request has more than %d statements",
                                 COMMAND_STATEMENTS_MAX);
        }
        json_decref(statement);
        if (at == n) {
            return error_set(e, Q_INVALID, "invalid JSON body");
        }
        more = p[at] == ',';
    }
    return rv;
}

int sql_json_parse(const void *body, size_t n, enum command_op op, unsigned flags, struct buf *command,
                   uint32_t *ret_statements, struct error *e)
{
    struct cursor text;
    uint32_t statements = 0;
    TRY(json_input_text(body, n, &text, e));
    const uint8_t *p = text.p;
    n = cursor_left(&text);
    size_t at = command->len, first = skip_space(p, n, 0);
    command_put_sql(command, op, flags, 0);
    if (first == n || p[first] != '[') {
        return sql_json_refuse(p, n, e);
    }
    first = skip_space(p, n, first + 1);
    TRY(first < n && p[first] == ']' ? error_set(e, Q_NOT_FOUND, "no statements")
                                     : put_statements(command, p, n, first, &statements, e));
    TRY(buf_check(command, "the command", e));
    if (statements == 0) {
        command->len = at;
    } else {
        command_set_statements(command, at, statements);
    }
    *ret_statements = statements;
    return 0;
}
