/* SQLite answers NULL for a modifier or a format that it does not know. These functions take over after such
 * a NULL: 'subsec' works, and the other additions of later releases are errors that name the release. */
#include "storage/functions/functions.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/shorten.h"
#include "storage/functions/builtin.h"
#include "storage/statement/token.h"

enum {
    ARGUMENTS_MAX = 128, /* SQLite allows fewer */
    DAY_MS = 86400000,
    SUBSEC_MINOR = 42,
};

constexpr int64_t UNIX_EPOCH_MS = 210866760000000; /* as a Julian day */

enum kind { DATE, JULIANDAY, TIME, DATETIME, UNIXEPOCH, STRFTIME, KINDS };
static const char *const names[KINDS] = {"date", "julianday", "time", "datetime", "unixepoch", "strftime"};
static _Atomic(const struct known_function *) builtins[KINDS]; /* the same for all connections */

/* The minor version of SQLite that MODIFIER needs; 0: none. */
static int modifier_needs(const char *modifier)
{
    if (sqlite3_stricmp(modifier, "subsec") == 0 || sqlite3_stricmp(modifier, "subsecond") == 0) {
        return SUBSEC_MINOR;
    }
    if (sqlite3_stricmp(modifier, "ceiling") == 0 || sqlite3_stricmp(modifier, "floor") == 0) {
        return 46;
    }
    return sqlite3_strglob("[+-][0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]*", modifier) == 0 ? 43 : 0;
}

static int format_needs(const char *format)
{
    int minor = 0;

    for (const char *p = strchr(format, '%'); p != NULL && p[1] != '\0'; p = strchr(p + 2, '%')) {
        if (strchr("gGUV", p[1]) != NULL) {
            return 46;
        }
        minor = strchr("eFIklpPRTu", p[1]) != NULL ? 44 : minor;
    }
    return minor;
}

static const char *text_of(sqlite3_value *value)
{
    const char *text =
        sqlite3_value_type(value) == SQLITE_TEXT ? (const char *)sqlite3_value_text(value) : NULL;

    return text != NULL ? text : "";
}

/* ---- subsec ---- */

/* False: the result is NULL or an error. */
static bool call(sqlite3_context *context, enum kind kind, int n, sqlite3_value **arguments,
                 sqlite3_value **ret_result)
{
    *ret_result = builtin_call(builtins[kind], context, n, arguments);
    return *ret_result != NULL && sqlite3_value_type(*ret_result) != SQLITE_NULL;
}

/* FORMAT with the fraction of a second in each %s. */
static void format_with_fraction(sqlite3_context *context, double seconds, int n, sqlite3_value **arguments)
{
    const char *format = text_of(arguments[0]);
    struct buf changed = function_result(context);
    sqlite3_value *result;

    for (const char *p = format; *p != '\0'; p++) {
        if (p[0] == '%' && p[1] == 's') {
            char number[32];

            buf_put_text(&changed, sqlite3_snprintf(sizeof number, number, "%.3f", seconds));
            p++;
        } else if (p[0] == '%' && p[1] != '\0') {
            buf_put_bytes(&changed, p++, 2);
        } else {
            buf_put_u8(&changed, (uint8_t)*p);
        }
    }
    buf_put_u8(&changed, 0);
    if (changed.failed != Q_OK) {
        function_answer(context, &changed, 0, SQLITE_TEXT);
    } else if ((arguments[0] = builtin_new_text(context, (const char *)changed.data)) != NULL) {
        call(context, STRFTIME, n, arguments, &result);
        sqlite3_value_free(arguments[0]);
    }
    buf_close(&changed);
}

/* ARGUMENTS have no 'subsec' any more. */
static void answer_with_fraction(sqlite3_context *context, enum kind kind, int n, sqlite3_value **arguments)
{
    int first = kind == STRFTIME;
    sqlite3_value *result;
    char text[40];

    if (!call(context, JULIANDAY, n - first, arguments + first, &result)) {
        return;
    }
    int64_t ms = llround(sqlite3_value_double(result) * (double)DAY_MS);
    double seconds = (double)(ms - UNIX_EPOCH_MS) / 1000;
    if (kind == UNIXEPOCH) {
        sqlite3_result_double(context, seconds);
    } else if (kind == STRFTIME) {
        format_with_fraction(context, seconds, n, arguments);
    } else if (call(context, kind, n, arguments, &result) && (kind == TIME || kind == DATETIME)) {
        snprintf(text, sizeof text, "%.*s.%03d", 30, text_of(result), (int)(ms % 1000));
        sqlite3_result_text(context, text, -1, SQLITE_TRANSIENT);
    }
}

