/* The functions of quorate.h that run SQL text on a connection and return the rows as strings, and the
 * functions that build SQL text. */
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>

#include "env/thread_state.h"
#include "library/stmt.h"
#include "storage/sqlite/sqlite_text.h"
#include "storage/statement/sql_text.h"

typedef int (*row_callback)(void *ctx, int columns, char **values, char **names);

/* Calls ROW for each row of the statement S, which is at its first row. Returns the code of the last step, or
 * QUORATE_DB_ABORT. */
static int give_rows(struct quorate_stmt *s, row_callback row, void *ctx)
{
    int columns = quorate_column_count(s), rv = QUORATE_DB_ROW;
    char **values = (char **)calloc(2 * (size_t)columns + 1, sizeof *values);

    if (values == NULL) {
        return db_fail(quorate_db_handle(s), ERROR_OF(Q_NOMEM, "out of memory for a row"));
    }
    /* One array holds a row's values, a terminating NULL, and then the column names. */
    char **names = values + columns + 1;
    while (rv == QUORATE_DB_ROW) {
        for (int i = 0; i < columns; i++) {
            values[i] = (char *)(uintptr_t)quorate_column_text(s, i); /* NOLINT(performance-no-int-to-ptr) */
            names[i] = stmt_rows(s)->column[i].name;
        }
        rv = row(ctx, columns, values, names) == 0
                 ? quorate_step(s)
                 : db_refuse(quorate_db_handle(s), QUORATE_DB_ABORT, "query aborted");
    }
    free((void *)values);
    return rv;
}

static int exec_one(struct quorate_db *db, struct sql_text text, row_callback row, void *ctx)
{
    struct quorate_stmt *s = NULL;
    const size_t n = (size_t)(text.end - text.at);
    /* Prepare a WITH statement before running it, because only SQLite can tell whether it writes. If it only
     * reads, a timeout must not be reported as an unknown outcome. */
    int rv = sql_text_is(text, VERB_WITH) ? stmt_prepare(db, text.at, n, &s) : stmt_new(db, text.at, n, &s);

    if (rv == 0) {
        rv = quorate_step(s);
    }
    if (rv == QUORATE_DB_ROW && row != NULL) {
        rv = give_rows(s, row, ctx);
    }
    while (rv == QUORATE_DB_ROW) { /* a later row may fail */
        rv = quorate_step(s);
    }
    quorate_finalize(s);
    return rv == QUORATE_DB_DONE ? 0 : rv;
}

static int exec_all(struct quorate_db *db, const char *sql, row_callback row, void *ctx)
{
    for (struct sql_text script = sql_text_whole(sql), text; sql_text_next(&script, &text);) {
        TRY(exec_one(db, text, row, ctx));
    }
    return db_succeed(db);
}

static int give_message(struct quorate_db *db, int rv, char **ret_message)
{
    if (ret_message == NULL) {
        return rv;
    }
    if (rv == 0) {
        *ret_message = NULL;
    } else {
        *ret_message = db != NULL ? db_copy_message(db) : strdup(quorate_errmsg(NULL));
    }
    return rv;
}

int quorate_exec(struct quorate_db *db, const char *sql, row_callback row, void *ctx, char **ret_message)
{
    if (db == NULL) {
        return give_message(db, QUORATE_DB_MISUSE, ret_message);
    }
    db_hold(db); /* Hold a reference, because the program's callback may close the connection. */
    int rv = give_message(db, exec_all(db, sql != NULL ? sql : "", row, ctx), ret_message);

    db_release(db);
    return rv;
}

/* ---- quorate_get_table(): all rows of a query as one array of strings ---- */

/* The result of quorate_get_table(). The program gets only a pointer to the array of strings in it. */
struct text_table {
    size_t count;
    char *text[];
};

struct collector {
    struct buf table; /* The result of quorate_get_table(), a struct text_table, is built in this buffer. */
    int rows, columns;
    struct error failed;
};

static struct text_table *table_of(const struct collector *c)
{
    return (struct text_table *)(void *)c->table.data;
}

static void add_texts(struct collector *c, char **texts)
{
    for (int i = 0; i < c->columns && c->table.failed == Q_OK; i++) {
        char *copy = texts[i] != NULL ? strdup(texts[i]) : NULL;

        c->table.failed = copy == NULL && texts[i] != NULL ? Q_NOMEM : Q_OK;
        buf_put_bytes(&c->table, (const void *)&copy, sizeof copy);
        if (c->table.failed == Q_OK) {
            table_of(c)->count++;
        } else {
            free(copy);
        }
    }
}

static int collect(void *ctx, int columns, char **values, char **names)
{
    struct collector *c = ctx;

    if (c->rows++ == 0) {
        c->columns = columns;
        add_texts(c, names);
    }
    if (columns != c->columns) {
        return error_set(&c->failed, Q_INVALID,
                         "the statements have %d and %d columns: a table needs the same number", c->columns,
                         columns);
    }
    add_texts(c, values);
    return buf_check(&c->table, "the table", &c->failed);
}

void quorate_free_table(char **texts)
{
    if (texts == NULL) {
        return;
    }
    struct text_table *table =
        (struct text_table *)(void *)((char *)texts - offsetof(struct text_table, text));
    for (size_t i = 0; i < table->count; i++) {
        free(table->text[i]);
    }
    free(table);
}

int quorate_get_table(struct quorate_db *db, const char *sql, char ***ret_table, int *ret_rows,
                      int *ret_columns, char **ret_message)
{
    struct collector c = {.table = {.max = INT_MAX}};
    int rv = db != NULL && ret_table != NULL ? 0 : QUORATE_DB_MISUSE;

    buf_put_zeros(&c.table, sizeof(struct text_table));
    if (rv == 0 && buf_check(&c.table, "the table", &c.failed) == 0) {
        rv = exec_all(db, sql != NULL ? sql : "", collect, &c);
    }
    if (c.failed.code != Q_OK) {
        rv = db_fail(db, &c.failed);
    }
    char **texts = c.table.data != NULL ? table_of(&c)->text : NULL;
    if (rv != 0) {
        quorate_free_table(texts);
    }
    if (ret_table != NULL) {
        *ret_table = rv == 0 ? texts : NULL;
    }
    if (ret_rows != NULL) {
        *ret_rows = rv == 0 ? c.rows : 0;
    }
    if (ret_columns != NULL) {
        *ret_columns = rv == 0 ? c.columns : 0;
    }
    return give_message(db, rv, ret_message);
}

/* ---- formatting SQL, and describing error codes ---- */

char *quorate_mprintf(const char *format, ...)
{
    struct thread_state state;
    va_list values;

    if (format == NULL) {
        return NULL;
    }
    va_start(values, format);
    thread_state_enter(&state);
    char *text = sqlite_text_format(format, values);
    thread_state_leave(&state);
    va_end(values);
    return text;
}

const char *quorate_db_errstr(int code)
{
    return sqlite_text_of_code(code);
}
