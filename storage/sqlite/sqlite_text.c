#include "storage/sqlite/sqlite_text.h"

#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"

void sqlite_text_of_real(double real, char ret_text[SQLITE_TEXT_NUMBER_MAX])
{
    sqlite3_snprintf(SQLITE_TEXT_NUMBER_MAX, ret_text, "%!.15g", real);
}

/* Returns the letter of the next conversion in *FORMAT, and moves *FORMAT past it; NULL if there is none.
 * *RET_FLAGS gets what stands between the % and that letter. */
static const char *next_conversion(const char **format, struct cursor *ret_flags)
{
    const char *percent = strchr(*format, '%');

    if (percent == NULL) {
        return NULL;
    }
    *ret_flags = cursor_of(percent + 1, strspn(percent + 1, "-+ #!,.*l0123456789"));
    const char *letter = (const char *)ret_flags->end;
    *format = letter + (*letter != '\0');
    return *letter != '\0' ? letter : NULL;
}

/* Frees the argument of each %z in FORMAT. Like SQLite, it stops at an unknown conversion. */
static void free_arguments(const char *format, va_list values)
{
    struct cursor flags;

    for (const char *letter; (letter = next_conversion(&format, &flags)) != NULL;) {
        unsigned longs = 0;

        for (; flags.p < flags.end; flags.p++) {
            longs += *flags.p == 'l';
            if (*flags.p == '*') {
                (void)va_arg(values, int);
            }
        }
        bool is_integer = strchr("diuxXor", *letter) != NULL;
        if (*letter == 'z') {
            free(va_arg(values, char *));
        } else if (strchr("sqQwpn", *letter) != NULL) { /* NOLINT(bugprone-branch-clone): other types */
            (void)va_arg(values, void *);
        } else if (strchr("feEgG", *letter) != NULL) {
            (void)va_arg(values, double);
        } else if (is_integer && longs > 1) {
            (void)va_arg(values, long long);
        } else if (is_integer && longs == 1) {
            (void)va_arg(values, long);
        } else if (is_integer || *letter == 'c') {
            (void)va_arg(values, int);
        } else if (*letter != '%') {
            return;
        }
    }
}

/* SQLite would free the argument of %z with its own allocator, so it gets %s. */
char *sqlite_text_format(const char *format, va_list values)
{
    char *plain = strdup(format);
    const char *rest = plain;
    struct cursor flags;
    va_list again;

    for (const char *letter; plain != NULL && (letter = next_conversion(&rest, &flags)) != NULL;) {
        plain[letter - plain] = *letter == 'z' ? 's' : *letter;
    }
    va_copy(again, values);
    char *made = plain != NULL ? sqlite3_vmprintf(plain, values) : NULL;
    char *text = made != NULL ? strdup(made) : NULL;
    free_arguments(format, again);
    va_end(again);
    sqlite3_free(made);
    free(plain);
    return text;
}

const char *sqlite_text_of_code(int code)
{
    return sqlite3_errstr(code);
}
