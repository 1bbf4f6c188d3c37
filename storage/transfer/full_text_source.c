#include "storage/transfer/full_text_source.h"

#include <string.h>

#include "storage/sqlite/statement.h"
#include "storage/statement/definition.h"

static const char comparing[] = "comparing a full text index with its rows";

static int index_again(sqlite3 *db, const struct schema_object *table, struct error *e)
{
    struct schema_rows rows;

    TRY(schema_rows_open(db, table, &rows, e));
    char *create = sqlite3_mprintf("CREATE VIRTUAL TABLE temp.quorate_again USING fts5%s",
                                   definition_arguments(sql_text_whole(table->sql), "fts5"));
    char *fill = sqlite3_mprintf(
        "INSERT INTO temp.quorate_again(rowid, %s) SELECT rowid, %s FROM main.\"%w\";"
        "CREATE VIRTUAL TABLE temp.quorate_old_words USING fts5vocab(main, %Q, instance);"
        "CREATE VIRTUAL TABLE temp.quorate_new_words USING fts5vocab(temp, quorate_again, instance)",
        rows.columns_sql, rows.columns_sql, table->name, table->name);
    schema_rows_close(&rows);
    /* CREATE has text from the file, so only its first statement may run. */
    int rv = create != NULL && fill != NULL ? statement_run_with(db, create, comparing, e, "")
                                            : error_set(e, Q_NOMEM, "out of memory for a statement");
    if (rv == 0) {
        rv = statement_once(db, fill, e);
    }
    sqlite3_free(create);
    sqlite3_free(fill);
    return rv;
}

static bool is_same_word(sqlite3_stmt *a, sqlite3_stmt *b)
{
    for (int i = 0; i < sqlite3_column_count(a); i++) {
        struct cursor x = statement_bytes(a, i), y = statement_bytes(b, i);
        size_t n = cursor_left(&x);

        if (n != cursor_left(&y) || (n > 0 && memcmp(x.p, y.p, n) != 0)) {
            return false;
        }
    }
    return true;
}

/* fts5vocab returns the words in the order of the index: by term, row, column and position. */
static int compare_words(sqlite3 *db, bool *ret_differs, struct error *e)
{
    sqlite3_stmt *old = NULL, *new = NULL;
    bool more = true, differs = false;

    TRY(statement_new(db, "SELECT * FROM temp.quorate_old_words", &old, e));
    int rv = statement_new(db, "SELECT * FROM temp.quorate_new_words", &new, e);
    while (more && !differs) {
        more = statement_next(old, comparing, &rv, e);
        differs = more != statement_next(new, comparing, &rv, e) || (more && !is_same_word(old, new));
    }
    sqlite3_finalize(old);
    sqlite3_finalize(new);
    if (rv == 0) {
        *ret_differs = differs;
    }
    return rv;
}

int full_text_source_compare(sqlite3 *db, const struct schema_object *table, bool *ret_differs,
                             struct error *e)
{
    TRY(statement_once(db,
                       "DROP TABLE IF EXISTS temp.quorate_old_words;"
                       "DROP TABLE IF EXISTS temp.quorate_new_words; DROP TABLE IF EXISTS temp.quorate_again",
                       e));
    TRY(index_again(db, table, e));
    return compare_words(db, ret_differs, e);
}
