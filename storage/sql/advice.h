/* advice: hints to append to SQLite's error when a statement needs a newer SQLite, libSQL or an extension. */
#ifndef QUORATE_STORAGE_SQL_ADVICE_H
#define QUORATE_STORAGE_SQL_ADVICE_H

/* MESSAGE is SQLite's error for the first statement from SQL to END. Returns a static text, or NULL. */
const char *advice_for(unsigned command_version, const char *message, const char *sql, const char *end);

#endif
