#include "storage/sql/tuning.h"

#include <inttypes.h>
#include <string.h>

#include "storage/command/instruction_limit.h"
#include "storage/command/zone_id.h"
#include "storage/statement/token.h"

static const struct tuning {
    const char *name;
    const char *column;  /* the column that returns the value as a number; or NULL */
    const char *instead; /* the replacement if COLUMN is NULL */
    const char *value;   /* the only value that is replaced; NULL: any */
    bool needs_no_value;
} tunings[] = {
    {"analysis_limit", .column = "analysis_limit"},
    {"busy_timeout", .column = "timeout"},
    {"hard_heap_limit", .column = "hard_heap_limit"},
    {"journal_size_limit", .column = "journal_size_limit"},
    {"mmap_size", .column = "mmap_size"},
    {"soft_heap_limit", .column = "soft_heap_limit"},
    {"threads", .column = "threads"},
    {"wal_autocheckpoint", .column = "wal_autocheckpoint"},
    /* SQLite, too, answers with the old mode when it cannot change it. */
    {"journal_mode", .instead = "SELECT 'wal' AS journal_mode"},
    {"locking_mode", .instead = "SELECT 'normal' AS locking_mode", .value = "normal"},
    {"secure_delete", .instead = "SELECT 1 AS secure_delete", .needs_no_value = true},
    {"wal_checkpoint", .instead = "SELECT 0 AS busy, 0 AS log, 0 AS checkpointed", .needs_no_value = true},
    /* SQLite, too, ignores these in a database that has tables. */
    {"auto_vacuum", .instead = "PRAGMA auto_vacuum = 0"},
    {"page_size", .instead = "PRAGMA page_size = 4096"},
    {"encoding", .instead = "PRAGMA encoding = 'UTF-8'", .value = "utf8"},
    /* The authorizer checks the functions that the schema calls, trusted or not. */
    {"trusted_schema", .instead = "PRAGMA trusted_schema = 1"},
};

/* The next token of a statement; at its end, a semicolon. */
static struct token next(const char **at, const char *end)
{
    struct token t;

    return token_next(at, end, &t) ? t : (struct token){TOKEN_OTHER, ";", 1};
}

/* Parses the text after PRAGMA: [main.]NAME, then nothing, = VALUE or (VALUE). Returns false for any other
 * form. *RET_VALUE is empty if there is no value. */
static bool read_pragma(const char **at, const char *end, struct token *ret_name, bool *ret_negative,
                        struct token *ret_value)
{
    *ret_name = token_unquoted(next(at, end));
    struct token t = next(at, end);

    if (token_is(ret_name, "main") && token_is_byte(&t, '.')) {
        *ret_name = token_unquoted(next(at, end));
        t = next(at, end);
    }
    bool encloses = token_is_byte(&t, '(');
    if (encloses || token_is_byte(&t, '=')) {
        t = next(at, end);
        *ret_negative = token_is_byte(&t, '-');
        *ret_value = token_unquoted(*ret_negative ? next(at, end) : t);
        t = next(at, end);
        if (ret_value->kind != TOKEN_WORD || (encloses && !token_is_byte(&t, ')'))) {
            return false;
        }
        t = encloses ? next(at, end) : t;
    }
    return token_is_byte(&t, ';');
}

static size_t count_digits(const struct token *t)
{
    enum { DIGITS_MAX = 18 };
    size_t n = 0;

    while (n < t->n && n < DIGITS_MAX && t->p[n] >= '0' && t->p[n] <= '9') {
        n++;
    }
    return n;
}

bool tuning_replace(const char **sql, const char *end, const struct tuning_settings *settings,
                    struct buf *out)
{
    const char *at = *sql;
    struct token first = next(&at, end), name, value = {TOKEN_WORD, "", 0};
    bool negative = false;

    if (!token_is(&first, "pragma") || !read_pragma(&at, end, &name, &negative, &value)) {
        return false;
    }
    if (settings->keys != KEYS_AS_OPTION && value.n == 0 && token_is(&name, FOREIGN_KEYS_DEFAULT_PRAGMA)) {
        buf_printf(out, "SELECT '%s' AS " FOREIGN_KEYS_DEFAULT_PRAGMA "%c",
                   foreign_keys_default_name(settings->keys), 0);
        *sql = at;
        return true;
    }
    if (settings->shows_limit && value.n == 0 && token_is(&name, INSTRUCTION_LIMIT_PRAGMA)) {
        buf_printf(out, "SELECT %" PRIu64 " AS " INSTRUCTION_LIMIT_PRAGMA "%c", settings->instructions_max,
                   0);
        *sql = at;
        return true;
    }
    if (settings->rebuilds_sql != NULL && value.n == 0 && token_is(&name, TABLE_REBUILDS_PRAGMA)) {
        buf_printf(out, "%s AS " TABLE_REBUILDS_PRAGMA "%c", settings->rebuilds_sql, 0);
        *sql = at;
        return true;
    }
    if (settings->shows_zone && value.n == 0 && token_is(&name, TIME_ZONE_PRAGMA)) {
        const char *pending = settings->pending_zone != NULL ? settings->pending_zone : "";

        buf_printf(out,
                   "SELECT ifnull((SELECT substr(value, 1, instr(value, ' ') - 1) FROM main.quorate_state"
                   " WHERE key = 'time_zone'), nullif('%.*s', '')) AS " TIME_ZONE_PRAGMA "%c",
                   (int)strcspn(pending, " "), pending, 0);
        *sql = at;
        return true;
    }
    for (size_t i = 0; i < sizeof tunings / sizeof tunings[0]; i++) {
        const struct tuning *t = &tunings[i];

        if (!token_is(&name, t->name) || (value.n == 0 && !t->needs_no_value) ||
            (t->value != NULL && !token_is(&value, t->value))) {
            continue;
        }
        if (t->column != NULL) {
            buf_printf(out, "SELECT %s0%.*s AS %s", negative ? "-" : "", (int)count_digits(&value), value.p,
                       t->column);
        } else {
            buf_put_text(out, t->instead);
        }
        buf_put_u8(out, 0);
        *sql = at;
        return true;
    }
    return false;
}
