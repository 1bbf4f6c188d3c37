/* SQLite's json_patch() compares each key of the patch with each one of the target, and cannot be
 * interrupted. Before 3.45 it compares their bytes, so that "\u00e9" and "é" are two keys. */
#include "storage/functions/functions.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/utf8.h"
#include "storage/sql/build.h"
#include "storage/sqlite/budget.h"
#include "storage/sqlite/pristine.h"
#include "storage/sqlite/sql_error.h"
#include "storage/sqlite/statement.h"

enum {
    DEPTH_MAX = 2000,                 /* SQLite takes no deeper JSON */
    SUBTYPE_JSON = 'J',               /* by which SQLite's functions know JSON of each other */
    FLAG_RESULT_SUBTYPE = 0x01000000, /* of functions that give one, since SQLite 3.45 */
    PARSING_WEIGHT = 4,               /* parsing a byte costs as much as writing this many */
    HIGH_SURROGATE = 0xd800,
    LOW_SURROGATE = 0xdc00,
};

constexpr uint64_t COMPARISONS_MAX = 1000000000;

/* SQLite's own function, on a connection that has nothing else: here its name is taken. */
struct patcher {
    sqlite3 *db;
    sqlite3_stmt *patch, *as_text;
    bool unescapes; /* keys get one spelling first */
    bool takes_jsonb, gives_jsonb;
};

struct keys {
    uint64_t all, largest; /* in the whole text, and in one object */
    uint64_t bytes;        /* of the text */
};

static const char *end_of_string(const char *p)
{
    char quote = *p;

    for (p++; *p != quote && *p != '\0'; p++) {
        p += *p == '\\' && p[1] != '\0';
    }
    return *p == quote ? p + 1 : p;
}

/* In JSON5, U+2028 and U+2029 end a line, too. */
static const char *end_of_line(const char *p)
{
    while (*p != '\0' && *p != '\r' && *p != '\n' && strncmp(p, "\xe2\x80\xa8", 3) != 0 &&
           strncmp(p, "\xe2\x80\xa9", 3) != 0) {
        p++;
    }
    return p;
}

/* Returns the end of the string or comment at P, or P + 1. With JSON5, there are single quotes and comments.
 */
static const char *end_of_item(const char *p, bool json5)
{
    if (*p == '"' || (json5 && *p == '\'')) {
        return end_of_string(p);
    }
    if (!json5 || p[0] != '/') {
        return p + 1;
    }
    if (p[1] == '*') {
        const char *close = strstr(p + 2, "*/");

        return close != NULL ? close + 2 : p + strlen(p);
    }
    return p[1] == '/' ? end_of_line(p) : p + 1;
}

/* Of a text that may as well be no JSON. */
static struct keys count_keys(const char *p, bool json5)
{
    uint64_t level[DEPTH_MAX] = {0};
    struct keys keys = {.bytes = strlen(p)};
    unsigned depth = 0;

    for (; *p != '\0'; p = end_of_item(p, json5)) {
        if (*p == '{' && depth + 1 < DEPTH_MAX) {
            level[++depth] = 0;
        } else if (*p == '}' && depth > 0) {
            depth--;
        } else if (*p == ':') {
            keys.all++;
            level[depth]++;
            keys.largest = level[depth] > keys.largest ? level[depth] : keys.largest;
        }
    }
    return keys;
}

/* Returns SQLite's code. A value that is no JSON has no keys here; the patch reports it. */
static int keys_of(const struct patcher *p, sqlite3_value *json, struct keys *ret_keys)
{
    bool is_jsonb = p->takes_jsonb && sqlite3_value_type(json) == SQLITE_BLOB;
    int rc = is_jsonb ? sqlite3_bind_value(p->as_text, 1, json) : SQLITE_OK;
    const uint8_t *text = is_jsonb ? NULL : sqlite3_value_text(json);

    if (is_jsonb && rc == SQLITE_OK && (rc = sqlite3_step(p->as_text)) == SQLITE_ROW) {
        text = sqlite3_column_text(p->as_text, 0);
    }
    *ret_keys = text != NULL ? count_keys((const char *)text, p->takes_jsonb) : (struct keys){.all = 0};
    if (is_jsonb) {
        statement_end(p->as_text);
    }
    return rc == SQLITE_ROW || rc == SQLITE_ERROR ? SQLITE_OK : rc;
}

