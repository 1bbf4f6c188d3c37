/* call_sql: builds the SQL commands that call procedures, and interprets their errors.
 *
 * The parameters may come as JSON. An object is one call; an array of objects is one call for each, all or
 * nothing. A value keeps its JSON type, and text stays text. True and false become 1 and 0. Objects and
 * arrays are passed as their JSON text, unchanged except that white space is removed. */
#ifndef QUORATE_STORES_CALL_SQL_H
#define QUORATE_STORES_CALL_SQL_H

#include "storage/command/command.h"
#include "storage/command/result.h"
#include "storage/command/statement_error.h"

enum { CALL_SQL_CALLS_MAX = 10000 };

/* Appends SQL with the values of its parameters in their order. */
void call_sql_put_statement(struct buf *command, const char *sql, const struct value *values, uint32_t count);
/* Appends a whole command that runs this one statement as a transaction. */
void call_sql_put(struct buf *command, enum command_op op, const char *sql, const struct value *values,
                  uint32_t count);

struct call_argument {
    const char *name; /* NULL: the argument is left out */
    struct value value;
};

/* Appends SQL with the COUNT ARGUMENTS as its named parameters. */
void call_sql_put_named(struct buf *command, const char *sql, const struct call_argument *arguments,
                        uint32_t count);

struct value call_sql_text(const char *text); /* a NULL pointer gives SQL NULL */
struct value call_sql_number(uint64_t number);

/* Opens the result of one statement, and leaves RET_ROWS at its first row. If the statement failed, RET_ITEM
 * is a RESULT_STATEMENT_ERROR, and the error is Q_SQL with SQLite's message. Other errors: those of
 * result_open(). */
[[nodiscard]] int call_sql_open(const uint8_t *result, size_t n, struct result_sql *ret_item,
                                struct cursor *ret_rows, struct error *e);

/* Returns the next value of ROW, and the name of its column. COLUMN starts as that of struct result_sql. */
static inline struct value call_sql_next_value(struct cursor *column, struct cursor *row,
                                               struct cursor *ret_name)
{
    *ret_name = cursor_blob(column);
    cursor_blob(column); /* the declared type */
    return value_get(row);
}

/* An error that a procedure or assert() raises. Its text begins with NAME and a colon. */
struct call_refusal {
    int reason;
    const char *name;
    enum error_code code;
    int status; /* of HTTP */
};
/* E was set by statement_error(). Returns a static refusal, or NULL if E is another kind of failure. */
const struct call_refusal *call_sql_refusal(const struct error *e);
/* Translates the error E of a failed call, and returns its code. A refusal gets its code, and loses the name
 * at the start of its text. Otherwise the code stays Q_SQL. */
int call_sql_explain(struct error *e);

/* Appends to COMMAND the call, or calls, of procedure NAME with the parameters in the N bytes at BODY; there
 * are no parameters if N is 0. *RET_SEVERAL is true if the body is an array. Errors: Q_INVALID, Q_TOO_BIG,
 * Q_NOMEM. */
[[nodiscard]] int call_sql_put_json(const char *name, const void *body, size_t n, struct buf *command,
                                    bool *ret_several, struct error *e);
/* Appends the call of rule.add for the rule NAME, with the other parameters in BODY. Errors: as above. */
[[nodiscard]] int call_sql_put_rule(const char *name, const void *body, size_t n, struct buf *command,
                                    struct error *e);

#endif