/* In place of the time, 'subsec' stands for now. */
static void answer_subsec(sqlite3_context *context, enum kind kind, int n, sqlite3_value **arguments)
{
    sqlite3_value *kept[ARGUMENTS_MAX], *now = builtin_new_text(context, "now");
    int time_at = kind == STRFTIME, count = 0;

    for (int i = 0; i < n && count < ARGUMENTS_MAX; i++) {
        if (i < time_at || modifier_needs(text_of(arguments[i])) == 0) {
            kept[count++] = arguments[i];
        } else if (i == time_at) {
            kept[count++] = now;
        }
    }
    if (now != NULL && count > time_at) {
        answer_with_fraction(context, kind, count, kept);
    }
    sqlite3_value_free(now);
}

/* ---- the functions ---- */

static void sql_date(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    enum kind kind = (enum kind)((const char *const *)sqlite3_user_data(context) - names);
    int time_at = kind == STRFTIME;
    bool has_subsec = false;
    sqlite3_value *result;

    if (call(context, kind, n, arguments, &result) || result == NULL || function_has_null(n, arguments) ||
        builtin_is_in_definition(context)) {
        return;
    }
    for (int i = 0; i < n; i++) {
        const char *text = text_of(arguments[i]);
        int minor = i < time_at ? format_needs(text) : modifier_needs(text);

        if (minor > SUBSEC_MINOR && i != time_at) {
            function_fail(context, "'%s' in %s() needs SQLite 3.%d or later on the nodes",
                          SHORTENED(text, 60), names[kind], minor);
            return;
        }
        if (minor > SUBSEC_MINOR) {
            return; /* it is no time in any release */
        }
        has_subsec = has_subsec || minor == SUBSEC_MINOR;
    }
    if (has_subsec) {
        answer_subsec(context, kind, n, arguments);
    }
}

int newer_dates_attach(sqlite3 *db, struct error *e)
{
    const struct known_function *found[KINDS];
    struct sql_function replaced[KINDS];

    for (enum kind kind = 0; kind < KINDS; kind++) {
        found[kind] = builtin_find(db, names[kind], 1);
        if (found[kind] == NULL) {
            return 0;
        }
    }
    for (enum kind kind = 0; kind < KINDS; kind++) {
        builtins[kind] = found[kind];
        replaced[kind] = (struct sql_function){names[kind], -1, sql_date, &names[kind], 0};
    }
    return function_list_add(db, replaced, KINDS, FUNCTION_PURE, e);
}

/* ---- definitions ---- */

/* Moves *AT behind the parentheses that begin there, if some do. */
static void skip_parentheses(const char **at, const char *end)
{
    struct words w = words_of(*at, end, TOKEN_FROZEN);

    if (token_is_byte(&w.next, '(')) {
        words_skip_term(&w);
        *at = w.previous_end;
    }
}

/* Errors: Q_INVALID. */
static int check_argument(const struct token *quoted, bool is_format, struct error *e)
{
    const struct token t = token_unquoted(*quoted);
    char text[200];

    snprintf(text, sizeof text, "%.*s", (int)(t.n < sizeof text ? t.n : sizeof text), t.p);
    int minor = is_format ? format_needs(text) : modifier_needs(text);
    if (sqlite3_libversion_number() >= 3000000 + 1000 * minor) {
        return 0;
    }
    return error_set(
        e, Q_INVALID,
        "'%s' in an index, a CHECK or a generated column needs SQLite 3.%d or later on the nodes",
        SHORTENED(text, 60), minor);
}

int newer_dates_check_definition(const char *sql, const char *end, struct error *e)
{
    const char *call_end = sql;
    struct token t, before = {.kind = TOKEN_OTHER}, function = before;

    for (; token_next(&sql, end, &t); function = before, before = t) {
        if (token_is(&t, "default")) {
            skip_parentheses(&sql, end);
        } else if (sql > call_end && token_is_one_of(&t, "date julianday time datetime unixepoch strftime")) {
            call_end = sql;
            skip_parentheses(&call_end, end);
        } else if (sql < call_end && t.kind == TOKEN_QUOTED && *t.p == '\'') {
            TRY(check_argument(&t, token_is(&function, "strftime"), e));
        }
    }
    return 0;
}
