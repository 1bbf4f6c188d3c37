#include "storage/functions/functions.h"

#include <string.h>

#include "storage/functions/builtin.h"
#include "storage/functions/text_pattern.h"
#include "storage/sqlite/statement.h"

/* SQLite uses an index for `a LIKE 'x%'` and `a GLOB 'x*'` if the function that the operator stands for has a
 * flag in SQLite's memory, which no call sets for functions of others. So the flag is set in that memory,
 * once for each function of a connection, by the function itself: a call gets a structure whose second
 * pointer leads to what SQLite knows of it. Its fields must be what they should be, and SQLite one of the
 * releases that were checked. */
enum {
    OLDEST_KNOWN = 3040000,
    NEWEST_KNOWN = 3054999,
    FLAG_LIKE = 0x04,
    FLAG_CASE = 0x08,                                   /* letters match in one case only */
    FLAGS_OF_OURS = SQLITE_UTF8 | SQLITE_DETERMINISTIC, /* SQLITE_INNOCUOUS: the absence of a flag */
};

#define TOO_COMPLEX "LIKE or GLOB pattern too complex" /* SQLite's words */

static const struct text_wildcards of_like = {'%', '_', 0, true, 0};
static const struct text_wildcards of_exact_like = {'%', '_', 0, false, 0};
static const struct text_wildcards of_glob = {'*', '?', '[', false, 0};

#define PROBE "quorate_like" /* type of the pointer that asks a function to set its flag */

static void sql_like(sqlite3_context *context, int n, sqlite3_value **arguments);

/* The function matches by WANTED from now on. */
static void set_flag(sqlite3_context *context, int arguments, const struct text_wildcards *wanted)
{
    struct known_function *known;

    memcpy(&known, (const char *)context + sizeof(void *), sizeof(void *));
    if ((known->arguments & 0xff) == arguments &&
        (known->flags & ~(uint32_t)(FLAG_LIKE | FLAG_CASE)) == FLAGS_OF_OURS &&
        known->data == sqlite3_user_data(context) && known->call == sql_like) {
        known->flags = FLAGS_OF_OURS | FLAG_LIKE | (wanted->no_case ? 0 : FLAG_CASE);
        known->data = wanted;
        sqlite3_result_int(context, 1);
    }
}

/* False: ESCAPE is NULL, or not one character, and the result says so. */
static bool read_escape(sqlite3_context *context, sqlite3_value *escape, struct text_wildcards *w)
{
    const uint8_t *text = sqlite3_value_text(escape);

    if (text == NULL) {
        return false;
    }
    w->escape = text_next(&text);
    if (w->escape == 0 || *text != 0) {
        sqlite3_result_error(context, "ESCAPE expression must be a single character", -1);
        return false;
    }
    w->all = w->all == w->escape ? 0 : w->all;
    w->one = w->one == w->escape ? 0 : w->one;
    return true;
}

static bool same(const struct text_wildcards *a, const struct text_wildcards *b)
{
    return a->all == b->all && a->one == b->one && a->escape == b->escape && a->no_case == b->no_case;
}

static void match(sqlite3_context *context, const struct text_wildcards *w, const uint8_t *pattern,
                  const uint8_t *text)
{
    struct text_pattern *kept = sqlite3_get_auxdata(context, 0), *made = NULL;

    if (kept == NULL || !same(text_pattern_wildcards(kept), w)) {
        kept = made = text_pattern_new(w, pattern);
        if (made == NULL) {
            sqlite3_result_error_nomem(context);
            return;
        }
    }
    enum text_match answer = text_pattern_match(kept, text);
    if (answer == TEXT_TOO_COMPLEX) {
        sqlite3_result_error(context, TOO_COMPLEX, -1);
    } else {
        sqlite3_result_int(context, answer == TEXT_MATCHES);
    }
    if (made != NULL) { /* SQLite frees it if the pattern may be another next time */
        sqlite3_set_auxdata(context, 0, made, text_pattern_free);
    }
}

/* like(PATTERN, TEXT [, ESCAPE]), and glob(). */
static void sql_like(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    const struct text_wildcards *w = sqlite3_user_data(context);
    struct text_wildcards wildcards = *w;
    int pattern_type = sqlite3_value_type(arguments[0]);

    if (pattern_type == SQLITE_NULL && sqlite3_value_pointer(arguments[0], PROBE) != NULL) {
        set_flag(context, n, sqlite3_value_pointer(arguments[0], PROBE));
        return;
    }
    if ((pattern_type == SQLITE_BLOB || sqlite3_value_type(arguments[1]) == SQLITE_BLOB) &&
        sqlite3_compileoption_used("LIKE_DOESNT_MATCH_BLOBS")) {
        sqlite3_result_int(context, 0);
        return;
    }
    if (sqlite3_value_bytes(arguments[0]) >
        sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LIKE_PATTERN_LENGTH, -1)) {
        sqlite3_result_error(context, TOO_COMPLEX, -1);
        return;
    }
    if (n == 3 && !read_escape(context, arguments[2], &wildcards)) {
        return;
    }
    const uint8_t *pattern = sqlite3_value_text(arguments[0]), *text = sqlite3_value_text(arguments[1]);
    if (pattern != NULL && text != NULL) {
        match(context, &wildcards, pattern, text);
    }
}

static int set_flags(sqlite3 *db, const struct text_wildcards *like, struct error *e)
{
    sqlite3_stmt *statement;
    bool set = false;

    TRY(statement_new(db, "SELECT like(?1, 1) + like(?1, 1, 1) + glob(?2, 1)", &statement, e));
    sqlite3_bind_pointer(statement, 1, (void *)like, PROBE, NULL);
    sqlite3_bind_pointer(statement, 2, (void *)&of_glob, PROBE, NULL);
    int rc = sqlite3_step(statement);
    if (rc == SQLITE_ROW) {
        set = sqlite3_column_int(statement, 0) == 3;
    }
    sqlite3_finalize(statement);
    if (rc != SQLITE_ROW) {
        return sql_error(db, rc, "replacing LIKE", e);
    }
    return set ? 0
               : error_set(e, Q_MISMATCH, "SQLite %s does not describe its functions as it does elsewhere",
                           sqlite3_libversion());
}

bool like_is_replaced(void)
{
    return sqlite3_libversion_number() >= OLDEST_KNOWN && sqlite3_libversion_number() <= NEWEST_KNOWN;
}

/* To replace the functions would fail while R-tree has a blob open. */
int like_set_case_sensitive(sqlite3 *db, bool heeds, struct error *e)
{
    if (!like_is_replaced()) {
        return 0;
    }
    heeds = heeds || sqlite3_compileoption_used("CASE_SENSITIVE_LIKE");
    return set_flags(db, heeds ? &of_exact_like : &of_like, e);
}

int like_attach(sqlite3 *db, struct error *e)
{
    static const struct sql_function replaced[] = {{"like", 2, sql_like, &of_like, 0},
                                                   {"like", 3, sql_like, &of_like, 0},
                                                   {"glob", 2, sql_like, &of_glob, 0}};

    if (!like_is_replaced()) {
        return 0;
    }
    TRY(function_list_add(db, replaced, sizeof replaced / sizeof replaced[0], FUNCTION_PURE, e));
    return like_set_case_sensitive(db, false, e);
}
