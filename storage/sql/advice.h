/* advice: what to add to SQLite's error for SQL of a newer SQLite, or of libSQL. */
#ifndef QUORATE_STORAGE_SQL_ADVICE_H
#define QUORATE_STORAGE_SQL_ADVICE_H

/* MESSAGE is SQLite's for the first statement from SQL to END. Returns a static text, or NULL. */
const char *advice_for(const char *message, const char *sql, const char *end);

#endif
