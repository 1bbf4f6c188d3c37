/* call_sql: SQL commands that this program makes: calls of procedures, and how those fail.
 *
 * Their parameters may come as JSON. An object is one call; an array of objects is one call for each, all or
 * nothing. A value is what it is in JSON; true and false are 1 and 0, and objects and arrays are passed as
 * their JSON text, without white space and else as it came. Text stays text. */
#ifndef QUORATE_STORES_CALL_SQL_H
#define QUORATE_STORES_CALL_SQL_H

#include "storage/command/command.h"
#include "storage/command/result.h"
#include "storage/command/statement_error.h"

enum { CALL_SQL_CALLS_MAX = 10000 };

/* Appends SQL with the values of its parameters in their order. */
void call_sql_put_statement(struct buf *command, const char *sql, const struct value *values, uint32_t count);
/* A whole command of that one statement, as a transaction. */
void call_sql_put(struct buf *command, enum command_op op, const char *sql, const struct value *values,
                  uint32_t count);
struct value call_sql_text(const char *text); /* NULL for NULL */
struct value call_sql_number(uint64_t number);

/* Opens the result of one statement, and leaves RET_ROWS at its first row. If the statement failed, RET_ITEM
 * is a RESULT_STATEMENT_ERROR, and the error Q_SQL with SQLite's words; others are those of result_open(). */
int call_sql_open(const uint8_t *result, size_t n, struct result_sql *ret_item, struct cursor *ret_rows,
                  struct error *e);

/* What procedures and assert() refuse: the text begins with NAME and a colon. */
struct call_refusal {
    int reason;
    const char *name;
    enum error_code code;
    int status; /* of HTTP */
};
/* Static; NULL: E, as statement_error() has set it, is another failure. */
const struct call_refusal *call_sql_refusal(const struct error *e);
/* E is that of a failed call: gives it the code of the refusal, in place of its name. Q_BUSY: a member
 * does not know WHAT yet; else Q_SQL. Returns the code. */
int call_sql_explain(struct error *e, const char *what);

/* Appends to COMMAND the call, or calls, of procedure NAME with the parameters in the N bytes at BODY; none
 * if N is 0. ret_several: the body is an array. Errors: Q_INVALID, Q_TOO_BIG, Q_NOMEM. */
int call_sql_put_json(const char *name, const void *body, size_t n, struct buf *command, bool *ret_several,
                      struct error *e);
/* The call of rule.add for the rule NAME, with the other parameters in BODY. Errors: as above. */
int call_sql_put_rule(const char *name, const void *body, size_t n, struct buf *command, struct error *e);

#endif
