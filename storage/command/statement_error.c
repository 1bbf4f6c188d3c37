#include "storage/command/statement_error.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/stream.h"

enum { DIGITS_MAX = 19 };

#define NEAR_CALL "near \"CALL\""

/* The first row that matches applies. */
static const struct {
    const char *begins;
    const char *has; /* must occur later; NULL matches anything, "" only the end */
    int reason;
} rows[] = {
    /* assert() */
    {"conflict: the condition does not hold", NULL, REASON_CONDITION_FAILED},
    {"conflict:", NULL, Q_CONFLICT},
    {"gone:", NULL, REASON_GONE},
    {"invalid:", NULL, Q_INVALID},
    {"not_found:", NULL, Q_NOT_FOUND},
    /* SQLite */
    {"UNIQUE constraint failed", NULL, REASON_UNIQUE},
    {"NOT NULL constraint failed", NULL, REASON_NOT_NULL},
    {"CHECK constraint failed", NULL, REASON_CHECK},
    {"FOREIGN KEY constraint failed", NULL, REASON_FOREIGN_KEY},
    {"constraint failed", NULL, REASON_CONSTRAINT},
    {"cannot store ", NULL, REASON_WRONG_TYPE},
    {"datatype mismatch", NULL, REASON_WRONG_ROWID},
    {"string or blob too big", NULL, Q_TOO_BIG},
    {"near \"", "syntax error", REASON_SYNTAX},
    {"incomplete input", NULL, REASON_SYNTAX},
    {"unrecognized token", NULL, REASON_SYNTAX},
    {"no such table", NULL, REASON_NO_SUCH_TABLE},
    {"no such column", NULL, REASON_NO_SUCH_COLUMN},
    {"no such ", NULL, REASON_NO_SUCH_OBJECT},
    {"table ", " has no column named ", REASON_NO_SUCH_COLUMN},
    {"table ", " already exists", REASON_EXISTS},
    {"index ", " already exists", REASON_EXISTS},
    {"view ", " already exists", REASON_EXISTS},
    {"trigger ", " already exists", REASON_EXISTS},
    {"duplicate column name", NULL, REASON_EXISTS},
    {"ON CONFLICT clause does not match", NULL, REASON_NO_UNIQUE_INDEX},
    {"", "unsafe use of ", REASON_UNSAFE_USE},
    {"", ": no such ", REASON_NO_SUCH_OBJECT}, /* in a view, a trigger or an index */
    /* the store */
    {"not enough args", NULL, REASON_MISSING_PARAMETER},
    {"permission denied", NULL, Q_DENIED},
    {"query timeout", "", Q_TIMEOUT},
    {STREAM_DEPOSED_WORDS, NULL, REASON_DEPOSED},
    {"the transaction was rolled back", NULL, REASON_ROLLED_BACK},
};

/* Returns 0 if the last word is not a number. */
static uint64_t last_number(const char *text)
{
    const char *blank = strrchr(text, ' '), *word = blank != NULL ? blank + 1 : text;
    size_t digits = strspn(word, "0123456789");

    return word[digits] == '\0' && digits <= DIGITS_MAX ? strtoull(word, NULL, 10) : 0;
}

static bool matches(const char *begins, const char *has, struct cursor words)
{
    size_t n = cursor_left(&words), length = strlen(begins);

    if (n == 0 || n < length || memcmp(words.p, begins, length) != 0) {
        return false;
    }
    return has == NULL ||
           (has[0] == '\0' ? n == length : memmem(words.p + length, n - length, has, strlen(has)) != NULL);
}

int statement_error(struct error *e, struct cursor words)
{
    size_t n = cursor_left(&words);

    error_set(e, Q_SQL, "%.*s", (int)n, n > 0 ? (const char *)words.p : "");
    for (size_t i = 0; e != NULL && e->reason == 0 && i < sizeof rows / sizeof rows[0]; i++) {
        if (matches(rows[i].begins, rows[i].has, words)) {
            bool has_number = rows[i].reason == REASON_CONDITION_FAILED || rows[i].reason == REASON_GONE;

            error_because(e, rows[i].reason, has_number && n < ERROR_TEXT_MAX ? last_number(e->text) : 0);
        }
    }
    return Q_SQL;
}

int statement_error_of(struct error *e, const char *words)
{
    return statement_error(e, cursor_of(words, strlen(words)));
}

bool statement_error_is_at_call(const char *words)
{
    return strncasecmp(words, NEAR_CALL, strlen(NEAR_CALL)) == 0;
}

bool statement_error_is_of_dropped_table(const struct error *e)
{
    return e->reason == Q_NOT_FOUND &&
           matches("not_found: the table ", " was dropped or renamed: ", cursor_of(e->text, strlen(e->text)));
}

bool statement_error_is_conflict(const char *words)
{
    return matches(stream_failure_text(STREAM_CONFLICT), NULL, cursor_of(words, strlen(words)));
}

bool statement_error_is_key_violation(const char *words)
{
    return matches("FOREIGN KEY constraint failed", "", cursor_of(words, strlen(words)));
}

bool statement_error_is_key_mismatch(const struct error *e)
{
    return matches("", "foreign key mismatch", cursor_of(e->text, strlen(e->text)));
}

bool statement_error_is_missing(const struct error *e)
{
    return e->reason == REASON_NO_SUCH_TABLE || e->reason == REASON_NO_SUCH_COLUMN ||
           e->reason == REASON_NO_SUCH_OBJECT;
}
