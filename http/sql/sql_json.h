/* sql_json: the JSON body of /db/execute, /db/query and /db/request as the bytes of an SQL command.
 *
 * The body is an array of statements; each is a string, or an array of the SQL string and its parameters.
 * Empty strings are no statements; what follows the closing bracket is ignored. Parameters:
 *     integer within int64       INTEGER
 *     any other number           REAL
 *     true, false                INTEGER 1, 0
 *     string x'<even hex>'       BLOB (also X, also with space around)
 *     any other string           TEXT
 *     array of integers 0..255   BLOB
 *     any other array            TEXT: its JSON without white space, and else as it came
 *     null                       NULL
 *     object                     named parameters, keyed without their sigil. TEXT as such an array if it is
 * the value of a name, or if the SQL has only ? and lacks values without the objects */
#ifndef QUORATE_HTTP_SQL_SQL_JSON_H
#define QUORATE_HTTP_SQL_SQL_JSON_H

#include "storage/command/command.h"

/* Values in one statement. Each takes some 40 bytes while it is parsed, so this bounds that memory, whatever
 * the body's size. */
enum { SQL_JSON_VALUES_MAX = 2 * 1000 * 1000 };

/* What of a JSON body is its text, without a byte order mark. Errors: Q_INVALID, it is compressed, or in
 * UTF-16. */
int sql_json_text(const void *body, size_t n, struct cursor *ret_text, struct error *e);

struct json_t;
/* A number, text, null or boolean as a value, which borrows from V. False: V is an array or object. */
bool sql_json_scalar(const struct json_t *v, struct value *ret_value);
/* Appends the command of the N bytes at BODY to COMMAND, and says how many statements it has: with 0, nothing
 * is appended (all of them were empty). Errors, in rqlite's words where it has some: those of
 * sql_json_text(); Q_INVALID "invalid JSON body", "invalid request", a parameter is nested too deeply;
 * Q_NOT_FOUND "no statements" (the array is empty); Q_TOO_BIG (statements, parameters, values, or COMMAND's
 * maximum); Q_NOMEM. */
int sql_json_parse(const void *body, size_t n, enum command_op op, unsigned flags, struct buf *command,
                   uint32_t *ret_statements, struct error *e);

#endif
