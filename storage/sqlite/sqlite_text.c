#include "storage/sqlite/sqlite_text.h"

#include <sqlite3.h>
#include <string.h>

void sqlite_text_of_real(double real, char ret_text[SQLITE_TEXT_NUMBER_MAX])
{
    sqlite3_snprintf(SQLITE_TEXT_NUMBER_MAX, ret_text, "%!.15g", real);
}

/* SQLite would free the argument of %z with its own allocator. */
static bool frees_argument(const char *format)
{
    while ((format = strchr(format, '%')) != NULL) {
        format += 1 + strspn(format + 1, "-+ #!,.*l0123456789");
        if (*format == 'z') {
            return true;
        }
        format += *format != '\0';
    }
    return false;
}

char *sqlite_text_format(const char *format, va_list values)
{
    char *made = frees_argument(format) ? NULL : sqlite3_vmprintf(format, values);
    char *text = made != NULL ? strdup(made) : NULL;

    sqlite3_free(made);
    return text;
}

const char *sqlite_text_of_code(int code)
{
    return sqlite3_errstr(code);
}
