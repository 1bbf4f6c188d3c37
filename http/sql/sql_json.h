/* sql_json: converts the JSON body of /db/execute, /db/query and /db/request to an SQL command.
 *
 * The body is an array of statements; each is a string, or an array of the SQL string and its parameters.
 * Empty strings are skipped; text after the closing bracket is ignored. Parameters:
 *     integer within int64       INTEGER
 *     any other number           REAL
 *     true, false                INTEGER 1, 0
 *     string x'<even hex>'       BLOB (also X, also with space around)
 *     any other string           TEXT
 *     array of integers 0..255   BLOB
 *     any other array            TEXT: its JSON without white space, otherwise unchanged
 *     null                       NULL
 *     object                     named parameters, keyed without their sigil. An object is TEXT, like
 *                                such an array, if it is the value of a name, or if the SQL has only ?
 *                                and would have too few values without the objects */
#ifndef QUORATE_HTTP_SQL_SQL_JSON_H
#define QUORATE_HTTP_SQL_SQL_JSON_H

#include "storage/command/command.h"

/* Converts the N bytes at BODY, and appends the result to COMMAND. RET_STATEMENTS is the number of
 * statements; if all were empty, it is 0 and nothing is appended. Errors, with rqlite's message where one
 * exists: those of json_input_text(); Q_INVALID "invalid JSON body", "invalid request";
 * Q_NOT_FOUND "no statements" (the array is empty); Q_TOO_BIG (statements, parameters, values, or
 * COMMAND's maximum); Q_NOMEM. */
[[nodiscard]] int sql_json_parse(const void *body, size_t n, enum command_op op, unsigned flags,
                                 struct buf *command, uint32_t *ret_statements, struct error *e);

#endif
