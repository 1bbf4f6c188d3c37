/* spreadsheet: which texts of a CSV file a spreadsheet program would take for something else. */
#ifndef QUORATE_CLI_SQL_SPREADSHEET_H
#define QUORATE_CLI_SQL_SPREADSHEET_H

#include <stdbool.h>
#include <stddef.h>

/* Whether the N bytes may become a number, an amount, a date, a time, a truth value or an error, in some
 * language. Such a text has no quotes and no line ends, and is short enough for the formula ="TEXT". */
bool spreadsheet_converts(const char *text, size_t n);

#endif
