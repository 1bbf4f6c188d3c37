/* plain: SQLite as any program uses it, and the bytes of its files. */
#ifndef QUORATE_TESTS_UNIT_STORAGE_PLAIN_H
#define QUORATE_TESTS_UNIT_STORAGE_PLAIN_H

#include <sqlite3.h>

#include "tests/unit/test.h"

/* A connection to PATH, which is made if it is not there; ":memory:" is in memory. */
sqlite3 *plain_open(const char *path);
/* SQLite's code of the statements, up to the first that fails; plain_run() fails the test instead. */
int plain_try(sqlite3 *db, const char *sql);
void plain_run(sqlite3 *db, const char *sql);
/* Runs them on a connection to the file at PATH. */
void plain_run_file(const char *path, const char *sql);
/* The answer as text: rows separated by '\n', columns by '|'. Static, until the call after the next. */
const char *plain_ask(sqlite3 *db, const char *sql);
/* The first column of the first row. */
int64_t plain_number(sqlite3 *db, const char *sql);

/* Fails the test unless it is answered so. */
void expect_asked(sqlite3 *db, const char *sql, const char *answer);
/* Fails the test unless both answer SQL alike, errors too. */
void expect_same_answer(sqlite3 *a, sqlite3 *b, const char *sql);

/* The database at FROM, and its WAL, as a killed process leaves them. */
void copy_database(const char *from, const char *to);
void copy_file(const char *from, const char *to);
bool same_file(const char *a, const char *b);
void flip_bit(const char *path, long at);

#endif
