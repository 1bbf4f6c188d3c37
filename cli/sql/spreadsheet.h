/* spreadsheet: detects texts in a CSV file that a spreadsheet program would convert to another type. */
#ifndef QUORATE_CLI_SQL_SPREADSHEET_H
#define QUORATE_CLI_SQL_SPREADSHEET_H

#include <stddef.h>

/* True if a spreadsheet in some locale may read TEXT as a number, amount, date, time, boolean or error. Such
 * a text has no quotes and no line ends, and is short enough for the formula ="TEXT". */
bool spreadsheet_converts(const char *text, size_t n);

#endif
