/* report: tells the user the cause of an error, for which a VFS can give SQLite only a code. Any thread. */
#ifndef QUORATE_CLIENTS_FILE_REPORT_H
#define QUORATE_CLIENTS_FILE_REPORT_H

#include "base/error.h"

/* Writes the error E of the file or path NAME to standard error. If that is closed or /dev/null, as in the
 * workers of PHP-FPM, sends it to the system log instead. Never waits for the system log. */
void report_error(const char *name, const struct error *e);

#endif
