/* sql_json: converts the JSON body of /db/execute, /db/query and /db/request to an SQL command.
 *
 * The body is an array of statements; each is a string, or an array of the SQL string and its parameters.
 * Empty strings are skipped. A parameter that rqlite would take for a blob is refused, unless a form of enum
 * sql_json_forms says what it means. Parameters:
 *     integer within int64       INTEGER
 *     any other number           REAL; refused if it is an integer that would lose digits
 *     true, false                INTEGER 1, 0
 *     string x'<even hex>'       refused (also X, also with space around)
 *     any other string           TEXT
 *     array of integers 0..255   refused
 *     any other array            TEXT: its JSON without white space, otherwise unchanged
 *     null                       NULL
 *     object                     named parameters, keyed without their sigil. An object is TEXT, like
 *                                such an array, if it is the value of a name, or if the SQL has only ?
 *                                and would have too few values without the objects */
#ifndef QUORATE_HTTP_SQL_SQL_JSON_H
#define QUORATE_HTTP_SQL_SQL_JSON_H

#include "storage/command/command.h"

enum sql_json_forms {
    SQL_JSON_TEXT_STRINGS = 1, /* each string is TEXT */
    SQL_JSON_BLOB_ARRAYS = 2,  /* each array is a BLOB, and must consist of bytes */
};

/* Converts the N bytes at BODY, and appends the result to COMMAND. RET_STATEMENTS is the number of
 * statements; if all were empty, it is 0 and nothing is appended. Errors, with rqlite's message where one
 * exists: those of json_input_text(); Q_INVALID "invalid JSON body", "invalid request", or a refused value;
 * Q_NOT_FOUND "no statements" (the array is empty); Q_TOO_BIG (statements, parameters, values, or
 * COMMAND's maximum); Q_NOMEM. */
[[nodiscard]] int sql_json_parse(const void *body, size_t n, unsigned forms, enum command_op op,
                                 unsigned flags, struct buf *command, uint32_t *ret_statements,
                                 struct error *e);

#endif
