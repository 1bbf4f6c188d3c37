#include "http/sql/sql_json.h"

#include <jansson.h>
#include <math.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "base/json_scan.h"
#include "base/utf8.h"
#include "storage/statement/sql_values.h"
#include "stores/json_input.h"

/* A parameter's value stands in the array of its statement, and there perhaps in an object. */
enum { STATEMENT_NESTING_MAX = JSON_SCAN_NESTING_MAX + 2 };
enum { FILE_PAGE_BYTES = 4096, REAL_DIGITS_MAX = 309 };

struct parser {
    struct buf *command;
    struct buf json;             /* the current statement, without white space */
    struct buf text, name, blob; /* scratch buffers for decoding its values */
    size_t values;               /* the number of its values so far, except those within JSON text */
    size_t room;                 /* how many more of its parameters go into the command */
    uint32_t statements;
    unsigned forms;   /* of enum sql_json_forms */
    bool writes_page; /* true if the current statement stores a page of a file */
    /* The error of a statement in valid JSON. Parsing goes on, because invalid JSON takes precedence. */
    int refusal;
    struct error *e;
};

static int invalid_json(const struct parser *p)
{
    return error_set(p->e, Q_INVALID, "invalid JSON body");
}

static int out_of_memory(const struct parser *p)
{
    return error_set(p->e, Q_NOMEM, "out of memory for the request body");
}

/* Counts the COUNT values of an array or object. An empty one counts as one value. */
static int add_values(struct parser *p, size_t count)
{
    p->values += count > 0 ? count : 1;
    return json_input_check_count(p->values, p->e);
}

/* ---- converting JSON values to SQL parameters ---- */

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

/* True if ARRAY has only integers from 0 to 255. Appends them to BLOB, and counts them in *COUNT. */
static bool is_bytes(struct cursor array, struct buf *blob, size_t *count)
{
    int64_t byte;

    for (struct cursor rest = json_scan_inside(array), one; json_scan_next(&rest, &one); ++*count) {
        if (*one.p == '"' || !json_scan_integer(one, &byte) || byte < 0 || byte > UINT8_MAX) {
            return false;
        }
        buf_put_u8(blob, (uint8_t)byte);
    }
    return true;
}

/* Notes that a parameter is refused. A client of rqlite or of 0.6.0 may mean another value than it says. */
static void refuse_value(struct parser *p, const char *why)
{
    p->refusal = p->refusal != 0 ? p->refusal : error_set(p->e, Q_INVALID, "%s", why);
}

static enum value_type type_of_string(struct parser *p, struct cursor text)
{
    if ((p->forms & SQL_JSON_TEXT_STRINGS) != 0 ||
        !is_hex_blob((const char *)text.p, cursor_left(&text), &p->blob)) {
        return VALUE_TEXT;
    }
    if (!p->writes_page || p->blob.len != FILE_PAGE_BYTES) {
        refuse_value(p,
                     "a parameter such as x'41' could be text or a blob: for text, add text_strings to the "
                     "URL; for a blob, write unhex(?) and send 41; if quorate 0.6.0 sent it, upgrade that");
    }
    return VALUE_BLOB;
}

static int read_array(struct parser *p, struct cursor view, struct value *v)
{
    bool wants_blob = (p->forms & SQL_JSON_BLOB_ARRAYS) != 0;
    size_t count = 0;

    if (is_bytes(view, &p->blob, &count) != wants_blob) {
        refuse_value(p, wants_blob
                            ? "with blob_array, an array must have only integers from 0 to 255: send "
                              "JSON text as a string"
                            : "a parameter such as [1,2] or [] could be JSON text or a blob: for text, "
                              "send it as a string; for a blob, add blob_array to the URL");
    }
    *v = (struct value){.type = wants_blob ? VALUE_BLOB : VALUE_TEXT, .bytes = view};
    return wants_blob ? add_values(p, count) : 0;
}

/* True if REAL has all digits of the integer NUMBER, apart from its last zeros. JavaScript and Go write a
 * REAL below 1e21 in that way. */
static bool keeps_digits(struct cursor number, double real)
{
    char printed[REAL_DIGITS_MAX + sizeof ".e+308"];

    number.p += *number.p == '-';
    while (cursor_left(&number) > 1 && number.end[-1] == '0') {
        number.end--;
    }
    size_t decimals = cursor_left(&number) - 1;
    snprintf(printed, sizeof printed, "%.*e", (int)decimals, fabs(real));
    return printed[0] == (char)number.p[0] && memcmp(printed + 2, number.p + 1, decimals) == 0;
}

