/* sqlite_text: texts as SQLite writes them, for code that has no connection. Any thread that has the state of
 * a node's thread (env/thread_state.h). */
#ifndef QUORATE_STORAGE_SQLITE_SQLITE_TEXT_H
#define QUORATE_STORAGE_SQLITE_SQLITE_TEXT_H

#include <stdarg.h>

enum { SQLITE_TEXT_NUMBER_MAX = 32 }; /* bytes of any number, with its zero */

/* As CAST(REAL AS TEXT). */
void sqlite_text_of_real(double real, char ret_text[SQLITE_TEXT_NUMBER_MAX]);
/* SQLite's printf(). The caller frees the result with free(). So does %z free its argument. Returns NULL if
 * there is no memory. */
char *sqlite_text_format(const char *format, va_list values);
/* Returns the static description of a result code. Any thread. */
const char *sqlite_text_of_code(int code);

#endif
