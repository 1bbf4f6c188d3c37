/* call_statement: parses "[EXPLAIN] CALL NAME(ARGUMENT, ...)", which SQLite does not know. Log entries depend
 * on the results, so it reads each text as a frozen one. */
#ifndef QUORATE_STORAGE_STORES_CALL_STATEMENT_H
#define QUORATE_STORAGE_STORES_CALL_STATEMENT_H

#include "storage/statement/sql_text.h"

#define PROCEDURES_CALL "call" /* no parameter may have this name */

enum { PROCEDURES_PARAMETERS_MAX = 64, PROCEDURES_NAME_MAX = 128 };

/* All pointers are borrowed from the SQL. */
struct call_statement {
    const char *name;
    size_t name_len;
    const char *arguments; /* between the brackets; NULL: none, and the parameters are the request's */
    size_t arguments_len;
    bool explains;      /* True for EXPLAIN CALL, which only compiles. */
    struct cursor into; /* behind INTO; for call_statement_next_into() */
};

/* Returns false for another statement, and for a syntax error. */
bool call_statement_read(struct sql_text statement, struct call_statement *ret_call);
/* The same in a procedure: INTO may follow, EXPLAIN is an error, and a call without brackets has no
 * arguments.
 */
bool call_statement_read_nested(struct sql_text statement, struct call_statement *ret_call);
/* The next name of INTO, without its colon. False: there is none. */
bool call_statement_next_into(struct cursor *into, struct cursor *ret_name);
/* Returns a SELECT of the arguments of CALL, to be freed; NULL: no memory. NAMES has
 * PROCEDURES_PARAMETERS_MAX elements: the element of an argument "NAME => VALUE" gets the name, borrowed from
 * CALL. NAMES NULL: no argument has a name. */
char *call_statement_select(const struct call_statement *call, struct cursor *names);
/* Returns the list of the parameters that the N bytes of BODY use, to be freed; NULL: no memory. With
 * KNOWS_INTO it omits the names that first appear behind INTO. */
char *call_statement_parameters(const char *body, size_t n, bool knows_into);

#endif