/* Converts VIEW into V, which may borrow from P's buffers. The bytes of a blob are in p->blob. */
static int read_value(struct parser *p, struct cursor view, struct value *v)
{
    if (json_scan_text(view, &p->text, &v->bytes)) {
        v->type = type_of_string(p, v->bytes);
    } else if (json_scan_integer(view, &v->integer)) {
        v->type = VALUE_INTEGER;
    } else if (json_scan_real(view, &v->real)) {
        v->type = VALUE_REAL;
        if (isinf(v->real)) {
            return invalid_json(p);
        }
        if (fabs(v->real) >= 0x1p63 && !json_scan_is_real(view) && !keeps_digits(view, v->real)) {
            refuse_value(p, "an integer beyond 64 bits would be rounded: send it as a string, or as a REAL "
                            "such as 1.5e19");
        }
    } else if (*view.p == '[') {
        return read_array(p, view, v);
    } else if (*view.p == '{') {
        *v = (struct value){.type = VALUE_TEXT, .bytes = view};
    } else {
        *v = (struct value){.type = *view.p == 'n' ? VALUE_NULL : VALUE_INTEGER, .integer = *view.p == 't'};
    }
    return 0;
}

static int put_parameter(struct parser *p, struct cursor name, struct cursor view)
{
    struct value value = {.type = VALUE_NULL};

    buf_clear(&p->blob);
    TRY(read_value(p, view, &value));
    if (p->room == 0 || p->refusal != 0) {
        return 0;
    }
    if (value.type == VALUE_BLOB) {
        value.bytes = cursor_of(p->blob.data, p->blob.len);
        p->refusal = buf_check(&p->blob, "a parameter", p->e);
    }
    p->room--;
    command_put_parameter(p->command, name.p, cursor_left(&name), &value);
    return 0;
}

/* Appends a named parameter, without the sigil (:, @ or $) that NAME may have. An empty name becomes "?",
 * which matches no parameter. Adds NAME to the set SEEN, which must not have it yet. */
static int put_named(struct parser *p, json_t *seen, struct cursor name, struct cursor view)
{
    size_t n = cursor_left(&name), before = json_object_size(seen);

    if (json_object_setn_new_nocheck(seen, (const char *)name.p, n, json_null()) != 0) {
        return out_of_memory(p);
    }
    if (json_object_size(seen) == before || memchr(name.p, '\0', n) != NULL) {
        return invalid_json(p);
    }
    name.p += n > 1 && strchr(":@$", *name.p) != NULL;
    return put_parameter(p, n > 0 ? name : cursor_of("?", 1), view);
}

static size_t count_members(struct cursor object)
{
    struct cursor members = json_scan_inside(object), name, value;
    size_t count = 0;

    while (json_scan_next(&members, &name) && json_scan_next(&members, &value)) {
        count++;
    }
    return count;
}

static int put_members(struct parser *p, struct cursor object)
{
    struct cursor members = json_scan_inside(object), name, value;
    int rv = add_values(p, count_members(object));
    json_t *seen = json_object();

    while (rv == 0 && json_scan_next(&members, &name) && json_scan_next(&members, &value)) {
        json_scan_text(name, &p->name, &name);
        rv = put_named(p, seen, name, value);
    }
    json_decref(seen);
    return rv;
}

/* ---- parsing one SQL statement from JSON ---- */

/* The elements that follow the SQL in the array of a statement. */
struct survey {
    size_t values;  /* those that are no objects */
    size_t objects; /* the others */
    size_t members; /* the members of all these objects */
    /* The objects that begin with the key "[]", whose value has the parameters for many runs of the SQL. */
    size_t with_rows;
};

static struct survey survey_of(struct cursor parameters)
{
    static const char rows[] = "{\"" COMMAND_ROWS_PARAMETER "\"";
    struct survey s = {.values = 0};

    for (struct cursor one; json_scan_next(&parameters, &one);) {
        if (*one.p == '{') {
            s.objects++;
            s.members += count_members(one);
            s.with_rows += cursor_left(&one) > strlen(rows) && memcmp(one.p, rows, strlen(rows)) == 0;
        } else {
            s.values++;
        }
    }
    return s;
}

/* True if the JSON objects after SQL are values of positional parameters. They are if the SQL has no named
 * parameter, and would have too few values with only the VALUES others. */
static bool takes_objects(struct cursor sql, size_t values)
{
    bool takes = sql_values_count((const char *)sql.p, cursor_left(&sql)) > values;

    for (struct sql_parameter next; takes && sql_values_next_parameter(&sql, &next);) {
        takes = *next.name.p == '?';
    }
    return takes;
}

/* True for the call with which `quorate run` stores a page (clients/file/store.sql). Its column takes only
 * blobs, so the page's form x'...' has one meaning. */
static bool is_page_call(struct cursor sql)
{
    static const char begin[] = "CALL \"file.", end[] = ".page\"";

    return cursor_left(&sql) > strlen(begin) + strlen(end) && memcmp(sql.p, begin, strlen(begin)) == 0 &&
           memcmp(sql.end - strlen(end), end, strlen(end)) == 0;
}