/* The escape \uXXXX at P, or two that are a surrogate pair. Returns its end; NULL: there is none. */
static const char *read_escape(const char *p, uint32_t *ret_code)
{
    uint32_t low;

    if (strncmp(p, "\\u", 2) != 0 || !utf8_read_hex(p + 2, 4, ret_code)) {
        return NULL;
    }
    if (*ret_code >> 10 != HIGH_SURROGATE >> 10 || strncmp(p + 6, "\\u", 2) != 0 ||
        !utf8_read_hex(p + 8, 4, &low) || low >> 10 != LOW_SURROGATE >> 10) {
        return p + 6;
    }
    *ret_code = 0x10000 + ((*ret_code - HIGH_SURROGATE) << 10) + (low - LOW_SURROGATE);
    return p + 12;
}

/* As itself if JSON allows that, else with the shortest escape. */
static void put_character(struct buf *b, uint32_t code)
{
    static const char escaped[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    const char *special = code < 0x80 ? memchr(escaped, (int)code, sizeof escaped - 1) : NULL;

    if (special != NULL) {
        buf_put_bytes(b, (const char[]){'\\', letters[special - escaped]}, 2);
    } else if (code < ' ' || code >> 11 == HIGH_SURROGATE >> 11) {
        buf_printf(b, "\\u%04x", code);
    } else {
        utf8_put(b, code);
    }
}

static void put_key(struct buf *b, const char *p, const char *end)
{
    while (p < end) {
        uint32_t code;
        const char *behind = read_escape(p, &code);

        if (behind != NULL) {
            put_character(b, code);
        } else {
            behind = p + (*p == '\\' ? 2 : 1);
            p += strncmp(p, "\\/", 2) == 0;
            buf_put_bytes(b, p, (size_t)(behind - p));
        }
        p = behind;
    }
}

/* Appends the text at P, which may as well be no JSON, with no more escapes in its keys than they need. */
static void unescape_keys(struct buf *b, const char *p, bool json5)
{
    while (*p != '\0') {
        const char *end = end_of_item(p, json5);

        if (*p == '"' && end[strspn(end, " \t\r\n")] == ':') {
            put_key(b, p, end);
        } else {
            buf_put_bytes(b, p, (size_t)(end - p));
        }
        p = end;
    }
}

/* Returns SQLite's code. */
static int bind_json(const struct patcher *p, int at, sqlite3_value *json)
{
    const char *text =
        sqlite3_value_type(json) == SQLITE_TEXT ? (const char *)sqlite3_value_text(json) : NULL;
    struct buf plain = {.max = SIZE_MAX};

    if (!p->unescapes || text == NULL || strchr(text, '\\') == NULL) {
        return sqlite3_bind_value(p->patch, at, json);
    }
    unescape_keys(&plain, text, p->takes_jsonb);
    int rc = plain.failed != Q_OK ? SQLITE_NOMEM
                                  : sqlite3_bind_text64(p->patch, at, (const char *)plain.data, plain.len,
                                                        SQLITE_TRANSIENT, SQLITE_UTF8);
    buf_close(&plain);
    return rc;
}

/* Returns SQLITE_AUTH if an extension of the host has replaced json_patch(): other nodes call SQLite's. */
static int check_not_replaced(sqlite3 *db)
{
    struct buf names = {.max = SIZE_MAX};
    int rc = statement_names(
        db, "SELECT name FROM temp.pragma_function_list WHERE name = 'json_patch' AND NOT builtin", &names);

    rc = rc == SQLITE_OK && names.len > 0 ? SQLITE_AUTH : rc;
    buf_close(&names);
    return rc;
}

static int open_patcher(struct patcher *p, sqlite3 *db)
{
    sqlite3_finalize(p->as_text); /* an earlier attempt has failed */
    p->as_text = NULL;
    sqlite3_close(p->db);
    int rc = pristine_open(":memory:", SQLITE_OPEN_READWRITE, NULL, &p->db);

    if (rc == SQLITE_OK) {
        rc = check_not_replaced(p->db);
    }
    if (rc == SQLITE_OK) {
        sqlite3_limit(p->db, SQLITE_LIMIT_LENGTH, sqlite3_limit(db, SQLITE_LIMIT_LENGTH, -1));
        rc = sqlite3_prepare_v3(p->db, "SELECT json(?)", -1, SQLITE_PREPARE_PERSISTENT, &p->as_text, NULL);
    }
    if (rc == SQLITE_OK) {
        rc =
            sqlite3_prepare_v3(p->db, p->gives_jsonb ? "SELECT jsonb_patch(?, ?)" : "SELECT json_patch(?, ?)",
                               -1, SQLITE_PREPARE_PERSISTENT, &p->patch, NULL);
    }
    return rc;
}

static void close_patcher(void *patcher)
{
    struct patcher *p = patcher;

    sqlite3_finalize(p->patch);
    sqlite3_finalize(p->as_text);
    sqlite3_close(p->db);
    free(p);
}

static void sql_json_patch(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    struct patcher *p = sqlite3_user_data(context);
    struct keys keys[2] = {{.all = 0}, {.all = 0}}; /* of the target, and of the patch */
    int rc = p->patch == NULL ? open_patcher(p, sqlite3_context_db_handle(context)) : SQLITE_OK;

    for (int i = 0; rc == SQLITE_OK && i < n; i++) {
        rc = keys_of(p, arguments[i], &keys[i]);
    }
    /* New keys are compared with those of the patch again. */
    uint64_t comparisons = sqlite3_value_type(arguments[0]) != SQLITE_NULL
                               ? keys[1].all * (keys[0].largest + keys[1].largest)
                               : 0;
    if (comparisons > COMPARISONS_MAX) {
        sqlite3_result_error(context, "json_patch(): the objects have too many keys", -1);
        return;
    }
    if (rc == SQLITE_OK && !budget_announce(comparisons + PARSING_WEIGHT * (keys[0].bytes + keys[1].bytes))) {
        rc = SQLITE_INTERRUPT;
    }
    for (int i = 0; rc == SQLITE_OK && i < n; i++) {
        rc = bind_json(p, i + 1, arguments[i]);
    }
    if (rc == SQLITE_OK) {
        rc = sqlite3_step(p->patch);
    }
    if (rc == SQLITE_ROW) {
        sqlite3_result_value(context, sqlite3_column_value(p->patch, 0));
        if (sqlite3_column_type(p->patch, 0) == SQLITE_TEXT) {
            sqlite3_result_subtype(context, SUBTYPE_JSON);
        }
    } else if (rc == SQLITE_ERROR) {
        sqlite3_result_error(context, sqlite3_errmsg(p->db), -1);
    } else {
        sqlite3_result_error_code(context, rc);
    }
    if (p->patch != NULL) {
        sqlite3_reset(p->patch);
        sqlite3_clear_bindings(p->patch);
    }
}

static int attach(sqlite3 *db, const char *name, struct patcher kind, struct error *e)
{
    struct patcher *p = malloc(sizeof *p);

    if (p == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    *p = kind;
    int rc = sqlite3_create_function_v2(
        db, name, 2, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS | FLAG_RESULT_SUBTYPE, p,
        sql_json_patch, NULL, NULL, close_patcher); /* which it calls also when it fails */
    return rc == SQLITE_OK ? 0 : sql_error(db, rc, "replacing json_patch()", e);
}

/* On the system's SQLite, earlier releases have read JSONB as text, and JSON5 as JSON. */
int json_patch_attach(sqlite3 *db, bool unescapes, struct error *e)
{
    struct patcher kind = {.unescapes = unescapes, .takes_jsonb = dispatch_current() == LINKED_SQLITE};

    TRY(attach(db, "json_patch", kind, e));
    kind.gives_jsonb = true;
    return kind.takes_jsonb ? attach(db, "jsonb_patch", kind, e) : 0;
}
