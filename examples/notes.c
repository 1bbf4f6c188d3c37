/* A program for sqlite3.h, moved to a cluster: only the include and the call that opens are different.
 *
 *     cc examples/notes.c $(pkg-config --cflags --libs quorate) -o notes && ./notes node.conf "buy milk"
 *
 * It adds its arguments as notes, all or none, and prints the notes that it has not printed before. */
#include <quorate_sqlite3.h> /* was: sqlite3.h */
#include <stdio.h>

static int add_notes(sqlite3 *db, char **texts, int count)
{
    sqlite3_stmt *insert = NULL;
    int rc = sqlite3_exec(db, "BEGIN", NULL, NULL, NULL);

    if (rc == SQLITE_OK) {
        rc = sqlite3_prepare_v2(db, "INSERT INTO notes (text) VALUES (?)", -1, &insert, NULL);
    }
    for (int i = 0; rc == SQLITE_OK && i < count; i++) {
        sqlite3_bind_text(insert, 1, texts[i], -1, SQLITE_STATIC);
        sqlite3_step(insert);
        rc = sqlite3_reset(insert);
    }
    sqlite3_finalize(insert);
    return rc == SQLITE_OK ? sqlite3_exec(db, "COMMIT", NULL, NULL, NULL) : rc;
}

static int print_new_notes(sqlite3 *db)
{
    sqlite3_stmt *notes = NULL, *mark = NULL;
    int rc =
        sqlite3_prepare_v2(db, "SELECT id, text FROM notes WHERE NOT seen ORDER BY id", -1, &notes, NULL);

    if (rc == SQLITE_OK) {
        rc = sqlite3_prepare_v2(db, "UPDATE notes SET seen = 1 WHERE id = ?", -1, &mark, NULL);
    }
    while (rc == SQLITE_OK && sqlite3_step(notes) == SQLITE_ROW) {
        printf("%lld: %s\n", sqlite3_column_int64(notes, 0), (const char *)sqlite3_column_text(notes, 1));
        sqlite3_bind_int64(mark, 1, sqlite3_column_int64(notes, 0));
        sqlite3_step(mark);
        rc = sqlite3_reset(mark);
    }
    sqlite3_finalize(mark);
    int last = sqlite3_finalize(notes);
    return rc == SQLITE_OK ? last : rc;
}

int main(int argc, char **argv)
{
    sqlite3 *db;

    if (argc < 2) {
        fprintf(stderr, "usage: %s CONFIG [NOTE]...\n", argv[0]);
        return 2;
    }
    int rc = quorate_db_start(argv[1], &db); /* was: sqlite3_open() */

    if (rc == SQLITE_OK) {
        rc = sqlite3_exec(
            db, "CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text UNIQUE, seen DEFAULT 0)",
            NULL, NULL, NULL);
    }
    rc = rc == SQLITE_OK ? add_notes(db, argv + 2, argc - 2) : rc;
    rc = rc == SQLITE_OK ? print_new_notes(db) : rc;
    if (rc != SQLITE_OK) {
        fprintf(stderr, "notes: %s\n", sqlite3_errmsg(db));
    }
    sqlite3_close(db); /* rolls back what has failed, and stops the node */
    return rc == SQLITE_OK ? 0 : 1;
}