/* Appends a statement, unless its SQL is empty. PARAMETERS are checked in any case. */
static int put_statement(struct parser *p, struct cursor sql, struct cursor parameters)
{
    struct survey s = survey_of(parameters);
    size_t n = cursor_left(&sql);
    bool takes =
        s.objects > s.with_rows && n > 0 && memchr(sql.p, '?', n) != NULL && takes_objects(sql, s.values);

    p->values = p->room = 0;
    p->writes_page = is_page_call(sql);
    TRY(add_values(p, 1 + s.values + s.objects));
    if (n > 0 && p->refusal == 0 && ++p->statements > COMMAND_STATEMENTS_MAX) {
        p->refusal =
            error_set(p->e, Q_TOO_BIG, "the request has more than %d statements", COMMAND_STATEMENTS_MAX);
    } else if (n > 0 && p->refusal == 0) {
        size_t count = s.values + (takes ? s.objects : s.members);

        /* Drop parameters beyond the maximum: SQLite itself refuses a statement that takes so many. */
        p->room = count < COMMAND_PARAMETERS_MAX ? count : COMMAND_PARAMETERS_MAX;
        command_put_statement(p->command, sql.p, n, (uint32_t)p->room);
    }
    for (struct cursor one; json_scan_next(&parameters, &one);) {
        TRY(*one.p == '{' && !takes ? put_members(p, one) : put_parameter(p, cursor_of("", 0), one));
    }
    return 0;
}

/* ---- parsing the whole request body ---- */

/* Takes the next value from BODY. RET_VIEW borrows from p->json. */
static int read_json(struct parser *p, struct cursor *body, struct cursor *ret_view)
{
    buf_clear(&p->json);
    bool valid = json_scan_value(body, STATEMENT_NESTING_MAX, &p->json);

    *ret_view = cursor_of(p->json.data, p->json.len);
    if (p->json.failed != Q_OK) {
        return out_of_memory(p);
    }
    return valid && utf8_valid(p->json.data, p->json.len) ? 0 : invalid_json(p);
}

static int read_statement(struct parser *p, struct cursor *body)
{
    struct cursor sql, parameters = cursor_of(NULL, 0);

    TRY(read_json(p, body, &sql));
    if (json_scan_elements(sql, &parameters)) {
        json_scan_next(&parameters, &sql);
    }
    if (!json_scan_text(sql, &p->text, &sql)) {
        p->refusal = error_set(p->e, Q_INVALID, "invalid request");
        return 0;
    }
    return put_statement(p, sql, parameters);
}

/* REST begins with the closing bracket of the body. Statements behind it would not run. */
static int check_end(struct parser *p, struct cursor rest)
{
    rest.p++;
    return json_scan_peek(&rest) < 0 ? 0
                                     : error_set(p->e, Q_INVALID,
                                                 "invalid JSON body: text follows the array; put all "
                                                 "statements into one array");
}

/* Copies one statement at a time, so that a long body does not exist twice in memory. */
static int read_body(struct parser *p, struct cursor body)
{
    struct cursor other;
    int next;

    if (json_scan_peek(&body) != '[') {
        TRY(read_json(p, &body, &other));
        /* Go clients encode an empty list of statements as null. */
        return json_scan_is(other, "null") ? error_set(p->e, Q_NOT_FOUND, "no statements")
                                           : error_set(p->e, Q_INVALID, "invalid request");
    }
    body.p++;
    if (json_scan_peek(&body) == ']') {
        TRY(check_end(p, body));
        return error_set(p->e, Q_NOT_FOUND, "no statements");
    }
    do {
        TRY(read_statement(p, &body));
        next = json_scan_peek(&body);
        body.p += next == ',';
    } while (next == ',');
    TRY(next == ']' ? check_end(p, body) : invalid_json(p));
    return p->refusal;
}

int sql_json_parse(const void *body, size_t n, unsigned forms, enum command_op op, unsigned flags,
                   struct buf *command, uint32_t *ret_statements, struct error *e)
{
    const struct buf empty = {.max = SIZE_MAX};
    struct parser p = {command,        .json = empty, .text = empty, .name = empty, .blob.max = command->max,
                       .forms = forms, .e = e};
    size_t at = command->len;
    struct cursor text;

    TRY(json_input_text(body, n, &text, e));
    command_put_sql(command, op, flags, 0);
    int rv = read_body(&p, text);
    if (p.text.failed != Q_OK || p.name.failed != Q_OK) {
        rv = out_of_memory(&p);
    }
    buf_close(&p.json);
    buf_close(&p.text);
    buf_close(&p.name);
    buf_close(&p.blob);
    TRY(rv);
    TRY(buf_check(command, "the command", e));
    if (p.statements == 0) {
        command->len = at;
    } else {
        command_set_statements(command, at, p.statements);
    }
    *ret_statements = p.statements;
    return 0;
}
